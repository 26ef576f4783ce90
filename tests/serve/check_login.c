/* SPDX-License-Identifier: MIT */
/* A reload changes the user or the password of a store while locks are held in it. */
#include "config.h"

#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

#define IN_USE "switched to the new credentials"

enum { N_SERVERS = 3 };

static struct redis_server servers[N_SERVERS], *const redis = &servers[0];
static struct daemon *daemon_;
static struct client *client;
static char sections[1024];

static void add_user(struct redis_server *server, const char *rules)
{
	char command[256];

	snprintf(command, sizeof(command), "ACL SETUSER %s", rules);
	ck_assert_str_eq(redis_server_ask(server, command), "OK");
	/* Redis 6.0 refuses this, but allows all channels anyway. */
	redis_server_ask(server, "ACL SETUSER %b &*", rules, strcspn(rules, " "));
}

static void setup(void)
{
	for (int i = 0; i < N_SERVERS; i++) {
		redis_server_start(&servers[i], false, NULL);
		add_user(&servers[i], "default resetpass >before_secret");
	}
}

static void start(void)
{
	daemon_ = daemon_spawn("", sections);
	client = client_connect(daemon_);
}

/* Closes all connections, so that the daemon has to log in again. The server keeps its data. */
static void cut_connections(struct redis_server *server)
{
	redis_server_ask_integer(server, "CLIENT KILL TYPE normal");
}

/* Asserts that the lock is held. Tries fail until the daemon notices its closed connections. */
static void expect_held(const char *name, const char *lock)
{
	AWAIT(HARNESS_WAIT_MS,
	      fnmatch("ERR unavailable *", REPLY_TO(client, "EXTEND %s %s", name, lock), 0) != 0,
	      nap_ms(0), "%s: heard %s", name, client->line);
	ck_assert_msg(fnmatch("OK ttl=*", client->line, 0) == 0, "%s: heard %s", name,
		      client->line);
}

static int count_log(const char *text)
{
	FILE *log = fopen(daemon_->log_path, "re");
	char line[1024];
	int n = 0;

	ck_assert_ptr_nonnull(log);
	while (fgets(line, sizeof(line), log))
		n += strstr(line, text) != NULL;
	fclose(log);
	return n;
}

static void teardown(void)
{
	ck_assert_int_eq(count_log("_secret"), 0);
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	for (int i = 0; i < N_SERVERS; i++)
		redis_server_stop(&servers[i]);
}

static void await_log(const char *text, int n)
{
	AWAIT(10000, count_log(text) >= n, nap_ms(2), "the log does not say %d times: %s", n, text);
}

/* Reloads the configuration, and waits until n stores have changed their login. */
static void reload(const char *text, int n)
{
	ck_assert_int_eq(count_log("_secret"), 0);
	daemon_reload(daemon_, "", text, "reloaded");
	await_log(IN_USE, n);
}

/* ------------------------------------------------------------------ one server */

/* A section with this login, and room for another line. */
static const char *section_with(const char *login, const char *more)
{
	snprintf(sections, sizeof(sections), "[defaults]\nurl = %s%s\n%s[mutex a]\nslots = 2\n",
		 redis->unix_url, login, more);
	return sections;
}

static const struct {
	const char *rules, *login;
} changes[] = {
	{"default resetpass >after_secret", "?password=after_secret"},
	{"other on >before_secret ~* +@all", "?username=other&password=before_secret"},
	{"default nopass", ""},
};

START_TEST(locks_continue_with_the_new_login)
{
	char *first, *second;

	section_with("?password=before_secret", "");
	start();
	first = acquire(client, "a");
	add_user(redis, changes[_i].rules);
	reload(section_with(changes[_i].login, ""), 1);
	if (strncmp(changes[_i].rules, "other", 5) == 0)
		add_user(redis, "default off");
	cut_connections(redis);
	expect_held("a", first);
	/* It is the same store: nobody has to wait until the mutex is free. */
	second = acquire(client, "a");
	say(client, "RELEASE a %s", first);
	expect(client, "OK");
	free(second);
	free(first);
}
END_TEST

/* Return: the path of a file with the new password. */
static const char *write_password_file(void)
{
	static char path[96];
	FILE *file;

	snprintf(path, sizeof(path), "%s/password", redis->dir);
	file = fopen(path, "w");
	ck_assert_ptr_nonnull(file);
	fputs("after_secret\n", file);
	fclose(file);
	return path;
}

START_TEST(a_password_can_move_into_a_file)
{
	char more[128], *lock;

	section_with("?password=before_secret", "");
	start();
	lock = acquire(client, "a");
	snprintf(more, sizeof(more), "password_file = %s\n", write_password_file());
	add_user(redis, "default resetpass >after_secret");
	reload(section_with("", more), 1);
	cut_connections(redis);
	expect_held("a", lock);
	free(lock);
}
END_TEST

START_TEST(old_password_is_used_until_the_new_one_works)
{
	char *lock;

	section_with("?password=before_secret", "");
	start();
	lock = acquire(client, "a");
	daemon_reload(daemon_, "", section_with("?password=after_secret", ""), "WRONGPASS");
	cut_connections(redis);
	expect_held("a", lock);
	/* Return to the old password, and change it again once the server has the new one. */
	reload(section_with("?password=before_secret", ""), 1);
	cut_connections(redis);
	expect_held("a", lock);
	add_user(redis, "default resetpass >after_secret");
	reload(section_with("?password=after_secret", ""), 1);
	cut_connections(redis);
	expect_held("a", lock);
	free(lock);
}
END_TEST

START_TEST(upgrade_right_after_a_reload_uses_the_new_password)
{
	char *lock, *second;

	section_with("?password=before_secret", "");
	start();
	lock = acquire(client, "a");
	add_user(redis, "default resetpass >after_secret");
	daemon_reload(daemon_, "", section_with("?password=after_secret", ""), "reloaded");
	kill(daemon_->pid, SIGUSR2);
	await_log("after a pause of ", 1);
	expect_held("a", lock);
	second = acquire(client, "a");
	free(second);
	free(lock);
}
END_TEST

START_TEST(upgrade_keeps_the_old_password_if_the_new_one_fails)
{
	char *lock;

	section_with("?password=before_secret", "");
	start();
	lock = acquire(client, "a");
	daemon_reload(daemon_, "", section_with("?password=after_secret", ""), "WRONGPASS");
	for (int i = 1; i <= 2; i++) {
		kill(daemon_->pid, SIGUSR2);
		await_log("after a pause of ", i);
		expect_held("a", lock);
	}
	add_user(redis, "default resetpass >after_secret");
	await_log(IN_USE, 1);
	cut_connections(redis);
	say(client, "RELEASE a %s", lock);
	expect(client, "OK");
	free(lock);
}
END_TEST

/* ------------------------------------------------------------------ several */

static const char *three_with(const char *password)
{
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s?password=%s0 %s?password=%s1 %s?password=%s2\n"
		 "[mutex a]\nkey = a\n",
		 servers[0].unix_url, password, servers[1].unix_url, password, servers[2].unix_url,
		 password);
	return sections;
}

static void set_passwords(const char *password)
{
	for (int i = 0; i < N_SERVERS; i++) {
		char rules[64];

		snprintf(rules, sizeof(rules), "default resetpass >%s%d", password, i);
		add_user(&servers[i], rules);
	}
}

START_TEST(each_server_of_several_has_its_own_new_password)
{
	char *lock;

	set_passwords("before_secret");
	three_with("before_secret");
	start();
	lock = acquire(client, "a");
	set_passwords("after_secret");
	reload(three_with("after_secret"), 1);
	for (int i = 0; i < N_SERVERS; i++)
		cut_connections(&servers[i]);
	expect_held("a", lock);
	free(lock);
}
END_TEST

/* Two users of one server, each without access to the other's keys. */
static const char *two_with(const char *password_a, const char *password_b)
{
	snprintf(sections, sizeof(sections),
		 "[defaults]\n"
		 "[mutex a]\nkey = a\nurl = %s?username=ann&password=%s\n"
		 "[mutex b]\nkey = b\nurl = %s?username=bob&password=%s\n",
		 redis->unix_url, password_a, redis->unix_url, password_b);
	return sections;
}

START_TEST(sections_with_logins_of_their_own_keep_them_apart)
{
	char *a, *b;

	add_user(redis, "ann on >a1 +@all ~a ~{a}*");
	add_user(redis, "bob on >b1 +@all ~b ~{b}*");
	two_with("a1", "b1");
	start();
	a = acquire(client, "a");
	b = acquire(client, "b");
	/* One of them. */
	add_user(redis, "bob resetpass >b2");
	reload(two_with("a1", "b2"), 1);
	cut_connections(redis);
	expect_held("a", a);
	expect_held("b", b);
	/* Both at once. */
	add_user(redis, "ann resetpass >a3");
	add_user(redis, "bob resetpass >b3");
	reload(two_with("a3", "b3"), 2);
	cut_connections(redis);
	expect_held("a", a);
	expect_held("b", b);
	free(a);
	free(b);
}
END_TEST

/* ------------------------------------------------------------------ no server */

static const char *const inherited_logins[] = {
	"password_file",
	"sentinel_password_file",
	"username = locker\npassword_file",
};

START_TEST(local_lock_ignores_the_login_of_the_defaults)
{
	char with_login[256], *lock;

	snprintf(with_login, sizeof(with_login), "[defaults]\n%s = %s\n[mutex a]\nurl = local:\n",
		 inherited_logins[_i], write_password_file());
	strcpy(sections, "[mutex a]\nurl = local:\n");
	start();
	lock = acquire(client, "a");
	reload(with_login, 0);
	expect_held("a", lock);
	reload(sections, 0);
	expect_held("a", lock);
	free(lock);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_login");
	TCase *tcase = tcase_create("login");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_loop_test(tcase, locks_continue_with_the_new_login, 0, ARRAY_SIZE(changes));
	tcase_add_test(tcase, a_password_can_move_into_a_file);
	tcase_add_test(tcase, old_password_is_used_until_the_new_one_works);
	tcase_add_test(tcase, upgrade_right_after_a_reload_uses_the_new_password);
	tcase_add_test(tcase, upgrade_keeps_the_old_password_if_the_new_one_fails);
	tcase_add_test(tcase, each_server_of_several_has_its_own_new_password);
	tcase_add_test(tcase, sections_with_logins_of_their_own_keep_them_apart);
	tcase_add_loop_test(tcase, local_lock_ignores_the_login_of_the_defaults, 0,
			    ARRAY_SIZE(inherited_logins));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
