/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_SCRIPTS_SIDE_H
#define REDMUTEXD_TESTS_SIM_SCRIPTS_SIDE_H
/* The two sides that check_scripts.c compares. Each has one mutex, whose key is LOCK_KEY. */
#include <stdio.h>

#include "tests/sim/world.h"

#define LOCK_KEY "k0"

struct side {
	/* Removes all keys and subscriptions. */
	void (*reset)(void);
	void (*set_clock)(int64_t now_us);
	/* Subscribes a daemon to the mutex's channel and its own, or to the loss channel. */
	void (*listen)(int daemon, bool is_for_loss, bool listens);
	/* Removes the fence counter, as its expiry or an eviction would. */
	void (*lose_counter)(void);
	void (*lose_key)(void); /* of the first slot, unless the lock is shared */
	/*
	 * Carries out a daemon's command, and sets its answer.
	 * @heard: gets a bit for each enum store_message that each daemon has received
	 */
	void (*execute)(int daemon, struct store_op *op, unsigned heard[MAX_DAEMONS]);
	/* Describes all keys that decide about the lock, in the same form on both sides. */
	void (*print_keys)(FILE *out);
};

extern const struct side real_side, simulated_side;

/* Starts Redis. Return: false if its clock cannot be set. */
bool real_side_start(void);
void real_side_stop(void);

#endif
