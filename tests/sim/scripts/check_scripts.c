/* SPDX-License-Identifier: MIT */
/*
 * The server of the simulation is a copy in C of the Lua scripts. This test ties the two together:
 * it sends the same random commands to the copy and to a real Redis. After each command it compares
 * the answers, the messages that each daemon gets, and the keys.
 *
 * SCRIPT_SEEDS=FIRST-LAST selects the seeds. With a single seed, each step is printed.
 */
#include "config.h"

#include <inttypes.h>

#include "proto/basics.h"
#include "random_op.h"
#include "side.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

enum { N_STEPS = 150, N_SEEDS = 100, N_ALL_SEEDS = 500, TEXT_SIZE = 1024 };

static const struct side *const sides[] = {&real_side, &simulated_side};
static struct store_key keys[MAX_SLOTS];
static unsigned first_seed = 1, last_seed = N_SEEDS;
static bool has_clock;

static void print_number(FILE *out, const char *name, int64_t number)
{
	if (number != 0)
		fprintf(out, " %s=%" PRId64, name, number);
}

#define PRINT(member) print_number(out, #member, (int64_t)op->member)

static void print_command(FILE *out, int daemon, const struct store_op *op)
{
	static const char *const verbs[] = {"ACQUIRE",
					    "REPLACE",
					    "RELEASE",
					    "EXTEND",
					    "CHECK",
					    "LOOK",
					    "BREAK",
					    "RAISE",
					    "COOLDOWN",
					    "SERVE",
					    [STORE_OFFER] = "OFFER"};

	fprintf(out, "daemon %d: %s %s %.3s %.8s", daemon, verbs[op->verb], op->key->key, op->value,
		op->next);
	PRINT(ttl_ms);
	PRINT(margin_ms);
	PRINT(shared);
	PRINT(repeated);
	PRINT(want);
	PRINT(writer_ms);
	PRINT(slots.n);
	PRINT(slots.limit);
	PRINT(slots.selected);
	PRINT(fence.wanted);
	PRINT(fence.floor);
	PRINT(fence.origin);
	PRINT(fence.proposed);
	PRINT(fence.arms);
	PRINT(acquire.plain);
	PRINT(acquire.seeks_listener);
	PRINT(extend.restores);
	PRINT(release.quiet);
	PRINT(release.foreign);
	PRINT(release.fence);
	PRINT(queuing.on);
	PRINT(queuing.waited_us);
	PRINT(queuing.leave);
	PRINT(queuing.called);
	PRINT(queuing.freed);
	PRINT(queuing.expected);
	PRINT(queuing.gap);
	PRINT(queuing.advice);
	PRINT(queuing.ask);
	PRINT(queuing.vacated);
	PRINT(queuing.call);
	fputc('\n', out);
}

static void print_slots(FILE *out, const struct store_op *op)
{
	PRINT(look.taken);
	PRINT(look.cooling);
	for (unsigned i = 0; i < MAX_SLOTS; i++) {
		if (!(op->look.taken >> i & 1))
			continue;
		PRINT(look.found[i].kind);
		PRINT(look.found[i].pttl_ms);
		PRINT(look.found[i].period);
	}
}

/* Prints the members that core/data/store.h defines for this verb and status. */
static void print_answer(FILE *out, const struct store_op *op)
{
	static const char *const statuses[] = {"OK", "HELD", "GONE", "REFUSED", "UNKNOWN"};
	const bool is_attempt = op->verb == STORE_ACQUIRE || op->queuing.ask;

	fputs(statuses[op->status], out);
	if (!op_is_answered(op))
		fprintf(out, " %s", op->text);
	if (op->status == STORE_OK || !op->acquire.plain) {
		PRINT(fence.value);
		PRINT(fence.is_new);
	}
	PRINT(acquire.slot_no);
	PRINT(acquire.has_listener);
	PRINT(contenders);
	PRINT(receivers);
	if (op->status == STORE_HELD && (is_attempt || op->verb == STORE_LOOK)) {
		PRINT(kind);
		PRINT(pttl_ms);
		PRINT(period);
	}
	if (is_attempt && (!op->slots.n || store_other_is_turn(op->acquire.other)))
		PRINT(acquire.other);
	if (op->status == (is_attempt ? STORE_HELD : STORE_OK))
		PRINT(writer_waits);
	if (op->verb == STORE_LOOK)
		print_slots(out, op);
	if (op->broken)
		fprintf(out, " broken=%s", op->broken);
	PRINT(queued.position);
	PRINT(queued.others);
	PRINT(queued.served_ms);
}

/* Carries out the command on one side, and describes all that it has done. */
static void execute(const struct side *side, int daemon, struct store_op *op, char text[TEXT_SIZE])
{
	FILE *out = fmemopen(text, TEXT_SIZE, "w");
	unsigned heard[MAX_DAEMONS] = {0};

	side->execute(daemon, op, heard);
	print_answer(out, op);
	fputs("; messages:", out);
	for (int i = 0; i < MAX_DAEMONS; i++)
		fprintf(out, " %#x", heard[i]);
	fputs("; keys:", out);
	side->print_keys(out);
	fclose(out);
}

/* Between two commands, time passes, daemons come and go, and keys may get lost. */
static void change_surroundings(struct op_source *source, int daemon)
{
	const bool is_for_loss = op_source_chance(source, 20);
	const bool listens = op_source_chance(source, is_for_loss ? 30 : 75);
	const bool changes_subscription = op_source_chance(source, 25);
	const bool loses_counter = op_source_chance(source, 4);
	const bool loses_key = op_source_chance(source, 4);
	const int64_t n_steps_max = op_source_chance(source, 4) ? 500 : 10;

	if (op_source_chance(source, 60))
		source->now_us +=
			random_below(&source->random, n_steps_max) * CLOCK_STEP_MS * MS_US;
	for (size_t i = 0; i < ARRAY_SIZE(sides); i++) {
		sides[i]->set_clock(source->now_us);
		if (changes_subscription)
			sides[i]->listen(daemon, is_for_loss, listens);
		if (loses_counter)
			sides[i]->lose_counter();
		if (loses_key)
			sides[i]->lose_key();
	}
}

/* Return: whether the sides agree in all steps. The first difference is printed. */
static bool run_seed(unsigned seed)
{
	char before[TEXT_SIZE] = "", real[TEXT_SIZE], simulated[TEXT_SIZE];
	struct op_source source;

	op_source_init(&source, seed, keys);
	real_side.reset();
	simulated_side.reset();
	for (unsigned step = 1; step <= N_STEPS; step++) {
		const int daemon = (int)random_below(&source.random, MAX_DAEMONS);
		struct store_op op, copy;

		change_surroundings(&source, daemon);
		op_source_next(&source, daemon, &op);
		copy = op;
		execute(&real_side, daemon, &op, real);
		execute(&simulated_side, daemon, &copy, simulated);
		if (strcmp(real, simulated) != 0) {
			fprintf(stderr, "seed %u, step %u: ", seed, step);
			print_command(stderr, daemon, &op);
			fprintf(stderr, "  last step:  %s\n  Redis:      %s\n  simulation: %s\n",
				before, real, simulated);
			return false;
		}
		if (first_seed == last_seed) {
			print_command(stderr, daemon, &op);
			fprintf(stderr, "  %s\n", real);
		}
		op_source_note_answer(&source, &op);
		strcpy(before, real);
	}
	return true;
}

static void setup(void)
{
	for (unsigned i = 0; i < MAX_SLOTS; i++)
		store_key_init_slot(&keys[i], LOCK_KEY, i + 1);
	has_clock = real_side_start();
}

static void teardown(void)
{
	real_side_stop();
	for (unsigned i = 0; i < MAX_SLOTS; i++)
		store_key_deinit(&keys[i]);
}

START_TEST(the_simulated_server_does_what_the_scripts_do)
{
	unsigned n_failed = 0;

	if (!has_clock)
		test_skip("the clock of this Redis cannot be set");
	for (unsigned seed = first_seed; seed <= last_seed; seed++)
		n_failed += !run_seed(seed);
	ck_assert_uint_eq(n_failed, 0);
}
END_TEST

int main(void)
{
	const char *seeds = getenv("SCRIPT_SEEDS");
	Suite *suite;
	TCase *tcase;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	if (getenv("TEST_ALL"))
		last_seed = N_ALL_SEEDS;
	if (seeds && sscanf(seeds, "%u-%u", &first_seed, &last_seed) == 1)
		last_seed = first_seed;

	suite = suite_create("scripts");
	tcase = tcase_create("scripts");
	tcase_set_timeout(tcase, 60 + 2.0 * (last_seed - first_seed));
	tcase_add_unchecked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_simulated_server_does_what_the_scripts_do);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
