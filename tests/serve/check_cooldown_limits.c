/* SPDX-License-Identifier: MIT */
/* Cooldowns have limits of their own, and never use up a user's locks. */
#include "config.h"

#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

enum { LENGTH_MS = 640000 };

/* The limits for max_locks_per_user = 5. Each test runs with both stores. */
static const struct {
	const char *name;
	int limit;
} stores[] = {{"local", 5}, {"redis", 250}};

static struct redis_server redis;
static char sections[512];
static struct daemon *service;
static struct client *client1;

static void setup(void)
{
	redis_server_start(&redis, false, NULL);
	snprintf(sections, sizeof(sections),
		 "[mutex local-*]\nkey = l:{name}\n"
		 "[mutex hourly-local]\nkey = hl\nhold_seconds = 3600\n"
		 "[mutex redis-*]\nurl = %s\nkey = r:{name}\n"
		 "[mutex hourly-redis]\nurl = %s\nkey = hr\nhold_seconds = 3600\n",
		 redis.unix_url, redis.unix_url);
	service = daemon_spawn("max_locks_per_user = 5\nsocket_mode = 0666", sections);
	client1 = client_connect_limited(service);
}

static void teardown(void)
{
	client_close(client1);
	ck_assert_int_eq(daemon_stop(service), 0);
	redis_server_stop(&redis);
}

/* Leaves a mark under each even number from @first to before @end, and a hold under the others. */
static void leave_cooldowns(struct client *client, const char *store, int first, int end)
{
	for (int i = first; i < end; i++) {
		const bool is_mark = i % 2 == 0;
		char *token = acquire(client, "%s-%d %s=%d", store, i, is_mark ? "once" : "hold",
				      LENGTH_MS);

		say(client, "RELEASE %s-%d %s%s", store, i, token, is_mark ? " done=yes" : "");
		expect(client, "OK");
		free(token);
	}
}

static void expect_full(const char *store)
{
	say(client1, "ACQUIRE %s-more once=1000", store);
	expect(client1, "ERR limit max_locks_per_user: *cooldowns*");
}

static bool status_has(struct client *client, const char *pattern)
{
	bool is_found = false;

	say(client, "DAEMON status");
	while (strncmp(hear(client), "ITEM ", 5) == 0)
		is_found |= fnmatch(pattern, client->line, 0) == 0;
	ck_assert_msg(strncmp(client->line, "OK", 2) == 0, "%s", client->line);
	return is_found;
}

START_TEST(only_a_request_that_would_leave_a_cooldown_is_refused)
{
	const char *store = stores[_i].name;

	leave_cooldowns(client1, store, 0, stores[_i].limit);
	expect_full(store);
	say(client1, "ACQUIRE %s-more hold=1000", store);
	expect(client1, "ERR limit *");
	say(client1, "ACQUIRE hourly-%s", store);
	expect(client1, "ERR limit *");
	say(client1, "ACQUIRE %s-0 once=1000", store);
	expect(client1, "ERR already_done*");
	free(acquire(client1, "%s-more", store));
	free(acquire(client1, "hourly-%s mode=shared", store));
	say(client1, "ACQUIRE hourly-%s hold=0", store);
	expect(client1, "ERR already_locked*");
	leave_cooldowns(client1, stores[!_i].name, 0, 1);
}
END_TEST

START_TEST(work_that_has_begun_still_leaves_its_mark)
{
	const char *store = stores[_i].name;
	char *token = acquire(client1, "%s-early once=%d", store, LENGTH_MS);

	leave_cooldowns(client1, store, 0, stores[_i].limit);
	say(client1, "RELEASE %s-early %s done=yes", store, token);
	expect(client1, "OK");
	say(client1, "INFO %s-early", store);
	expect(client1, "OK *done=yes*");
	free(token);
}
END_TEST

START_TEST(a_cooldown_counts_until_it_ends)
{
	const char *store = stores[_i].name;
	const int limit = stores[_i].limit;

	if (!test_clock_is_loaded(service))
		test_skip("the static file cannot load the test's clock");
	free(acquire(client1, "%s-connects", store));
	test_clock_stop();
	leave_cooldowns(client1, store, 0, limit);
	test_clock_advance_ms(service, LENGTH_MS - 1);
	expect_full(store);
	test_clock_advance_ms(service, 1 + LENGTH_MS / 64);
	test_clock_resume();
	ck_assert(!status_has(client1, "ITEM warning *cooldowns*"));
	free(acquire(client1, "%s-reconnects wait=forever", store));
	leave_cooldowns(client1, store, limit, 2 * limit);
	expect_full(store);
}
END_TEST

START_TEST(an_upgrade_keeps_the_count_and_a_reload_raises_the_limit)
{
	const char *store = stores[_i].name;
	const int limit = stores[_i].limit;

	leave_cooldowns(client1, store, 0, limit - 1);
	kill(service->pid, SIGUSR2);
	daemon_expect_log(service, "after a pause of ");
	leave_cooldowns(client1, store, limit - 1, limit);
	expect_full(store);
	daemon_reload(service, "max_locks_per_user = 6\nsocket_mode = 0666", sections, "reloaded");
	leave_cooldowns(client1, store, limit, limit + 1);
}
END_TEST

START_TEST(status_and_the_log_warn_before_the_limit)
{
	const char *store = stores[_i].name;
	const int limit = stores[_i].limit, high = limit * 4 / 5;
	struct client *admin = client_connect(service);

	leave_cooldowns(client1, store, 0, high - 1);
	ck_assert(!status_has(client1, "ITEM warning *cooldowns*"));
	leave_cooldowns(client1, store, high - 1, high);
	ck_assert(status_has(client1, "ITEM warning *cooldowns*soon*max_locks_per_user"));
	ck_assert(status_has(admin, "ITEM warning *cooldowns*soon*"));
	daemon_expect_log(service, "may soon be refused");
	leave_cooldowns(client1, store, high, limit);
	ck_assert(status_has(client1, "ITEM warning *cooldowns*are%20refused*"));
	daemon_expect_log(service, "are refused");
	client_close(admin);
}
END_TEST

START_TEST(other_users_and_root_are_not_refused)
{
	const char *store = stores[_i].name;
	const int limit = stores[_i].limit;
	struct client *root, *other;

	test_skip_unless_root();
	root = client_connect(service);
	other = client_connect_as(service, ANOTHER_USER, ANOTHER_USER, ANOTHER_USER);
	leave_cooldowns(root, store, 0, 2 * limit);
	ck_assert(!status_has(root, "ITEM warning *cooldowns*"));
	leave_cooldowns(client1, store, 2 * limit, 3 * limit);
	leave_cooldowns(other, store, 3 * limit, 4 * limit);
	client_close(other);
	client_close(root);
}
END_TEST

int main(void)
{
	Suite *suite;
	TCase *tc;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	suite_become_root();
	test_clock_enable();
	suite = suite_create("serve_cooldown_limits");
	tc = tcase_create("limits");
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, only_a_request_that_would_leave_a_cooldown_is_refused, 0, 2);
	tcase_add_loop_test(tc, work_that_has_begun_still_leaves_its_mark, 0, 2);
	tcase_add_loop_test(tc, a_cooldown_counts_until_it_ends, 0, 2);
	tcase_add_loop_test(tc, an_upgrade_keeps_the_count_and_a_reload_raises_the_limit, 0, 2);
	tcase_add_loop_test(tc, status_and_the_log_warn_before_the_limit, 0, 2);
	tcase_add_loop_test(tc, other_users_and_root_are_not_refused, 0, 2);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
