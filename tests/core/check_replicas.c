/* SPDX-License-Identifier: MIT */
/* Values that the store has accepted, but that too few replicas have confirmed. */
#include "config.h"

#include <string.h>

#include "core/release_again.h"
#include "core/slot/listen.h"
#include "core_world.h"
#include "tests/support/suite.h"

enum { SHORT_WAIT_MS = 500, LONG_WAIT_MS = 600000, FIRST_PAUSE_MS = 20 };

/* The new value of the command that reply_unreplicated() has answered last. */
static char unreplicated[TOKEN_SIZE];

static void reply_unreplicated(enum store_verb verb)
{
	struct store_op *op = world_expect(verb);

	strcpy(unreplicated, verb == STORE_REPLACE ? op->next : op->value);
	op->is_unreplicated = true;
	world_answer(op, STORE_UNKNOWN);
}

static void expect_release(const char *value, enum store_status status)
{
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, value);
	world_reply(STORE_RELEASE, status);
}

/* Return: how many milliseconds have passed until the next command. */
static int pass_until_command(void)
{
	int ms = 0;

	for (; !world_first() && ms < LONG_WAIT_MS; ms++)
		world_pass_ms(1);
	return ms;
}

static void expect_grant_with_new_value(struct call *call)
{
	pass_until_command();
	world_answer_ok(STORE_ACQUIRE, 9);
	OUTCOME(*call, OUTCOME_OK);
	ck_assert_str_ne(call->token, unreplicated);
}

static void fail_handover(void)
{
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, LONG_WAIT_MS);
	world_release(&release, acquire_a.token);
	reply_unreplicated(STORE_REPLACE);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
}

static void fail_attempt_of_short_wait(void)
{
	world_acquire(&acquire_a, &a, SHORT_WAIT_MS);
	world_store_refusal = "too_few_replicas";
	reply_unreplicated(STORE_ACQUIRE);
	expect_release(unreplicated, STORE_OK);
	pass_until_command();
}

static void end_wait_behind_other_host(void)
{
	world_expect(STORE_ACQUIRE)->pttl_ms = LONG_WAIT_MS;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(SHORT_WAIT_MS);
}

START_TEST(waiter_gets_the_lock_under_a_new_value)
{
	world_begin();
	world_acquire(&acquire_a, &a, LONG_WAIT_MS);
	reply_unreplicated(STORE_ACQUIRE);
	expect_release(unreplicated, STORE_OK);
	expect_grant_with_new_value(&acquire_a);
	world_end();
}
END_TEST

START_TEST(handover_is_released_instead_of_repeated)
{
	world_begin();
	fail_handover();
	expect_release(unreplicated, STORE_OK);
	expect_grant_with_new_value(&acquire_b);
	world_end();
}
END_TEST

START_TEST(stop_waits_only_for_the_release)
{
	world_begin();
	fail_handover();
	table_stop(table);
	ck_assert(!table_stopped(table));
	expect_release(unreplicated, STORE_OK);
	ck_assert(table_stopped(table));
	world_end();
}
END_TEST

START_TEST(failover_removes_both_values_of_a_handover_again)
{
	world_begin();
	fail_handover();
	request_cancel(&acquire_b.request);
	expect_release(unreplicated, STORE_OK);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	pass_until_command();
	expect_release(unreplicated, STORE_HELD);
	expect_release(acquire_a.token, STORE_OK);
	world_end();
}
END_TEST

START_TEST(next_attempt_waits_until_the_release_is_answered)
{
	world_begin();
	world_acquire(&acquire_a, &a, LONG_WAIT_MS);
	reply_unreplicated(STORE_ACQUIRE);
	expect_release(unreplicated, STORE_UNKNOWN);
	pass_until_command();
	ck_assert_uint_eq(world_n_open(), 1);
	expect_release(unreplicated, STORE_OK);
	expect_grant_with_new_value(&acquire_a);
	world_end();
}
END_TEST

START_TEST(value_is_removed_again_after_a_late_acquire)
{
	world_begin();
	world_acquire(&acquire_a, &a, LONG_WAIT_MS);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	pass_until_command();
	world_first()->settled = false;
	reply_unreplicated(STORE_ACQUIRE);
	request_cancel(&acquire_a.request);
	world_first()->settled = false;
	expect_release(unreplicated, STORE_OK);
	pass_until_command();
	expect_release(unreplicated, STORE_OK);
	world_end();
}
END_TEST

START_TEST(pauses_grow_although_other_hosts_release_the_key)
{
	world_begin();
	world_acquire(&acquire_a, &a, LONG_WAIT_MS);
	for (int longest_ms = FIRST_PAUSE_MS; longest_ms < 1000; longest_ms *= 2) {
		int pause_ms;

		reply_unreplicated(STORE_ACQUIRE);
		expect_release(unreplicated, STORE_OK);
		world_watch_ready();
		world_message(STORE_MESSAGE_FREE);
		pause_ms = pass_until_command();
		ck_assert_int_ge(pause_ms, longest_ms / 2);
		ck_assert_int_le(pause_ms, longest_ms);
	}
	expect_grant_with_new_value(&acquire_a);
	world_end();
}
END_TEST

START_TEST(wait_that_ends_in_a_pause_is_unavailable)
{
	world_begin();
	world_acquire(&acquire_a, &a, 5);
	reply_unreplicated(STORE_ACQUIRE);
	expect_release(unreplicated, STORE_OK);
	world_pass_ms(5);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	world_end();
}
END_TEST

START_TEST(attempt_of_another_host_does_not_hide_the_outage)
{
	world_begin();
	fail_attempt_of_short_wait();
	end_wait_behind_other_host();
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	world_end();
}
END_TEST

START_TEST(held_lock_is_busy_after_the_recovery)
{
	world_begin();
	fail_attempt_of_short_wait();
	world_store_refusal = NULL;
	end_wait_behind_other_host();
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(held_lock_is_busy_for_a_later_waiter)
{
	world_begin();
	fail_attempt_of_short_wait();
	world_acquire(&acquire_b, &b, SHORT_WAIT_MS);
	end_wait_behind_other_host();
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(held_lock_is_busy_after_refused_writes)
{
	world_begin();
	fail_attempt_of_short_wait();
	world_reply(STORE_ACQUIRE, STORE_REFUSED); /* as with min-replicas-to-write */
	pass_until_command();
	end_wait_behind_other_host();
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(try_gets_its_attempt_without_a_pause)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	reply_unreplicated(STORE_ACQUIRE);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	world_acquire(&acquire_b, &b, 0);
	expect_release(unreplicated, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 9);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(value_stays_until_its_grace_period_is_over)
{
	int64_t end_us;

	world_settings.listen_for_loss = true;
	world_begin();
	world_acquire_ttl(&acquire_a, &a, LONG_WAIT_MS, 300, true);
	world_first()->fence.is_new = true;
	world_first()->acquire.has_listener = true;
	world_answer_ok(STORE_ACQUIRE, 7);
	end_us = world_now_us + GRACE_US;
	while (world_now_us < end_us) {
		pass_until_command();
		reply_unreplicated(STORE_ACQUIRE);
	}
	expect_release(unreplicated, STORE_OK);
	expect_grant_with_new_value(&acquire_a);
	world_end();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core_replicas");
	TCase *tcase = tcase_create("replicas");

	tcase_add_test(tcase, waiter_gets_the_lock_under_a_new_value);
	tcase_add_test(tcase, handover_is_released_instead_of_repeated);
	tcase_add_test(tcase, stop_waits_only_for_the_release);
	tcase_add_test(tcase, failover_removes_both_values_of_a_handover_again);
	tcase_add_test(tcase, next_attempt_waits_until_the_release_is_answered);
	tcase_add_test(tcase, value_is_removed_again_after_a_late_acquire);
	tcase_add_test(tcase, pauses_grow_although_other_hosts_release_the_key);
	tcase_add_test(tcase, wait_that_ends_in_a_pause_is_unavailable);
	tcase_add_test(tcase, attempt_of_another_host_does_not_hide_the_outage);
	tcase_add_test(tcase, held_lock_is_busy_after_the_recovery);
	tcase_add_test(tcase, held_lock_is_busy_for_a_later_waiter);
	tcase_add_test(tcase, held_lock_is_busy_after_refused_writes);
	tcase_add_test(tcase, try_gets_its_attempt_without_a_pause);
	tcase_add_test(tcase, value_stays_until_its_grace_period_is_over);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
