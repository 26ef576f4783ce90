/* SPDX-License-Identifier: MIT */
/* Batches behind an unanswered WAIT. The test gives each reply itself, and moves the clock. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "fake_redis.h"
#include "proto/basics.h"
#include "store/redis/redis.h"
#include "store/url.h"
#include "store_fixture.h"
#include "tests/support/suite.h"

enum { N_KEYS = 4, ROUND_TRIP_US = 1000, TIMEOUT_MS = 60000 };

#define DONE ":0\r\n"
#define ONE_REPLICA ":1\r\n"
#define NO_REPLICA ":0\r\n"
#define DEMOTED "-READONLY You can't write against a read only replica.\r\n"

static struct store_fixture fixture;
static struct fake_redis fake;
static struct store_key keys[N_KEYS];
static struct answer answers[N_KEYS];
static int64_t test_now_us;
static bool is_greeted;
static enum failover_risk risk;
static char heard[64]; /* a letter for each command: W for WAIT, I for INFO, and o for an op */

static int64_t read_test_clock(struct clock *)
{
	return test_now_us;
}

static const char *info_reply(void)
{
	static const char info[] = "redis_version:7.2.4\r\nrun_id:1\r\nrole:master\r\n"
				   "connected_slaves:1\r\n"
				   "slave0:ip=10.0.0.2,port=1,state=online,offset=9,lag=0\r\n";
	static char reply[256];

	snprintf(reply, sizeof(reply), "$%zu\r\n%s\r\n", strlen(info), info);
	return reply;
}

static const char *note_command(struct fake_redis *, const redisReply *command)
{
	const bool is_info = fake_is(command, "INFO");

	if (!is_greeted) {
		test_now_us += is_info ? ROUND_TRIP_US : 0;
		return is_info ? info_reply() : fake_usual;
	}
	ck_assert_uint_lt(strlen(heard) + 1, sizeof(heard));
	heard[strlen(heard)] = is_info ? 'I' : fake_is(command, "WAIT") ? 'W' : 'o';
	return fake_silence;
}

/* Both ends are in this loop, and a Unix socket has no delay. So a few turns deliver everything. */
static void settle(void)
{
	for (int i = 0; i < 8; i++)
		fixture_turn(&fixture, 0);
}

static void expect_commands(const char *letters)
{
	ck_assert_str_eq(heard, letters);
	memset(heard, 0, sizeof(heard));
}

static void submit_for(unsigned i, enum store_verb verb, const struct store_key *key)
{
	answer_init(&answers[i], verb, key, 'a');
	fixture_submit(&fixture, &answers[i]);
	settle();
}

static void submit(unsigned i, enum store_verb verb)
{
	submit_for(i, verb, &keys[i]);
}

static void reply(const char *text)
{
	fake_redis_say(&fake, text);
	settle();
}

/* @letters: one for each answer: + for a success, ? for UNKNOWN, and . for none */
static void expect_answers(const char *letters)
{
	char found[N_KEYS + 1] = "";

	for (size_t i = 0; i < strlen(letters); i++) {
		const enum store_status status = answers[i].op.status;

		found[i] = status == STORE_OK ? '+' : status == STORE_UNKNOWN ? '?' : '-';
		if (!answers[i].done)
			found[i] = '.';
	}
	ck_assert_str_eq(found, letters);
}

static void confirm_a_lock(int64_t round_trip_us, int64_t took_us)
{
	submit(0, STORE_EXTEND);
	expect_commands("oW");
	test_now_us += round_trip_us;
	reply(DONE);
	test_now_us += took_us;
	reply(ONE_REPLICA);
	expect_answers("+");
}

static void pass_answer(void *, struct store_op *op)
{
	op->done(op);
}

static unsigned remember_one(void *)
{
	return 1;
}

static unsigned know_one(void *, unsigned)
{
	return 1;
}

static bool never_vouch(void *, int64_t, const struct replica_counts *counts, unsigned *n_alive)
{
	*n_alive = counts->n_listed;
	return false;
}

static const char *never_object(void *)
{
	return NULL;
}

static void setup(void)
{
	const struct store_settings settings = {
		.url = fake.url,
		.pool_size = 1,
		.connect_timeout_ms = TIMEOUT_MS,
		.command_timeout_ms = TIMEOUT_MS,
	};
	const struct redis_owner owner = {
		.done = pass_answer,
		.judges = {remember_one, know_one, never_vouch, never_object, &fake},
		.failover_risk = &risk,
	};
	struct url url;
	char why[256];

	for (unsigned i = 0; i < N_KEYS; i++)
		store_key_init(&keys[i], (char[]){(char)('a' + i), '\0'});
	memset(heard, 0, sizeof(heard));
	is_greeted = false;
	test_now_us = 1000 * SECOND_US;
	fixture_init(&fixture);
	fixture.clock.now_us = read_test_clock;
	fake_redis_start(&fake, fixture.base);
	fake.answer = note_command;
	ck_assert(url_parse(&url, fake.url, why, sizeof(why)));
	fixture.store = redis_open(&fixture.env, &settings, &url, &fixture.listener, &owner);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &keys[0], 'a')->op.status, STORE_OK);
	is_greeted = true;
	confirm_a_lock(ROUND_TRIP_US, ROUND_TRIP_US / 10);
}

static void teardown(void)
{
	fixture_close(&fixture);
	fake_redis_stop(&fake);
	fixture_deinit(&fixture);
	for (unsigned i = 0; i < N_KEYS; i++)
		store_key_deinit(&keys[i]);
}

START_TEST(three_waits_are_in_flight_and_each_confirms_only_earlier_locks)
{
	for (unsigned i = 0; i < N_KEYS; i++)
		submit(i, STORE_EXTEND);
	expect_commands("oWoWoW");
	test_now_us += ROUND_TRIP_US;
	reply(DONE ONE_REPLICA DONE);
	expect_answers("+...");
	expect_commands("oW");
	reply(ONE_REPLICA DONE);
	expect_answers("++..");
	reply(ONE_REPLICA DONE ONE_REPLICA);
	expect_answers("++++");
}
END_TEST

static const char *const failures[] = {NO_REPLICA, "-UNBLOCKED the master has changed\r\n"};

START_TEST(later_wait_confirms_the_locks_of_one_that_has_failed)
{
	submit(0, STORE_EXTEND);
	submit(1, STORE_EXTEND);
	reply(DONE);
	reply(failures[_i]);
	reply(DONE);
	expect_answers("..");
	reply(ONE_REPLICA);
	expect_answers("++");
	expect_commands("oWoW");
}
END_TEST

START_TEST(wait_that_has_failed_is_repeated_after_a_release)
{
	submit(0, STORE_EXTEND);
	submit(1, STORE_RELEASE);
	expect_commands("oWo");
	reply(DONE);
	reply(failures[_i]);
	reply(DONE);
	expect_answers(".+");
	expect_commands("I");
	reply(info_reply());
	expect_answers(".+");
	expect_commands("WI");
	reply(ONE_REPLICA);
	reply(info_reply());
	expect_answers("++");
}
END_TEST

START_TEST(shortfall_stops_further_batches_and_fails_all_locks_in_flight)
{
	submit(0, STORE_EXTEND);
	submit(1, STORE_EXTEND);
	test_now_us += ROUND_TRIP_US;
	reply(DONE NO_REPLICA DONE);
	submit(2, STORE_EXTEND);
	expect_commands("oWoW");
	test_now_us += TIMEOUT_MS * MS_US / 2;
	reply(NO_REPLICA);
	expect_commands("I");
	reply(info_reply());
	expect_answers("??.");
	ck_assert(answers[0].op.is_unreplicated && answers[1].op.is_unreplicated);
}
END_TEST

START_TEST(op_stays_behind_an_unconfirmed_lock_of_its_mutex)
{
	submit(0, STORE_EXTEND);
	test_now_us += ROUND_TRIP_US;
	if (_i == 1)
		reply(DONE);
	submit_for(1, STORE_RELEASE, &keys[0]);
	expect_commands("oW");
	reply(_i == 1 ? ONE_REPLICA : DONE ONE_REPLICA);
	expect_answers("+.");
	expect_commands("o");
}
END_TEST

START_TEST(nothing_follows_a_wait_that_takes_longer_than_a_round_trip)
{
	confirm_a_lock(ROUND_TRIP_US / 4, ROUND_TRIP_US / 2);
	submit(0, STORE_EXTEND);
	submit(1, STORE_EXTEND);
	expect_commands("oW");
}
END_TEST

START_TEST(nothing_follows_a_wait_whose_locks_are_near_their_deadline)
{
	submit(0, STORE_EXTEND);
	test_now_us += (TIMEOUT_MS - 500) * MS_US;
	submit(1, STORE_RELEASE);
	expect_commands("oW");
}
END_TEST

START_TEST(nothing_follows_a_wait_with_a_count_of_the_replicas)
{
	test_now_us += 2 * SECOND_US;
	submit(0, STORE_EXTEND);
	submit(1, STORE_EXTEND);
	expect_commands("oWI");
}
END_TEST

START_TEST(lost_connection_leaves_all_batches_unknown)
{
	submit(0, STORE_EXTEND);
	submit(1, STORE_EXTEND);
	expect_commands("oWoW");
	reply(DONE);
	is_greeted = false;
	fake_redis_hang_up(&fake);
	settle();
	expect_answers("??");
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &keys[0], 'a')->op.status, STORE_OK);
	is_greeted = true;
	confirm_a_lock(ROUND_TRIP_US, 0);
}
END_TEST

/* Submits a release that waits for the replicas, as GOODBYE does. */
static void repeat_release(void)
{
	answer_init(&answers[0], STORE_RELEASE, &keys[0], 'a');
	answers[0].op.release.awaits_replicas = true;
	fixture_submit(&fixture, &answers[0]);
	settle();
	expect_commands("oW");
}

START_TEST(replica_that_only_lags_puts_no_release_in_doubt)
{
	repeat_release();
	reply(DONE);
	test_now_us += TIMEOUT_MS * MS_US / 2;
	reply(NO_REPLICA);
	expect_commands("I");
	reply(info_reply());
	expect_answers("+");
}
END_TEST

START_TEST(release_is_in_doubt_without_time_to_count_the_replicas)
{
	repeat_release();
	reply(DONE);
	test_now_us += TIMEOUT_MS * MS_US - 1;
	reply(NO_REPLICA);
	expect_answers("?");
}
END_TEST

START_TEST(release_is_in_doubt_at_a_master_that_is_being_left)
{
	repeat_release();
	submit(1, STORE_RELEASE);
	expect_commands("o");
	reply(DONE NO_REPLICA DEMOTED);
	expect_commands("I");
	is_greeted = false;
	reply(info_reply());
	expect_answers("?");
}
END_TEST

START_TEST(store_that_leaves_its_master_is_not_down_yet)
{
	submit(0, STORE_RELEASE);
	reply(DEMOTED);
	ck_assert(!redis_is_up(fixture.store));
	ck_assert(!store_is_down(fixture.store));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_pipeline");
	TCase *tcase = tcase_create("pipeline");

	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, three_waits_are_in_flight_and_each_confirms_only_earlier_locks);
	tcase_add_loop_test(tcase, later_wait_confirms_the_locks_of_one_that_has_failed, 0,
			    ARRAY_SIZE(failures));
	tcase_add_loop_test(tcase, wait_that_has_failed_is_repeated_after_a_release, 0,
			    ARRAY_SIZE(failures));
	tcase_add_test(tcase, shortfall_stops_further_batches_and_fails_all_locks_in_flight);
	tcase_add_loop_test(tcase, op_stays_behind_an_unconfirmed_lock_of_its_mutex, 0, 2);
	tcase_add_test(tcase, nothing_follows_a_wait_that_takes_longer_than_a_round_trip);
	tcase_add_test(tcase, nothing_follows_a_wait_whose_locks_are_near_their_deadline);
	tcase_add_test(tcase, nothing_follows_a_wait_with_a_count_of_the_replicas);
	tcase_add_test(tcase, lost_connection_leaves_all_batches_unknown);
	tcase_add_test(tcase, replica_that_only_lags_puts_no_release_in_doubt);
	tcase_add_test(tcase, release_is_in_doubt_without_time_to_count_the_replicas);
	tcase_add_test(tcase, release_is_in_doubt_at_a_master_that_is_being_left);
	tcase_add_test(tcase, store_that_leaves_its_master_is_not_down_yet);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
