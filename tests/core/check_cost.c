/* SPDX-License-Identifier: MIT */
/*
 * The work for n waiters grows no faster than n log n. The core of this program is compiled to call
 * a hook in each basic block, so the test counts steps instead of measuring time.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "core_world.h"
#include "proto/basics.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

/* n log n grows by 8 * 12 / 9 = 10.7 from 2^9 to 2^12 waiters. A square would grow by 64. */
enum { FEW = 512, MANY = 4096, GROWTH_MAX = 12 };
enum { KEEP_MS = 600000, N_USERS = 3 };

static uint64_t n_steps;
static struct call *calls;
static unsigned n_calls;

/* NOLINTBEGIN(bugprone-reserved-identifier): -fsanitize-coverage=trace-pc calls this name. */
void __sanitizer_cov_trace_pc(void);

void __sanitizer_cov_trace_pc(void)
{
	n_steps++;
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* Lets the store grant every command. */
static void serve(void)
{
	static int64_t fence;

	while (world_n_open()) {
		struct store_op *op = world_expect(world_first()->verb);

		op->fence.value = ++fence;
		world_answer(op, STORE_OK);
	}
}

static void ask(unsigned i, struct lock_request request)
{
	request.credentials.uid = i % N_USERS;
	request.wait_us = CLOCK_NEVER;
	world_acquire_as(&calls[i], &a, request);
	serve();
}

static void ask_keeping(unsigned i)
{
	ask(i,
	    (struct lock_request){.options = {.keep_ms = KEEP_MS, .ticket = i, .priority = i % 7}});
}

static void leave(struct lock_request *request)
{
	request_cancel(request);
	table_deliver(table);
}

/* Releases the holder's lock. */
static void finish_job(void)
{
	world_release(&release, view_first_lock(world_mutex())->token);
	serve();
}

/* ------------------------------------------------------------------ the scenarios */

static void rising_priorities(void)
{
	for (unsigned i = 0; i < n_calls; i++)
		ask(i, (struct lock_request){.options.priority = 1 + 99 * i / n_calls});
}

static void overtaking(void)
{
	for (unsigned i = 0; i < n_calls; i++)
		ask(i, (struct lock_request){.options.priority = i % 100, .may_overtake = true});
}

static void newest_after_others(void)
{
	for (unsigned i = 0; i < n_calls; i++)
		ask(i, (struct lock_request){.options.newest = i < n_calls / 2 ? 0 : i});
}

static void keep_places(void)
{
	for (unsigned i = 0; i < n_calls; i++) {
		ask_keeping(i);
		leave(&calls[i].request);
	}
}

static void returning_to_places(void)
{
	keep_places();
	for (unsigned i = n_calls; i-- > 0;)
		ask_keeping(i);
}

static void jobs_after_abandoned_places(void)
{
	keep_places();
	for (unsigned i = 0; i < n_calls; i++)
		ask(i, (struct lock_request){0});
	finish_job();
	world_pass_ms(PLACEHOLDER_RESERVE_MS);
	serve();
}

/* Each waiter asks for its position, and then another client cancels the one in the middle. */
static void asking_and_cancelling(void)
{
	rising_priorities();
	for (unsigned i = 0; i < n_calls; i++)
		order_number(&calls[i].request);
	for (unsigned n = n_calls; n > 0; n--)
		request_dequeue(order_at_number(world_mutex(), n / 2 + 1), "cancelled");
	while (table_deliver(table))
		;
}

static void sharers_between_writers(void)
{
	for (unsigned i = 0; i < n_calls / 2; i++)
		ask(2 * i, (struct lock_request){0});
	for (unsigned i = 0; i < n_calls / 2; i++) {
		ask(2 * i + 1, (struct lock_request){.options = {.shared = true, .priority = 1}});
		finish_job();
	}
}

static const struct scenario {
	const char *name;
	void (*run)(void);
} scenarios[] = {
	{"rising priorities", rising_priorities},
	{"overtaking", overtaking},
	{"newest after others", newest_after_others},
	{"returning to places", returning_to_places},
	{"jobs after abandoned places", jobs_after_abandoned_places},
	{"asking and cancelling", asking_and_cancelling},
	{"sharers between writers", sharers_between_writers},
};

enum { N_SCENARIOS = ARRAY_SIZE(scenarios) };

/* Runs the scenario while the mutex is held, and then serves all waiters. Return: the steps. */
static uint64_t count_steps(const struct scenario *scenario, enum turns turns, unsigned n)
{
	uint64_t counted;

	world_settings = (struct mutex_settings){
		.ttl_ms = 3600000,
		.handoff_limit = 100,
		.command_timeout_ms = 1000,
		.max_waiters = 3 * MANY,
		.turns = turns,
	};
	world_store.in_process = true;
	world_begin();
	calls = xcalloc(n, sizeof(*calls));
	n_calls = n;
	world_hold(&acquire_b, &b);

	n_steps = 0;
	scenario->run();
	while (view_first_lock(world_mutex()))
		finish_job();
	counted = n_steps;

	ck_assert_uint_eq(world_mutex()->pending->queue.n, 0);
	world_end();
	free(calls);
	return counted;
}

START_TEST(work_grows_no_faster_than_n_log_n)
{
	const struct scenario *scenario = &scenarios[_i / 2];
	const enum turns turns = _i % 2 ? TURNS_USERS : TURNS_NONE;
	const uint64_t few = count_steps(scenario, turns, FEW);
	const uint64_t many = count_steps(scenario, turns, MANY);

	printf("%s%s: %.1f times the steps for %d times the waiters\n", scenario->name,
	       turns == TURNS_USERS ? ", with turns" : "", (double)many / (double)few, MANY / FEW);
	ck_assert_uint_gt(few, FEW);
	ck_assert_uint_le(many, GROWTH_MAX * few);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/cost");
	TCase *tc = tcase_create("growth");

	suite_add_tcase(suite, tc);
	tcase_set_timeout(tc, 120);
	tcase_add_loop_test(tc, work_grows_no_faster_than_n_log_n, 0, 2 * N_SCENARIOS);
	return suite_run(suite);
}
