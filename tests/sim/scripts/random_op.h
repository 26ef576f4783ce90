/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_SCRIPTS_RANDOM_OP_H
#define REDMUTEXD_TESTS_SIM_SCRIPTS_RANDOM_OP_H
/* Random commands of the forms that the core and a quorum send, but in any order. */
#include "tests/sim/world.h"

/*
 * The clock moves in multiples of this, and no ttl is such a multiple. In the millisecond of its
 * expiry, a key still exists in Redis, but is gone in the simulation.
 */
enum { CLOCK_STEP_MS = 7 };

struct op_source {
	struct random random;
	const struct store_key *keys; /* of all slots */
	int64_t now_us;

	/* Chosen once for each seed: */
	bool is_quorum;
	unsigned slots_percent, shared_percent, queue_percent;

	/* The last grant, so that most commands come from a holder: */
	struct store_op grant;
	int64_t fence;
};

void op_source_init(struct op_source *source, uint64_t seed, const struct store_key *keys);
bool op_source_chance(struct op_source *source, unsigned percent);
void op_source_next(struct op_source *source, int daemon, struct store_op *op);
void op_source_note_answer(struct op_source *source, const struct store_op *op);

#endif
