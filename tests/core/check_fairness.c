/* SPDX-License-Identifier: MIT */
/* Turns between local clients, other hosts, and programs that poll (promise 7). */
#include "config.h"

#include <check.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ asking again at once */

static void release_and_ask_again(void)
{
	release = (struct call){.request = {.reacquires = true}};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
}

START_TEST(request_pipelined_after_its_release_gets_a_handoff)
{
	unsigned n;

	world_begin();
	world_hold(&acquire_a, &a);
	n = world_n_commands;
	release_and_ask_again();
	world_acquire(&acquire_b, &b, 0);
	ck_assert_str_eq(world_expect(STORE_REPLACE)->value, acquire_a.token);
	ck_assert(!release.done && !acquire_b.done);
	world_answer_ok(STORE_REPLACE, 2);
	OUTCOME(release, OUTCOME_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_str_ne(acquire_b.token, acquire_a.token);
	ck_assert_uint_eq(world_n_commands - n, 1);
	world_end();
}
END_TEST

START_TEST(a_request_after_an_answered_release_finds_the_claim_kept)
{
	unsigned n;

	world_begin();
	world_hold(&acquire_a, &a);
	n = world_n_commands;
	release_and_ask_again();
	world_answer_ok(STORE_REPLACE, 7);
	OUTCOME(release, OUTCOME_OK);
	world_acquire(&acquire_b, &b, 0);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_int_eq(acquire_b.fence, 7 * 1024);
	ck_assert_uint_eq(world_n_commands - n, 1);
	world_release(&release, acquire_b.token);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(handoff_uses_the_lease_of_the_repeated_request)
{
	world_begin();
	world_hold(&acquire_a, &a);
	release = (struct call){.request = {.reacquires = true, .options.ttl_ms = 777}};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	ck_assert_int_eq(world_expect(STORE_REPLACE)->ttl_ms, 777);
	world_acquire_ttl(&acquire_b, &b, 0, 777, false);
	world_answer_ok(STORE_REPLACE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(unclaimed_handoff_releases_the_lock)
{
	world_begin();
	world_hold(&acquire_a, &a);
	release_and_ask_again();
	world_answer_ok(STORE_REPLACE, 7);
	OUTCOME(release, OUTCOME_OK);
	world_pass_ms(1);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	world_end();
}
END_TEST

START_TEST(release_fails_if_its_handoff_finds_the_key_gone)
{
	world_begin();
	world_hold(&acquire_a, &a);
	release_and_ask_again();
	world_acquire(&acquire_b, &b, 0);
	world_reply(STORE_REPLACE, STORE_GONE);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_answer_ok(STORE_ACQUIRE, 2);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(immediate_reacquire_leaves_other_hosts_their_turn)
{
	unsigned passes = 0;

	world_settings.handoff_limit = 3;
	world_begin();
	world_hold(&acquire_a, &a);
	for (;;) {
		release_and_ask_again();
		world_acquire(&acquire_b, &b, CLOCK_NEVER);
		if (world_first()->verb == STORE_RELEASE)
			break;
		world_expect(STORE_REPLACE)->contenders = 1;
		world_answer_ok(STORE_REPLACE, 10 + passes);
		acquire_a = acquire_b;
		ck_assert_uint_lt(++passes, 10);
	}
	ck_assert_uint_eq(passes, 3);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	request_cancel(&acquire_b.request);
	world_end();
}
END_TEST

/* Hands the lock over every 100 ms, until the core releases it. Return: the time that took. */
static int64_t pass_on_until_paused(void)
{
	const int64_t from_us = world_now_us;

	for (;;) {
		world_pass_ms(100);
		while (world_first())
			world_reply(STORE_CHECK, STORE_OK);
		release_and_ask_again();
		if (world_first()->verb == STORE_RELEASE)
			break;
		world_answer_ok(STORE_REPLACE, world_now_us / 1000);
		world_acquire(&acquire_b, &b, 0);
		OUTCOME(acquire_b, OUTCOME_OK);
		acquire_a = acquire_b;
		ck_assert_int_lt(world_now_us - from_us, 10 * SECOND_US);
	}
	world_reply(STORE_RELEASE, STORE_OK);
	return (world_now_us - from_us) / MS_US;
}

START_TEST(a_busy_lock_is_left_free_now_and_then)
{
	static const int64_t after_ms[] = {1000, 2000, 4000, 4800, 4800};

	world_begin();
	world_hold(&acquire_a, &a);
	for (unsigned i = 0; i < 5; i++) {
		ck_assert_int_eq(pass_on_until_paused(), after_ms[i]);
		world_acquire(&acquire_b, &b, CLOCK_NEVER);
		ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
		world_pass_ms(119);
		ck_assert_uint_eq(world_n_open(), 0);
		world_pass_ms(1);
		world_answer_ok(STORE_ACQUIRE, world_now_us / 1000);
		OUTCOME(acquire_b, OUTCOME_OK);
		acquire_a = acquire_b;
	}
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(lock_that_no_other_host_can_poll_is_never_paused)
{
	world_store.in_process = true;
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_pass_ms(3000);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, world_now_us / 1000);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
	world_store.in_process = false;
}
END_TEST

START_TEST(used_pause_does_not_delay_the_next_pause)
{
	world_begin();
	world_hold(&acquire_a, &a);
	pass_on_until_paused();
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_pass_ms(120);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(1300);
	world_answer_ok(STORE_ACQUIRE, world_now_us / 1000);
	OUTCOME(acquire_b, OUTCOME_OK);
	acquire_a = acquire_b;
	ck_assert_int_eq(pass_on_until_paused(), 1000);
	world_end();
}
END_TEST

START_TEST(reacquire_without_waiters_is_not_delayed)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_pass_ms(5000);
	world_reply(STORE_CHECK, STORE_OK);
	world_release_ok(acquire_a.token);
	world_acquire(&acquire_b, &b, 0);
	world_answer_ok(STORE_ACQUIRE, 99);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(local_handoff_to_a_returning_client_costs_no_command)
{
	unsigned n;

	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	world_hold(&acquire_a, &a);
	n = world_n_commands;
	release_and_ask_again();
	OUTCOME(release, OUTCOME_OK);
	world_acquire(&acquire_b, &b, 0);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_int_gt(acquire_b.fence, acquire_a.fence);
	ck_assert_uint_eq(world_n_commands, n);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ other hosts */

START_TEST(waiter_subscribes_and_then_polls_once_a_second)
{
	unsigned n;

	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->pttl_ms = 60000;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_ptr_nonnull(world_watch());
	ck_assert_uint_eq(world_n_open(), 0);
	world_watch_ready();
	ck_assert(world_expect(STORE_ACQUIRE)->want);
	world_expect(STORE_ACQUIRE)->pttl_ms = 60000;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	n = world_n_commands;
	for (int i = 0; i < 100; i++) {
		world_pass_ms(100);
		if (world_first()) {
			world_first()->pttl_ms = 60000;
			world_reply(STORE_ACQUIRE, STORE_HELD);
		}
	}
	ck_assert_uint_ge(world_n_commands - n, 7);
	ck_assert_uint_le(world_n_commands - n, 10);
	world_message(STORE_MESSAGE_FREE);
	world_answer_ok(STORE_ACQUIRE, 3);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(next_waiter_within_a_second_reuses_the_subscription)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert(request_cancel(&acquire_a.request));
	table_deliver(table);
	world_pass_ms(900);
	ck_assert_ptr_nonnull(world_watch());
	world_pass_ms(200);
	ck_assert_ptr_null(world_watch());
	world_end();
}
END_TEST

START_TEST(waiter_polls_when_the_foreign_lock_is_due_to_expire)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->pttl_ms = 300;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(299);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(30);
	world_answer_ok(STORE_ACQUIRE, 3);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(a_waiter_tries_exactly_when_the_cooldown_ends)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	for (int i = 0; i < 2; i++) {
		world_reply_resting(STORE_ACQUIRE, 300);
		if (!i)
			world_watch_ready();
	}
	world_pass_ms(300);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(many_waiters_cost_no_more_than_one)
{
	static struct call many[50];

	world_begin();
	for (int i = 0; i < 50; i++)
		world_acquire(&many[i], &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(900);
	ck_assert_uint_eq(world_n_commands, 2);
	world_end();
}
END_TEST

START_TEST(others_get_their_turn_after_the_limit)
{
	unsigned passes = 0;

	world_settings.handoff_limit = 3;
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	for (;;) {
		world_release(&release, acquire_a.token);
		if (world_first()->verb == STORE_RELEASE)
			break;
		world_expect(STORE_REPLACE)->contenders = 1;
		world_answer_ok(STORE_REPLACE, 10 + passes);
		passes++;
		OUTCOME(acquire_b, OUTCOME_OK);
		acquire_a = acquire_b;
		world_acquire(&acquire_b, &b, CLOCK_NEVER);
		ck_assert_uint_lt(passes, 10);
	}
	ck_assert_uint_eq(passes, 3);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	world_pass_ms(99);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	world_answer_ok(STORE_ACQUIRE, 99);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/fairness");
	TCase *tc;

	tc = tcase_create("asking again");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, request_pipelined_after_its_release_gets_a_handoff);
	tcase_add_test(tc, a_request_after_an_answered_release_finds_the_claim_kept);
	tcase_add_test(tc, handoff_uses_the_lease_of_the_repeated_request);
	tcase_add_test(tc, unclaimed_handoff_releases_the_lock);
	tcase_add_test(tc, release_fails_if_its_handoff_finds_the_key_gone);
	tcase_add_test(tc, immediate_reacquire_leaves_other_hosts_their_turn);
	tcase_add_test(tc, a_busy_lock_is_left_free_now_and_then);
	tcase_add_test(tc, lock_that_no_other_host_can_poll_is_never_paused);
	tcase_add_test(tc, used_pause_does_not_delay_the_next_pause);
	tcase_add_test(tc, reacquire_without_waiters_is_not_delayed);
	tcase_add_test(tc, local_handoff_to_a_returning_client_costs_no_command);

	tc = tcase_create("other hosts");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, waiter_subscribes_and_then_polls_once_a_second);
	tcase_add_test(tc, next_waiter_within_a_second_reuses_the_subscription);
	tcase_add_test(tc, waiter_polls_when_the_foreign_lock_is_due_to_expire);
	tcase_add_test(tc, a_waiter_tries_exactly_when_the_cooldown_ends);
	tcase_add_test(tc, many_waiters_cost_no_more_than_one);
	tcase_add_test(tc, others_get_their_turn_after_the_limit);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
