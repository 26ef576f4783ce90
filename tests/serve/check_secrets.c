/* SPDX-License-Identifier: MIT */
/* The daemon names its Redis servers in messages, but never shows a password. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

#define MARK "MARKEDsecret"

static struct redis_server redis;

/* Reads the rest of a file or pipe. The caller frees the text. */
static char *read_all(FILE *file)
{
	char *text = calloc(1, 1 << 20);

	ck_assert_ptr_nonnull(file);
	ck_assert_uint_lt(fread(text, 1, (1 << 20) - 1, file), (1 << 20) - 1);
	return text;
}

static int count_of(const char *text, const char *part)
{
	int n = 0;

	while ((text = strstr(text, part))) {
		text += strlen(part);
		n++;
	}
	return n;
}

/* Asserts that the password is not in the log, the dumped configuration or the process title. */
static void expect_no_mark(struct daemon *daemon)
{
	const char *program = getenv("REDMUTEXD");
	char command[512];
	FILE *file = fopen(daemon->log_path, "r");
	char *text = read_all(file);

	fclose(file);
	ck_assert_msg(strstr(text, MARK) == NULL, "%s", text);
	free(text);
	snprintf(command, sizeof(command),
		 "%s --dump-config -c %s 2>&1; tr '\\0' ' ' </proc/%d/cmdline",
		 program ? program : "daemon/redmutexd", daemon->conf_path, (int)daemon->pid);
	file = popen(command, "r");
	text = read_all(file);
	pclose(file);
	ck_assert_ptr_nonnull(strstr(text, "[mutex a]"));
	ck_assert_msg(strstr(text, MARK) == NULL, "%s", text);
	free(text);
}

/* Asserts that no reply contains the password. */
static void expect_no_mark_in_answers(struct daemon *daemon)
{
	static const char *const lines[] = {"ACQUIRE a", "EXISTS a", "INFO a",
					    "BREAK a",	 "LIST",     "STATS"};
	struct client *client = client_connect(daemon);

	for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
		const char *line;

		say(client, "%s", lines[i]);
		do {
			line = hear(client);
			ck_assert_msg(strstr(line, MARK) == NULL, "%s", line);
		} while (strncmp(line, "ITEM", 4) == 0);
	}
	client_close(client);
}

static void expect_secret(const char *url, const char *more, const char *log_text)
{
	char sections[512];
	struct daemon *daemon;

	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n%s"
		 "[mutex a]\nkey = a\n",
		 url, more);
	daemon = daemon_spawn("log_level = debug", sections);
	expect_no_mark_in_answers(daemon);
	if (log_text)
		daemon_expect_log(daemon, log_text);
	expect_no_mark(daemon);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}

static void write_password(char *path, size_t size, const char *text)
{
	FILE *file;

	snprintf(path, size, "%s/password", redis.dir);
	file = fopen(path, "w");
	ck_assert_ptr_nonnull(file);
	fputs(text, file);
	fclose(file);
}

START_TEST(no_failure_shows_a_password)
{
	char url[160], more[160], path[96];

	redis_server_start(&redis, true, (const char *[]){"--requirepass", "right" MARK, NULL});
	/* Right, wrong, and too much for the server; in the url and in a file. */
	snprintf(url, sizeof(url), "redis://:right" MARK "@127.0.0.1:%d", redis.port);
	expect_secret(url, "", NULL);
	snprintf(url, sizeof(url), "redis://:wrong" MARK "@127.0.0.1:%d", redis.port);
	expect_secret(url, "", "WRONGPASS");
	snprintf(url, sizeof(url), "redis://nobody:wrong" MARK "@127.0.0.1:%d", redis.port);
	expect_secret(url, "", "WRONGPASS");
	snprintf(url, sizeof(url), "redis://:right" MARK "@127.0.0.1:%d/9999", redis.port);
	expect_secret(url, "", "out of range");
	write_password(path, sizeof(path), "wrong" MARK "\n");
	snprintf(more, sizeof(more), "password_file = %s\n", path);
	expect_secret(redis.unix_url, more, "WRONGPASS");
	write_password(path, sizeof(path), "right" MARK "\n");
	expect_secret(redis.unix_url, more, NULL);
	/* The server is down. */
	redis_server_kill(&redis);
	snprintf(url, sizeof(url), "redis://:right" MARK "@127.0.0.1:%d", redis.port);
	expect_secret(url, "", "Connection refused");
	expect_secret("redis://:right" MARK "@no-such-host.invalid",
		      "connect_timeout_ms = 300\ncommand_timeout_ms = 300\n",
		      "no-such-host.invalid");
	redis_server_stop(&redis);
}
END_TEST

START_TEST(server_that_echoes_unknown_commands_reveals_no_password)
{
	char url[160];

	redis_server_start(&redis, true, (const char *[]){"--rename-command", "AUTH", "", NULL});
	snprintf(url, sizeof(url), "redis://locker:" MARK "@127.0.0.1:%d", redis.port);
	expect_secret(url, "", "unknown command");
	redis_server_stop(&redis);
}
END_TEST

START_TEST(server_that_may_evict_locks_gets_a_warning)
{
	char sections[200];
	struct daemon *daemon;

	redis_server_start(&redis, false,
			   (const char *[]){"--maxmemory", "100mb", "--maxmemory-policy",
					    "allkeys-lru", NULL});
	snprintf(sections, sizeof(sections), "[defaults]\nurl = %s\n[mutex a]\nkey = a\n",
		 redis.unix_url);
	daemon = daemon_spawn("", sections);
	daemon_expect_log(daemon, "maxmemory-policy allkeys-lru can evict held locks");
	ck_assert_int_eq(daemon_stop(daemon), 0);
	redis_server_stop(&redis);
}
END_TEST

static struct daemon *daemon_at_redis(void)
{
	char sections[200];

	snprintf(sections, sizeof(sections), "[defaults]\nurl = %s\n[mutex a]\nkey = a\n",
		 redis.unix_url);
	return daemon_spawn("", sections);
}

static const struct {
	const char *args[5];
	const char *level, *text; /* NULL: nothing is said of it */
} disks[] = {
	{{NULL}, "warning", "persistence is off"},
	{{"--save", "3600 1"}, "info", "the server saves only snapshots"},
	{{"--appendonly", "yes"}, NULL, NULL},
	/* Without CONFIG the daemon can't tell whether there are snapshots. */
	{{"--rename-command", "CONFIG", ""}, "info", "the server saves only snapshots"},
};

START_TEST(server_without_persistence_gets_a_warning)
{
	struct daemon *daemon;
	struct client *client;
	char expected[80];
	FILE *file;
	char *text;

	redis_server_start(&redis, false, disks[_i].args);
	daemon = daemon_at_redis();
	client = client_connect(daemon);
	free(acquire(client, "a"));
	client_close(client);
	if (disks[_i].text) {
		snprintf(expected, sizeof(expected), "%s: %s: %s", disks[_i].level, redis.unix_url,
			 disks[_i].text);
		daemon_expect_log(daemon, expected);
	}
	file = fopen(daemon->log_path, "r");
	text = read_all(file);
	fclose(file);
	/* Once, though there are several connections. */
	ck_assert_int_eq(count_of(text, "set appendonly"), disks[_i].text != NULL);
	free(text);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	redis_server_stop(&redis);
}
END_TEST

START_TEST(key_without_an_expiry_is_logged_once)
{
	struct daemon *daemon;
	struct client *client;
	FILE *file;
	char *text;

	redis_server_start(&redis, false, NULL);
	redis_server_ask(&redis, "SET a forever");
	daemon = daemon_at_redis();
	client = client_connect(daemon);
	for (int i = 0; i < 3; i++) {
		say(client, "ACQUIRE a");
		expect(client, "ERR already_locked*");
	}
	daemon_expect_log(daemon, "the key a was set by another program and has no expiry");
	redis_server_ask(&redis, "PEXPIRE a 1");
	say(client, "ACQUIRE a wait=5000");
	expect(client, "OK *");
	file = fopen(daemon->log_path, "r");
	text = read_all(file);
	fclose(file);
	ck_assert_int_eq(count_of(text, "has no expiry"), 1);
	free(text);
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	redis_server_stop(&redis);
}
END_TEST

START_TEST(absent_sentinel_is_logged_once)
{
	struct daemon *daemon =
		daemon_spawn("", "[defaults]\nurl = redis-sentinel://127.0.0.1:1/m\n"
				 "connect_timeout_ms = 300\ncommand_timeout_ms = 300\n"
				 "[mutex a]\nkey = a\n");
	struct client *client = client_connect(daemon);
	FILE *file;
	char *text;

	for (int i = 0; i < 3; i++) {
		say(client, "ACQUIRE a wait=300");
		expect(client, "ERR unavailable *cannot get the address of master m*");
	}
	daemon_expect_log(daemon, "sentinel 127.0.0.1:1: Connection refused");
	file = fopen(daemon->log_path, "r");
	text = read_all(file);
	fclose(file);
	ck_assert_int_eq(count_of(text, "sentinel 127.0.0.1:1: Conn"), 1);
	free(text);
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(replica_is_reported_and_not_used)
{
	char sections[200];
	struct daemon *daemon;

	redis_server_start(&redis, true, (const char *[]){"--replicaof", "127.0.0.1", "1", NULL});
	snprintf(sections, sizeof(sections), "[defaults]\nurl = %s\n[mutex a]\nkey = a\n",
		 redis.unix_url);
	daemon = daemon_spawn("", sections);
	daemon_expect_log(daemon, "the server is a replica, not a master");
	ck_assert_int_eq(daemon_stop(daemon), 0);
	redis_server_stop(&redis);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_secrets");
	TCase *tcase = tcase_create("secrets");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(tcase, 60);
	tcase_add_test(tcase, no_failure_shows_a_password);
	tcase_add_test(tcase, server_that_echoes_unknown_commands_reveals_no_password);
	tcase_add_test(tcase, server_that_may_evict_locks_gets_a_warning);
	tcase_add_loop_test(tcase, server_without_persistence_gets_a_warning, 0, ARRAY_SIZE(disks));
	tcase_add_test(tcase, key_without_an_expiry_is_logged_once);
	tcase_add_test(tcase, absent_sentinel_is_logged_once);
	tcase_add_test(tcase, replica_is_reported_and_not_used);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
