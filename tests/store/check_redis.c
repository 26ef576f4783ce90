/* SPDX-License-Identifier: MIT */
/* A real server that can't be reached, stops, loses its data, or refuses the login. */
#include "config.h"

#include <check.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "store/redis/link/counters.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

static struct store_fixture fixture;
static struct redis_server server;
static struct store_key key;

static void short_timeouts(struct store_settings *settings)
{
	settings->command_timeout_ms = 200;
	settings->connect_timeout_ms = 200;
}

static void setup(void)
{
	store_key_init(&key, "k");
	fixture_init(&fixture);
}

static void setup_server(void)
{
	setup();
	redis_server_start(&server, true, NULL);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	if (*server.dir)
		redis_server_stop(&server);
	store_key_deinit(&key);
}

static enum store_status ask(enum store_verb verb, char value)
{
	return fixture_do(&fixture, verb, &key, value)->op.status;
}

/* ------------------------------------------------------------------ fences */

/* Acquires as the core does, with the fence and fence_origin of the last answer. */
static const struct answer *acquire_counted(const struct answer *before, char value, bool plain)
{
	static struct answer answer;
	const int64_t floor = before ? before->op.fence.value : 0;
	const uint32_t origin = before ? before->op.fence.origin : 0;

	answer_init(&answer, STORE_ACQUIRE, &key, value);
	answer.op.fence.wanted = true;
	answer.op.acquire.plain = plain;
	answer.op.fence.floor = floor;
	answer.op.fence.origin = origin;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return &answer;
}

enum { BATCH = 250 };

/* Acquires names that were never used, all in one write. */
static void use_new_names(unsigned first)
{
	static struct answer answers[BATCH];
	static struct store_key keys[BATCH];
	char name[32];

	for (unsigned i = 0; i < BATCH; i++) {
		snprintf(name, sizeof(name), "new-%u", first + i);
		store_key_init(&keys[i], name);
		answer_init(&answers[i], STORE_ACQUIRE, &keys[i], 'a');
		answers[i].op.fence.wanted = true;
		fixture_submit(&fixture, &answers[i]);
	}
	for (unsigned i = 0; i < BATCH; i++) {
		fixture_await(&fixture, &answers[i]);
		ck_assert_int_eq(answers[i].op.status, STORE_OK);
		store_key_deinit(&keys[i]);
	}
}

static long long n_counters_longer_than(int ms)
{
	return redis_server_ask_integer(
		&server, "EVAL %s 0 %d",
		"local n = 0 for _, key in ipairs(redis.call('KEYS', '*:fence')) do "
		"if redis.call('PTTL', key) > tonumber(ARGV[1]) then n = n + 1 end end return n",
		ms);
}

START_TEST(a_stream_of_new_names_leaves_few_counters)
{
	const int64_t begun_ms = now_ms();

	fixture_open(&fixture, server.unix_url, NULL);
	for (unsigned i = 0; i < 6 * COUNTERS_MAX; i += BATCH)
		use_new_names(i);
	ck_assert_int_ge(n_counters_longer_than(3600000), COUNTERS_MAX);
	ck_assert_int_le(n_counters_longer_than(3600000), COUNTERS_MAX + BATCH);
	/* The ttls above a second become available again for 134 counters a second. */
	ck_assert_int_le(n_counters_longer_than(1000),
			 3 * (COUNTERS_MAX + BATCH) + (now_ms() - begun_ms) / 7);
}
END_TEST

/* A million names at 10 to 100,000 a second. */
START_TEST(counters_stay_few_at_any_rate_and_then_last_again)
{
	static const int64_t pauses_us[] = {100000, 10000, 1000, 100, 10};
	const int64_t pause_us = pauses_us[_i], end_us = 1000000 * pause_us;
	struct counters counters = {0};
	int64_t n_left = 0;

	for (int64_t now_us = 0; now_us < end_us; now_us += pause_us) {
		const unsigned i = counters_choose(&counters, now_us);

		n_left += now_us + counter_ttls_ms[i] * MS_US > end_us;
		counters_note_new(&counters, i, now_us);
	}
	ck_assert_int_le(n_left, 8 * COUNTERS_MAX + 100 * MS_US / pause_us);
	ck_assert_uint_eq(counters_choose(&counters, end_us + 2 * SECOND_US), 0);
}
END_TEST

/* How often the server has read its clock. */
static int n_clocks(void)
{
	const char *stats = redis_server_ask(&server, "INFO commandstats");
	const char *at = strstr(stats, "cmdstat_time:calls=");

	return at ? atoi(at + strlen("cmdstat_time:calls=")) : 0;
}

START_TEST(counter_set_from_the_clock_then_counts_by_itself)
{
	struct answer first;

	fixture_open(&fixture, server.unix_url, NULL);
	first = *acquire_counted(NULL, 'a', false);
	ck_assert_int_eq(first.op.status, STORE_OK);
	ck_assert_uint_ne(first.op.fence.origin, 0);
	ck_assert_int_eq(n_clocks(), 1);
	/* It is held: that is all that the short way says. */
	ck_assert_int_eq(acquire_counted(&first, 'b', true)->op.status, STORE_HELD);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_eq(acquire_counted(&first, 'b', true)->op.fence.value,
			 first.op.fence.value + 2);
	ck_assert_int_eq(ask(STORE_RELEASE, 'b'), STORE_OK);
	ck_assert_int_eq(acquire_counted(&first, 'b', false)->op.fence.value,
			 first.op.fence.value + 3);
	ck_assert_int_eq(n_clocks(), 1);
	/* Another connection has to ask anew. */
	first.op.fence.origin++;
	ck_assert_int_eq(ask(STORE_RELEASE, 'b'), STORE_OK);
	ck_assert_int_gt(acquire_counted(&first, 'b', true)->op.fence.value,
			 first.op.fence.value + 4);
	ck_assert_int_eq(n_clocks(), 2);
}
END_TEST

START_TEST(lost_or_corrupt_counter_is_noticed)
{
	static const char *const losses[] = {"FLUSHALL", "SET {k}:fence 5",
					     "SET {k}:fence 9007199254740991"};
	struct answer first, next;

	fixture_open(&fixture, server.unix_url, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(losses); i++) {
		first = *acquire_counted(NULL, 'a', false);
		ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_OK);
		redis_server_ask(&server, losses[i]);
		next = *acquire_counted(&first, 'b', true);
		ck_assert_int_eq(next.op.status, STORE_OK);
		ck_assert_int_eq(next.op.fence.value, 0);
		if (i == 2) /* beyond what a script can count */
			redis_server_ask(&server, "DEL {k}:fence");
		/* With what is known from before, and by its own value again. */
		next = *acquire_counted(&first, 'b', false);
		ck_assert_int_eq(next.op.status, STORE_OK);
		ck_assert_int_gt(next.op.fence.value, first.op.fence.value);
		ck_assert_int_eq(ask(STORE_RELEASE, 'b'), STORE_OK);
	}
}
END_TEST

START_TEST(scripts_count_fences_when_transactions_are_forbidden)
{
	struct answer first, next;

	fixture_open(&fixture, server.unix_url, NULL);
	first = *acquire_counted(NULL, 'a', false);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_OK);
	/* One of its commands is refused: nothing of it was carried out. */
	redis_server_ask(&server, "ACL SETUSER default -incr");
	next = *acquire_counted(&first, 'b', true);
	ck_assert_int_eq(next.op.status, STORE_OK);
	ck_assert_int_gt(next.op.fence.value, first.op.fence.value);
	ck_assert_int_eq(ask(STORE_RELEASE, 'b'), STORE_OK);
	/* It is no transaction: who knows what was carried out? */
	redis_server_ask(&server, "ACL SETUSER default +incr -multi");
	ck_assert_int_eq(acquire_counted(&next, 'c', true)->op.status, STORE_UNKNOWN);
	ck_assert_int_eq(ask(STORE_CHECK, 'c'), STORE_OK);
	next = *acquire_counted(&next, 'c', false);
	ck_assert_int_eq(next.op.status, STORE_OK);
	ck_assert_int_eq(ask(STORE_RELEASE, 'c'), STORE_OK);
	next = *acquire_counted(&next, 'd', true);
	ck_assert_int_eq(next.op.status, STORE_OK);
	ck_assert_int_gt(next.op.fence.value, first.op.fence.value);
}
END_TEST

/* ------------------------------------------------------------------ not there */

static void assert_refused(const char *url, void (*tune)(struct store_settings *), const char *why)
{
	const struct answer *answer;

	fixture_open(&fixture, url, tune);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.lasting);
	ck_assert(answer->op.settled);
	ck_assert_msg(strncmp(answer->text, url, strlen(url)) == 0, "%s", answer->text);
	ck_assert_msg(strstr(answer->text, why) != NULL, "%s", answer->text);
	fixture_close(&fixture);
}

START_TEST(an_absent_server_is_refused_with_the_reason)
{
	char url[64];

	assert_refused("unix:///nonexistent/redis.sock", NULL, "No such file or directory");
	redis_server_start(&server, true, NULL);
	snprintf(url, sizeof(url), "%s", server.tcp_url);
	redis_server_stop(&server);
	assert_refused(url, NULL, "Connection refused");
	/* Without such a network or a name server there may be no answer at all. */
	assert_refused("redis://[::1]:1", short_timeouts, "");
	assert_refused("redis://no-such-host.invalid", short_timeouts, "no-such-host.invalid");
}
END_TEST

START_TEST(a_host_is_found_by_its_name)
{
	struct addrinfo *found;
	char url[64];

	/* A bare root without /etc/hosts knows no name at all. */
	if (getaddrinfo("localhost", NULL, NULL, &found) != 0)
		test_skip("localhost cannot be resolved");
	freeaddrinfo(found);
	snprintf(url, sizeof(url), "redis://localhost:%d", server.port);
	fixture_open(&fixture, url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
}
END_TEST

START_TEST(a_server_that_comes_later_is_found)
{
	struct answer answer;

	redis_server_kill(&server);
	fixture_open(&fixture, server.unix_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_REFUSED);
	/* Before the server is there, after an attempt: it waits for the next attempt. */
	redis_server_restart(&server);
	answer_init(&answer, STORE_ACQUIRE, &key, 'a');
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_msg(answer.op.status == STORE_OK, "%s", answer.text);
	ck_assert_uint_eq(fixture.n_up, 1);
	ck_assert_uint_eq(fixture.n_changed, 0);
}
END_TEST

/* ------------------------------------------------------------------ gone and back */

START_TEST(killed_server_is_seen_as_new_when_it_returns)
{
	const struct answer *answer;

	fixture_open(&fixture, server.tcp_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	redis_server_restart(&server);
	/* If the restart takes long, the connection seems idle, and was never down. */
	fixture_await_count(&fixture, &fixture.n_changed, 1);
	answer = fixture_do(&fixture, STORE_CHECK, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_GONE);
	ck_assert(answer->op.settled);
}
END_TEST

START_TEST(next_server_settles_a_command_in_flight_at_the_crash)
{
	struct answer answer;

	fixture_open(&fixture, server.unix_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	redis_server_pause(&server);
	answer_init(&answer, STORE_RELEASE, &key, 'a');
	fixture_submit(&fixture, &answer);
	fixture_turn_for(&fixture, 20);
	ck_assert(answer.op.written);
	redis_server_restart(&server);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_UNKNOWN);
	ck_assert(!answer.op.settled);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_GONE);
	ck_assert(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
}
END_TEST

/*
 * The acquire lies in the stopped server's buffer when its connection is given up. Once a later
 * release was answered as settled, it can't come to life again.
 */
START_TEST(commands_in_a_stopped_server_do_not_arrive_after_settling)
{
	const char *url = _i == 0 ? server.unix_url : server.tcp_url;
	const struct answer *answer;
	struct answer lost;

	fixture_open(&fixture, url, short_timeouts);
	/* Its timeouts are short for a busy machine: it is asked again. */
	while (ask(STORE_CHECK, 'a') != STORE_GONE)
		;
	redis_server_pause(&server);
	answer_init(&lost, STORE_ACQUIRE, &key, 'a');
	fixture_submit(&fixture, &lost);
	fixture_await(&fixture, &lost);
	ck_assert_int_eq(lost.op.status, STORE_UNKNOWN);
	/* Connecting succeeds, the kernel does that; but nobody answers. */
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.settled);
	redis_server_resume(&server);
	do
		answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	while (answer->op.status == STORE_REFUSED || answer->op.status == STORE_UNKNOWN);
	ck_assert(answer->op.status == STORE_OK || answer->op.status == STORE_GONE);
	ck_assert(answer->op.settled);
	for (int i = 0; i < 20; i++) {
		ck_assert_int_eq(redis_server_ask_integer(&server, "EXISTS k"), 0);
		fixture_turn_for(&fixture, 10);
	}
	ck_assert_uint_eq(fixture.n_changed, 0);
}
END_TEST

START_TEST(connections_killed_by_an_administrator_are_reopened)
{
	fixture_open(&fixture, server.unix_url, NULL);
	for (char value = 'a'; value < 'k'; value++) {
		ck_assert_int_eq(ask(STORE_ACQUIRE, value), STORE_OK);
		redis_server_ask(&server, "CLIENT KILL TYPE normal SKIPME yes");
		fixture_await_count(&fixture, &fixture.n_up, (unsigned)(value - 'a' + 1));
		ck_assert_int_eq(ask(STORE_RELEASE, value), STORE_OK);
	}
	ck_assert_uint_eq(fixture.n_changed, 0);
	ck_assert_uint_eq(fixture.store->stats.disconnects, 10);
	ck_assert_uint_eq(fixture.store->stats.connects, 11);
}
END_TEST

START_TEST(scripts_may_be_flushed_at_any_time)
{
	fixture_open(&fixture, server.unix_url, NULL);
	for (char value = 'a'; value < 'f'; value++) {
		redis_server_ask(&server, "SCRIPT FLUSH");
		ck_assert_int_eq(ask(STORE_ACQUIRE, value), STORE_OK);
		redis_server_ask(&server, "SCRIPT FLUSH");
		ck_assert_int_eq(ask(STORE_RELEASE, value), STORE_OK);
	}
	ck_assert_uint_eq(fixture.store->stats.errors, 0);
}
END_TEST

START_TEST(a_full_server_refuses_grants_and_takes_releases)
{
	const struct answer *answer;

	fixture_open(&fixture, server.unix_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	redis_server_ask(&server, "CONFIG SET maxmemory 1");
	answer = fixture_do(&fixture, STORE_REPLACE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "OOM"));
	ck_assert_int_eq(ask(STORE_CHECK, 'a'), STORE_OK);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'b'), STORE_REFUSED);
	ck_assert_int_eq(redis_server_ask_integer(&server, "EXISTS k {k}:fence"), 0);
}
END_TEST

START_TEST(a_master_without_the_replicas_that_it_needs_grants_nothing)
{
	static const enum store_verb grants[] = {STORE_EXTEND, STORE_REPLACE};

	fixture_open(&fixture, server.unix_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	redis_server_ask(&server, "CONFIG SET min-replicas-to-write 1");
	for (size_t i = 0; i < ARRAY_SIZE(grants); i++) {
		const struct answer *answer = fixture_do(&fixture, grants[i], &key, 'a');

		ck_assert_int_eq(answer->op.status, STORE_REFUSED);
		ck_assert_ptr_nonnull(strstr(answer->text, "NOREPLICAS"));
	}
	ck_assert_int_eq(ask(STORE_CHECK, 'a'), STORE_OK);
	redis_server_ask(&server, "CONFIG SET min-replicas-to-write 0");
	redis_server_ask(&server, "DEL k");
	redis_server_ask(&server, "CONFIG SET min-replicas-to-write 1");
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'b'), STORE_REFUSED);
	redis_server_ask(&server, "CONFIG SET min-replicas-to-write 0");
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'b'), STORE_OK);
}
END_TEST

START_TEST(key_of_another_type_blocks_the_lock_and_survives_break)
{
	fixture_open(&fixture, server.unix_url, NULL);
	redis_server_ask(&server, "LPUSH k x");
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_HELD);
	ck_assert_int_eq(ask(STORE_LOOK, 'a'), STORE_HELD);
	ck_assert_int_eq(ask(STORE_BREAK, 'a'), STORE_HELD);
	ck_assert_str_eq(redis_server_ask(&server, "LPOP k"), "x");
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
}
END_TEST

START_TEST(an_answer_that_would_fill_the_memory_ends_the_connection)
{
	const struct answer *answer;

	fixture_open(&fixture, server.unix_url, NULL);
	redis_server_ask(&server, "SETRANGE k 20000000 x");
	answer = fixture_do(&fixture, STORE_CHECK, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert_msg(strstr(answer->text, "reply too large") != NULL, "%s", answer->text);
	/* Commands that need only know that the key exists still work. */
	ck_assert_int_eq(ask(STORE_LOOK, 'a'), STORE_HELD);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_HELD);
}
END_TEST

START_TEST(a_counter_that_is_out_of_range_grants_nothing)
{
	struct answer answer;

	fixture_open(&fixture, server.unix_url, NULL);
	redis_server_ask(&server, "SET {k}:fence 9007199254740992");
	answer_init(&answer, STORE_ACQUIRE, &key, 'a');
	answer.op.fence.wanted = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_REFUSED);
	ck_assert(answer.op.lasting);
	ck_assert_ptr_nonnull(strstr(answer.text, "{k}:fence"));
	ck_assert_int_eq(ask(STORE_CHECK, 'a'), STORE_GONE);
	/* A fence that is no number at all is overwritten. */
	redis_server_ask(&server, "SET {k}:fence rubbish");
	answer_init(&answer, STORE_ACQUIRE, &key, 'a');
	answer.op.fence.wanted = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_OK);
	ck_assert_int_gt(answer.op.fence.value, 0);
	ck_assert_int_gt(redis_server_ask_integer(&server, "TTL {k}:fence"), 3600);
}
END_TEST

START_TEST(a_replica_is_refused_and_its_promotion_is_a_change)
{
	fixture_open(&fixture, server.unix_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	redis_server_ask(&server, "REPLICAOF 127.0.0.1 1");
	ck_assert_int_eq(ask(STORE_EXTEND, 'a'), STORE_REFUSED);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_REFUSED);
	redis_server_ask(&server, "REPLICAOF NO ONE");
	fixture_await_count(&fixture, &fixture.n_changed, 1);
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(ask(STORE_EXTEND, 'a'), STORE_OK);
}
END_TEST

/* ------------------------------------------------------------------ who we are */

static char password_path[64];

static void write_password(const char *text)
{
	FILE *file = fopen(password_path, "w");

	ck_assert_ptr_nonnull(file);
	fputs(text, file);
	fclose(file);
}

static unsigned n_ready;

static void note_ready(struct store_watch *)
{
	n_ready++;
}

static void with_file(struct store_settings *settings)
{
	settings->password_file = xstrdup(password_path);
}

static void with_user(struct store_settings *settings)
{
	with_file(settings);
	settings->username = xstrdup("locker");
}

#define PASSWORD "p@ss:w/o%20 #?rd"
#define PASSWORD_IN_URL "p%40ss%3Aw%2Fo%2520%20%23%3Frd"

static void setup_password(void)
{
	setup();
	redis_server_start(&server, true, (const char *[]){"--requirepass", PASSWORD, NULL});
	ck_assert_str_eq(redis_server_ask(&server, "AUTH %s", PASSWORD), "OK");
	snprintf(password_path, sizeof(password_path), "%s/password", server.dir);
}

START_TEST(a_password_may_have_any_character)
{
	char url[128];

	snprintf(url, sizeof(url), "redis://:%s@127.0.0.1:%d/3", PASSWORD_IN_URL, server.port);
	fixture_open(&fixture, url, NULL);
	ck_assert_ptr_null(strstr(fixture.store->name, "rd@"));
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_str_eq(redis_server_ask(&server, "SELECT 3"), "OK");
	ck_assert_int_eq(redis_server_ask_integer(&server, "EXISTS k"), 1);
	fixture_close(&fixture);
	/* With the name of the user that there always is, and one line end in a file. */
	snprintf(url, sizeof(url), "redis://default:%s@127.0.0.1:%d/2", PASSWORD_IN_URL,
		 server.port);
	fixture_open(&fixture, url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	fixture_close(&fixture);
	write_password(PASSWORD "\n");
	fixture_open(&fixture, server.unix_url, with_file);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
}
END_TEST

static bool store_has_named_itself(void)
{
	return strstr(redis_server_ask(&server, "CLIENT LIST"), " name=redmutexd ");
}

START_TEST(idle_connection_resumes_with_its_login_name_and_database)
{
	const bool restarts = _i;
	struct answer first;
	char url[128];

	snprintf(url, sizeof(url), "redis://:%s@127.0.0.1:%d/3", PASSWORD_IN_URL, server.port);
	fixture.clock.stopped_us = clock_now_us(&fixture.clock);
	fixture_open(&fixture, url, NULL);
	first = *acquire_counted(NULL, 'a', false);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_OK);
	fixture.clock.stopped_us += 2 * SECOND_US; /* a younger connection is not idle */
	if (restarts) {
		redis_server_restart(&server);
		redis_server_ask(&server, "AUTH %s", PASSWORD);
	} else {
		redis_server_ask(&server, "CLIENT KILL TYPE normal SKIPME yes");
	}
	AWAIT(20000, store_has_named_itself(), fixture_turn(&fixture, 10),
	      "the server has no connection named redmutexd");

	/* A new connection can't trust the fence counter. */
	redis_server_ask(&server, "SELECT 3");
	redis_server_ask(&server, "SET {k}:fence 1");
	ck_assert_int_gt(acquire_counted(&first, 'b', true)->op.fence.value, first.op.fence.value);
	ck_assert_int_eq(redis_server_ask_integer(&server, "EXISTS k"), 1);
	ck_assert_uint_eq(fixture.store->stats.disconnects, 0);
}
END_TEST

enum { SECRET_LEN = 24 };

/* A letter of a password that nothing in this process may contain but in passing. */
static char secret_letter(int i)
{
	return (char)('a' + (i * i + 5 * i + 3) % 26);
}

/* In a process of its own: what it has in its memory does not count. */
static void write_secret(const char *path, const char *before)
{
	pid_t child = fork();
	int status;

	ck_assert_int_ge(child, 0);
	if (child == 0) {
		FILE *file = fopen(path, "w");

		if (!file)
			_exit(1);
		fputs(before, file);
		for (int i = 0; i < SECRET_LEN; i++)
			fputc(secret_letter(i), file);
		fputc('\n', file);
		_exit(fclose(file) != 0);
	}
	ck_assert_int_eq(waitpid(child, &status, 0), child);
	ck_assert_int_eq(status, 0);
}

static bool is_secret(const char *at)
{
	int i = 0;

	while (i < SECRET_LEN && at[i] == secret_letter(i))
		i++;
	return i == SECRET_LEN;
}

/* How often the password stands in all memory that can be written. */
static unsigned count_secrets(void)
{
	FILE *maps = fopen("/proc/self/maps", "r");
	char line[512];
	unsigned n = 0;

	ck_assert_ptr_nonnull(maps);
	while (fgets(line, sizeof(line), maps)) {
		unsigned long start, end;
		char rights[8];

		ck_assert_int_eq(sscanf(line, "%lx-%lx %7s", &start, &end, rights), 3);
		if (strncmp(rights, "rw", 2) != 0 || strstr(line, "[v"))
			continue;
		for (const char *at = (const char *)start; at + SECRET_LEN <= (const char *)end;
		     at++) {
			if (*at == secret_letter(0) && is_secret(at))
				n++;
		}
	}
	fclose(maps);
	return n;
}

static void start_with_secret(void)
{
	char conf[96];

	/* Where it is before it is started its directory is not yet. */
	redis_server_start(&server, false, NULL);
	snprintf(password_path, sizeof(password_path), "%s/password", server.dir);
	snprintf(conf, sizeof(conf), "%s/secret.conf", server.dir);
	write_secret(password_path, "");
	write_secret(conf, "requirepass ");
	server.args[0] = strdup("--include");
	server.args[1] = strdup(conf);
	redis_server_restart(&server);
}

START_TEST(password_from_a_file_is_wiped_after_the_login)
{
	struct store_watch watch = {.key = &key, .ready = note_ready};
	static char copy[SECRET_LEN];
	int fd;

#ifdef __SANITIZE_ADDRESS__
	test_skip("AddressSanitizer keeps freed memory");
#endif
	start_with_secret();
	fixture_open(&fixture, server.unix_url, with_file);
	store_watch(fixture.store, &watch);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	fixture_await_count(&fixture, &n_ready, 1);
	ck_assert_uint_eq(count_secrets(), 0);
	store_unwatch(fixture.store, &watch);
	/* It would have been found. */
	fd = open(password_path, O_RDONLY | O_CLOEXEC);
	ck_assert_int_eq(read(fd, copy, SECRET_LEN), SECRET_LEN);
	close(fd);
	ck_assert_uint_eq(count_secrets(), 1);
}
END_TEST

START_TEST(wrong_password_is_refused_until_it_is_changed)
{
	const struct answer *answer;

	fixture_open(&fixture, server.unix_url, NULL);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "NOAUTH"));
	fixture_close(&fixture);
	fixture_open(&fixture, server.unix_url, with_file);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "No such file"));
	fixture_close(&fixture);
	write_password("wrong");
	fixture_open(&fixture, server.unix_url, with_file);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "WRONGPASS"));
	ck_assert_ptr_null(strstr(answer->text, "wrong"));
	write_password(PASSWORD "\r\n");
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
}
END_TEST

/* Whatever a shared lock needs. */
static void share_and_leave(void)
{
	static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_EXTEND, STORE_CHECK,
						STORE_RELEASE};
	struct answer answer;

	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		if (verbs[i] == STORE_RELEASE) {
			answer_init(&answer, STORE_ACQUIRE, &key, 'x');
			answer.op.writer_ms = 60000;
			fixture_submit(&fixture, &answer);
			fixture_await(&fixture, &answer);
			ck_assert_int_eq(answer.op.status, STORE_HELD);
			ck_assert_int_eq(redis_server_ask_integer(&server, "EXISTS {k}:wish"), 1);
		}
		answer_init(&answer, verbs[i], &key, 'a');
		answer.op.shared = true;
		fixture_submit(&fixture, &answer);
		fixture_await(&fixture, &answer);
		ck_assert_msg(answer.op.status == STORE_OK, "%zu: %s", i, answer.text);
	}
	redis_server_ask(&server, "DEL {k}:wish"); /* if it is not over */
}

/* As the manual says for a server that has no rules for channels. */
static void drop_channels(char *rule)
{
	static const char reset[] = "resetchannels";
	char *at = strstr(rule, reset);

	ck_assert_ptr_nonnull(at);
	memset(at, ' ', strlen(reset));
	while ((at = strchr(rule, '&')))
		memset(at, ' ', strcspn(at, " "));
}

/* Makes the user that redmutexd(8) shows, and lets him use the key of these tests. */
static void make_user_of_manual(void)
{
	static const char begin[] = "\nACL SETUSER locker ", end[] = "\n```";
	const char *srcdir = getenv("srcdir");
	static char manual[128 * 1024];
	char path[PATH_MAX], *rule, *rule_end;
	FILE *file;

	snprintf(path, sizeof(path), "%s/doc/man/redmutexd.8.md", srcdir ? srcdir : ".");
	file = fopen(path, "r");
	ck_assert_msg(file != NULL, "%s can't be opened", path);
	manual[fread(manual, 1, sizeof(manual) - 1, file)] = '\0';
	fclose(file);
	rule = strstr(manual, begin);
	ck_assert_ptr_nonnull(rule);
	rule_end = strstr(++rule, end);
	ck_assert_ptr_nonnull(rule_end);
	*rule_end = '\0';
	for (char *at = rule; (at = strchr(at, '\n')) != NULL;)
		*at = ' ';
	ck_assert_ptr_null(strchr(rule, '%'));
	if (strstr(redis_server_ask(&server, "INFO server"), "redis_version:6.0."))
		drop_channels(rule);
	ck_assert_str_eq(redis_server_ask(&server, rule, NULL), "OK");
	redis_server_ask(&server, "ACL SETUSER locker ~k ~{k}:*");
	redis_server_ask(&server, "ACL SETUSER locker &{k}:*");
}

START_TEST(acl_rule_of_the_manual_is_enough)
{
	const struct answer *answer;
	struct answer fenced;

	make_user_of_manual();
	write_password("secret");
	fixture_open(&fixture, server.unix_url, with_user);
	answer_init(&fenced, STORE_ACQUIRE, &key, 'a');
	fenced.op.fence.wanted = true;
	fenced.op.announce = "text";
	fixture_submit(&fixture, &fenced);
	fixture_await(&fixture, &fenced);
	ck_assert_msg(fenced.op.status == STORE_OK, "%s", fenced.text);
	ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'a')->holder, "text");
	ck_assert_int_eq(fixture_do(&fixture, STORE_REPLACE, &key, 'a')->op.contenders, 0);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'b')->op.contenders, 0);
	ck_assert_int_eq(ask(STORE_CHECK, 'b'), STORE_OK);
	ck_assert_int_eq(ask(STORE_RELEASE, 'b'), STORE_OK);
	fenced = *acquire_counted(&fenced, 'a', true);
	ck_assert(fenced.op.fence.value > 0 && fenced.op.acquire.plain);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_eq(ask(STORE_BREAK, 'b'), STORE_GONE);
	share_and_leave();
	redis_server_ask(&server, "RPUSH k x");
	ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'a')->text,
			 "the key k holds a list instead of a lock");
	ck_assert_int_eq(ask(STORE_BREAK, 'b'), STORE_HELD);
	redis_server_ask(&server, "DEL k");
	ck_assert_uint_eq(fixture.store->stats.errors, 0);
	/* Without messages it continues, and says what it does not know. */
	redis_server_ask(&server, "ACL SETUSER locker -publish -pubsub");
	redis_server_ask(&server, "ACL SETUSER locker resetchannels");
	fixture_await_count(&fixture, &fixture.n_up, 0);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a'), STORE_OK);
	answer = fixture_do(&fixture, STORE_REPLACE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_int_eq(answer->op.contenders, -1);
	ck_assert_int_eq(ask(STORE_RELEASE, 'b'), STORE_OK);
	/* Without a right to the lock it does not, and nothing is changed half-way. */
	redis_server_ask(&server, "ACL SETUSER locker -time");
	answer_init(&fenced, STORE_ACQUIRE, &key, 'a');
	fenced.op.fence.wanted = true;
	fixture_submit(&fixture, &fenced);
	fixture_await(&fixture, &fenced);
	ck_assert_int_eq(fenced.op.status, STORE_REFUSED);
	ck_assert(fenced.op.lasting);
	ck_assert_int_eq(redis_server_ask_integer(&server, "EXISTS k"), 0);
	redis_server_ask(&server, "ACL SETUSER locker resetkeys");
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	/* The connection is as good as before. */
	redis_server_ask(&server, "ACL SETUSER locker ~k ~{k}:*");
	ck_assert_int_eq(ask(STORE_RELEASE, 'a'), STORE_GONE);
}
END_TEST

START_TEST(missing_database_is_a_permanent_error)
{
	char url[128];
	const struct answer *answer;

	snprintf(url, sizeof(url), "%s?db=99", server.unix_url);
	write_password(PASSWORD);
	fixture_open(&fixture, url, with_file);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "DB index"));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_redis");
	TCase *absent = tcase_create("absent"), *faults = tcase_create("faults"),
	      *secrets = tcase_create("secrets"), *login = tcase_create("login");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(absent, 60);
	tcase_add_checked_fixture(absent, setup, teardown);
	tcase_add_test(absent, an_absent_server_is_refused_with_the_reason);
	tcase_set_timeout(faults, 60);
	tcase_add_checked_fixture(faults, setup_server, teardown);
	tcase_add_test(faults, a_host_is_found_by_its_name);
	tcase_add_test(faults, a_server_that_comes_later_is_found);
	tcase_add_test(faults, killed_server_is_seen_as_new_when_it_returns);
	tcase_add_test(faults, next_server_settles_a_command_in_flight_at_the_crash);
	tcase_add_loop_test(faults, commands_in_a_stopped_server_do_not_arrive_after_settling, 0,
			    2);
	tcase_add_test(faults, connections_killed_by_an_administrator_are_reopened);
	tcase_add_test(faults, scripts_may_be_flushed_at_any_time);
	tcase_add_test(faults, a_full_server_refuses_grants_and_takes_releases);
	tcase_add_test(faults, a_master_without_the_replicas_that_it_needs_grants_nothing);
	tcase_add_test(faults, key_of_another_type_blocks_the_lock_and_survives_break);
	tcase_add_test(faults, an_answer_that_would_fill_the_memory_ends_the_connection);
	tcase_add_test(faults, a_counter_that_is_out_of_range_grants_nothing);
	tcase_add_test(faults, counter_set_from_the_clock_then_counts_by_itself);
	tcase_add_test(faults, a_stream_of_new_names_leaves_few_counters);
	tcase_add_loop_test(absent, counters_stay_few_at_any_rate_and_then_last_again, 0, 5);
	tcase_add_test(faults, lost_or_corrupt_counter_is_noticed);
	tcase_add_test(faults, scripts_count_fences_when_transactions_are_forbidden);
	tcase_add_test(faults, a_replica_is_refused_and_its_promotion_is_a_change);
	tcase_set_timeout(secrets, 60);
	tcase_add_checked_fixture(secrets, setup, teardown);
	tcase_add_test(secrets, password_from_a_file_is_wiped_after_the_login);
	suite_add_tcase(suite, secrets);
	tcase_set_timeout(login, 60);
	tcase_add_checked_fixture(login, setup_password, teardown);
	tcase_add_test(login, a_password_may_have_any_character);
	tcase_add_loop_test(login, idle_connection_resumes_with_its_login_name_and_database, 0, 2);
	tcase_add_test(login, wrong_password_is_refused_until_it_is_changed);
	tcase_add_test(login, acl_rule_of_the_manual_is_enough);
	tcase_add_test(login, missing_database_is_a_permanent_error);
	suite_add_tcase(suite, absent);
	suite_add_tcase(suite, faults);
	suite_add_tcase(suite, login);
	return suite_run(suite);
}
