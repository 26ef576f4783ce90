/* SPDX-License-Identifier: MIT */
/* ACQUIRE, RELEASE, EXISTS, BREAK, and the stop of the daemon. */
#include "config.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ acquire and release */

START_TEST(grant_has_a_token_a_lease_and_a_fence)
{
	world_begin();
	world_hold(&acquire_a, &a);
	ck_assert_uint_eq(strlen(acquire_a.token), TOKEN_LEN);
	ck_assert_int_eq(acquire_a.fence, 7 * 1024);
	/* 10 s less 2 ms and 1 %. */
	ck_assert_int_eq(view_first_lock_left_us(world_mutex()), 9898000);
	world_release_ok(acquire_a.token);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	world_end();
}
END_TEST

START_TEST(try_on_a_local_holder_is_refused_without_a_command)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, 0);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	ck_assert_uint_eq(world_n_commands, 1);
	world_end();
}
END_TEST

START_TEST(try_on_a_remote_holder_is_refused_after_one_command)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	ck_assert(!acquire_a.done);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	ck_assert_uint_eq(world_n_commands, 1);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	world_end();
}
END_TEST

START_TEST(try_that_always_loses_to_contenders_is_refused_as_locked)
{
	struct store_op *op;

	world_settings.command_timeout_ms = 50;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	op = world_expect(STORE_ACQUIRE);
	op->acquire.contested = true;
	world_answer(op, STORE_HELD);
	world_pass_ms(49);
	ck_assert(!acquire_a.done);
	world_pass_ms(1);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_reply(STORE_ACQUIRE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(tries_share_a_command_only_before_it_is_written)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_acquire(&acquire_b, &b, 0); /* not written yet: shares */
	world_expect(STORE_ACQUIRE);
	world_acquire(&acquire_c, &c, 0); /* written: needs one of its own */
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	ck_assert(!acquire_c.done);
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_c, OUTCOME_OK);
	ck_assert_uint_eq(world_n_commands, 2);
	world_end();
}
END_TEST

START_TEST(release_is_answered_only_after_the_store_confirms)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	ck_assert(!release.done);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	world_release(
		&release,
		acquire_a.token); /* twice: the store is asked, since other daemons may hold it */
	world_reply(STORE_RELEASE, STORE_GONE);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_end();
}
END_TEST

START_TEST(releasing_a_lock_that_the_store_lost_fails)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_GONE);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_end();
}
END_TEST

START_TEST(holder_is_notified_once_of_a_release_by_another_client)
{
	const bool is_lost = _i;

	world_begin();
	world_hold(&acquire_a, &a);
	release.request = (struct lock_request){.from = &b.holder, .is_lost = is_lost};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(a.reason, is_lost ? LOST_EXPIRED : LOST_RELEASED);
	world_end();
}
END_TEST

START_TEST(release_of_a_detached_lock_is_not_a_loss)
{
	world_begin();
	acquire_a.request.owner = table_nobody(table);
	world_request(&acquire_a, REQUEST_ACQUIRE);
	world_answer_ok(STORE_ACQUIRE, 7);
	release.request.from = &b.holder;
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(table_stats(table)->lost[LOST_RELEASED], 0);
	world_end();
}
END_TEST

START_TEST(unanswered_release_reports_unavailable_and_continues)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
	world_release(&second_release,
		      acquire_a.token); /* dead for its holder from its arrival on */
	OUTCOME(second_release, OUTCOME_UNLOCK_FAIL);
	world_pass_ms(50);
	world_reply(STORE_RELEASE, STORE_REFUSED);
	world_pass_ms(100);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	world_end();
}
END_TEST

START_TEST(release_is_abandoned_once_the_lease_has_surely_expired)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_REFUSED);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
	while (view_state(world_mutex()) == MUTEX_RELEASING) {
		world_pass_ms(50);
		if (world_first())
			world_reply(STORE_RELEASE, STORE_REFUSED);
	}
	ck_assert_int_gt(world_now_us, INT64_C(1000000000) + 10 * SECOND_US);
	ck_assert_int_lt(world_now_us, INT64_C(1000000000) + 13 * SECOND_US);
	world_end();
}
END_TEST

START_TEST(lock_of_another_daemon_is_released_by_its_token)
{
	char foreign[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, foreign);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, foreign);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	world_release(&release, "short");
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_end();
}
END_TEST

START_TEST(foreign_token_proves_nothing_with_local_handoff)
{
	char foreign[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	world_release(&release, foreign);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(world_n_commands, 0);
	world_end();
}
END_TEST

START_TEST(without_a_fence_the_first_try_is_the_plain_set)
{
	world_settings.fence = false;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	ck_assert(world_expect(STORE_ACQUIRE)->acquire.plain);
	world_reply(STORE_ACQUIRE, STORE_OK);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_int_eq(acquire_a.fence, 0);
	world_end();
}
END_TEST

static void answer_counted(enum store_status status, int64_t fence, uint32_t origin)
{
	world_expect(STORE_ACQUIRE)->fence.origin = origin;
	if (fence)
		world_answer_ok(STORE_ACQUIRE, fence);
	else
		world_reply(STORE_ACQUIRE, status);
}

START_TEST(incomplete_plain_answer_is_followed_by_a_full_query)
{
	char value[TOKEN_SIZE];

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	ck_assert(!world_expect(STORE_ACQUIRE)->acquire.plain);
	answer_counted(STORE_OK, 7, 1);
	world_release_ok(acquire_a.token);
	/* The counter has gone back: it is ours, and no fence can be given yet. */
	world_acquire(&acquire_a, &a, 0);
	ck_assert(world_expect(STORE_ACQUIRE)->acquire.plain);
	strcpy(value, world_expect(STORE_ACQUIRE)->value);
	answer_counted(STORE_OK, 0, 0);
	ck_assert(!acquire_a.done);
	ck_assert(!world_expect(STORE_ACQUIRE)->acquire.plain);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->value, value);
	answer_counted(STORE_OK, 9, 1);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	/* Somebody has it: who, and for how long? */
	world_acquire(&acquire_a, &a, 0);
	ck_assert(world_expect(STORE_ACQUIRE)->acquire.plain);
	answer_counted(STORE_HELD, 0, 0);
	ck_assert(!acquire_a.done);
	ck_assert(!world_expect(STORE_ACQUIRE)->acquire.plain);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(our_value_without_a_fence_is_settled)
{
	char value[TOKEN_SIZE];

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	answer_counted(STORE_OK, 7, 1);
	world_release_ok(acquire_a.token);
	world_acquire(&acquire_a, &a, 0);
	strcpy(value, world_expect(STORE_ACQUIRE)->value);
	answer_counted(STORE_OK, 0, 0);
	/* It stands there, and the store can say no more: nobody gets it, nor is it left.
	 */
	world_reply(STORE_ACQUIRE, STORE_REFUSED);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	world_pass_ms(50);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, value);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	world_end();
}
END_TEST

START_TEST(after_a_loss_the_counter_is_not_trusted)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	answer_counted(STORE_OK, 7, 1);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_GONE);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_acquire(&acquire_a, &a, 0);
	ck_assert(!world_expect(STORE_ACQUIRE)->acquire.plain);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->fence.origin, 0);
	answer_counted(STORE_OK, 8, 1);
	/* The same when it is compared with the store. */
	while (!world_first())
		world_pass_ms(100);
	world_reply(STORE_CHECK, STORE_GONE);
	world_acquire(&acquire_a, &a, 0);
	ck_assert(!world_expect(STORE_ACQUIRE)->acquire.plain);
	answer_counted(STORE_OK, 9, 1);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ the rest */

START_TEST(exists_is_answered_locally_or_by_one_shared_query)
{
	world_begin();
	exists = second_exists = third_exists = (struct call){0};
	world_request(&exists, REQUEST_EXISTS);
	world_request(&second_exists, REQUEST_EXISTS);
	world_expect(STORE_LOOK);
	world_request(&third_exists, REQUEST_EXISTS); /* too late for that one */
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(exists, OUTCOME_OK);
	OUTCOME(second_exists, OUTCOME_OK);
	ck_assert(exists.request.locked && second_exists.request.locked && !third_exists.done);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(third_exists, OUTCOME_OK);
	ck_assert(!third_exists.request.locked);
	world_hold(&acquire_a, &a);
	exists = (struct call){0};
	world_request(&exists, REQUEST_EXISTS);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(exists.request.locked);
	ck_assert_uint_eq(world_n_commands, 3);
	world_end();
}
END_TEST

START_TEST(a_broken_lock_is_lost)
{
	world_begin();
	world_hold(&acquire_a, &a);
	breaking = (struct call){0};
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	OUTCOME(breaking, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_BROKEN);
	/* Of several servers some may still have it. */
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_GONE);
	breaking = (struct call){0};
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_GONE);
	OUTCOME(breaking, OUTCOME_UNLOCK_FAIL);
	world_end();
}
END_TEST

/* Both answers of the store are there before the client has been told of the first. */
START_TEST(lock_broken_before_its_grant_is_granted_and_then_lost)
{
	struct store_op *acquire, *brk;

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	acquire = world_expect(STORE_ACQUIRE);
	breaking = (struct call){0};
	world_request(&breaking, REQUEST_BREAK);
	brk = TAILQ_NEXT(acquire, entry);
	acquire->fence.value = 7;
	world_answer_undelivered(acquire, STORE_OK);
	ck_assert_int_eq(brk->verb, STORE_BREAK);
	ck_assert(!acquire_a.done);
	world_answer(brk, STORE_OK);
	world_pass_ms(0);
	OUTCOME(acquire_a, OUTCOME_OK);
	OUTCOME(breaking, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_BROKEN);
	ck_assert_str_eq(a.lost, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

/* It was left free for those who poll, and is asked for now. */
START_TEST(paused_lock_is_not_reported_locked_by_a_silent_store)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_pass_ms(1500);
	release = (struct call){.request = {.reacquires = true}};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	world_reply(STORE_RELEASE, STORE_OK);
	world_acquire(&acquire_b, &b, 0);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(120);
	world_expect(STORE_ACQUIRE);
	world_pass_ms(world_settings.command_timeout_ms - 120);
	OUTCOME(acquire_b, OUTCOME_UNAVAILABLE);
	world_reply(STORE_ACQUIRE, STORE_OK);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(breaking_slot_two_spares_a_lock_without_slots)
{
	world_begin();
	world_hold(&acquire_a, &a);
	breaking = (struct call){.request = {.slot_no = 2}};
	world_request(&breaking, REQUEST_BREAK);
	OUTCOME(breaking, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(world_n_open(), 0);
	breaking = (struct call){.request = {.slot_no = 1}};
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(break_that_finds_nothing_checks_before_ending_a_lock)
{
	world_begin();
	world_hold(&acquire_a, &a);
	breaking = (struct call){0};
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_GONE);
	OUTCOME(breaking, OUTCOME_UNLOCK_FAIL);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 0);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(half_closed_client_still_gets_a_free_lock)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	request_hang_up(&acquire_a.request);
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	request_hang_up(&acquire_b.request);
	table_deliver(table);
	OUTCOME(acquire_b, OUTCOME_CANCELLED);
	world_end();
}
END_TEST

START_TEST(stop_notifies_a_holder_and_keeps_its_key_until_it_ends)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	table_stop(table);
	table_deliver(table);
	OUTCOME(acquire_b, OUTCOME_SHUTTING_DOWN);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_SHUTDOWN);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert(table_stopped(table));
	ck_assert(table_drop_holder(table, &a.holder));
	ck_assert(!table_stopped(table));
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert(table_stopped(table));
	world_acquire(&acquire_b, &b, 0);
	OUTCOME(acquire_b, OUTCOME_SHUTTING_DOWN);
	world_end();
}
END_TEST

START_TEST(late_release_during_a_stop_still_removes_the_key)
{
	int64_t end_us;

	world_begin();
	world_hold(&acquire_a, &a);
	end_us = view_lock_end_us(view_first_lock(world_mutex()));
	table_stop(table);
	world_now_us = end_us; /* the lock's timer has not run yet */
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(lock_granted_during_a_stop_is_reported_and_then_lost)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK); /* it lingers */
	acquire_a.done = false;
	mutex_request(world_mutex(), &acquire_a.request, REQUEST_ACQUIRE);
	table_stop(table);
	ck_assert_uint_eq(a.n_lost, 0);
	table_deliver(table);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_SHUTDOWN);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/mutex");
	TCase *tc;

	tc = tcase_create("acquire and release");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, grant_has_a_token_a_lease_and_a_fence);
	tcase_add_test(tc, try_on_a_local_holder_is_refused_without_a_command);
	tcase_add_test(tc, try_on_a_remote_holder_is_refused_after_one_command);
	tcase_add_test(tc, try_that_always_loses_to_contenders_is_refused_as_locked);
	tcase_add_test(tc, tries_share_a_command_only_before_it_is_written);
	tcase_add_test(tc, release_is_answered_only_after_the_store_confirms);
	tcase_add_test(tc, releasing_a_lock_that_the_store_lost_fails);
	tcase_add_loop_test(tc, holder_is_notified_once_of_a_release_by_another_client, 0, 2);
	tcase_add_test(tc, release_of_a_detached_lock_is_not_a_loss);
	tcase_add_test(tc, unanswered_release_reports_unavailable_and_continues);
	tcase_add_test(tc, release_is_abandoned_once_the_lease_has_surely_expired);
	tcase_add_test(tc, lock_of_another_daemon_is_released_by_its_token);
	tcase_add_test(tc, foreign_token_proves_nothing_with_local_handoff);
	tcase_add_test(tc, without_a_fence_the_first_try_is_the_plain_set);
	tcase_add_test(tc, incomplete_plain_answer_is_followed_by_a_full_query);
	tcase_add_test(tc, our_value_without_a_fence_is_settled);
	tcase_add_test(tc, after_a_loss_the_counter_is_not_trusted);

	tc = tcase_create("the rest");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, exists_is_answered_locally_or_by_one_shared_query);
	tcase_add_test(tc, a_broken_lock_is_lost);
	tcase_add_test(tc, lock_broken_before_its_grant_is_granted_and_then_lost);
	tcase_add_test(tc, paused_lock_is_not_reported_locked_by_a_silent_store);
	tcase_add_test(tc, breaking_slot_two_spares_a_lock_without_slots);
	tcase_add_test(tc, break_that_finds_nothing_checks_before_ending_a_lock);
	tcase_add_test(tc, half_closed_client_still_gets_a_free_lock);
	tcase_add_test(tc, stop_notifies_a_holder_and_keeps_its_key_until_it_ends);
	tcase_add_test(tc, late_release_during_a_stop_still_removes_the_key);
	tcase_add_test(tc, lock_granted_during_a_stop_is_reported_and_then_lost);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
