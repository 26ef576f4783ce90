/* SPDX-License-Identifier: MIT */
/*
 * A server that is full, loading or busy refuses a command only for now. Each place that remembers
 * a refusal is tested with each of these errors.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "fake_redis.h"
#include "proto/basics.h"
#include "store/redis/link/watch.h"
#include "store/redis/redis.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

static const char *const passing_errors[] = {
	"OOM command not allowed when used memory > 'maxmemory'.",
	"LOADING Redis is loading the dataset in memory",
	"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
};

enum { N_ERRORS = ARRAY_SIZE(passing_errors), N_MANY = 50 };
enum { AWAIT_MS = 20000 };

static struct store_fixture fixture;
static struct fake_redis fake;
static struct store_key key;
static unsigned n_ready;

/* The commands that the fake server refuses, or used to refuse. */
static struct {
	const char *verb;
	const char *part; /* of the first argument; NULL: any */
	char reply[256];  /* empty: they are accepted now */
	unsigned n_refused, n_accepted;
} refusal;

static bool is_affected(const redisReply *command)
{
	if (!fake_is(command, refusal.verb))
		return false;
	return !refusal.part || strstr(command->element[1]->str, refusal.part);
}

static const char *answer_or_refuse(struct fake_redis *, const redisReply *command)
{
	if (!is_affected(command))
		return fake_usual;
	if (*refusal.reply) {
		refusal.n_refused++;
		return refusal.reply;
	}
	refusal.n_accepted++;
	return fake_usual;
}

static void refuse(const char *verb, const char *part, const char *error)
{
	/* Redis aborts a transaction if it refuses the EXEC. */
	const char *prefix =
		strcmp(verb, "EXEC") == 0 ? "EXECABORT Transaction discarded because of: " : "";

	refusal.verb = verb;
	refusal.part = part;
	snprintf(refusal.reply, sizeof(refusal.reply), "-%s%s\r\n", prefix, error);
	fake.answer = answer_or_refuse;
}

static void stop_refusing(void)
{
	refusal.reply[0] = '\0';
}

static void setup(void)
{
	memset(&refusal, 0, sizeof(refusal));
	n_ready = 0;
	store_key_init(&key, "k");
	fixture_init(&fixture);
	fake_redis_start_tcp(&fake, fixture.base);
}

static void teardown(void)
{
	fixture_close(&fixture);
	fake_redis_stop(&fake);
	fixture_deinit(&fixture);
	store_key_deinit(&key);
}

/* Opens a url that has these texts before and after the fake server's address. */
static void open_fake(const char *before, const char *after)
{
	char url[80];

	snprintf(url, sizeof(url), "%s127.0.0.1:%d%s", before, fake.port, after);
	fixture_open(&fixture, url, NULL);
}

static void fail_on_warning(void *, enum store_warning kind, const char *text)
{
	ck_assert_msg(kind == STORE_WARNING_OTHER && !strstr(text, "allow"), "%s", text);
}

static void expect_no_rule_is_blamed(void)
{
	store_warnings(fixture.store, fail_on_warning, NULL);
}

/* ------------------------------------------------------------------ subscriptions */

static void count_ready(struct store_watch *)
{
	n_ready++;
}

/* Skips the seconds until the watcher's next check, and waits for the replies to its commands. */
static void let_watcher_check(void)
{
	struct watcher *watcher = redis_watcher(fixture.store);

	AWAIT(AWAIT_MS, watcher->conn.established && TAILQ_EMPTY(&watcher->replies),
	      fixture_turn(&fixture, 10), "the watcher gets no reply");
	conn_wake_in(&watcher->conn, 0);
	do
		fixture_turn(&fixture, 10);
	while (!TAILQ_EMPTY(&watcher->replies));
}

static void expect_subscription_is_repeated(struct store_watch *watch)
{
	fixture_open(&fixture, fake.url, NULL);
	store_watch(fixture.store, watch);
	fixture_await_count(&fixture, &refusal.n_refused, 1);
	let_watcher_check();
	ck_assert(!watch->is_ready);
	expect_no_rule_is_blamed();
	stop_refusing();
	let_watcher_check();
	ck_assert(watch->is_ready);
	ck_assert_int_eq(watch->hears_turns, watch->queues);
	ck_assert_uint_eq(fake.n_accepted, 2); /* the other subscriptions were not interrupted */
	store_unwatch(fixture.store, watch);
}

START_TEST(a_waiter_subscribes_again)
{
	refuse("SUBSCRIBE", NULL, passing_errors[_i]);
	expect_subscription_is_repeated(
		&(struct store_watch){.key = &key, .queues = true, .ready = count_ready});
}
END_TEST

START_TEST(a_holder_subscribes_again)
{
	refuse("SUBSCRIBE", NULL, passing_errors[_i]);
	expect_subscription_is_repeated(
		&(struct store_watch){.key = &key, .is_for_loss = true, .ready = count_ready});
}
END_TEST

START_TEST(a_host_subscribes_to_its_turns_again)
{
	refuse("SUBSCRIBE", fixture.env.daemon_id, passing_errors[_i]);
	expect_subscription_is_repeated(
		&(struct store_watch){.key = &key, .queues = true, .ready = count_ready});
}
END_TEST

/* Otherwise other hosts would go on giving turns to this one. */
START_TEST(a_host_unsubscribes_again)
{
	struct store_watch watch = {.key = &key, .queues = true, .ready = count_ready};
	const bool only_turns = _i >= N_ERRORS;

	refuse("UNSUBSCRIBE", only_turns ? fixture.env.daemon_id : NULL,
	       passing_errors[_i % N_ERRORS]);
	fixture_open(&fixture, fake.url, NULL);
	store_watch(fixture.store, &watch);
	fixture_await_count(&fixture, &n_ready, 1);
	store_unwatch(fixture.store, &watch);
	fixture_await_count(&fixture, &refusal.n_refused, 1);
	let_watcher_check();
	ck_assert_int_eq(watcher_listens(redis_watcher(fixture.store), &key), LINK_UNSURE);
	stop_refusing();
	let_watcher_check();
	ck_assert_uint_eq(refusal.n_accepted, only_turns ? 1 : 2);
	ck_assert_ptr_null(redis_watcher(fixture.store)->channels);
}
END_TEST

START_TEST(only_one_subscription_is_repeated_until_it_succeeds)
{
	static struct store_key keys[N_MANY];
	static struct store_watch watches[N_MANY];

	refuse("SUBSCRIBE", NULL, passing_errors[0]);
	fixture_open(&fixture, fake.url, NULL);
	for (unsigned i = 0; i < N_MANY; i++) {
		store_key_init(&keys[i], (char[]){'k', (char)('0' + i), '\0'});
		watches[i] = (struct store_watch){.key = &keys[i], .ready = count_ready};
		store_watch(fixture.store, &watches[i]);
	}
	fixture_await_count(&fixture, &refusal.n_refused, N_MANY);
	let_watcher_check();
	ck_assert_uint_lt(refusal.n_refused, 2 * N_MANY);
	stop_refusing();
	let_watcher_check();
	ck_assert_uint_eq(n_ready, N_MANY);
	for (unsigned i = 0; i < N_MANY; i++) {
		store_unwatch(fixture.store, &watches[i]);
		store_key_deinit(&keys[i]);
	}
}
END_TEST

START_TEST(a_forbidden_subscription_is_not_repeated)
{
	struct store_watch watch = {.key = &key, .ready = count_ready};

	refuse("SUBSCRIBE", NULL, "NOPERM No permissions to access a channel");
	fixture_open(&fixture, fake.url, NULL);
	store_watch(fixture.store, &watch);
	fixture_await_count(&fixture, &refusal.n_refused, 1);
	let_watcher_check();
	ck_assert_uint_eq(refusal.n_refused, 1);
	store_unwatch(fixture.store, &watch);
}
END_TEST

START_TEST(a_sentinel_is_subscribed_to_again)
{
	refuse("SUBSCRIBE", "+switch-master", passing_errors[_i]);
	open_fake("redis-sentinel://", "/mymaster");
	fixture_await_count(&fixture, &refusal.n_refused, 2);
	stop_refusing();
	fixture_await_count(&fixture, &refusal.n_accepted, 1);
	ck_assert_uint_eq(fake.n_accepted, 2);
}
END_TEST

/* ------------------------------------------------------------------ commands */

static void expect_passing_refusal(const struct answer *answer)
{
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_msg(!answer->op.lasting, "%s", answer->text);
}

static void expect_locks_work_after_refusal(void)
{
	expect_passing_refusal(fixture_do(&fixture, STORE_RELEASE, &key, 'a'));
	stop_refusing();
	AWAIT(AWAIT_MS, fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status == STORE_OK,
	      fixture_turn(&fixture, 10), "the refusal lasts");
	expect_no_rule_is_blamed();
}

static const char *const first_commands[] = {
	"AUTH", "SELECT", "CLIENT", "INFO", "CONFIG", "EVAL", "EVALSHA", "MULTI", "EXEC", "SCRIPT",
};

enum { N_FIRST_COMMANDS = ARRAY_SIZE(first_commands) };

START_TEST(a_refused_handshake_is_repeated)
{
	refuse(first_commands[_i / N_ERRORS], NULL, passing_errors[_i % N_ERRORS]);
	fake.answers_probes = true;
	open_fake("redis://:secret@", "/1");
	expect_locks_work_after_refusal();
}
END_TEST

START_TEST(a_refused_map_is_asked_for_again)
{
	refuse("CLUSTER", NULL, passing_errors[_i]);
	open_fake("redis-cluster://", "");
	expect_passing_refusal(fixture_do(&fixture, STORE_RELEASE, &key, 'a'));
	fixture_await_count(&fixture, &refusal.n_refused, 2);
}
END_TEST

/* The daemon drops its lines after a lasting refusal. */
START_TEST(a_refused_history_may_be_written_again)
{
	struct store_history history = {.added = "0 job\n"};
	struct answer answer;

	refuse("EVAL", NULL, passing_errors[_i]);
	fixture_open(&fixture, fake.url, NULL);
	answer_init(&answer, STORE_HISTORY, &key, 'a');
	answer.op.history = &history;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	expect_passing_refusal(&answer);
}
END_TEST

/* Sends a command before which the link tests PUBLISH and the loss channel. */
static void probe_pubsub(void)
{
	struct answer answer;

	answer_init(&answer, STORE_ACQUIRE, &key, 'a');
	answer.op.want = answer.op.acquire.seeks_listener = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
}

static void expect_probe_is_repeated(void)
{
	fixture_open(&fixture, fake.url, NULL);
	probe_pubsub();
	ck_assert_uint_eq(refusal.n_refused, 1);
	expect_no_rule_is_blamed();
	fixture.clock.stopped_us = clock_now_us(&fixture.clock) + 11 * SECOND_US;
	probe_pubsub();
	ck_assert_uint_eq(refusal.n_refused, 2);
}

START_TEST(publish_is_tested_again)
{
	refuse("PUBLISH", NULL, passing_errors[_i]);
	expect_probe_is_repeated();
}
END_TEST

START_TEST(the_loss_channel_is_tested_again)
{
	const char *error = passing_errors[_i % N_ERRORS];

	refuse("EVAL", "NUMSUB", error);
	/* The script has run, and returns the error of its command. */
	if (_i >= N_ERRORS)
		snprintf(refusal.reply, sizeof(refusal.reply), "$%zu\r\n%s\r\n", strlen(error),
			 error);
	expect_probe_is_repeated();
}
END_TEST

/* ------------------------------------------------------------------ a real server */

static struct redis_server server;

static void setup_server(void)
{
	setup();
	redis_server_start(&server, false, (const char *[]){"--lua-time-limit", "1", NULL});
	fixture_open(&fixture, server.unix_url, NULL);
}

static void teardown_server(void)
{
	teardown();
	redis_server_stop(&server);
}

/* A full server refuses SUBSCRIBE since Redis 6.2.22, 7.2.14, 7.4.9, 8.2.6 and 8.6.3. */
START_TEST(a_holder_listens_once_the_server_has_room)
{
	struct store_watch watch = {.key = &key, .is_for_loss = true, .ready = count_ready};

	redis_server_ask(&server, "CONFIG SET maxmemory 1");
	expect_passing_refusal(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a'));
	store_watch(fixture.store, &watch);
	let_watcher_check();
	probe_pubsub();
	expect_no_rule_is_blamed();
	redis_server_ask(&server, "CONFIG SET maxmemory 0");
	let_watcher_check();
	ck_assert(watch.is_ready);
	store_unwatch(fixture.store, &watch);
}
END_TEST

static bool is_busy(void)
{
	return strstr(redis_server_ask(&server, "GET k"), "BUSY");
}

START_TEST(a_waiter_unsubscribes_once_a_long_script_ends)
{
	struct store_watch watch = {.key = &key, .queues = true, .ready = count_ready};
	redisContext *other = redisConnectUnix(server.path);
	int is_written;

	store_watch(fixture.store, &watch);
	fixture_await_count(&fixture, &n_ready, 1);
	redisAppendCommand(other, "EVAL %s 0", "while true do end");
	ck_assert_int_eq(redisBufferWrite(other, &is_written), REDIS_OK);
	AWAIT(AWAIT_MS, is_busy(), nap_ms(1), "the script does not run");
	store_unwatch(fixture.store, &watch);
	let_watcher_check();
	redis_server_ask(&server, "SCRIPT KILL");
	AWAIT(AWAIT_MS, !is_busy(), nap_ms(1), "the script does not end");
	let_watcher_check();
	ck_assert_str_eq(redis_server_ask(&server, "PUBSUB CHANNELS"), "");
	redisFree(other);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_refusals");
	TCase *faked = tcase_create("faked");
	TCase *real = tcase_create("real");

	tcase_set_timeout(faked, 60);
	tcase_add_checked_fixture(faked, setup, teardown);
	tcase_add_loop_test(faked, a_waiter_subscribes_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, a_holder_subscribes_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, a_host_subscribes_to_its_turns_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, a_host_unsubscribes_again, 0, 2 * N_ERRORS);
	tcase_add_test(faked, only_one_subscription_is_repeated_until_it_succeeds);
	tcase_add_test(faked, a_forbidden_subscription_is_not_repeated);
	tcase_add_loop_test(faked, a_sentinel_is_subscribed_to_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, a_refused_handshake_is_repeated, 0, N_FIRST_COMMANDS * N_ERRORS);
	tcase_add_loop_test(faked, a_refused_map_is_asked_for_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, a_refused_history_may_be_written_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, publish_is_tested_again, 0, N_ERRORS);
	tcase_add_loop_test(faked, the_loss_channel_is_tested_again, 0, 2 * N_ERRORS);
	suite_add_tcase(suite, faked);
	if (redis_server_installed()) {
		tcase_set_timeout(real, 60);
		tcase_add_checked_fixture(real, setup_server, teardown_server);
		tcase_add_test(real, a_holder_listens_once_the_server_has_room);
		tcase_add_test(real, a_waiter_unsubscribes_once_a_long_script_ends);
	} else {
		suite_skip("refusals of a real server", "redis-server is not installed");
	}
	suite_add_tcase(suite, real);
	return suite_run(suite);
}
