/* SPDX-License-Identifier: MIT */
/* Waiting clients: their order, their limits, WAIT and newest=. */
#include "config.h"

#include <check.h>
#include <string.h>

#include "core/slot/queue.h"
#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ the queue */

START_TEST(waiters_are_served_in_order_by_one_command_each)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	ck_assert_str_eq(world_expect(STORE_REPLACE)->value, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(release, OUTCOME_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert(!acquire_c.done);
	ck_assert_int_eq(acquire_b.fence, 8 * 1024);
	world_release(&release, acquire_b.token);
	world_answer_ok(STORE_REPLACE, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	ck_assert_uint_eq(world_n_commands, 3);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(waiter_leaving_during_a_handoff_does_not_delay_the_next)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	request_hang_up(&acquire_b.request);
	request_cancel(&acquire_b.request);
	table_deliver(table);
	OUTCOME(acquire_b, OUTCOME_CANCELLED);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	ck_assert_uint_eq(world_n_commands, 2);
	world_end();
}
END_TEST

START_TEST(lock_that_nobody_wants_any_more_is_released)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	request_cancel(&acquire_a.request);
	table_deliver(table);
	OUTCOME(acquire_a, OUTCOME_CANCELLED);
	world_answer_ok(STORE_ACQUIRE, 1);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	world_end();
}
END_TEST

START_TEST(a_waiter_with_another_ttl_gets_its_own)
{
	world_begin();
	world_acquire_ttl(&acquire_a, &a, CLOCK_NEVER, 5000, false);
	world_acquire_ttl(&acquire_b, &b, CLOCK_NEVER, 60000, false);
	request_cancel(&acquire_a.request);
	world_answer_ok(STORE_ACQUIRE, 1);
	ck_assert(!acquire_b.done);
	ck_assert_int_eq(world_expect(STORE_REPLACE)->ttl_ms, 60000);
	world_answer_ok(STORE_REPLACE, 2);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(ended_holder_frees_its_locks_at_once)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	table_drop_holder(table, &a.holder);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 0);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(waiter_times_out_on_time)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, 500);
	world_pass_ms(499);
	ck_assert(!acquire_b.done);
	world_pass_ms(1);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(waiters_beyond_the_limit_are_refused)
{
	world_settings.max_waiters = 1;
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	OUTCOME(acquire_c, OUTCOME_LIMIT);
	ck_assert_ptr_nonnull(strstr(acquire_c.request.text, "max_waiters"));
	world_end();
}
END_TEST

START_TEST(full_queue_does_not_refuse_a_try)
{
	world_settings.max_waiters = 1;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_acquire(&acquire_b, &b, 0);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	/* Nor does who tries take the place of a waiter. */
	request_cancel(&acquire_a.request);
	world_acquire(&acquire_b, &b, 0);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	ck_assert(!acquire_c.done);
	request_cancel(&acquire_c.request);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_end();
}
END_TEST

START_TEST(small_max_waiters_limits_only_actual_waiters)
{
	world_settings.max_waiters = 1;
	world_begin();
	world_request(&exists, REQUEST_EXISTS);
	world_request(&breaking, REQUEST_BREAK);
	ck_assert(!breaking.done);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(exists, OUTCOME_OK);
	world_reply(STORE_BREAK, STORE_GONE);
	OUTCOME(breaking, OUTCOME_UNLOCK_FAIL);
	world_end();
}
END_TEST

START_TEST(request_is_refused_while_too_many_commands_are_open)
{
	world_begin();
	world_request(&exists, REQUEST_EXISTS);
	ck_assert(!exists.done);
	world_refuses = true;
	world_request(&second_exists, REQUEST_EXISTS);
	OUTCOME(second_exists, OUTCOME_LIMIT);
	ck_assert_str_eq(second_exists.request.text, "too many");
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(exists, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(a_lock_is_charged_from_its_request_to_its_end)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	ck_assert_uint_eq(a.holder.n_asking, 1);
	world_reply(STORE_ACQUIRE, STORE_OK);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	ck_assert_uint_eq(a.holder.n_asking, 0);
	world_release(&release, acquire_a.token);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 0);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_claim_lingers_as_a_lock_of_its_last_holder)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	world_acquire(&acquire_a, &a, 0);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	/* A user at the limit leaves no lingering lock. */
	world_refuses = true;
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 0);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ WAIT */

static void wait_for(struct call *call, int64_t wait_ms)
{
	call->request.wait_us = wait_ms == CLOCK_NEVER ? CLOCK_NEVER : wait_ms * MS_US;
	world_request(call, REQUEST_WAIT);
}

START_TEST(a_wait_for_a_free_mutex_ends_at_once)
{
	world_begin();
	wait_for(&waiting, CLOCK_NEVER);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(waiting, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(a_wait_that_outlasts_an_outage_finds_the_mutex_locked)
{
	world_begin();
	wait_for(&waiting, 500);
	world_reply(STORE_LOOK, STORE_REFUSED);
	world_pass_ms(499);
	world_reply(STORE_LOOK, STORE_HELD);
	world_pass_ms(1);
	OUTCOME(waiting, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(one_command_ends_all_waits_when_the_holder_releases)
{
	enum { N = 100 };
	static struct call waits[N];

	world_begin();
	world_hold(&acquire_a, &a);
	for (int i = 0; i < N; i++)
		wait_for(&waits[i], CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	world_reply(STORE_LOOK, STORE_GONE);
	ck_assert_uint_eq(world_n_open(), 0);
	for (int i = 0; i < N; i++)
		OUTCOME(waits[i], OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(wait_continues_while_another_host_has_the_lock)
{
	world_begin();
	wait_for(&waiting, CLOCK_NEVER);
	world_reply(STORE_LOOK, STORE_HELD);
	ck_assert(!waiting.done);
	world_watch_ready();
	world_reply(STORE_LOOK, STORE_HELD);
	world_message(STORE_MESSAGE_FREE);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(waiting, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(wait_looks_again_if_a_message_overtakes_its_look)
{
	world_begin();
	wait_for(&waiting, CLOCK_NEVER);
	world_reply(STORE_LOOK, STORE_HELD);
	world_watch_ready();
	world_expect(STORE_LOOK);
	world_message(STORE_MESSAGE_FREE);
	world_reply(STORE_LOOK, STORE_HELD);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(waiting, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(timed_out_wait_reports_already_locked)
{
	world_begin();
	world_hold(&acquire_a, &a);
	wait_for(&waiting, 100);
	wait_for(&second_waiting, 0);
	OUTCOME(second_waiting, OUTCOME_ALREADY_LOCKED);
	world_pass_ms(100);
	OUTCOME(waiting, OUTCOME_ALREADY_LOCKED);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(wait_reports_a_store_that_does_not_answer)
{
	world_begin();
	wait_for(&waiting, 100);
	world_reply(STORE_LOOK, STORE_REFUSED);
	ck_assert(!waiting.done);
	world_pass_ms(100);
	OUTCOME(waiting, OUTCOME_UNAVAILABLE);
	while (world_n_open())
		world_reply(STORE_LOOK, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(wait_asks_the_store_during_a_handoff)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	wait_for(&waiting, CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 2);
	world_reply(STORE_REPLACE, STORE_GONE);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(waiting, OUTCOME_OK);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

/* The store answers the LOOK of a WAIT. @taken: bit i: slot i + 1 has a value */
static void look_finds(uint64_t taken, enum store_status status)
{
	world_expect(STORE_LOOK)->look.taken = taken;
	world_reply(STORE_LOOK, status);
}

/* Another host has the second slot. In the second round, the released slot lingers. */
START_TEST(wait_ends_when_its_own_daemon_frees_a_slot)
{
	world_settings.n_slots = 2;
	world_settings.linger_ms = _i ? 500 : 0;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	wait_for(&waiting, CLOCK_NEVER);
	look_finds(3, STORE_HELD);
	world_watch_ready();
	look_finds(3, STORE_HELD);
	world_release(&release, acquire_a.token);
	if (_i) {
		look_finds(3, STORE_HELD);
	} else {
		world_reply(STORE_RELEASE, STORE_OK);
		look_finds(2, STORE_GONE);
	}
	OUTCOME(waiting, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(wait_takes_a_lingering_key_for_free)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_hold(&acquire_a, &a);
	world_watch_ready();
	wait_for(&waiting, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	OUTCOME(waiting, OUTCOME_OK);
	wait_for(&second_waiting, 0);
	OUTCOME(second_waiting, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

/* Other hosts may share the lock, so only the store knows. The WAIT comes first, or last. */
START_TEST(wait_releases_a_lingering_shared_claim_before_it_looks)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_watch_ready();
	if (_i == 0)
		wait_for(&waiting, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	if (_i == 1)
		wait_for(&waiting, 0);
	world_reply(STORE_RELEASE, STORE_OK);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(waiting, OUTCOME_OK);
	world_end();
}
END_TEST

/* Promise 7. */
START_TEST(frequent_waits_leave_the_pause_for_programs_that_poll)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_hold(&acquire_a, &a);
	world_watch_ready();
	for (int ms = 100; ms < 1000; ms += 100) {
		world_pass_ms(100);
		world_release(&release, acquire_a.token);
		wait_for(&waiting, 0);
		OUTCOME(waiting, OUTCOME_OK);
		world_acquire(&acquire_a, &a, 0);
		OUTCOME(acquire_a, OUTCOME_OK);
	}
	world_pass_ms(100);
	world_release_ok(acquire_a.token);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ the newest */

static void acquire_newest(struct call *call, struct client *client, int64_t newest)
{
	world_acquire_as(call, client,
			 (struct lock_request){.wait_us = CLOCK_NEVER, .options.newest = newest});
}

START_TEST(newest_waiter_takes_the_position_of_the_previous_one)
{
	world_begin();
	world_hold(&acquire_a, &a);
	acquire_newest(&acquire_b, &b, 1);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	acquire_newest(&acquire_d, &d, 2);
	OUTCOME(acquire_b, OUTCOME_SUPERSEDED);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_d, OUTCOME_OK);
	ck_assert(!acquire_c.done);
	world_release(&second_release, acquire_d.token);
	world_answer_ok(STORE_REPLACE, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(older_waiter_that_arrives_late_supersedes_nobody)
{
	world_begin();
	world_hold(&acquire_a, &a);
	acquire_newest(&acquire_b, &b, 2);
	acquire_newest(&acquire_c, &c, 1);
	OUTCOME(acquire_c, OUTCOME_SUPERSEDED);
	ck_assert(!acquire_b.done);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(queue_is_ordered_by_position_instead_of_arrival)
{
	const struct queue *queue;

	world_begin();
	world_hold(&acquire_a, &a);
	acquire_newest(&acquire_b, &b, 1);
	world_share(&acquire_c, &c, CLOCK_NEVER, 0);
	world_pass_ms(1);
	acquire_newest(&acquire_d, &d, 2);
	queue = &world_mutex()->pending->queue;
	ck_assert_ptr_eq(order_first(queue), &acquire_d.request);
	ck_assert_ptr_eq(TAILQ_FIRST(&queue->writers), &acquire_d.request);
	/* It came last, and the shared one is behind it. */
	ck_assert_int_gt(acquire_d.request.arrived_us, acquire_c.request.arrived_us);
	ck_assert(queue_has_writer_before(queue, &acquire_c.request));
	request_cancel(&acquire_c.request);
	request_cancel(&acquire_d.request);
	table_deliver(table);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/queue");
	TCase *tc;

	tc = tcase_create("queue");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, waiters_are_served_in_order_by_one_command_each);
	tcase_add_test(tc, waiter_leaving_during_a_handoff_does_not_delay_the_next);
	tcase_add_test(tc, lock_that_nobody_wants_any_more_is_released);
	tcase_add_test(tc, a_waiter_with_another_ttl_gets_its_own);
	tcase_add_test(tc, ended_holder_frees_its_locks_at_once);
	tcase_add_test(tc, waiter_times_out_on_time);
	tcase_add_test(tc, waiters_beyond_the_limit_are_refused);
	tcase_add_test(tc, full_queue_does_not_refuse_a_try);
	tcase_add_test(tc, small_max_waiters_limits_only_actual_waiters);
	tcase_add_test(tc, request_is_refused_while_too_many_commands_are_open);
	tcase_add_test(tc, a_lock_is_charged_from_its_request_to_its_end);
	tcase_add_test(tc, a_claim_lingers_as_a_lock_of_its_last_holder);

	tc = tcase_create("WAIT");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, a_wait_for_a_free_mutex_ends_at_once);
	tcase_add_test(tc, a_wait_that_outlasts_an_outage_finds_the_mutex_locked);
	tcase_add_test(tc, one_command_ends_all_waits_when_the_holder_releases);
	tcase_add_test(tc, wait_continues_while_another_host_has_the_lock);
	tcase_add_test(tc, wait_looks_again_if_a_message_overtakes_its_look);
	tcase_add_test(tc, timed_out_wait_reports_already_locked);
	tcase_add_test(tc, wait_reports_a_store_that_does_not_answer);
	tcase_add_test(tc, wait_asks_the_store_during_a_handoff);
	tcase_add_loop_test(tc, wait_ends_when_its_own_daemon_frees_a_slot, 0, 2);
	tcase_add_test(tc, wait_takes_a_lingering_key_for_free);
	tcase_add_loop_test(tc, wait_releases_a_lingering_shared_claim_before_it_looks, 0, 2);
	tcase_add_test(tc, frequent_waits_leave_the_pause_for_programs_that_poll);

	tc = tcase_create("newest");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, newest_waiter_takes_the_position_of_the_previous_one);
	tcase_add_test(tc, older_waiter_that_arrives_late_supersedes_nobody);
	tcase_add_test(tc, queue_is_ordered_by_position_instead_of_arrival);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
