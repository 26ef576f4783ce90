/* SPDX-License-Identifier: MIT */
/* Scripts that meet an expired counter, a late command, or a clock that was set back. */
#include "config.h"

#include <check.h>

#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

#define FENCE 1800000000000000LL
#define HOUR_MS 3600000LL

static struct store_fixture fixture;
static struct redis_server server;
static struct store_key key;
static struct answer answer;

static void setup(void)
{
	redis_server_start(&server, false, NULL);
	store_key_init(&key, "k");
	fixture_init(&fixture);
	fixture_open(&fixture, server.unix_url, NULL);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	store_key_deinit(&key);
	redis_server_stop(&server);
}

static void expect_ok(void)
{
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_OK);
}

static long long ask_number(const char *command)
{
	return (long long)strtod(redis_server_ask(&server, command), NULL);
}

/* Takes and releases a lock whose fence is FENCE. Return: the counter. */
static long long counter_after_release(void)
{
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	answer_init(&answer, STORE_RELEASE, &key, 'a');
	answer.op.release.fence = FENCE;
	expect_ok();
	return ask_number("GET {k}:fence");
}

START_TEST(a_release_restores_a_lost_counter_and_lowers_none)
{
	ck_assert_int_eq(counter_after_release(), FENCE);
	ck_assert_int_gt(ask_number("PTTL {k}:fence"), HOUR_MS);
	redis_server_ask(&server, "SET {k}:fence 1"); /* as after an INCR of the lost counter */
	ck_assert_int_eq(counter_after_release(), FENCE);
	redis_server_ask(&server, "INCR {k}:fence");
	ck_assert_int_eq(counter_after_release(), FENCE + 1);
}
END_TEST

/* Return: the remaining time of a counter that had @ttl_ms before the renewal. */
static long long counter_ttl_after_renewal(long long ttl_ms)
{
	redis_server_ask(&server, "SET {k}:fence %lld PX %lld", FENCE, ttl_ms);
	answer_init(&answer, STORE_EXTEND, &key, 'a');
	answer.op.fence.keep = true;
	expect_ok();
	return ask_number("PTTL {k}:fence");
}

START_TEST(a_renewal_keeps_a_short_lived_counter_and_shortens_none)
{
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_gt(counter_ttl_after_renewal(30000), 60000);
	ck_assert_int_gt(counter_ttl_after_renewal(2 * HOUR_MS), HOUR_MS);
}
END_TEST

/* Otherwise no host would get a turn until the clock has caught up. */
START_TEST(a_gap_ends_when_the_clock_is_set_back)
{
	const long long now_us = ask_number("TIME") * SECOND_US;
	const long long gap_end_us = now_us + HOUR_MS * MS_US;

	redis_server_ask(&server, "ZADD {k}:host-queue %lld * %lld ended-host", -gap_end_us,
			 now_us);
	answer_init(&answer, STORE_SERVE, &key, 'a');
	answer.op.queuing.on = true;
	expect_ok();
	ck_assert_int_eq(answer.op.queued.served_ms, 0);
	ck_assert(!answer.op.queued.others);
}
END_TEST

/* Reports a success of this age. Return: the time of the last success, as stored. */
static long long report_success(int64_t age_ms)
{
	static struct store_history history = {.added = "0 job\n", .is_successes = true};

	history.now_ms = age_ms;
	answer_init(&answer, STORE_HISTORY, &key, 'a');
	answer.op.history = &history;
	expect_ok();
	return ask_number("ZSCORE k job");
}

START_TEST(a_late_report_does_not_replace_a_newer_success)
{
	const long long stored_ms = report_success(HOUR_MS);

	ck_assert_int_eq(report_success(2 * HOUR_MS), stored_ms);
	ck_assert_int_gt(report_success(0), stored_ms);
}
END_TEST

int main(void)
{
	Suite *suite;
	TCase *tcase;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	suite = suite_create("store_stale");
	tcase = tcase_create("stale");
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, a_release_restores_a_lost_counter_and_lowers_none);
	tcase_add_test(tcase, a_renewal_keeps_a_short_lived_counter_and_shortens_none);
	tcase_add_test(tcase, a_gap_ends_when_the_clock_is_set_back);
	tcase_add_test(tcase, a_late_report_does_not_replace_a_newer_success);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
