/* SPDX-License-Identifier: MIT */
/* One daemon with several Redis servers: a fault of some does not affect the locks in others. */
#include "config.h"

#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

/* Command timeouts, which are long enough for an answer on a busy machine. */
enum { COMMAND_MS = 1000, QUORUM_MS = 1500 };
enum { N_SERVERS = 5, ROUNDS = 20 };

static struct redis_server servers[N_SERVERS];
static struct daemon *daemon_;
static struct client *client;

static void start_servers(int n)
{
	for (int i = 0; i < n; i++)
		redis_server_start(&servers[i], false, NULL);
}

static void teardown(void)
{
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	for (int i = 0; i < N_SERVERS; i++) {
		if (*servers[i].dir)
			redis_server_stop(&servers[i]);
	}
}

/* ------------------------------------------------------------------ a store that hangs */

static void setup_two(void)
{
	char sections[512];

	start_servers(2);
	snprintf(sections, sizeof(sections),
		 "[mutex bad-*]\ncommand_timeout_ms = %d\nurl = %s\nkey = {name}\n"
		 "[mutex good]\nurl = %s\nkey = good\n",
		 COMMAND_MS, servers[0].unix_url, servers[1].unix_url);
	daemon_ = daemon_spawn("", sections);
	client = client_connect(daemon_);
}

START_TEST(hung_store_does_not_delay_the_clients_of_another)
{
	enum { N_WAITING = 50 };
	struct client *waiting[N_WAITING];

	/* This lock's renewals and checks will hang as well. */
	free(acquire(client, "bad-held"));
	test_clock_stop();
	redis_server_pause(&servers[0]);
	for (int i = 0; i < N_WAITING; i++) {
		waiting[i] = client_connect(daemon_);
		say(waiting[i], "ACQUIRE bad-%d wait=%d", i % 5, 2 * COMMAND_MS);
		say(waiting[i], "ACQUIRE bad-x%d", i);
	}
	/* Each pair completes while no time passes, before and after the timeouts. */
	for (int ms = 0; ms <= 2 * COMMAND_MS; ms += 100) {
		char *lock = acquire(client, "good");

		say(client, "RELEASE good %s", lock);
		expect(client, "OK");
		free(lock);
		test_clock_advance_ms(daemon_, 100);
	}
	test_clock_resume();
	for (int i = 0; i < N_WAITING; i++) {
		expect(waiting[i], "ERR unavailable *");
		expect(waiting[i], "ERR unavailable *");
		client_close(waiting[i]);
	}
	redis_server_resume(&servers[0]);
}
END_TEST

/* ------------------------------------------------------------------ a majority of five */

static void setup_five(void)
{
	char sections[1024];

	start_servers(N_SERVERS);
	snprintf(sections, sizeof(sections),
		 "[defaults]\ncommand_timeout_ms = %d\nurl = %s %s\n %s %s\n %s\n"
		 "[mutex q-*]\nkey = {name}\n",
		 QUORUM_MS, servers[0].unix_url, servers[1].unix_url, servers[2].unix_url,
		 servers[3].unix_url, servers[4].unix_url);
	daemon_ = daemon_spawn("", sections);
	client = client_connect(daemon_);
}

static void acquire_and_release(int round)
{
	for (int i = 0; i < ROUNDS; i++) {
		char *lock = acquire(client, "q-%d-%d", round, i);

		say(client, "RELEASE q-%d-%d %s", round, i, lock);
		expect(client, "OK");
		free(lock);
	}
}

START_TEST(two_killed_servers_of_five_delay_no_acquire)
{
	acquire_and_release(0);
	redis_server_kill(&servers[1]);
	redis_server_kill(&servers[3]);
	test_clock_stop();
	acquire_and_release(1);
}
END_TEST

START_TEST(two_hung_servers_of_five_delay_no_acquire)
{
	acquire_and_release(0);
	redis_server_pause(&servers[1]);
	redis_server_pause(&servers[3]);
	test_clock_stop();
	acquire_and_release(1);
	redis_server_resume(&servers[1]);
	redis_server_resume(&servers[3]);
}
END_TEST

START_TEST(three_killed_servers_of_five_mean_unavailable_and_no_keys)
{
	static const int left[] = {0, 4};

	acquire_and_release(0);
	test_clock_stop();
	for (int i = 1; i < 4; i++)
		redis_server_kill(&servers[i]);
	for (int i = 0; i < 4; i++) {
		say(client, "ACQUIRE q-none-%d", i);
		for (int ms = 0; ms < QUORUM_MS; ms += 100)
			test_clock_advance_ms(daemon_, 100);
		expect(client, "ERR unavailable *");
	}
	test_clock_resume();
	/* Keys of failed attempts are removed as soon as possible. */
	for (int i = 0; i < 2; i++) {
		AWAIT(HARNESS_WAIT_MS, !*redis_server_ask(&servers[left[i]], "KEYS *q-none*"),
		      nap_ms(0), "left: %s", redis_server_ask(&servers[left[i]], "KEYS *q-none*"));
	}
}
END_TEST

/* ------------------------------------------------------------------ what a member still has */

/* Do all five have the key, or get it in the time that the daemon gives them? */
static bool all_get(const char *key)
{
	const long long end_ms = now_ms() + QUORUM_MS;

	for (int i = 0; i < N_SERVERS; i++)
		while (redis_server_ask_integer(&servers[i], "EXISTS %s", key) == 0)
			if (now_ms() > end_ms)
				return false;
	return true;
}

/*
 * All five servers have the lock. Two hang until the daemon closes their connections, so the
 * release that follows is never sent to them.
 */
static void release_without_two(void)
{
	char *lock = acquire(client, "q-left ttl=60000");
	long long given_up_ms;

	/* The answer comes when three have it. A member that is not connected yet never gets it. */
	for (int tries = 1; !all_get("q-left"); tries++) {
		ck_assert_int_lt(tries, 5);
		say(client, "RELEASE q-left %s", lock);
		expect(client, "OK");
		free(lock);
		lock = acquire(client, "q-left ttl=60000");
	}
	given_up_ms = now_ms() + 2 * QUORUM_MS;
	redis_server_pause(&servers[1]);
	redis_server_pause(&servers[3]);
	for (int i = 0; now_ms() < given_up_ms; i++)
		acquire_and_release(2 + i);
	say(client, "RELEASE q-left %s", lock);
	expect(client, "OK");
	free(lock);
}

static void expect_gone_from_two(void)
{
	const long long end_ms = now_ms() + HARNESS_WAIT_MS;

	redis_server_resume(&servers[1]);
	redis_server_resume(&servers[3]);
	for (int i = 1; i < N_SERVERS; i += 2)
		AWAIT_BY(end_ms, strcmp(redis_server_ask(&servers[i], "EXISTS q-left"), "0") == 0,
			 nap_ms(0), "server %d still has the string", i);
}

START_TEST(leftover_value_on_members_is_removed_after_a_crash)
{
	release_without_two();
	daemon_kill(daemon_);
	client_close(client);
	daemon_start(daemon_);
	expect_gone_from_two();
	client = client_connect(daemon_);
}
END_TEST

START_TEST(leftover_value_on_members_is_removed_after_an_upgrade)
{
	release_without_two();
	kill(daemon_->pid, SIGUSR2);
	say(client, "PING");
	expect(client, "OK");
	expect_gone_from_two();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_separate_stores");
	TCase *two = tcase_create("two"), *five = tcase_create("five");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(two, 60);
	tcase_add_checked_fixture(two, setup_two, teardown);
	tcase_add_test(two, hung_store_does_not_delay_the_clients_of_another);
	suite_add_tcase(suite, two);
	tcase_set_timeout(five, 60);
	tcase_add_checked_fixture(five, setup_five, teardown);
	tcase_add_test(five, two_killed_servers_of_five_delay_no_acquire);
	tcase_add_test(five, two_hung_servers_of_five_delay_no_acquire);
	tcase_add_test(five, three_killed_servers_of_five_mean_unavailable_and_no_keys);
	tcase_add_test(five, leftover_value_on_members_is_removed_after_a_crash);
	tcase_add_test(five, leftover_value_on_members_is_removed_after_an_upgrade);
	suite_add_tcase(suite, five);
	test_clock_enable();
	return suite_run(suite);
}
