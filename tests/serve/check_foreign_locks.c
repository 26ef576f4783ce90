/* SPDX-License-Identifier: MIT */
/*
 * Other programs lock the same key: the commands of RedMutex, an Elixir library, and the
 * Lock of Python's redis module. They exclude clients of the daemon, and are excluded by them.
 */
#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

static struct redis_server redis;
static struct daemon *daemon_;
static struct client *client;
static const char *python;

/* RedMutex releases a lock like this. */
#define COMPARE_AND_DELETE                                                                         \
	"EVAL \"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) "  \
	"else return 0 end\" 1 shop "

static void setup(void)
{
	char sections[300];

	redis_server_start(&redis, false, NULL);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n[mutex shop]\nkey = shop\n"
		 "[mutex plain]\nkey = plain\nfence = no\n",
		 redis.unix_url);
	daemon_ = daemon_spawn("", sections);
	client = client_connect(daemon_);
	setenv("S", redis.path, 1);
}

static void teardown(void)
{
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	redis_server_stop(&redis);
}

/* Runs a shell command. Return: its output without the last newline, valid until the next call. */
static const char *output_of(const char *format, ...) __attribute__((format(printf, 1, 2)));

static const char *output_of(const char *format, ...)
{
	static char text[1024];
	char *command;
	va_list args;
	FILE *pipe;
	size_t len;

	va_start(args, format);
	ck_assert_int_ge(vasprintf(&command, format, args), 0);
	va_end(args);
	pipe = popen(command, "re");
	ck_assert_ptr_nonnull(pipe);
	len = fread(text, 1, sizeof(text) - 1, pipe);
	ck_assert_msg(pclose(pipe) == 0, "failed: %s", command);
	free(command);
	if (len > 0 && text[len - 1] == '\n')
		len--;
	text[len] = '\0';
	return text;
}

#define CLI "redis-cli -s \"$S\" "

START_TEST(keys_have_the_format_of_redmutex)
{
	static const char *const names[] = {"shop", "plain"};
	const char *name = names[_i];
	char *lock = acquire(client, "%s ttl=50000", name);
	int left_ms;

	ck_assert_str_eq(output_of(CLI "TYPE %s", name), "string");
	ck_assert_str_eq(output_of(CLI "GET %s", name), lock);
	ck_assert_uint_eq(strlen(lock), 44);
	left_ms = atoi(output_of(CLI "PTTL %s", name));
	ck_assert(left_ms > 40000 && left_ms <= 50000);
	free(lock);
}
END_TEST

START_TEST(redis_cli_is_excluded_and_excludes)
{
	char *lock = acquire(client, "shop");

	ck_assert_str_eq(output_of(CLI "SET shop mine NX EX 60"), "");
	ck_assert_str_eq(output_of(CLI COMPARE_AND_DELETE "mine"), "0");
	ck_assert_str_eq(output_of(CLI "GET shop"), lock);
	say(client, "RELEASE shop %s", lock);
	expect(client, "OK");
	ck_assert_str_eq(output_of(CLI "SET shop mine NX EX 60"), "OK");
	say(client, "ACQUIRE shop");
	expect(client, "ERR already_locked *");
	say(client, "EXISTS shop");
	expect(client, "OK true");
	say(client, "RELEASE shop %s", lock);
	expect(client, "ERR unlock_fail *");
	say(client, "RELEASE shop mine");
	expect(client, "ERR unlock_fail *");
	ck_assert_str_eq(output_of(CLI "GET shop"), "mine");
	say(client, "@w ACQUIRE shop wait=10000");
	ck_assert_str_eq(output_of(CLI COMPARE_AND_DELETE "mine"), "1");
	expect(client, "@w OK *");
	free(lock);
}
END_TEST

START_TEST(the_token_releases_the_lock_from_outside)
{
	char *lock = acquire(client, "shop ttl=4500");

	ck_assert_str_eq(output_of(CLI COMPARE_AND_DELETE "%s", lock), "1");
	expect(client, "EVENT LOST shop * replaced");
	free(lock);
}
END_TEST

/* ------------------------------------------------------------------ python3-redis */

/* A python3 that has the module, or NULL. */
static const char *find_python(void)
{
	static const char *const candidates[] = {"python3", "/usr/bin/python3"};
	char command[80];

	for (size_t i = 0; i < ARRAY_SIZE(candidates); i++) {
		snprintf(command, sizeof(command), "%s -c 'import redis' 2>/dev/null",
			 candidates[i]);
		if (system(command) == 0)
			return candidates[i];
	}
	return NULL;
}

/* Each script begins with a Lock for the key, whose token is always the same. */
static FILE *python_start(const char *script)
{
	char command[1024];
	FILE *pipe;

	snprintf(command, sizeof(command),
		 "%s -c 'import os, redis\n"
		 "lock = redis.Redis(unix_socket_path=os.environ[\"S\"]).lock(\"shop\", "
		 "timeout=60)\n"
		 "%s'",
		 python, script);
	pipe = popen(command, "re");
	ck_assert_ptr_nonnull(pipe);
	return pipe;
}

static void python_run(const char *script)
{
	ck_assert_msg(pclose(python_start(script)) == 0, "failed: %s", script);
}

START_TEST(python_lock_is_excluded)
{
	char *lock = acquire(client, "shop");
	char line[16];
	FILE *waiting;

	python_run("assert not lock.acquire(blocking=False)\n"
		   "assert lock.locked()\n");
	ck_assert_str_eq(redis_server_ask(&redis, "GET shop"), lock);
	/* redis-py polls, and gets the lock after our release. */
	waiting = python_start("print(\"waiting\", flush=True)\n"
			       "assert lock.acquire(blocking_timeout=10)\n"
			       "lock.release()\n");
	ck_assert_ptr_nonnull(fgets(line, sizeof(line), waiting));
	say(client, "RELEASE shop %s", lock);
	expect(client, "OK");
	ck_assert_int_eq(pclose(waiting), 0);
	free(lock);
	free(acquire(client, "shop"));
}
END_TEST

START_TEST(python_lock_excludes)
{
	python_run("assert lock.acquire(blocking=False, token=\"snake\")\n");
	say(client, "ACQUIRE shop");
	expect(client, "ERR already_locked *");
	say(client, "INFO shop");
	expect(client, "OK locked=true holder=elsewhere *");
	say(client, "RELEASE shop snake");
	expect(client, "ERR unlock_fail *");
	say(client, "@w ACQUIRE shop wait=forever");
	python_run("lock.local.token = b\"snake\"\n"
		   "assert lock.owned()\n"
		   "lock.extend(30)\n"
		   "lock.release()\n");
	expect(client, "@w OK *");
	python_run("assert not lock.acquire(blocking=False)\n");
}
END_TEST

START_TEST(python_lock_notices_that_it_was_broken)
{
	python_run("assert lock.acquire(blocking=False, token=\"snake\")\n");
	say(client, "BREAK shop");
	expect(client, "OK");
	free(acquire(client, "shop"));
	python_run("lock.local.token = b\"snake\"\n"
		   "try:\n"
		   "    lock.release()\n"
		   "    raise SystemExit(1)\n"
		   "except redis.exceptions.LockNotOwnedError:\n"
		   "    pass\n");
	say(client, "EXISTS shop");
	expect(client, "OK true");
}
END_TEST

static Suite *foreign_locks_suite(void)
{
	Suite *suite = suite_create("serve_foreign_locks");
	TCase *cli = tcase_create("redis-cli"), *snake;

	tcase_add_checked_fixture(cli, setup, teardown);
	tcase_add_loop_test(cli, keys_have_the_format_of_redmutex, 0, 2);
	tcase_add_test(cli, redis_cli_is_excluded_and_excludes);
	tcase_add_test(cli, the_token_releases_the_lock_from_outside);
	suite_add_tcase(suite, cli);

	python = find_python();
	if (!python) {
		suite_skip("python3-redis", "python3-redis is not installed");
		return suite;
	}
	snake = tcase_create("python3-redis");
	tcase_add_checked_fixture(snake, setup, teardown);
	tcase_add_test(snake, python_lock_is_excluded);
	tcase_add_test(snake, python_lock_excludes);
	tcase_add_test(snake, python_lock_notices_that_it_was_broken);
	suite_add_tcase(suite, snake);
	return suite;
}

int main(void)
{
	if (!redis_server_installed() || system("redis-cli --version >/dev/null 2>&1") != 0)
		return suite_skip_all("redis-server or redis-cli is not installed");
	return suite_run(foreign_locks_suite());
}
