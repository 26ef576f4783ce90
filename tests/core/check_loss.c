/* SPDX-License-Identifier: MIT */
/* Holders that listen for a loss, the grace period after one, and locks that may be gone. */
#include "config.h"

#include "core/release_again.h"
#include "core/slot/listen.h"
#include "core/state/view.h"
#include "core_upgrade.h"
#include "tests/support/suite.h"

static void begin(void)
{
	upgrade_begin();
	world_settings.listen_for_loss = world_settings.renew = true;
	world_reload("key");
}

static void hold_and_listen(void)
{
	upgrade_hold(0);
	world_pass_ms(1000);
	ck_assert_uint_eq(world_n_listeners, 1);
}

static void hold_detached(void)
{
	call_of(0)->request = (struct lock_request){.owner = table_nobody(table)};
	world_request(call_of(0), REQUEST_ACQUIRE);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(1);
}

static void lose_after(enum store_message message)
{
	struct store_watch *watch = &world_mutex()->listener->watch;

	watch->message(watch, message);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
}

static void lose(void)
{
	lose_after(STORE_MESSAGE_FORGOTTEN);
}

/* The store answers an ACQUIRE, and has no fence counter. */
static void answer_without_counter(enum store_status status, bool has_listener)
{
	struct store_op *op = world_expect(STORE_ACQUIRE);

	op->fence.value = 8;
	op->fence.is_new = true;
	op->acquire.has_listener = has_listener;
	world_answer(op, status);
}

static void expect_grant_after_ms(int64_t ms)
{
	world_pass_ms(ms - 1);
	ck_assert(!call_of(1)->done);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	world_answer_ok(STORE_ACQUIRE, 9);
	expect_done(1, OUTCOME_OK);
}

/* ------------------------------------------------------------------ listening */
START_TEST(a_lock_shorter_than_a_second_costs_nothing_more)
{
	upgrade_hold(0);
	world_pass_ms(999);
	ck_assert_uint_eq(world_n_listeners, 0);
	world_release(call_of(1), call_of(0)->token);
	ck_assert_int_eq(world_expect(STORE_RELEASE)->release.fence, 0);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(world_n_commands, 2);
}
END_TEST

START_TEST(listening_needs_the_setting_a_client_and_a_server)
{
	world_settings.listen_for_loss = _i != 0;
	world_store.in_process = _i == 2;
	world_reload("key");
	if (_i == 1)
		hold_detached();
	else
		upgrade_hold(0);
	world_pass_ms(2000);
	ck_assert_uint_eq(world_n_listeners, 0);
}
END_TEST

START_TEST(a_holder_with_a_fixed_lease_hears_of_a_loss)
{
	world_settings.renew = false;
	world_reload("key");
	hold_and_listen();
	lose();
}
END_TEST

START_TEST(listener_stays_two_seconds_after_a_loss_unless_disconnected)
{
	hold_and_listen();
	lose();
	world_pass_ms(1999);
	table_drop_holder(table, &client_of(1)->holder);
	ck_assert_uint_eq(world_n_listeners, 1);
	if (_i)
		table_drop_holder(table, &client_of(0)->holder);
	else
		world_pass_ms(1);
	ck_assert_uint_eq(world_n_listeners, 0);
}
END_TEST

/* ------------------------------------------------------------------ the armed counter */
static void subscribe(void)
{
	struct store_watch *watch = &world_mutex()->listener->watch;

	watch->is_ready = true;
	watch->ready(watch);
	world_pass_ms(0);
}

static void expect_check(bool arms, enum store_status status)
{
	struct store_op *op = world_expect(STORE_CHECK);

	ck_assert_int_eq(op->fence.arms, arms);
	world_answer(op, status);
}

START_TEST(each_subscription_arms_the_counter_once)
{
	hold_and_listen();
	for (int i = 0; i < 2; i++) {
		subscribe();
		expect_check(true, STORE_OK);
		release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
		world_pass_ms(0);
		expect_check(false, STORE_OK);
	}
}
END_TEST

START_TEST(arming_is_repeated_after_a_failure)
{
	hold_and_listen();
	subscribe();
	expect_check(true, STORE_UNKNOWN);
	world_pass_ms(500);
	expect_check(true, STORE_OK);
}
END_TEST

START_TEST(counter_of_a_quorum_or_of_slots_is_not_armed)
{
	if (_i == 0)
		world_be_several(false);
	else
		world_settings.n_slots = 2;
	world_reload("key");
	hold_and_listen();
	subscribe();
	expect_check(false, STORE_OK);
}
END_TEST

/* ------------------------------------------------------------------ the grace period */
START_TEST(the_first_use_of_a_store_is_not_delayed)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	answer_without_counter(STORE_OK, false);
	expect_done(1, OUTCOME_OK);
}
END_TEST

START_TEST(forgotten_lock_is_granted_in_full_after_two_seconds)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	answer_without_counter(STORE_OK, true);
	world_acquire(call_of(2), client_of(2), 0);
	expect_done(2, OUTCOME_ALREADY_LOCKED);
	expect_grant_after_ms(2000);
	ck_assert_int_eq(view_first_lock(world_mutex())->lease.from_us, world_now_us);
}
END_TEST

START_TEST(second_flush_does_not_prolong_the_grace_period)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	answer_without_counter(STORE_OK, true);
	world_pass_ms(2000);
	answer_without_counter(STORE_OK, true);
	expect_done(1, OUTCOME_OK);
}
END_TEST

START_TEST(try_or_short_wait_gets_the_lock_after_the_grace_period)
{
	world_acquire(call_of(1), client_of(1), _i ? 500 : 0);
	answer_without_counter(STORE_OK, true);
	expect_grant_after_ms(2000);
}
END_TEST

START_TEST(try_fails_a_command_timeout_after_the_grace_period)
{
	world_acquire(call_of(1), client_of(1), 0);
	answer_without_counter(STORE_OK, true);
	world_pass_ms(2000 + world_settings.command_timeout_ms - 1);
	ck_assert(!call_of(1)->done);
	world_pass_ms(1);
	expect_done(1, OUTCOME_UNAVAILABLE);
}
END_TEST

START_TEST(waiter_that_hangs_up_in_the_grace_period_is_cancelled)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	answer_without_counter(STORE_OK, true);
	request_hang_up(&call_of(1)->request);
	world_pass_ms(0);
	expect_done(1, OUTCOME_CANCELLED);
}
END_TEST

START_TEST(the_key_is_released_if_the_waiter_leaves)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	answer_without_counter(STORE_OK, true);
	request_cancel(&call_of(1)->request);
	world_pass_ms(0);
	world_reply(STORE_RELEASE, STORE_OK);
}
END_TEST

START_TEST(request_that_comes_just_after_the_waiter_left_is_delayed_too)
{
	world_acquire(call_of(2), client_of(2), CLOCK_NEVER);
	answer_without_counter(STORE_OK, true);
	request_cancel(&call_of(2)->request);
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	world_pass_ms(0);
	answer_without_counter(STORE_OK, true);
	expect_grant_after_ms(2000);
}
END_TEST

START_TEST(grace_period_outlasts_an_upgrade)
{
	const int64_t end_us = world_now_us + GRACE_US;

	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	answer_without_counter(STORE_OK, true);
	upgrade();
	for (; !call_of(1)->done; world_pass_ms(1))
		if (world_n_open() > 0)
			world_answer_ok(STORE_ACQUIRE, 9);
	ck_assert_int_eq(view_first_lock(world_mutex())->granted_us, end_us);
}
END_TEST

/* Before the restart, the waiter sees 0: a counter, 1: only a listener, 2: neither. */
START_TEST(waiter_allows_for_a_live_holder_after_a_server_restart)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	if (_i == 0)
		world_reply(STORE_ACQUIRE, STORE_HELD);
	else
		answer_without_counter(STORE_HELD, _i == 1);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_watch_ready();
	answer_without_counter(STORE_OK, false);
	if (_i < 2)
		expect_grant_after_ms(2000);
	expect_done(1, OUTCOME_OK);
}
END_TEST

/* 0: by default; 1: without fences; 2: with listen_for_loss = no */
START_TEST(restarted_server_delays_a_try_until_its_doubt_is_over)
{
	world_settings.fence = _i != 1;
	world_settings.listen_for_loss = _i != 2;
	world_reload("key");
	world_acquire(call_of(1), client_of(1), 0);
	world_expect(STORE_ACQUIRE)->acquire.doubt_until_us = world_now_us + 2500 * MS_US;
	world_answer_ok(STORE_ACQUIRE, 8);
	if (_i < 2)
		expect_grant_after_ms(2500);
	expect_done(1, OUTCOME_OK);
}
END_TEST

START_TEST(restart_during_a_grace_period_prolongs_it)
{
	world_acquire(call_of(1), client_of(1), 0);
	answer_without_counter(STORE_OK, true);
	world_pass_ms(2000);
	world_expect(STORE_ACQUIRE)->acquire.doubt_until_us = world_now_us + 2500 * MS_US;
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_grant_after_ms(2500);
}
END_TEST

START_TEST(a_local_holder_gets_its_time_without_a_subscription)
{
	hold_and_listen();
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	lose();
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_grant_after_ms(2000);
}
END_TEST

START_TEST(release_through_another_daemon_delays_nobody)
{
	hold_and_listen();
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	lose_after(STORE_MESSAGE_FREE);
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_done(1, OUTCOME_OK);
}
END_TEST

/* 0: in a server; 1: in the daemon's memory */
START_TEST(broken_holder_gets_its_time_at_its_own_daemon)
{
	world_store.in_process = _i;
	upgrade_hold(0);
	world_pass_ms(1000);
	world_request(call_of(2), REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_pass_ms(500);
	world_acquire(call_of(1), client_of(1), 0);
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_grant_after_ms(1500);
}
END_TEST

START_TEST(only_the_last_attempt_of_a_grace_period_removes_the_flag)
{
	world_acquire_ttl(call_of(1), client_of(1), CLOCK_NEVER, 3000, false);
	answer_without_counter(STORE_OK, true);
	for (int last = 0; last <= 1; last++) {
		world_pass_ms(last ? 500 : 1500);
		ck_assert_int_eq(world_expect(STORE_ACQUIRE)->acquire.seeks_listener, !last);
		world_answer_ok(STORE_ACQUIRE, 9 + last);
	}
	expect_done(1, OUTCOME_OK);
}
END_TEST

/* 0: two slots; 1: a shared lock */
START_TEST(all_tries_that_can_get_a_lock_wait_for_the_grace_period)
{
	world_settings.n_slots = _i ? 1 : 2;
	world_reload("key");
	for (int i = 1; i <= 2; i++)
		world_acquire_as(call_of(i), client_of(i),
				 (struct lock_request){.options.shared = _i});
	answer_without_counter(STORE_OK, true);
	world_pass_ms(2000);
	for (unsigned slot = 1; world_n_open() > 0; slot++) {
		world_expect(STORE_ACQUIRE)->acquire.slot_no = _i ? 0 : slot;
		world_answer_ok(STORE_ACQUIRE, 8 + slot);
	}
	expect_done(1, OUTCOME_OK);
	expect_done(2, OUTCOME_OK);
}
END_TEST

/* ------------------------------------------------------------------ locks that may be gone */
static const enum store_status statuses[] = {STORE_GONE, STORE_OK, STORE_REFUSED};

START_TEST(try_gets_a_detached_lock_only_once_the_store_confirms)
{
	hold_detached();
	world_acquire(call_of(1), client_of(1), 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, statuses[_i]);
	if (statuses[_i] == STORE_GONE)
		world_answer_ok(STORE_ACQUIRE, 8);
	expect_done(1, statuses[_i] == STORE_GONE ? OUTCOME_OK : OUTCOME_ALREADY_LOCKED);
	ck_assert_ptr_null(world_watch());
}
END_TEST

START_TEST(detached_lock_exists_until_the_store_denies_it)
{
	hold_detached();
	world_request(call_of(1), REQUEST_EXISTS);
	world_reply(STORE_LOOK, _i ? STORE_REFUSED : STORE_GONE);
	expect_done(1, OUTCOME_OK);
	ck_assert_int_eq(call_of(1)->request.locked, _i);
}
END_TEST

START_TEST(try_gets_a_deleted_lock_after_its_holder_is_notified)
{
	upgrade_hold(0);
	world_pass_ms(1);
	world_acquire(call_of(1), client_of(1), 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	ck_assert(!call_of(1)->done);
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_done(1, OUTCOME_OK);
}
END_TEST

START_TEST(simultaneous_tries_share_one_check_and_meet_no_limit)
{
	world_settings.max_waiters = 2;
	world_reload("key");
	upgrade_hold(0);
	world_pass_ms(1);
	for (int i = 1; i <= 3; i++)
		world_acquire(call_of(i), client_of(i), 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	for (int i = 1; i <= 3; i++)
		expect_done(i, OUTCOME_ALREADY_LOCKED);
	ck_assert_uint_eq(world_n_commands, 2);
}
END_TEST

START_TEST(deleted_lock_does_not_exist_and_its_holder_is_notified)
{
	upgrade_hold(0);
	world_pass_ms(1);
	world_request(call_of(1), REQUEST_EXISTS);
	world_reply(STORE_LOOK, STORE_GONE);
	expect_done(1, OUTCOME_OK);
	ck_assert(!call_of(1)->request.locked);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/loss");
	TCase *tc = tcase_create("loss");

	tcase_add_checked_fixture(tc, begin, upgrade_end);
	tcase_add_test(tc, a_lock_shorter_than_a_second_costs_nothing_more);
	tcase_add_loop_test(tc, listening_needs_the_setting_a_client_and_a_server, 0, 3);
	tcase_add_loop_test(tc, listener_stays_two_seconds_after_a_loss_unless_disconnected, 0, 2);
	tcase_add_test(tc, a_holder_with_a_fixed_lease_hears_of_a_loss);
	tcase_add_test(tc, each_subscription_arms_the_counter_once);
	tcase_add_test(tc, arming_is_repeated_after_a_failure);
	tcase_add_loop_test(tc, counter_of_a_quorum_or_of_slots_is_not_armed, 0, 2);
	tcase_add_test(tc, the_first_use_of_a_store_is_not_delayed);
	tcase_add_test(tc, forgotten_lock_is_granted_in_full_after_two_seconds);
	tcase_add_test(tc, second_flush_does_not_prolong_the_grace_period);
	tcase_add_loop_test(tc, try_or_short_wait_gets_the_lock_after_the_grace_period, 0, 2);
	tcase_add_test(tc, try_fails_a_command_timeout_after_the_grace_period);
	tcase_add_test(tc, waiter_that_hangs_up_in_the_grace_period_is_cancelled);
	tcase_add_test(tc, the_key_is_released_if_the_waiter_leaves);
	tcase_add_test(tc, request_that_comes_just_after_the_waiter_left_is_delayed_too);
	tcase_add_test(tc, grace_period_outlasts_an_upgrade);
	tcase_add_loop_test(tc, waiter_allows_for_a_live_holder_after_a_server_restart, 0, 3);
	tcase_add_loop_test(tc, restarted_server_delays_a_try_until_its_doubt_is_over, 0, 3);
	tcase_add_test(tc, restart_during_a_grace_period_prolongs_it);
	tcase_add_test(tc, a_local_holder_gets_its_time_without_a_subscription);
	tcase_add_test(tc, release_through_another_daemon_delays_nobody);
	tcase_add_loop_test(tc, broken_holder_gets_its_time_at_its_own_daemon, 0, 2);
	tcase_add_test(tc, only_the_last_attempt_of_a_grace_period_removes_the_flag);
	tcase_add_loop_test(tc, all_tries_that_can_get_a_lock_wait_for_the_grace_period, 0, 2);
	tcase_add_loop_test(tc, try_gets_a_detached_lock_only_once_the_store_confirms, 0, 3);
	tcase_add_loop_test(tc, detached_lock_exists_until_the_store_denies_it, 0, 2);
	tcase_add_test(tc, try_gets_a_deleted_lock_after_its_holder_is_notified);
	tcase_add_test(tc, simultaneous_tries_share_one_check_and_meet_no_limit);
	tcase_add_test(tc, deleted_lock_does_not_exist_and_its_holder_is_notified);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
