/* SPDX-License-Identifier: MIT */
/* wait_replicas, with a real master and two replicas that may stop. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

enum { N_REPLICAS = 2, COMMAND_MS = 3000 };

static struct redis_server master, replicas[N_REPLICAS];
static struct store_fixture fixture;
static struct store_key key, other_key;
static unsigned wait_replicas, pool_size;
static int64_t command_ms = COMMAND_MS;

static void tune(struct store_settings *settings)
{
	settings->wait_replicas = wait_replicas;
	settings->pool_size = pool_size;
	settings->command_timeout_ms = command_ms;
}

static void open_store(unsigned n_replicas, unsigned n_links)
{
	wait_replicas = n_replicas;
	pool_size = n_links;
	fixture_open(&fixture, master.unix_url, tune);
}

static bool replicas_confirm_a_write(void)
{
	redis_server_ask(&master, "SET probe 1 PX 1");
	return redis_server_ask_integer(&master, "WAIT 2 2000") == N_REPLICAS;
}

static void setup(void)
{
	char port[8];
	int64_t end_ms = now_ms() + 20000;

	store_key_init(&key, "k");
	store_key_init(&other_key, "other");
	fixture_init(&fixture);
	redis_server_start(&master, true,
			   (const char *[]){"--repl-diskless-sync-delay", "0", NULL});
	snprintf(port, sizeof(port), "%d", master.port);
	for (int i = 0; i < N_REPLICAS; i++)
		redis_server_start(&replicas[i], true,
				   (const char *[]){"--replicaof", "127.0.0.1", port, NULL});
	/* Twice, since the first answer of a replica may be too early. */
	for (int i = 0; i < 2; i++)
		AWAIT_BY(end_ms, replicas_confirm_a_write(), nap_ms(0), "the replicas do not come");
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	for (int i = 0; i < N_REPLICAS; i++)
		redis_server_stop(&replicas[i]);
	redis_server_stop(&master);
	store_key_deinit(&key);
	store_key_deinit(&other_key);
}

#define ASK(verb, value) fixture_do(&fixture, verb, &key, value)->op.status

static void expect_ok(enum store_verb verb, char value)
{
	int64_t began_ms = now_ms();
	const struct answer *answer = fixture_do(&fixture, verb, &key, value);

	ck_assert_msg(answer->op.status == STORE_OK, "status %d after %lld ms: %s",
		      answer->op.status, (long long)(now_ms() - began_ms), answer->text);
}

START_TEST(grants_handoffs_and_renewals_reach_the_replicas)
{
	open_store(2, 2);
	expect_ok(STORE_ACQUIRE, 'a');
	ck_assert_int_eq(redis_server_ask(&replicas[0], "GET k")[0], 'a');
	ck_assert_int_eq(redis_server_ask(&replicas[1], "GET k")[0], 'a');
	expect_ok(STORE_REPLACE, 'a');
	ck_assert_int_eq(redis_server_ask(&replicas[0], "GET k")[0], 'b');
	ck_assert_int_eq(redis_server_ask(&replicas[1], "GET k")[0], 'b');
	expect_ok(STORE_EXTEND, 'b');
	expect_ok(STORE_CHECK, 'b');
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'c'), STORE_HELD);
	expect_ok(STORE_RELEASE, 'b');
	ck_assert_ptr_nonnull(
		strstr(redis_server_ask(&master, "INFO commandstats"), "cmdstat_wait:calls="));
}
END_TEST

/* The master keeps the unconfirmed value, until the caller releases it. */
static void expect_unconfirmed(enum store_verb verb, const char *text)
{
	const char stored = verb == STORE_REPLACE ? 'b' : 'a';
	int64_t began_ms = now_ms();
	const struct answer *answer = fixture_do(&fixture, verb, &key, 'a');
	int64_t took_ms = now_ms() - began_ms;

	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert(answer->op.is_unreplicated);
	ck_assert(!answer->op.lasting);
	ck_assert_msg(strstr(answer->text, text) != NULL, "%s", answer->text);
	expect_ok(STORE_RELEASE, stored);
	ck_assert_str_eq(redis_server_ask(&master, "GET k"), "(nil)");
	/* WAIT gets half of the timeout, and uses it up if the replicas are paused. */
	ck_assert_int_ge(took_ms, COMMAND_MS / 2 - 20);
	ck_assert_int_lt(took_ms, COMMAND_MS);
}

START_TEST(a_lock_that_one_replica_lacks_is_unconfirmed)
{
	open_store(2, 2);
	expect_ok(STORE_ACQUIRE, 'a');
	redis_server_pause(&replicas[0]);
	expect_unconfirmed(STORE_REPLACE, "only 1 of 2 replicas confirmed the lock");
	expect_unconfirmed(STORE_ACQUIRE, "only 1 of 2 replicas confirmed the lock");
	redis_server_resume(&replicas[0]);
	expect_ok(STORE_ACQUIRE, 'a');
}
END_TEST

START_TEST(a_lock_that_no_replica_has_is_unconfirmed)
{
	open_store(2, 2);
	redis_server_pause(&replicas[0]);
	redis_server_pause(&replicas[1]);
	expect_unconfirmed(STORE_ACQUIRE, "only 0 of 2 replicas confirmed the lock");
}
END_TEST

START_TEST(one_replica_of_two_is_enough_if_one_is_required)
{
	open_store(1, 2);
	redis_server_pause(&replicas[0]);
	expect_ok(STORE_ACQUIRE, 'a');
	expect_ok(STORE_EXTEND, 'a');
}
END_TEST

START_TEST(unreplicated_renewal_is_unknown_and_may_be_retried)
{
	const struct answer *answer;

	open_store(2, 2);
	expect_ok(STORE_ACQUIRE, 'a');
	redis_server_pause(&replicas[1]);
	answer = fixture_do(&fixture, STORE_EXTEND, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert_ptr_nonnull(strstr(answer->text, "only 1 of 2 replicas confirmed the lock"));
	expect_ok(STORE_CHECK, 'a');
	redis_server_resume(&replicas[1]);
	expect_ok(STORE_EXTEND, 'a');
}
END_TEST

START_TEST(waiting_for_replicas_delays_no_other_command)
{
	struct answer waits, looks, held;
	int64_t began_ms;

	open_store(2, 2);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
	redis_server_ask(&master, "SET other x");
	redis_server_pause(&replicas[0]);
	answer_init(&waits, STORE_ACQUIRE, &key, 'a');
	answer_init(&looks, STORE_LOOK, &other_key, 'b');
	answer_init(&held, STORE_ACQUIRE, &other_key, 'b');
	began_ms = now_ms();
	fixture_submit(&fixture, &waits);
	fixture_submit(&fixture, &looks);
	fixture_await(&fixture, &looks);
	fixture_submit(&fixture, &held);
	fixture_await(&fixture, &held);
	/* The answer HELD does not wait for the replicas. */
	ck_assert_int_eq(held.op.status, STORE_HELD);
	ck_assert_int_lt(now_ms() - began_ms, COMMAND_MS / 2 - 20);
	ck_assert(!waits.done);
	fixture_await(&fixture, &waits);
	ck_assert_int_eq(waits.op.status, STORE_UNKNOWN);
}
END_TEST

START_TEST(the_commands_for_one_key_stay_in_order)
{
	static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_EXTEND, STORE_CHECK,
						STORE_RELEASE};
	enum { ROUNDS = 50, N = 4 * ROUNDS };
	static struct answer answers[N], others[N];

	command_ms = 60000; /* for all of them, one after the other */
	open_store(2, 4);
	for (int i = 0; i < N; i++) {
		answer_init(&answers[i], verbs[i % 4], &key, 'a');
		answer_init(&others[i], verbs[i % 4], &other_key, 'a');
		fixture_submit(&fixture, &answers[i]);
		fixture_submit(&fixture, &others[i]);
	}
	for (int i = 0; i < N; i++) {
		fixture_await(&fixture, &answers[i]);
		fixture_await(&fixture, &others[i]);
		ck_assert_msg(answers[i].op.status == STORE_OK, "%d: %s", i, answers[i].text);
		ck_assert_int_eq(others[i].op.status, STORE_OK);
		ck_assert(answers[i].op.settled);
		ck_assert(i == 0 || answers[i].order > answers[i - 1].order);
	}
}
END_TEST

START_TEST(locks_that_are_written_together_share_one_wait)
{
	enum { N = 1000 };
	static struct answer answers[N];
	static struct store_key keys[N];

	open_store(2, 1);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
	redis_server_ask(&master, "CONFIG RESETSTAT");
	for (int i = 0; i < N; i++) {
		char name[16];

		snprintf(name, sizeof(name), "key%d", i);
		store_key_init(&keys[i], name);
		answer_init(&answers[i], STORE_ACQUIRE, &keys[i], 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	for (int i = 0; i < N; i++) {
		fixture_await(&fixture, &answers[i]);
		ck_assert_msg(answers[i].op.status == STORE_OK, "%s", answers[i].text);
		ck_assert_int_eq(redis_server_ask(&replicas[i % 2], "GET key%d", i)[0], 'a');
		store_key_deinit(&keys[i]);
	}
	ck_assert_ptr_nonnull(
		strstr(redis_server_ask(&master, "INFO commandstats"), "cmdstat_wait:calls=1,"));
}
END_TEST

START_TEST(a_cooldown_that_a_replica_lacks_is_unconfirmed)
{
	const struct answer *answer;

	open_store(2, 2);
	expect_ok(STORE_ACQUIRE, 'a');
	redis_server_pause(&replicas[0]);
	answer = fixture_do(&fixture, STORE_COOLDOWN, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert(answer->op.is_unreplicated);
	/* A new connection has written nothing that a WAIT could wait for, unless the repeat does.
	 */
	fixture_close(&fixture);
	open_store(2, 2);
	ck_assert_int_eq(ASK(STORE_COOLDOWN, 'a'), STORE_UNKNOWN);
	redis_server_resume(&replicas[0]);
	expect_ok(STORE_COOLDOWN, 'a');
	ck_assert_int_eq(redis_server_ask(&replicas[0], "GET k")[0], 'b');
}
END_TEST

START_TEST(the_error_names_the_replica_and_its_lag)
{
	char named[64];

	snprintf(named, sizeof(named), ": replica 127.0.0.1:%d lags by ", replicas[_i].port);
	open_store(2, 2);
	redis_server_pause(&replicas[_i]);
	expect_unconfirmed(STORE_ACQUIRE, named);
	snprintf(named, sizeof(named), ": replica 127.0.0.1:%d is not connected",
		 replicas[_i].port);
	redis_server_kill(&replicas[_i]);
	expect_unconfirmed(STORE_ACQUIRE, named);
}
END_TEST

START_TEST(a_request_without_a_connection_is_refused_in_time)
{
	enum { N = 100 }; /* for one key, so each needs a batch of its own */
	static struct answer answers[N];
	int64_t began_ms = now_ms();
	int n_queued = 0;

	open_store(2, 1);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
	redis_server_pause(&replicas[0]);
	for (int i = 0; i < N; i++) {
		answer_init(&answers[i], STORE_ACQUIRE, &key, 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	for (int i = 0; i < N; i++) {
		fixture_await(&fixture, &answers[i]);
		ck_assert(answers[i].op.status == STORE_REFUSED ||
			  answers[i].op.status == STORE_UNKNOWN);
		n_queued += answers[i].op.status == STORE_REFUSED;
		ck_assert_msg(strstr(answers[i].text, "replicas") != NULL, "%s", answers[i].text);
	}
	ck_assert_int_gt(n_queued, 0);
	ck_assert_int_lt(now_ms() - began_ms, 2 * COMMAND_MS);
}
END_TEST

START_TEST(connection_lost_while_waiting_leaves_the_command_to_be_settled)
{
	struct answer waits;

	open_store(2, 2);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
	redis_server_pause(&replicas[0]);
	answer_init(&waits, STORE_ACQUIRE, &key, 'a');
	fixture_submit(&fixture, &waits);
	while (strncmp(redis_server_ask(&master, "GET k"), "aaa", 3) != 0)
		fixture_turn(&fixture, 5);
	redis_server_ask(&master, "CLIENT KILL TYPE normal SKIPME yes");
	fixture_await(&fixture, &waits);
	ck_assert_int_eq(waits.op.status, STORE_UNKNOWN);
	redis_server_resume(&replicas[0]);
	expect_ok(STORE_ACQUIRE, 'a');
}
END_TEST

START_TEST(a_lock_whose_wait_is_not_answered_is_unconfirmed)
{
	struct answer waits;

	open_store(2, 2);
	expect_ok(STORE_ACQUIRE, 'a');
	redis_server_pause(&replicas[0]);
	answer_init(&waits, STORE_REPLACE, &key, 'a');
	fixture_submit(&fixture, &waits);
	while (redis_server_ask(&master, "GET k")[0] != 'b')
		fixture_turn(&fixture, 5);
	redis_server_ask(&master, "PING"); /* by now, the reply to the REPLACE has been sent */
	redis_server_pause(&master);
	fixture_await(&fixture, &waits);
	redis_server_resume(&master);
	ck_assert_int_eq(waits.op.status, STORE_UNKNOWN);
	ck_assert(waits.op.is_unreplicated);
}
END_TEST

/* Ends the connection that waits for replicas, and lets the server accept no other. */
static void cut_blocked_connection(void)
{
	const char *line;
	unsigned long long id = 0;
	unsigned n = 0;

	/* A line is "id=7 addr=... flags=b...": `b` stands for blocked. */
	for (line = redis_server_ask(&master, "CLIENT LIST"); *line; n++) {
		const size_t len = strcspn(line, "\n");
		const char *flags = strstr(line, " flags=b");

		if (flags && flags < line + len)
			id = strtoull(line + strlen("id="), NULL, 10);
		line += len + (line[len] == '\n');
	}
	ck_assert_uint_ne(id, 0);
	redis_server_ask(&master, "CONFIG SET maxclients %u", n - 1);
	redis_server_ask(&master, "CLIENT KILL ID %llu", id);
}

START_TEST(command_behind_a_lost_one_is_sent_by_another_connection)
{
	struct answer waits, looks;

	open_store(2, 2);
	expect_ok(STORE_ACQUIRE, 'a');
	redis_server_pause(&replicas[0]);
	answer_init(&waits, STORE_EXTEND, &key, 'a');
	answer_init(&looks, STORE_CHECK, &key, 'a');
	fixture_submit(&fixture, &waits);
	fixture_submit(&fixture, &looks);
	while (!strstr(redis_server_ask(&master, "CLIENT LIST"), " flags=b"))
		fixture_turn(&fixture, 5);
	ck_assert(!looks.done);
	cut_blocked_connection();
	fixture_await(&fixture, &looks);
	ck_assert_int_eq(waits.op.status, STORE_UNKNOWN);
	ck_assert_msg(looks.op.status == STORE_OK, "%s", looks.text);
}
END_TEST

START_TEST(server_that_is_down_refuses_everything_until_it_returns)
{
	enum { N = 20 };
	static struct answer answers[N];

	open_store(0, 2);
	fixture_close(&fixture);
	redis_server_kill(&master);
	open_store(1, 2);
	for (int i = 0; i < N; i++) {
		answer_init(&answers[i], STORE_ACQUIRE, i % 2 ? &key : &other_key, 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	for (int i = 0; i < N; i++) {
		fixture_await(&fixture, &answers[i]);
		ck_assert_int_eq(answers[i].op.status, STORE_REFUSED);
	}
	redis_server_restart(&master);
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_replicas");
	TCase *tcase = tcase_create("replicas");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, grants_handoffs_and_renewals_reach_the_replicas);
	tcase_add_test(tcase, a_lock_that_one_replica_lacks_is_unconfirmed);
	tcase_add_test(tcase, a_lock_that_no_replica_has_is_unconfirmed);
	tcase_add_test(tcase, one_replica_of_two_is_enough_if_one_is_required);
	tcase_add_test(tcase, unreplicated_renewal_is_unknown_and_may_be_retried);
	tcase_add_test(tcase, waiting_for_replicas_delays_no_other_command);
	tcase_add_test(tcase, the_commands_for_one_key_stay_in_order);
	tcase_add_test(tcase, locks_that_are_written_together_share_one_wait);
	tcase_add_test(tcase, a_cooldown_that_a_replica_lacks_is_unconfirmed);
	tcase_add_loop_test(tcase, the_error_names_the_replica_and_its_lag, 0, N_REPLICAS);
	tcase_add_test(tcase, a_request_without_a_connection_is_refused_in_time);
	tcase_add_test(tcase, connection_lost_while_waiting_leaves_the_command_to_be_settled);
	tcase_add_test(tcase, a_lock_whose_wait_is_not_answered_is_unconfirmed);
	tcase_add_test(tcase, command_behind_a_lost_one_is_sent_by_another_connection);
	tcase_add_test(tcase, server_that_is_down_refuses_everything_until_it_returns);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
