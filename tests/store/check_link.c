/* SPDX-License-Identifier: MIT */
/* The answers of a store (refused, unknown, settled) when its server misbehaves. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fake_redis.h"
#include "proto/basics.h"
#include "store/redis/commands/script.h"
#include "store/redis/conn/log_throttle.h"
#include "store/redis/conn/server_error.h"
#include "store_fixture.h"
#include "tests/support/stopwatch.h"
#include "tests/support/suite.h"

static struct store_fixture fixture;
static struct fake_redis fake;
static struct store_key key, other_key;
static const char *refusal;
static const char *says; /* the answer to all commands after those of the connect */

static void short_timeouts(struct store_settings *settings)
{
	settings->command_timeout_ms = 200;
	settings->connect_timeout_ms = 60000;
}

static void setup_with(void (*tune)(struct store_settings *settings))
{
	says = fake_usual;
	refusal = "-NOPERM this user has no permissions to run this command\r\n";
	store_key_init(&key, "k");
	store_key_init(&other_key, "o");
	fixture_init(&fixture);
	fake_redis_start(&fake, fixture.base);
	fixture_open(&fixture, fake.url, tune);
}

static void setup(void)
{
	setup_with(NULL);
}

static void setup_impatient(void)
{
	setup_with(short_timeouts);
}

static void teardown(void)
{
	fixture_close(&fixture);
	fake_redis_stop(&fake);
	fixture_deinit(&fixture);
	store_key_deinit(&key);
	store_key_deinit(&other_key);
}

static bool is_lock_command(const redisReply *command)
{
	return fake_is(command, "EVALSHA") || fake_is(command, "EVAL") || fake_is(command, "SET") ||
	       fake_is(command, "GET");
}

static const char *say_to_locks(struct fake_redis *, const redisReply *command)
{
	return is_lock_command(command) ? says : fake_usual;
}

/* ------------------------------------------------------------------ answers */

static const struct {
	const char *says;
	enum store_status status;
	bool lasting;
} errors[] = {
	{"-LOADING Redis is loading the dataset in memory\r\n", STORE_REFUSED, false},
	{"-READONLY You can't write against a read only replica.\r\n", STORE_REFUSED, false},
	{"-MASTERDOWN Link with MASTER is down\r\n", STORE_REFUSED, false},
	{"-OOM command not allowed when used memory > 'maxmemory'.\r\n", STORE_REFUSED, false},
	{"-BUSY Redis is busy running a script.\r\n", STORE_REFUSED, false},
	{"-CLUSTERDOWN The cluster is down\r\n", STORE_REFUSED, false},
	{"-ERR Script attempted to execute a write command while the cluster is down and "
	 "readonly\r\n",
	 STORE_REFUSED, false},
	{"-ERR Error running script (call to f_0): @user_script:1: Lua script attempted to execute "
	 "a write command while the cluster is down and readonly\r\n",
	 STORE_REFUSED, false},
	{"-NOREPLICAS Not enough good replicas to write.\r\n", STORE_REFUSED, false},
	{"-MISCONF Redis is configured to save RDB snapshots\r\n", STORE_REFUSED, false},
	{"-TRYAGAIN Multiple keys request during rehashing of slot\r\n", STORE_REFUSED, false},
	{"-MOVED 3999 127.0.0.1:6381\r\n", STORE_REFUSED, true},
	{"-ASK 3999 127.0.0.1:6381\r\n", STORE_REFUSED, true},
	{"-ERR max number of clients reached\r\n", STORE_REFUSED, false},
	{"-NOAUTH Authentication required.\r\n", STORE_REFUSED, true},
	{"-WRONGPASS invalid username-password pair\r\n", STORE_REFUSED, true},
	{"-NOPERM this user has no permissions\r\n", STORE_REFUSED, true},
	{"-WRONGTYPE Operation against a key\r\n", STORE_REFUSED, true},
	{"-CROSSSLOT Keys in request don't hash to the same slot\r\n", STORE_REFUSED, true},
	{"-ERR unknown command 'EVALSHA'\r\n", STORE_REFUSED, true},
	/* Errors in scripts, in the words of Redis 6. */
	{"-ERR Error running script (call to f_1): @user_script:2: WRONGTYPE Operation\r\n",
	 STORE_REFUSED, true},
	{"-ERR Error running script (call to f_1): @user_script: 2: -OOM command not\r\n",
	 STORE_REFUSED, false},
	{"-ERR Error running script (call to f_1): @user_script: 2: -READONLY You can't\r\n",
	 STORE_REFUSED, false},
	/* Such a command may have been carried out. */
	{"-ERR something else\r\n", STORE_UNKNOWN, false},
	{":5\r\n", STORE_UNKNOWN, false},
	{"*1\r\n:9\r\n", STORE_UNKNOWN, false},
	{"*1\r\n:1\r\n", STORE_UNKNOWN, false},
};

START_TEST(each_error_has_its_meaning)
{
	const struct answer *answer;

	fake.answer = say_to_locks;
	says = errors[_i].says;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, errors[_i].status);
	ck_assert_int_eq(answer->op.lasting, errors[_i].lasting);
	/* An invalid reply may be the answer to another command. */
	ck_assert_int_eq(answer->op.settled, *says == '-');
	/* Which store, and why. */
	ck_assert_ptr_nonnull(strstr(answer->text, fake.url));
	if (*says == '-')
		ck_assert_mem_eq(strrchr(answer->text, ' '), strrchr(says, ' '),
				 strlen(strrchr(answer->text, ' ')));
	/* It continues. */
	says = fake_usual;
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

/* Opens the store again, with the first @len bytes of a text as the password. */
static void reopen_with_password(const char *text, size_t len)
{
	char url[200];

	fixture_close(&fixture);
	snprintf(url, sizeof(url), "%s?password=%.*s", fake.url, (int)len, text);
	fixture_open(&fixture, url, NULL);
}

START_TEST(error_that_contains_the_password_keeps_its_meaning)
{
	const struct answer *answer;

	fake.answer = say_to_locks;
	says = errors[_i].says;
	reopen_with_password(says + 1, strcspn(says + 1, " \r"));
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, errors[_i].status);
	ck_assert_int_eq(answer->op.lasting, errors[_i].lasting);
	if (*says == '-')
		ck_assert_ptr_nonnull(strstr(answer->text, "*** "));
}
END_TEST

static const struct {
	const char *password, *command, *says, *shown;
	bool lasting;
} echoes[] = {
	{"PASS", "AUTH", "-WRONGPASS no\r\n", "WRONG**** no; hint: check the password", true},
	{"service", "AUTH", "-ERR service is not available\r\n", "ERR ******* is", false},
	{"max", "INFO", "-ERR max number of clients\r\n", "*** number of clients; hint: ", false},
	{"args", "EVALSHA", "-ERR no, with args beginning with: 'secret'\r\n", "ERR no", false},
	{"42", "EVALSHA", "-ERR secretsecretsecret42secretsecretsecret=\r\n", "ERR ***", false},
	{"*", "EXEC", "-ERR 2 * 3\r\n", "ERR 2 * 3", false},
	{"secret", "EVALSHA", "-ERR is it secret?\r\n", "is it ******?", false},
	{"PERM", "ZREM", "-NOPERM no\r\n", ": NO**** no", true},
	{"of", "EXEC", "-EXECABORT Transaction discarded because of: NOPERM\r\n", ": NOPERM", true},
};
static const char *echoing_command;

static const char *say_to_one_command(struct fake_redis *server, const redisReply *command)
{
	if (fake_is(command, "EXEC") && server->n_evalsha == 0)
		return fake_usual; /* in the handshake */
	return fake_is(command, echoing_command) ? says : fake_usual;
}

START_TEST(masking_the_password_changes_nothing_else)
{
	const struct answer *answer;

	fake.version = "6.0.16"; /* so that EXEC's reply contains the script's reply */
	fake.answer = say_to_one_command;
	echoing_command = echoes[_i].command;
	says = echoes[_i].says;
	reopen_with_password(echoes[_i].password, strlen(echoes[_i].password));
	answer = fixture_do(&fixture, STORE_EXTEND, &key, 'a');
	ck_assert_msg(strstr(answer->text, echoes[_i].shown), "%s", answer->text);
	ck_assert_msg(!strstr(answer->text, "secret"), "%s", answer->text);
	ck_assert_int_eq(answer->op.lasting, echoes[_i].lasting);
}
END_TEST

START_TEST(a_command_echoed_by_the_server_is_not_shown)
{
	const struct answer *answer;

	fake.answer = say_to_locks;
	says = "-ERR unknown command 'EVALSHA', with args beginning with: 'sha' 'secret' "
	       "\r\n";
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_ptr_nonnull(strstr(answer->text, "unknown command 'EVALSHA'"));
	ck_assert_msg(!strstr(answer->text, "secret"), "%s", answer->text);
}
END_TEST

static const char *repeat_password(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "AUTH") ? "-ERR who says hunter2? hunter2!\r\n" : fake_usual;
}

START_TEST(secrets_echoed_by_a_hostile_server_are_not_shown)
{
	const struct answer *answer;
	char value[TOKEN_SIZE], url[128], said[128];

	token_make(&fixture.entropy, value);
	fake.answer = say_to_locks;
	snprintf(said, sizeof(said), "-ERR you say %s, do you?\r\n", value);
	says = said;
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_ptr_nonnull(strstr(answer->text, "you say ***"));
	ck_assert_msg(!strstr(answer->text, value), "%s", answer->text);
	fixture_close(&fixture);
	fake.answer = repeat_password;
	snprintf(url, sizeof(url), "%s?password=hunter2", fake.url);
	fixture_open(&fixture, url, NULL);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_ptr_nonnull(strstr(answer->text, "who says *******? *******!"));
}
END_TEST

START_TEST(reply_that_is_not_resp_ends_the_connection)
{
	const struct answer *answer;

	fake.answer = say_to_locks;
	says = "HTTP/1.1 400 Bad Request\r\n\r\n";
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert_ptr_nonnull(strstr(answer->text, "not a Redis server"));
	ck_assert_uint_eq(fixture.store->stats.disconnects, 1);
}
END_TEST

/* These versions apply min-replicas-to-write to plain writes, but not to scripts. */
static const char *const lax_versions[] = {"6.0.0", "6.0.16", "6.2.0", "6.2.6"};

static const char *lack_replicas(struct fake_redis *, const redisReply *command)
{
	static const char *const writes[] = {"SET", "INCR", "ZREM"};

	for (size_t i = 0; i < ARRAY_SIZE(writes); i++) {
		if (fake_is(command, writes[i]))
			return "-NOREPLICAS Not enough good replicas to write.\r\n";
	}
	return fake_usual;
}

static void reopen_lax(const char *version)
{
	fixture_close(&fixture);
	fake.version = version;
	fake.needs_replicas = true;
	fake.answer = lack_replicas;
	fixture_open(&fixture, fake.url, NULL);
}

START_TEST(master_cut_off_from_its_replicas_grants_nothing)
{
	const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_REPLACE, STORE_EXTEND};

	reopen_lax(lax_versions[_i]);
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		const struct answer *answer = fixture_do(&fixture, verbs[i], &key, 'a');

		ck_assert_int_eq(answer->op.status, STORE_REFUSED);
		ck_assert(!answer->op.lasting);
		ck_assert_ptr_nonnull(strstr(answer->text, "NOREPLICAS"));
	}
	/* Its replicas are there again. */
	fake.answer = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
		ck_assert_int_eq(fixture_do(&fixture, verbs[i], &key, 'a')->op.status, STORE_OK);
}
END_TEST

static const char *refuse_set(struct fake_redis *, const redisReply *command)
{
	if (fake_is(command, "SET"))
		return "-READONLY You can't write against a read only replica.\r\n";
	/* Any answer to the LOOK will do if it keeps the connection. */
	return fake_is(command, "EVALSHA") ? "-BUSY Redis is busy\r\n" : fake_usual;
}

START_TEST(looks_at_a_hidden_replica_rarely_reconnect)
{
	const int64_t begun_ms = now_ms();

	fake.answer = refuse_set;
	for (int i = 0; i < 20; i++)
		fixture_do(&fixture, STORE_LOOK, &key, 'a');
	ck_assert_uint_ge(fixture.store->stats.disconnects, 1);
	ck_assert_uint_le(fixture.store->stats.disconnects, 1 + (now_ms() - begun_ms) / 9000);
}
END_TEST

static void one_replica(struct store_settings *settings)
{
	settings->wait_replicas = 1;
}

START_TEST(glances_are_pipelined_but_nothing_follows_a_wait)
{
	struct answer glances[3], renewal, release;

	fixture_close(&fixture);
	fixture_open(&fixture, fake.url, one_replica);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
	for (size_t i = 0; i < ARRAY_SIZE(glances); i++) {
		answer_init(&glances[i], STORE_LOOK, &key, 'a');
		glances[i].op.is_glance = true;
		fixture_submit(&fixture, &glances[i]);
	}
	answer_init(&renewal, STORE_EXTEND, &key, 'a');
	fixture_submit(&fixture, &renewal);
	answer_init(&release, STORE_RELEASE, &key, 'a');
	fixture_submit(&fixture, &release);
	store_flush(fixture.store);
	for (size_t i = 0; i < ARRAY_SIZE(glances); i++)
		ck_assert(glances[i].op.written);
	ck_assert(renewal.op.written);
	ck_assert(!release.op.written);
	fixture_close(&fixture);
}
END_TEST

/* ------------------------------------------------------------------ many hosts */

enum { N_LINKS = 40 };

static void many_links(struct store_settings *settings)
{
	settings->pool_size = N_LINKS;
	settings->wait_replicas = 1;
}

START_TEST(connections_to_a_busy_server_return_one_at_a_time)
{
	fixture_close(&fixture);
	fake.n_accepted = 0;
	fake.n_clients = 400;
	fixture_open(&fixture, fake.url, many_links);
	fixture_await_count(&fixture, &fake.n_accepted, N_LINKS);
	fixture_turn_for(&fixture, 100);
	fake_redis_hang_up(&fake);
	fixture_turn_for(&fixture, 80);
	ck_assert_uint_lt(fake.n_accepted, N_LINKS + N_LINKS / 2);
	fixture_await_count(&fixture, &fake.n_accepted, 2 * N_LINKS);
}
END_TEST

static unsigned n_loads;

static const char *count_loads(struct fake_redis *, const redisReply *command)
{
	n_loads += fake_is(command, "SCRIPT");
	return fake_usual;
}

static const char *refuse_newcomers(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "CLIENT") ? "-ERR max number of clients reached\r\n" : fake_usual;
}

static void two_links(struct store_settings *settings)
{
	settings->pool_size = 2;
}

static void reopen_with_spare(void)
{
	fixture_close(&fixture);
	n_loads = fake.n_accepted = 0;
	fake.answer = count_loads;
	fixture_open(&fixture, fake.url, two_links);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_uint_eq(fake.n_accepted, 1);
}

START_TEST(the_spare_connection_comes_later_and_loads_no_scripts)
{
	reopen_with_spare();
	fixture_await_count(&fixture, &fake.n_accepted, 2);
	fixture_turn_for(&fixture, 100);
	ck_assert_uint_eq(n_loads, N_LOADED_SCRIPTS);
	ck_assert_uint_eq(fixture.store->stats.connects, 2);
}
END_TEST

START_TEST(spare_connection_is_abandoned_when_the_server_is_full)
{
	reopen_with_spare();
	fake.answer = refuse_newcomers;
	fixture_await_count(&fixture, &fake.n_accepted, 2);
	fixture_turn_for(&fixture, 2500);
	ck_assert_uint_eq(fake.n_accepted, 2);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

static const char *redirect_exec(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "EXEC") ? "-MOVED 7 127.0.0.1:7000\r\n" : fake_usual;
}

/* The hash slot has moved after the commands were queued. */
START_TEST(redirection_of_exec_applies_to_its_command)
{
	const struct answer *answer;

	reopen_lax("6.0.16");
	fake.answer = NULL;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	fake.answer = redirect_exec;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_ptr_nonnull(strstr(answer->text, "redis-cluster://"));
}
END_TEST

START_TEST(errors_are_known_in_upper_and_lower_case)
{
	static const char *const texts[] = {
		"ERR Attempted to access a non local key in a cluster node script: 1, on x",
		"ERR Script attempted to access a non local key in a cluster node",
	};

	ck_assert_int_eq(server_error_classify(texts[_i]), SERVER_ERROR_REDIRECT);
}
END_TEST

START_TEST(refused_writes_are_explained)
{
	static const char *const texts[][2] = {
		{"OOM command not allowed when used memory > 'maxmemory'.", "full"},
		{"ERR Error running script (call to f_1): @user_script:1: @user_script: 1: "
		 "-OOM command not allowed when used memory > 'maxmemory'. ",
		 "full"},
		{"MISCONF Redis is configured to save RDB snapshots, but it's currently "
		 "unable to persist to disk.",
		 "cannot_save"},
	};

	ck_assert_str_eq(server_error_refusal(texts[_i][0]), texts[_i][1]);
	ck_assert_ptr_null(server_error_refusal("LOADING Redis is loading"));
}
END_TEST

/* Valkey 9.1 has such numbers of subscribers, depending on how many there are. */
START_TEST(an_impossible_number_of_subscribers_is_not_believed)
{
	static const char *const numbers[] = {":-7\r\n", ":94437289473024\r\n"};
	const enum store_verb verbs[] = {STORE_EXTEND, STORE_REPLACE, STORE_RELEASE};

	fake.answer = say_to_locks;
	says = numbers[_i];
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		const struct answer *answer = fixture_do(&fixture, verbs[i], &key, 'a');

		ck_assert_int_eq(answer->op.status, STORE_OK);
		ck_assert_int_eq(answer->op.contenders, -1);
	}
	says = "*4\r\n:1\r\n:500\r\n:94437289473024\r\n$2\r\nxy\r\n";
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_HELD);
	ck_assert_uint_eq(fixture.store->stats.disconnects, 0);
}
END_TEST

static const char *refuse_transactions(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "MULTI") || fake_is(command, "EXEC") ? refusal : fake_usual;
}

START_TEST(server_that_cannot_enforce_min_replicas_is_not_used)
{
	const struct answer *answer;

	reopen_lax("6.0.16");
	fake.answer = refuse_transactions;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "min-replicas-to-write"));
}
END_TEST

START_TEST(replica_is_left_for_a_new_connection)
{
	fake.answer = say_to_locks;
	says = "-READONLY You can't write against a read only replica.\r\n";
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_REFUSED);
	says = fake_usual;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	/* The refused command was tried on two connections. */
	ck_assert_uint_eq(fake.n_accepted, 3);
	ck_assert_uint_eq(fixture.n_up, 2);
	/* No command was in flight, so the old connection needs no CLIENT KILL. */
	ck_assert_uint_eq(fake.n_kill, 0);
}
END_TEST

START_TEST(a_replica_is_not_used)
{
	const struct answer *answer;

	fake.role = "slave";
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "replica"));
	ck_assert_uint_eq(fake.n_evalsha, 0);
	fake.role = "master";
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

static const char *loading(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "SCRIPT") ? "-LOADING Redis is loading\r\n" : fake_usual;
}

START_TEST(loading_server_is_refused_until_it_is_ready)
{
	const struct answer *answer;

	fake.answer = loading;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "LOADING"));
	fake.answer = NULL;
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

START_TEST(in_an_outage_the_flush_refuses_only_commands_that_fail_fast)
{
	struct answer patient, fast;

	fake.answer = loading;
	for (int i = 0; i < 3; i++)
		fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	answer_init(&patient, STORE_ACQUIRE, &key, 'a');
	answer_init(&fast, STORE_ACQUIRE, &key, 'b');
	fast.op.fails_fast = true;
	fixture_submit(&fixture, &patient);
	fixture_submit(&fixture, &fast);
	ck_assert(store_flush(fixture.store));
	ck_assert(fast.done);
	ck_assert_int_eq(fast.op.status, STORE_REFUSED);
	ck_assert(!patient.done);
	fixture_await(&fixture, &patient);
}
END_TEST

/* Otherwise the last requests would each wait for a backoff of 0.5 to 1 s. */
START_TEST(a_request_brings_the_next_attempt_forward)
{
	struct stopwatch watch;

	fake.answer = loading;
	/* The pause grows with the outage, which must stay short on a busy machine too. */
	fixture.clock.stopped_us = clock_now_us(&fixture.clock);
	for (int i = 0; i < 12; i++) {
		stopwatch_start(&watch, 0);
		ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status,
				 STORE_REFUSED);
		ck_assert_int_lt(stopwatch_stop_us(&watch), 400 * MS_US);
	}
	/* There is still a pause between attempts. */
	ck_assert_uint_lt(fake.n_accepted, 20);
}
END_TEST

/* By then the backoff is 0.5 to 1 s, and requests do not shorten it. */
START_TEST(requests_do_not_hasten_retries_in_a_long_outage)
{
	int64_t start_ms;

	fake.answer = loading;
	for (int i = 0; i < 8; i++)
		fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	fixture.clock.stopped_us = clock_now_us(&fixture.clock) + 20 * SECOND_US;
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	start_ms = now_ms();
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_REFUSED);
	ck_assert_int_ge(now_ms() - start_ms, 450);
}
END_TEST

/* Submits a command in the next turn, as the core does when one of its timers is due. */
static void submit_in_turn(void *answer)
{
	fixture.env.tick = NULL;
	fixture_submit(&fixture, answer);
}

/* libevent has a coarse clock, so a timer may fire before its time by the daemon's clock. */
START_TEST(command_during_an_early_retry_causes_no_second_attempt)
{
	struct answer answer;
	unsigned n_accepted;

	fake.answer = loading;
	for (int i = 0; i < 8; i++)
		fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	fake.answer = NULL;
	n_accepted = fake.n_accepted;
	fixture.clock.stopped_us = clock_now_us(&fixture.clock) + 200 * MS_US;
	answer_init(&answer, STORE_CHECK, &key, 'a');
	fixture.env.tick = submit_in_turn;
	fixture.env.arg = &answer;
	fixture_await(&fixture, &answer);
	ck_assert(op_is_answered(&answer.op));
	ck_assert_uint_eq(fake.n_accepted, n_accepted + 1);
}
END_TEST

static const char *wants_password(struct fake_redis *, const redisReply *)
{
	return "-NOAUTH Authentication required.\r\n";
}

START_TEST(a_refused_login_fails_requests_at_once)
{
	const struct answer *answer;

	fake.answer = wants_password;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	/* It has not waited for the next attempt. */
	ck_assert_uint_eq(fake.n_accepted, 1);
	fake.answer = NULL;
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

START_TEST(login_that_keeps_failing_is_retried_less_often)
{
	int64_t start_ms;

	fake.answer = wants_password;
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	fixture.clock.stopped_us = clock_now_us(&fixture.clock) + 3600 * SECOND_US;
	start_ms = now_ms();
	/* At first, two more attempts would take 4 s at most. */
	fixture_await_count(&fixture, &fake.n_accepted, 3);
	ck_assert_int_ge(now_ms() - start_ms, 4900);
}
END_TEST

/* CLIENT, INFO, SCRIPT and CONFIG as an ACL, a proxy and a cloud refuse them. */
static const char *const refusals[] = {
	"-NOPERM this user has no permissions to run this command\r\n",
	"-ERR unknown command 'CLIENT', with args beginning with: 'SETNAME' 'redmutexd' \r\n",
	"-unsupported command 'CLIENT'\r\n",
	"-ERR command 'CLIENT' not support for normal user\r\n",
	"-no\r\n",
	"-\r\n",
};

static const char *strict(struct fake_redis *, const redisReply *command)
{
	return is_lock_command(command) ? says : refusal;
}

START_TEST(server_that_refuses_introspection_is_still_used)
{
	refusal = refusals[_i];
	fake.answer = strict;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_uint_eq(fake.n_evalsha, 0);
	ck_assert_uint_eq(fake.n_eval, 1);
}
END_TEST

/* And EVAL and EVALSHA. */
static const char *const script_refusals[] = {
	"-NOPERM this user has no permissions to run the 'eval' command\r\n",
	"-ERR unknown command 'EVAL', with args beginning with: 'return 0' \r\n",
	"-ERR command 'EVAL' not support for normal user\r\n",
	"-unsupported command 'evalsha'\r\n",
};
static bool denies_scripts, denies_eval;

static const char *without_scripts(struct fake_redis *, const redisReply *command)
{
	if (fake_is(command, "EVAL") && (denies_scripts || denies_eval))
		return refusal;
	if (fake_is(command, "EVALSHA") && denies_scripts)
		return refusal;
	if (fake_is(command, "EVALSHA") && strcmp(command->element[3]->str, "redmutexd") == 0)
		return "-NOSCRIPT No matching script. Please use EVAL.\r\n";
	return fake_usual;
}

static const struct answer *acquire_plainly(void)
{
	static struct answer answer;

	answer_init(&answer, STORE_ACQUIRE, &key, 'a');
	answer.op.acquire.plain = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return &answer;
}

START_TEST(a_lock_that_could_not_be_released_is_not_granted)
{
	const struct answer *answer;

	refusal = script_refusals[_i];
	denies_scripts = true;
	fake.answers_probes = true;
	fake.answer = without_scripts;
	answer = acquire_plainly();
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "rejected EVAL"));
	denies_scripts = false;
	fixture_await_count(&fixture, &fixture.n_up, 1);
	ck_assert_int_eq(acquire_plainly()->op.status, STORE_OK);
	/* The right is taken away while it is connected. */
	denies_scripts = true;
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_REFUSED);
	answer = acquire_plainly();
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	denies_scripts = false;
}
END_TEST

START_TEST(scripts_may_be_run_by_their_digest_alone)
{
	refusal = script_refusals[0];
	denies_eval = true;
	fake.answers_probes = true;
	fake.answer = without_scripts;
	ck_assert_int_eq(acquire_plainly()->op.status, STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
	denies_eval = false;
}
END_TEST

static const struct {
	const char *head, *rest; /* the rest is said again and again */
} endless[] = {
	{"*2147483647\r\n", ":1\r\n"},
	{"*200000\r\n*200000\r\n", ":1\r\n"},
	{"*3\r\n$10000000\r\n", "x"},
	{"*200000\r\n", "$100\r\n                                                            "
			"                                        \r\n"},
	{":1\r\n", ":1\r\n"},
	{"$16777216\r\n", "xxxxxxxxxxxxxxxx"},
	{"+", "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"},
};

/* Of this process, in bytes. */
static size_t memory_now(void)
{
	FILE *file = fopen("/proc/self/statm", "r");
	unsigned long pages, resident;

	ck_assert_ptr_nonnull(file);
	ck_assert_int_eq(fscanf(file, "%lu %lu", &pages, &resident), 2);
	fclose(file);
	return resident * 4096;
}

START_TEST(endless_reply_ends_the_connection)
{
#ifdef __SANITIZE_ADDRESS__
	enum { MAX_GROWTH = 400 << 20 }; /* it keeps what is freed for a while */
#else
	enum { MAX_GROWTH = 100 << 20 };
#endif
	enum { PIECE = 1 << 14, MAX_SAID = 40 << 20 };
	static char piece[PIECE + 1];
	const size_t len = strlen(endless[_i].rest), before = memory_now();
	size_t said = 0, n = 0;

	while (n + len <= PIECE) {
		memcpy(piece + n, endless[_i].rest, len);
		n += len;
	}
	piece[n] = '\0';
	ck_assert_int_eq(fixture_do(&fixture, STORE_CHECK, &key, 'a')->op.status, STORE_GONE);
	fake_redis_say(&fake, endless[_i].head);
	/* Nobody has asked for anything. */
	while (fixture.store->stats.disconnects == 0) {
		fake_redis_say(&fake, piece);
		fixture_turn(&fixture, 0);
		fixture_turn(&fixture, 0);
		said += n;
		ck_assert_uint_lt(said, MAX_SAID);
	}
	ck_assert_uint_lt(memory_now() - before, MAX_GROWTH);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

/* A proxy without CLIENT KILL has not closed the old connection. */
static const char *kills_nobody(struct fake_redis *, const redisReply *command)
{
	if (fake_is(command, "CLIENT") && strcmp(command->element[1]->str, "KILL") == 0)
		return "-unsupported command 'CLIENT'\r\n";
	return is_lock_command(command) ? says : fake_usual;
}

START_TEST(a_connection_that_was_not_ended_is_not_settled)
{
	fake.answer = kills_nobody;
	says = fake_drop;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_UNKNOWN);
	says = fake_usual;
	ck_assert(!fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
}
END_TEST

/* ------------------------------------------------------------------ outcomes */

START_TEST(dropped_command_is_unknown_and_its_connection_is_killed)
{
	const struct answer *answer;

	fake.answer = say_to_locks;
	says = fake_drop;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert(!answer->op.settled);
	says = fake_usual;
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert(answer->op.settled);
	ck_assert_uint_eq(fake.n_kill, 1);
	ck_assert_str_eq(fake.killed, "1");
	ck_assert_uint_eq(fixture.n_up, 1);
	ck_assert_uint_eq(fixture.n_changed, 0);
}
END_TEST

START_TEST(restarted_server_has_no_old_connection_to_settle)
{
	const struct answer *answer;

	fake.answer = say_to_locks;
	says = fake_drop;
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	says = fake_usual;
	fake.run_id = "2222222222222222222222222222222222222222";
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert(answer->op.settled);
	ck_assert_uint_eq(fake.n_kill, 0);
	ck_assert_uint_eq(fixture.n_changed, 1);
}
END_TEST

static void with_two_links(struct store_settings *settings)
{
	settings->pool_size = 2;
}

static void open_two_links(void)
{
	fixture_close(&fixture);
	fixture_open(&fixture, fake.url, with_two_links);
	while (fixture.store->stats.connects < 2)
		fixture_turn(&fixture, 10);
}

START_TEST(another_connection_takes_over_from_one_that_is_lost)
{
	const struct answer *answer;

	open_two_links();
	fake.answer = say_to_locks;
	says = fake_drop;
	/* New connections are not accepted: the lost connection stays lost. */
	event_del(fake.event);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_UNKNOWN);
	says = fake_usual;
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	/* The lost command may still arrive, until its connection's end is certain. */
	ck_assert(!answer->op.settled);
	ck_assert_uint_eq(fake.n_kill, 0);
	event_add(fake.event, NULL);
	while (!fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled)
		fixture_turn(&fixture, 10);
	ck_assert_uint_eq(fake.n_kill, 1);
}
END_TEST

static const char *is_full(struct fake_redis *, const redisReply *command)
{
	return is_lock_command(command) ? says : "-ERR max number of clients reached\r\n";
}

static const char *drop_all(struct fake_redis *, const redisReply *)
{
	return fake_drop;
}

/* As twemproxy does at the first command that it does not know. */
START_TEST(a_server_that_closes_new_connections_gets_a_hint)
{
	const bool by_tcp = _i;
	const struct answer *answer;

	teardown();
	fixture_init(&fixture);
	(by_tcp ? fake_redis_start_tcp : fake_redis_start)(&fake, fixture.base);
	fake.answer = drop_all;
	fixture_open(&fixture, fake.url, NULL);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_msg(strstr(answer->text, "; hint: connect without a proxy"), "%s", answer->text);
	ck_assert_int_eq(strstr(answer->text, "rediss://") != NULL, by_tcp);
}
END_TEST

START_TEST(closed_idle_connection_is_no_error)
{
	const struct store_stats *stats = &fixture.store->stats;

	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	fixture_turn_for(&fixture, 1100);
	fake_redis_hang_up(&fake);
	fixture_await_count(&fixture, &fake.n_accepted, 2);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	ck_assert_uint_eq(stats->connects, 1);
	ck_assert_uint_eq(stats->disconnects, 0);
	ck_assert_uint_eq(fixture.n_changed, 0);
	/* This time the server is down, which is counted and reported. */
	fixture_turn_for(&fixture, 1100);
	fake.answer = drop_all;
	fake_redis_hang_up(&fake);
	while (stats->disconnects == 0)
		fixture_turn(&fixture, 100);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_REFUSED);
}
END_TEST

START_TEST(idle_connection_resumes_with_three_commands_on_the_same_server)
{
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	fixture_turn_for(&fixture, 1100);
	if (_i)
		fake.run_id = "restarted";
	fake.answer = count_loads;
	fake.n_commands = n_loads = 0;
	fake_redis_hang_up(&fake);
	fixture_await_count(&fixture, &fake.n_accepted, 2);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	ck_assert_uint_eq(fixture.n_changed, _i);
	ck_assert_uint_eq(n_loads, _i ? N_LOADED_SCRIPTS : 0);
	if (!_i)
		ck_assert_uint_eq(fake.n_commands, 3 + 1);
}
END_TEST

/* Uses the first connection, and lets it become idle. */
static void become_idle(void)
{
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	fixture.clock.stopped_us = clock_now_us(&fixture.clock) + 2 * SECOND_US;
}

static void await_resumption(void)
{
	fake_redis_hang_up(&fake);
	fixture_await_count(&fixture, &fake.n_accepted, 2);
}

START_TEST(resumed_connection_still_sends_scripts_by_their_digests)
{
	become_idle();
	await_resumption();
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	ck_assert_uint_eq(fake.n_evalsha, 2);
}
END_TEST

START_TEST(resumed_connection_is_killed_by_its_new_id)
{
	become_idle();
	await_resumption();
	fake.answer = say_to_locks;
	says = fake_drop;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_UNKNOWN);
	says = fake_usual;
	ck_assert(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
	ck_assert_str_eq(fake.killed, "2");
}
END_TEST

START_TEST(idle_connection_does_not_resume_at_a_replica)
{
	become_idle();
	fake.role = "slave";
	await_resumption();
	ck_assert_int_eq(fixture_do(&fixture, STORE_CHECK, &key, 'a')->op.status, STORE_REFUSED);
}
END_TEST

START_TEST(an_idle_spare_stays_closed_until_a_failure)
{
	const struct store_stats *stats;

	open_two_links();
	stats = &fixture.store->stats;
	fixture_turn_for(&fixture, 1100);
	fake.n_accepted = 0;
	fake_redis_hang_up(&fake);
	fixture_await_count(&fixture, &fake.n_accepted, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status, STORE_OK);
	fixture_turn_for(&fixture, 300);
	ck_assert_uint_eq(fake.n_accepted, 1);
	fake.answer = drop_all;
	fake_redis_hang_up(&fake);
	while (stats->disconnects < stats->connects)
		fixture_turn(&fixture, 100);
}
END_TEST

START_TEST(lost_connection_that_cannot_be_killed_settles_in_a_minute)
{
	open_two_links();
	fixture.clock.stopped_us = clock_now_us(&fixture.clock);
	fake.answer = is_full;
	says = fake_drop;
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	says = fake_usual;
	ck_assert(!fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
	fixture_turn_for(&fixture, 100); /* in which the other link is refused */
	fixture.clock.stopped_us += 59 * SECOND_US;
	ck_assert(!fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
	fixture.clock.stopped_us += 2 * SECOND_US;
	ck_assert(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
	ck_assert_uint_eq(fake.n_kill, 0);
}
END_TEST

static const char *no_kill(struct fake_redis *, const redisReply *command)
{
	if (fake_is(command, "CLIENT") && strcmp(command->element[1]->str, "KILL") == 0)
		return "-NOPERM no\r\n";
	return is_lock_command(command) ? says : fake_usual;
}

START_TEST(nothing_is_settled_while_a_lost_connection_may_live)
{
	const struct answer *answer;

	fake.answer = no_kill;
	says = fake_drop;
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	says = fake_usual;
	for (int i = 0; i < 2; i++) {
		answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
		ck_assert_int_eq(answer->op.status, STORE_OK);
		ck_assert(!answer->op.settled);
	}
	ck_assert_uint_eq(fake.n_kill, 1);
	/* The same when it is not known which server answers. */
	fake.answer = strict;
	says = fake_drop;
	fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	says = fake_usual;
	ck_assert(!fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.settled);
}
END_TEST

START_TEST(silence_until_the_timeout_means_an_unknown_result)
{
	struct answer first, second;

	fixture.clock.stopped_us = clock_now_us(&fixture.clock);
	fake.answer = say_to_locks;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	says = fake_silence;
	answer_init(&first, STORE_ACQUIRE, &key, 'a');
	fixture_submit(&fixture, &first);
	fixture_turn(&fixture, 0);
	fixture.clock.stopped_us += SECOND_US / 10;
	answer_init(&second, STORE_CHECK, &other_key, 'a');
	fixture_submit(&fixture, &second);
	ck_assert(!second.op.written);
	fixture_turn(&fixture, 0);
	ck_assert(second.op.written);
	fixture_turn_for(&fixture, 250);
	ck_assert(!first.done);
	/* The first command's timeout closes the connection before the second is due. */
	fixture.clock.stopped_us += SECOND_US / 10;
	fixture_await(&fixture, &second);
	ck_assert_int_eq(first.op.status, STORE_UNKNOWN);
	ck_assert_int_eq(second.op.status, STORE_UNKNOWN);
	ck_assert_ptr_nonnull(strstr(first.text, "no reply within 200 ms"));
	ck_assert_uint_eq(fixture.store->stats.timeouts, 1);
}
END_TEST

static const char *silent(struct fake_redis *, const redisReply *)
{
	return fake_silence;
}

START_TEST(hung_server_causes_a_bounded_amount_of_cleanup)
{
	enum { N = 50 };
	struct answer answers[N];

	fake.answer = say_to_locks;
	says = fake_silence;
	/* The first round must reach the server, instead of timing out during the login. */
	while (fixture.store->stats.connects == 0)
		fixture_turn(&fixture, 10);
	for (int round = 0; round < 3; round++) {
		unsigned n_unknown = 0;

		for (int i = 0; i < N; i++) {
			answer_init(&answers[i], STORE_ACQUIRE, &key, 'a');
			fixture_submit(&fixture, &answers[i]);
		}
		for (int i = 0; i < N; i++) {
			fixture_await(&fixture, &answers[i]);
			n_unknown += answers[i].op.status == STORE_UNKNOWN;
		}
		if (round > 0)
			ck_assert_uint_le(n_unknown, 1);
	}
	says = fake_usual;
	for (int i = 0; i < N; i++) {
		answer_init(&answers[i], STORE_ACQUIRE, &key, 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	for (int i = 0; i < N; i++)
		fixture_await(&fixture, &answers[i]);
	ck_assert_int_eq(answers[N - 1].op.status, STORE_OK);
}
END_TEST

START_TEST(a_request_waiting_for_a_connection_is_refused_in_time)
{
	const struct answer *answer;
	int64_t start_ms = now_ms();

	fake.answer = silent;
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.written);
	ck_assert(answer->op.settled);
	ck_assert_int_ge(now_ms() - start_ms, 190);
	/* The connection itself has a minute. */
	ck_assert_int_lt(now_ms() - start_ms, 10000);
}
END_TEST

START_TEST(waiting_commands_keep_their_order_over_a_reconnection)
{
	struct answer answers[20];

	ck_assert_int_eq(fixture_do(&fixture, STORE_CHECK, &key, 'a')->op.status, STORE_GONE);
	fake.answer = say_to_locks;
	says = fake_drop;
	answer_init(&answers[0], STORE_CHECK, &key, 'a');
	fixture_submit(&fixture, &answers[0]);
	fixture_await(&fixture, &answers[0]);
	says = fake_usual;
	for (int i = 1; i < 20; i++) {
		answer_init(&answers[i], STORE_CHECK, i % 2 ? &key : &other_key, 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	fixture_await(&fixture, &answers[19]);
	for (int i = 1; i < 20; i++) {
		ck_assert_int_eq(answers[i].op.status, STORE_GONE);
		ck_assert_uint_eq(answers[i].order, answers[i - 1].order + 1);
	}
}
END_TEST

START_TEST(closing_a_store_answers_its_open_commands)
{
	struct answer sent, waiting;

	fake.answer = say_to_locks;
	ck_assert_int_eq(fixture_do(&fixture, STORE_CHECK, &key, 'a')->op.status, STORE_GONE);
	says = fake_silence;
	answer_init(&sent, STORE_ACQUIRE, &key, 'a');
	fixture_submit(&fixture, &sent);
	fixture_turn(&fixture, 0);
	answer_init(&waiting, STORE_ACQUIRE, &key, 'a');
	fixture_submit(&fixture, &waiting);
	fixture_close(&fixture);
	ck_assert_int_eq(sent.op.status, STORE_UNKNOWN);
	ck_assert(!sent.op.settled);
	ck_assert_int_eq(waiting.op.status, STORE_REFUSED);
	ck_assert(!waiting.op.settled);
}
END_TEST

/* ------------------------------------------------------------------ scripts and writes */

static const char *forgetful(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "EVALSHA") ? "-NOSCRIPT No matching script.\r\n" : fake_usual;
}

START_TEST(a_forgotten_script_is_sent_whole)
{
	fake.answer = forgetful;
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_uint_eq(fake.n_evalsha, 1);
	ck_assert_uint_eq(fake.n_eval, 1);
	ck_assert_uint_eq(fixture.store->stats.errors, 0);
}
END_TEST

START_TEST(forgotten_scripts_of_one_key_are_resent_in_order)
{
	static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_CHECK, STORE_REPLACE,
						STORE_RELEASE};
	enum { N = ARRAY_SIZE(verbs) };
	struct answer answers[N], other;

	fake.answer = forgetful;
	answer_init(&other, STORE_ACQUIRE, &other_key, 'a');
	for (int i = 0; i < N; i++) {
		answer_init(&answers[i], verbs[i], &key, 'a');
		fixture_submit(&fixture, &answers[i]);
		if (i == 0)
			fixture_submit(&fixture, &other);
	}
	fixture_await(&fixture, &answers[N - 1]);
	ck_assert(other.done);
	for (int i = 0; i < N; i++) {
		ck_assert_msg(answers[i].op.status ==
				      (verbs[i] == STORE_CHECK ? STORE_GONE : STORE_OK),
			      "%d: %s", i, answers[i].text);
		ck_assert(i == 0 || answers[i].order > answers[i - 1].order);
	}
	/* The check had seen what was there too soon. */
	ck_assert_uint_eq(fake.n_evalsha, N);
	ck_assert_uint_eq(fake.n_eval, N);
	ck_assert_uint_eq(fixture.store->stats.errors, 0);
}
END_TEST

START_TEST(forgotten_script_never_overtakes_a_later_change)
{
	struct answer first, second, other;

	fake.answer = forgetful;
	answer_init(&first, STORE_RELEASE, &key, 'a');
	answer_init(&other, STORE_ACQUIRE, &other_key, 'a');
	answer_init(&second, STORE_ACQUIRE, &key, 'a');
	second.op.acquire.plain = true;
	fixture_submit(&fixture, &first);
	fixture_submit(&fixture, &other);
	fixture_submit(&fixture, &second);
	fixture_await(&fixture, &other);
	fixture_await(&fixture, &second);
	/* It was granted already: the release must not come any more. */
	ck_assert_int_eq(first.op.status, STORE_GONE);
	ck_assert_int_eq(other.op.status, STORE_OK);
	ck_assert_int_eq(second.op.status, STORE_OK);
	ck_assert_uint_eq(fake.n_eval, 1);
}
END_TEST

START_TEST(query_before_the_scripts_are_reloaded_sees_the_earlier_state)
{
	struct answer look, acquire;

	fake.answer = forgetful;
	answer_init(&look, STORE_LOOK, &key, 'x');
	answer_init(&acquire, STORE_ACQUIRE, &key, 'a');
	acquire.op.acquire.plain = true;
	fixture_submit(&fixture, &look);
	fixture_submit(&fixture, &acquire);
	fixture_await(&fixture, &acquire);
	ck_assert_int_eq(acquire.op.status, STORE_OK);
	ck_assert(look.done);
	ck_assert_int_eq(look.op.status, STORE_GONE);
}
END_TEST

START_TEST(commands_of_one_turn_are_sent_in_one_write)
{
	struct answer answers[200];
	unsigned n_reads;

	ck_assert_int_eq(fixture_do(&fixture, STORE_CHECK, &key, 'a')->op.status, STORE_GONE);
	n_reads = fake.n_reads;
	for (int i = 0; i < 200; i++) {
		answer_init(&answers[i], STORE_ACQUIRE, &key, 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	fixture_await(&fixture, &answers[199]);
	ck_assert_uint_eq(fake.n_reads, n_reads + 1);
	ck_assert_uint_eq(fixture.store->stats.commands, 201);
	ck_assert_uint_gt(fixture.n_turns, 0);
}
END_TEST

/* ------------------------------------------------------------------ what the log is told */

START_TEST(alternating_errors_are_soon_logged_only_once_a_minute)
{
	static const char *const reasons[] = {"no route to it", "no answer"};
	struct log_throttle log_throttle = {0};
	int64_t now_us = 5 * SECOND_US;
	int n = 0;

	ck_assert(log_throttle_note(&log_throttle, reasons[0], now_us));
	ck_assert(!log_throttle_note(&log_throttle, reasons[0], now_us + 3600 * SECOND_US));
	for (int i = 1; i <= 600; i++)
		n += log_throttle_note(&log_throttle, reasons[i % 2], now_us += SECOND_US);
	ck_assert_int_eq(n, 3 + 9);
	log_throttle_end(&log_throttle);
	ck_assert(log_throttle_note(&log_throttle, reasons[0], now_us));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_link");
	TCase *answers = tcase_create("answers"), *outcomes = tcase_create("outcomes"),
	      *writes = tcase_create("writes"), *timeouts = tcase_create("timeouts"),
	      *log = tcase_create("log");

	tcase_add_checked_fixture(answers, setup, teardown);
	tcase_add_checked_fixture(outcomes, setup, teardown);
	tcase_add_checked_fixture(writes, setup, teardown);
	tcase_add_checked_fixture(timeouts, setup_impatient, teardown);
	tcase_add_loop_test(answers, each_error_has_its_meaning, 0, ARRAY_SIZE(errors));
	tcase_add_test(answers, a_command_echoed_by_the_server_is_not_shown);
	tcase_add_test(answers, glances_are_pipelined_but_nothing_follows_a_wait);
	tcase_add_loop_test(answers, error_that_contains_the_password_keeps_its_meaning, 0,
			    ARRAY_SIZE(errors));
	tcase_add_loop_test(answers, masking_the_password_changes_nothing_else, 0,
			    ARRAY_SIZE(echoes));
	tcase_add_test(answers, looks_at_a_hidden_replica_rarely_reconnect);
	tcase_add_test(answers, secrets_echoed_by_a_hostile_server_are_not_shown);
	tcase_add_test(answers, reply_that_is_not_resp_ends_the_connection);
	tcase_add_loop_test(answers, master_cut_off_from_its_replicas_grants_nothing, 0,
			    ARRAY_SIZE(lax_versions));
	tcase_add_test(answers, server_that_cannot_enforce_min_replicas_is_not_used);
	tcase_add_test(answers, redirection_of_exec_applies_to_its_command);
	tcase_add_test(answers, connections_to_a_busy_server_return_one_at_a_time);
	tcase_add_test(answers, the_spare_connection_comes_later_and_loads_no_scripts);
	tcase_add_test(answers, spare_connection_is_abandoned_when_the_server_is_full);
	tcase_add_loop_test(answers, errors_are_known_in_upper_and_lower_case, 0, 2);
	tcase_add_loop_test(answers, refused_writes_are_explained, 0, 3);
	tcase_add_loop_test(answers, an_impossible_number_of_subscribers_is_not_believed, 0, 2);
	tcase_add_test(answers, replica_is_left_for_a_new_connection);
	tcase_add_test(answers, a_replica_is_not_used);
	tcase_add_test(answers, loading_server_is_refused_until_it_is_ready);
	tcase_add_test(answers, in_an_outage_the_flush_refuses_only_commands_that_fail_fast);
	tcase_add_test(answers, a_request_brings_the_next_attempt_forward);
	tcase_add_test(answers, requests_do_not_hasten_retries_in_a_long_outage);
	tcase_add_test(answers, command_during_an_early_retry_causes_no_second_attempt);
	tcase_add_test(answers, a_refused_login_fails_requests_at_once);
	tcase_add_test(answers, login_that_keeps_failing_is_retried_less_often);
	tcase_add_loop_test(answers, server_that_refuses_introspection_is_still_used, 0,
			    ARRAY_SIZE(refusals));
	tcase_add_loop_test(answers, a_lock_that_could_not_be_released_is_not_granted, 0,
			    ARRAY_SIZE(script_refusals));
	tcase_add_test(answers, scripts_may_be_run_by_their_digest_alone);
	tcase_add_loop_test(answers, endless_reply_ends_the_connection, 0, ARRAY_SIZE(endless));
	tcase_add_test(answers, a_connection_that_was_not_ended_is_not_settled);
	tcase_add_test(outcomes, dropped_command_is_unknown_and_its_connection_is_killed);
	tcase_add_test(outcomes, restarted_server_has_no_old_connection_to_settle);
	tcase_add_test(outcomes, another_connection_takes_over_from_one_that_is_lost);
	tcase_add_loop_test(outcomes, a_server_that_closes_new_connections_gets_a_hint, 0, 2);
	tcase_add_test(outcomes, closed_idle_connection_is_no_error);
	tcase_add_loop_test(outcomes,
			    idle_connection_resumes_with_three_commands_on_the_same_server, 0, 2);
	tcase_add_test(outcomes, resumed_connection_still_sends_scripts_by_their_digests);
	tcase_add_test(outcomes, resumed_connection_is_killed_by_its_new_id);
	tcase_add_test(outcomes, idle_connection_does_not_resume_at_a_replica);
	tcase_add_test(outcomes, an_idle_spare_stays_closed_until_a_failure);
	tcase_add_test(outcomes, lost_connection_that_cannot_be_killed_settles_in_a_minute);
	tcase_add_test(outcomes, nothing_is_settled_while_a_lost_connection_may_live);
	tcase_add_test(timeouts, silence_until_the_timeout_means_an_unknown_result);
	tcase_add_test(timeouts, hung_server_causes_a_bounded_amount_of_cleanup);
	tcase_add_test(timeouts, a_request_waiting_for_a_connection_is_refused_in_time);
	tcase_add_test(outcomes, waiting_commands_keep_their_order_over_a_reconnection);
	tcase_add_test(outcomes, closing_a_store_answers_its_open_commands);
	tcase_add_test(writes, a_forgotten_script_is_sent_whole);
	tcase_add_test(writes, forgotten_scripts_of_one_key_are_resent_in_order);
	tcase_add_test(writes, forgotten_script_never_overtakes_a_later_change);
	tcase_add_test(writes, query_before_the_scripts_are_reloaded_sees_the_earlier_state);
	tcase_add_test(writes, commands_of_one_turn_are_sent_in_one_write);
	tcase_add_test(log, alternating_errors_are_soon_logged_only_once_a_minute);
	suite_add_tcase(suite, answers);
	suite_add_tcase(suite, outcomes);
	suite_add_tcase(suite, writes);
	suite_add_tcase(suite, timeouts);
	suite_add_tcase(suite, log);
	return suite_run(suite);
}
