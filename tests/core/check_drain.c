/* SPDX-License-Identifier: MIT */
/* Tests what a drain does to waiters, holders and claims (promise 13). */
#include "config.h"

#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "core/table_drain.h"
#include "core_world.h"
#include "tests/support/suite.h"

enum { HOUR_MS = 3600000 };

static void begin_drain(void)
{
	table_drain(table, world_now_us + HOUR_MS * MS_US);
}

static bool can_finish(void)
{
	return table_drain_can_finish(table, 0);
}

/* Begins a drain, and declares it done at once. */
static void drain_for_ms(int64_t ms)
{
	table_drain(table, world_now_us + ms * MS_US);
	table_drain_finish(table);
}

static void wait_as(struct call *call, struct client *client, struct lock_request request)
{
	request.wait_us = request.wait_us ? request.wait_us : CLOCK_NEVER;
	world_acquire_as(call, client, request);
}

static void expect_progress(unsigned n_owned, unsigned n_busy)
{
	ck_assert_uint_eq(table_drain_progress(table).n_owned, n_owned);
	ck_assert_uint_eq(table_drain_progress(table).n_busy, n_busy);
}

START_TEST(a_parked_waiter_costs_the_store_nothing)
{
	drain_for_ms(HOUR_MS);
	world_acquire(&acquire_a, &a, 60000);
	world_pass_ms(59999);
	ck_assert(!acquire_a.done && !world_watch());
	ck_assert_uint_eq(world_n_commands, 0);
	expect_progress(0, 0);
	world_pass_ms(1);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	ck_assert(acquire_a.request.is_parked);
}
END_TEST

START_TEST(a_drain_ends_by_itself)
{
	drain_for_ms(1000);
	wait_as(&acquire_a, &a, (struct lock_request){0});
	world_pass_ms(999);
	ck_assert_uint_eq(world_n_commands, 0);
	world_pass_ms(1);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
}
END_TEST

START_TEST(a_claim_that_arrives_during_the_drain_is_released)
{
	world_acquire(&acquire_a, &a, 60000);
	drain_for_ms(HOUR_MS);
	expect_progress(0, 1);
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert(!acquire_a.done);
	expect_progress(0, 1);
	world_reply(STORE_RELEASE, STORE_OK);
	expect_progress(0, 0);
	request_cancel(&acquire_a.request);
}
END_TEST

START_TEST(a_try_from_before_the_drain_is_waited_for)
{
	world_acquire(&acquire_a, &a, 0);
	drain_for_ms(HOUR_MS);
	expect_progress(0, 1);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	expect_progress(1, 0);
}
END_TEST

START_TEST(an_exempt_request_passes_a_full_queue_of_parked_waiters)
{
	world_settings.max_waiters = 1;
	world_reload("m");
	drain_for_ms(HOUR_MS);
	wait_as(&acquire_a, &a, (struct lock_request){0});
	wait_as(&acquire_b, &b, (struct lock_request){0});
	OUTCOME(acquire_b, OUTCOME_LIMIT);
	wait_as(&acquire_c, &c, (struct lock_request){.is_exempt = true});
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_c, OUTCOME_OK);
	request_cancel(&acquire_a.request);
}
END_TEST

START_TEST(parked_waiters_keep_newest_and_priority)
{
	drain_for_ms(HOUR_MS);
	wait_as(&acquire_a, &a, (struct lock_request){.options.newest = 1});
	wait_as(&acquire_b, &b, (struct lock_request){.options.priority = 1});
	wait_as(&acquire_c, &c, (struct lock_request){.options.newest = 2});
	OUTCOME(acquire_a, OUTCOME_SUPERSEDED);
	table_drain_end(table);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	request_cancel(&acquire_c.request);
}
END_TEST

START_TEST(a_reservation_ends_and_its_place_stays)
{
	world_hold(&acquire_a, &a);
	wait_as(&acquire_b, &b,
		(struct lock_request){.wait_us = MS_US, .options.keep_ms = HOUR_MS});
	world_pass_ms(1);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	ck_assert_ptr_nonnull(view_first_lock(world_mutex())->placeholder);
	drain_for_ms(HOUR_MS);
	world_pass_ms(1);
	world_reply(STORE_RELEASE, STORE_OK);
	expect_progress(0, 0);
	ck_assert_uint_eq(view_n_waiters(world_mutex()), 1);
}
END_TEST

static void reply_with_mark(int64_t period)
{
	struct store_op *op = world_expect(STORE_LOOK);

	op->kind = STORE_KIND_DONE;
	op->period = period;
	world_answer(op, STORE_HELD);
}

START_TEST(a_parked_waiter_sees_a_mark_of_its_period)
{
	drain_for_ms(HOUR_MS);
	wait_as(&acquire_a, &a, (struct lock_request){.options = {.once_ms = 9000, .period = 2}});
	reply_with_mark(1);
	world_pass_ms(999);
	ck_assert(!acquire_a.done && !world_first() && !world_watch());
	world_pass_ms(1);
	reply_with_mark(2);
	OUTCOME(acquire_a, OUTCOME_ALREADY_DONE);
}
END_TEST

START_TEST(a_waiting_drain_serves_a_try)
{
	begin_drain();
	ck_assert(can_finish());
	world_acquire(&acquire_a, &a, 0);
	ck_assert(!can_finish());
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert(!can_finish() && table_drain_can_finish(table, 1));
}
END_TEST

START_TEST(the_quiet_time_begins_before_the_drain)
{
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	world_pass_ms(1999);
	begin_drain();
	ck_assert(!can_finish());
	ck_assert_str_eq(table_drain_progress(table).last->name, "m");
	world_pass_ms(1);
	ck_assert(can_finish() && !table_drain_progress(table).last);
}
END_TEST

/* Answers a LOOK as if the key were free. */
static void look_finds_nothing(void)
{
	world_reply(STORE_LOOK, STORE_GONE);
}

START_TEST(other_hosts_get_a_head_start_of_three_seconds)
{
	begin_drain();
	wait_as(&acquire_a, &a, (struct lock_request){.options.once_ms = 9000});
	for (int i = 0; i < 3; i++) {
		look_finds_nothing();
		ck_assert(!world_first() && !can_finish());
		world_pass_ms(1000);
	}
	look_finds_nothing();
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
}
END_TEST

START_TEST(a_head_start_ends_with_the_wait)
{
	begin_drain();
	wait_as(&acquire_a, &a,
		(struct lock_request){.wait_us = 500 * MS_US, .options.once_ms = 9000});
	look_finds_nothing();
	world_pass_ms(500);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
}
END_TEST

START_TEST(a_once_waiter_is_awaited_unless_its_job_runs_elsewhere)
{
	struct store_op *op;

	begin_drain();
	wait_as(&acquire_a, &a, (struct lock_request){.options.once_ms = 9000});
	ck_assert(!can_finish());
	op = world_expect(STORE_LOOK);
	op->kind = STORE_KIND_LOCK;
	world_answer(op, STORE_HELD);
	ck_assert(can_finish());
	world_pass_ms(1000);
	look_finds_nothing(); /* that job has failed */
	ck_assert(!can_finish());
	request_cancel(&acquire_a.request);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/drain");
	TCase *tc = tcase_create("drain");

	tcase_add_checked_fixture(tc, world_begin, world_end);
	tcase_add_test(tc, a_parked_waiter_costs_the_store_nothing);
	tcase_add_test(tc, a_drain_ends_by_itself);
	tcase_add_test(tc, a_claim_that_arrives_during_the_drain_is_released);
	tcase_add_test(tc, a_try_from_before_the_drain_is_waited_for);
	tcase_add_test(tc, an_exempt_request_passes_a_full_queue_of_parked_waiters);
	tcase_add_test(tc, parked_waiters_keep_newest_and_priority);
	tcase_add_test(tc, a_reservation_ends_and_its_place_stays);
	tcase_add_test(tc, a_parked_waiter_sees_a_mark_of_its_period);
	tcase_add_test(tc, a_waiting_drain_serves_a_try);
	tcase_add_test(tc, the_quiet_time_begins_before_the_drain);
	tcase_add_test(tc, other_hosts_get_a_head_start_of_three_seconds);
	tcase_add_test(tc, a_head_start_ends_with_the_wait);
	tcase_add_test(tc, a_once_waiter_is_awaited_unless_its_job_runs_elsewhere);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
