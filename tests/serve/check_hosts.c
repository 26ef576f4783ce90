/* SPDX-License-Identifier: MIT */
/* Daemons that share only a Redis, as if each were on a host of its own. */
#include "config.h"

#include <hiredis/hiredis.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/hosts.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

enum { N_DAEMONS = 3, HANDOFF_LIMIT = 3, N_ROUNDS = 50, WAKE_UP_US = 20000 };

static struct hosts hosts;
static struct client *client1, *remote; /* clients of the first two daemons */

static void setup(void)
{
	char sections[600];

	snprintf(sections, sizeof(sections),
		 "[mutex a]\nkey = a\n"
		 "[mutex told]\nkey = told\nannounce = yes\n"
		 "[mutex told-linger]\nkey = told-linger\nannounce = yes\nlinger_ms = 1000\n"
		 "[mutex few]\nkey = few\nhandoff_limit = %d\n"
		 "[mutex local]\nkey = local\nhandoff = local\nhandoff_limit = %d\n"
		 "[mutex few-linger]\nkey = few-linger\nlinger_ms = 1000\nhandoff_limit = %d\n"
		 "[mutex linger-*]\nlinger_ms = 600000\n",
		 HANDOFF_LIMIT, HANDOFF_LIMIT, HANDOFF_LIMIT);
	hosts_start(&hosts, N_DAEMONS, sections);
	client1 = hosts.clients[0];
	remote = hosts.clients[1];
}

static void teardown(void)
{
	hosts_stop(&hosts);
}

static int64_t now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

static int compare_us(const void *a, const void *b)
{
	int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;

	return (left > right) - (left < right);
}

static int64_t median_us(int64_t *samples, size_t n)
{
	qsort(samples, n, sizeof(*samples), compare_us);
	return samples[n / 2];
}

static int n_listeners(const char *key)
{
	char channel[64];
	const char *count;

	snprintf(channel, sizeof(channel), "{%s}:free", key);
	count = strrchr(redis_server_ask(&hosts.redis, "PUBSUB NUMSUB %s", channel), ' ');
	return count ? atoi(count + 1) : -1;
}

/* Waits until this number of daemons has subscribed to the mutex. */
static void await_listeners(const char *key, int at_least)
{
	AWAIT(HARNESS_WAIT_MS, n_listeners(key) >= at_least, nap_ms(0),
	      "nobody listens on {%s}:free", key);
}

static void release(struct client *client, const char *name, char *lock)
{
	say(client, "RELEASE %s %s", name, lock);
	expect(client, "OK");
	free(lock);
}

/* Reads the reply to an ACQUIRE with the tag @w. Return: the token. */
static char *granted(struct client *client)
{
	const char *line = expect(client, "@w OK *") + strlen("@w OK ");

	return strndup(line, strcspn(line, " "));
}

static long long fence_of(const char *line)
{
	const char *fence = strstr(line, " fence=");

	ck_assert_msg(fence != NULL, "no fence in \"%s\"", line);
	return atoll(fence + strlen(" fence="));
}

/* ------------------------------------------------------------------ waking up waiters */

/* The time of a message from this process through the Redis and back. */
static int64_t echo_of_publish_us(void)
{
	redisContext *subscriber = redisConnectUnix(hosts.redis.path);
	int64_t samples[N_ROUNDS];
	void *reply;

	ck_assert(subscriber && !subscriber->err);
	freeReplyObject(redisCommand(subscriber, "SUBSCRIBE echo"));
	for (int i = 0; i < N_ROUNDS; i++) {
		int64_t began_us = now_us();

		redis_server_ask(&hosts.redis, "PUBLISH echo x");
		ck_assert_int_eq(redisGetReply(subscriber, &reply), REDIS_OK);
		samples[i] = now_us() - began_us;
		freeReplyObject(reply);
	}
	redisFree(subscriber);
	return median_us(samples, N_ROUNDS);
}

START_TEST(a_release_wakes_a_waiter_of_another_daemon_by_message)
{
	int64_t samples[N_ROUNDS], wake_us, echo_us = echo_of_publish_us(), limit_us;
	char *lock = acquire(client1, "a");

	for (int i = 0; i < N_ROUNDS; i++) {
		struct client *from = i % 2 ? remote : client1, *to = i % 2 ? client1 : remote;
		int64_t began_us;

		say(to, "@w ACQUIRE a wait=10000");
		say(to, "@i INFO a");
		expect(to, "@i OK locked=true * waiters=1*");
		await_listeners("a", 1);
		began_us = now_us();
		say(from, "RELEASE a %s", lock);
		free(lock);
		lock = granted(to);
		samples[i] = now_us() - began_us;
		expect(from, "OK");
	}
	release(client1, "a", lock);
	wake_us = median_us(samples, N_ROUNDS);
	/* A machine on which the echo alone takes long can't do better. */
	limit_us = 10 * echo_us > WAKE_UP_US ? 10 * echo_us : WAKE_UP_US;
	printf("wake-up: median %lld us; echo of PUBLISH: %lld us\n", (long long)wake_us,
	       (long long)echo_us);
	ck_assert_int_lt(wake_us, limit_us);
}
END_TEST

START_TEST(a_dying_holder_wakes_other_daemons_too)
{
	struct client *dying = client_connect(hosts.daemons[0]);

	free(acquire(dying, "a wait=10000"));
	say(remote, "@w ACQUIRE a wait=10000");
	say(remote, "@i INFO a");
	expect(remote, "@i OK *");
	await_listeners("a", 1);
	/* Only a message can wake the other daemon now. */
	test_clock_stop();
	client_close(dying);
	release(remote, "a", granted(remote));
}
END_TEST

START_TEST(a_key_that_another_program_deletes_is_found_by_polling)
{
	/* The key never expires, and its removal publishes nothing. */
	redis_server_ask(&hosts.redis, "SET a foreign");
	say(client1, "@w ACQUIRE a wait=10000");
	say(client1, "@i INFO a");
	expect(client1, "@i OK locked=true holder=elsewhere waiters=1 place=1");
	redis_server_ask(&hosts.redis, "DEL a");
	release(client1, "a", granted(client1));
}
END_TEST

START_TEST(an_expiry_is_noticed_on_time)
{
	test_clock_stop();
	redis_server_ask(&hosts.redis, "SET a foreign PX 300");
	say(client1, "@w ACQUIRE a wait=10000");
	while (strcmp(redis_server_ask(&hosts.redis, "GET a"), "foreign") == 0)
		poll(NULL, 0, 5);
	/* The regular check would come only after a second. */
	test_clock_advance_for(hosts.daemons[0], client1, 600);
	release(client1, "a", granted(client1));
}
END_TEST

/* Is this a command with which a connection begins? Spare connections come at any time. */
static bool is_of_handshake(const char *stat)
{
	static const char *const names[] = {"info:", "client", "config",
					    "eval:", "multi:", "exec:"};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (strncmp(stat + strlen("cmdstat_"), names[i], strlen(names[i])) == 0)
			return true;
	return false;
}

/* Calls of all other commands, those in scripts included. */
static long long count_calls(void)
{
	const char *at = redis_server_ask(&hosts.redis, "INFO commandstats");
	long long calls = 0;

	for (; (at = strstr(at, "cmdstat_")); at++) {
		if (!is_of_handshake(at))
			calls += atoll(strstr(at, "calls=") + strlen("calls="));
	}
	return calls;
}

START_TEST(two_hundred_waiters_cost_the_store_next_to_nothing)
{
	enum { N_WAITERS = 200, SECONDS = 2, CALLS_A_SECOND = 15 };
	long long calls;

	/* The value is a token, as if another daemon held the lock. */
	redis_server_ask(&hosts.redis,
			 "SET a dpLDrTVAu4A8Ags67mbNiIcSMjTqDG5xQ8Ct1z/0Me0= PX 60000");
	for (int i = 0; i < N_WAITERS; i++)
		say(client1, "@%d ACQUIRE a wait=60000", i);
	say(client1, "@i INFO a");
	expect(client1, "@i OK locked=true holder=elsewhere waiters=200 *");
	/* Entering the queue of hosts is no cost of waiting. */
	while (strcmp(redis_server_ask(&hosts.redis, "EXISTS {a}:host-queue"), "1") != 0)
		continue;
	calls = count_calls();
	expect_silence(client1, SECONDS * 1000);
	calls = count_calls() - calls;
	printf("200 waiters: %lld commands in %d s\n", calls, SECONDS);
	ck_assert_int_lt(calls, SECONDS * CALLS_A_SECOND);
	redis_server_ask(&hosts.redis, "DEL a");
	/* All of them get it, in their order. */
	for (int i = 0; i < N_WAITERS;) {
		const char *line = hear(client1), *lock = strstr(line, " OK ");

		if (strcmp(line, "@r OK") == 0)
			continue;
		ck_assert_int_eq(atoi(line + 1), i++);
		ck_assert_ptr_nonnull(lock);
		lock += strlen(" OK ");
		say(client1, "@r RELEASE a %.*s", (int)strcspn(lock, " "), lock);
	}
	expect(client1, "@r OK");
}
END_TEST

/* ------------------------------------------------------------------ taking turns */

struct turns {
	int granted[N_DAEMONS]; /* how often each daemon got it */
	int longest;		/* run of one daemon while another one waited */
};

static void advance_all(void)
{
	redis_server_ask(&hosts.redis, "PING");
	for (int i = 0; i < N_DAEMONS; i++)
		test_clock_advance_ms(hosts.daemons[i], 5);
}

/*
 * A daemon has 100 ms to take its turn. The clock advances only after Redis and all daemons have
 * run, so that none misses its turn on a busy machine.
 */
static int await_any_on_test_clock(void)
{
	AWAIT(HARNESS_WAIT_MS, hosts_poll(&hosts, 50) >= 0, advance_all(), "nobody gets the lock");
	return hosts_await_any(&hosts);
}

/*
 * Waits for the first host in the queue, and keeps it first. A host adds its estimate of the round
 * trip to a waiter's age, so one slow command could make a later host look older.
 */
static void backdate_first_host(const char *name)
{
	const char *script = "for _, host in ipairs(redis.call('ZRANGE', KEYS[1], 0, -1)) do "
			     "if host ~= '*' then redis.call('ZINCRBY', KEYS[1], -1e7, host) "
			     "return 1 end end return 0";

	AWAIT(HARNESS_WAIT_MS,
	      redis_server_ask_integer(&hosts.redis, "EVAL %s 1 {%s}:host-queue", script, name),
	      nap_ms(1), "no host enters the queue");
}

/*
 * Queues at the first so many daemons, with so many waiters each, until all had the lock. At no
 * moment may two have it, and the fences must grow.
 * @from_first: the first daemon has it at the beginning, and nobody asks it for a lock that another
 *	daemon has; otherwise a foreign lock stands there, which all have asked for
 */
static struct turns take_turns(const char *name, int n_daemons, int n_waiters, bool from_first)
{
	struct turns turns = {.longest = 0};
	int last = -1, run = 0;
	long long fence = 0;

	char *lock = NULL;

	/* All queue up and listen while it is somebody else's. */
	if (from_first) {
		lock = acquire(hosts.clients[0], "%s wait=10000", name);
		await_listeners(name, 1); /* it hears of the others then */
	} else {
		redis_server_ask(&hosts.redis, "SET %s foreign PX 60000", name);
	}
	/* The waiters come in turn, since older ones are not limited. */
	for (int j = 0; j < n_waiters; j++) {
		for (int i = 0; i < n_daemons; i++) {
			say(hosts.clients[i], "@w%d ACQUIRE %s wait=20000\n@i INFO %s", j, name,
			    name);
			while (strncmp(hear(hosts.clients[i]), "@i ", 3) != 0)
				continue; /* an answer that is left of the round before */
			if (!from_first && j == 0 && i == 0)
				backdate_first_host(name);
			/* The store learns a waiter's age only to the delay of a command. */
			poll(NULL, 0, 10);
		}
	}
	await_listeners(name, n_daemons);
	test_clock_stop();
	if (from_first)
		say(hosts.clients[0], "@r RELEASE %s %s", name, lock);
	else
		say(hosts.clients[N_DAEMONS - 1], "@b BREAK %s", name);
	free(lock);
	for (int left = n_daemons * n_waiters; left > 0; left--) {
		const char *line;
		int i;

		do {
			i = await_any_on_test_clock();
			line = hear(hosts.clients[i]);
		} while (strcmp(line, "@r OK") == 0 || strcmp(line, "@b OK") == 0);
		line = strstr(line, " OK ");
		ck_assert_ptr_nonnull(line);
		line += strlen(" OK ");
		/* Two holders at once would have fences out of order, too. */
		ck_assert_int_gt(fence_of(line), fence);
		fence = fence_of(line);
		turns.granted[i]++;
		run = i == last ? run + 1 : 1;
		last = i;
		for (int j = 0; j < n_daemons; j++) {
			if (j != i && turns.granted[j] < n_waiters && run > turns.longest)
				turns.longest = run;
		}
		for (int j = 0; j < n_daemons; j++)
			ck_assert_msg(hosts.clients[j]->len == 0 ||
					      hosts.clients[j]->bytes[hosts.clients[j]->at + 1] !=
						      'w',
				      "two hold it at once: \"%.*s\"", (int)hosts.clients[j]->len,
				      hosts.clients[j]->bytes + hosts.clients[j]->at);
		say(hosts.clients[i], "@r RELEASE %s %.*s", name, (int)strcspn(line, " "), line);
	}
	expect(hosts.clients[last], "@r OK");
	return turns;
}

static void expect_short_runs(const char *name, bool from_first)
{
	const struct turns turns = take_turns(name, 2, 12, from_first);

	if (test_clock_is_loaded(hosts.daemons[0]))
		ck_assert_int_le(turns.longest, HANDOFF_LIMIT + 1);
	else
		suite_skip("handoff_limit", "the daemon is not on the test clock");
}

START_TEST(each_daemon_gets_its_turn_after_handoff_limit_handoffs)
{
	expect_short_runs("few", false);
}
END_TEST

START_TEST(handoffs_without_a_command_are_limited_too)
{
	expect_short_runs("local", false);
}
END_TEST

START_TEST(handoffs_of_a_lingering_lock_are_limited_too)
{
	expect_short_runs("few-linger", true);
}
END_TEST

START_TEST(three_daemons_never_hold_it_at_once_and_fences_grow)
{
	struct turns turns = take_turns("few", N_DAEMONS, 30, false);

	for (int i = 0; i < N_DAEMONS; i++)
		ck_assert_int_eq(turns.granted[i], 30);
}
END_TEST

START_TEST(fences_grow_from_daemon_to_daemon)
{
	static const char *const names[] = {"a", "local", "linger-0"};
	long long fence = 0;

	for (int i = 0; i < 30; i++) {
		struct client *client = hosts.clients[i % N_DAEMONS];
		const char *name = names[i / 10], *line;
		char *lock;

		fence = i % 10 ? fence : 0;
		say(client, "ACQUIRE %s wait=10000", name);
		line = expect(client, "OK *") + 3;
		ck_assert_int_gt(fence_of(line), fence);
		fence = fence_of(line);
		lock = strndup(line, strcspn(line, " "));
		release(client, name, lock);
	}
}
END_TEST

/* ------------------------------------------------------------------ lingering */

static bool try_to_linger(int i)
{
	char name[16], key[64], *lock;

	snprintf(name, sizeof(name), "linger-%d", i);
	snprintf(key, sizeof(key), "red_mutex_lock:%s", name);
	lock = acquire(client1, "%s", name);
	await_listeners(key, 1);
	release(client1, name, lock);
	return redis_server_ask_integer(&hosts.redis, "EXISTS %s", key) != 0;
}

/*
 * Lets the first daemon linger on a mutex: its key exists, but nobody holds it. Each mutex works
 * only once, since a daemon stops lingering for a while after another one has asked.
 */
static void linger(int i)
{
	/* The daemon lingers only once it has subscribed, so the first time may be too early. */
	AWAIT(HARNESS_WAIT_MS, try_to_linger(i), nap_ms(0), "linger-%d is not kept", i);
}

/*
 * The lock would linger for ten minutes. Whether it is released in time for the answer depends on
 * the machine: tests/core/check_leases.c checks those 20 ms on the simulated clock.
 */
START_TEST(a_request_at_another_daemon_releases_a_lingering_lock)
{
	static const char *const requests[] = {"ACQUIRE", "EXISTS", "INFO"};
	const long long until_ms = now_ms() + HARNESS_WAIT_MS;
	char *lingering;

	linger(0);
	lingering = strdup(redis_server_ask(&hosts.redis, "GET red_mutex_lock:linger-0"));
	say(remote, "%s linger-0", requests[_i]);
	hear(remote);
	AWAIT_BY(until_ms,
		 strcmp(redis_server_ask(&hosts.redis, "GET red_mutex_lock:linger-0"), lingering) !=
			 0,
		 nap_ms(0), "the lock still lingers");
	free(lingering);
}
END_TEST

START_TEST(a_waiter_at_another_daemon_gets_a_lingering_lock)
{
	linger(0);
	say(remote, "ACQUIRE linger-0 wait=forever");
	expect(remote, "OK *");
}
END_TEST

/* ------------------------------------------------------------------ seeing and breaking */

START_TEST(info_names_the_holder_on_another_host)
{
	char *lock = acquire(client1, "told note=night%%20run");
	char host[256], pattern[600];

	ck_assert_int_eq(gethostname(host, sizeof(host)), 0);
	snprintf(pattern, sizeof(pattern),
		 "OK locked=true holder=elsewhere waiters=0 host=%s pid=%d *"
		 "note=night%%20run*ttl=*",
		 host, (int)getpid());
	say(remote, "INFO told");
	expect(remote, pattern);
	ck_assert_ptr_null(strstr(remote->line, lock));
	release(client1, "told", lock);
	say(remote, "INFO told");
	expect(remote, "OK locked=false holder=none waiters=0");
}
END_TEST

/* Another daemon asks for it first, in case that nobody holds it any more. */
START_TEST(info_also_shows_a_lock_that_may_linger)
{
	char *lock = acquire(client1, "told-linger note=one");

	say(remote, "INFO told-linger");
	expect(remote, "OK locked=true holder=elsewhere waiters=0 host=* note=one held=* ttl=*");
	/* The next holder of a lingering lock has a note of its own. */
	release(client1, "told-linger", lock);
	lock = acquire(client1, "told-linger note=two");
	say(remote, "INFO told-linger");
	expect(remote, "OK locked=true holder=elsewhere waiters=0 host=* note=two held=* ttl=*");
	release(client1, "told-linger", lock);
}
END_TEST

START_TEST(any_daemon_releases_a_lock_given_its_token)
{
	char *lock = acquire(client1, "a ttl=3000");

	say(remote, "RELEASE a %s", lock);
	expect(remote, "OK");
	release(remote, "a", acquire(remote, "a"));
	expect(client1, "EVENT LOST a * replaced");
	free(lock);
}
END_TEST

START_TEST(remote_release_or_break_serves_local_waiters_at_once)
{
	struct client *w = client_connect(hosts.daemons[0]);
	char *lock = acquire(client1, "a");

	/* So the regular check of the lock, every 10 s, never comes. */
	test_clock_stop();
	for (int i = 0; i < 2; i++) {
		say(w, "@w ACQUIRE a wait=8000");
		await_listeners("a", 1);
		if (i == 0)
			say(remote, "RELEASE a %s", lock);
		else
			say(remote, "BREAK a");
		expect(remote, "OK");
		free(lock);
		expect(client1, "EVENT LOST a * replaced");
		lock = granted(w);
		release(w, "a", lock);
		lock = acquire(client1, "a");
	}
	free(lock);
	client_close(w);
}
END_TEST

START_TEST(break_reaches_a_remote_holder_at_its_next_check)
{
	test_clock_stop();
	free(acquire(client1, "a ttl=3000"));
	say(remote, "BREAK a");
	expect(remote, "OK");
	test_clock_advance_for(hosts.daemons[0], client1, 2000);
	expect(client1, "EVENT LOST a * replaced");

	free(acquire(remote, "a"));
	say(remote, "@b BREAK a");
	expect(remote, "EVENT LOST a * broken");
	expect(remote, "@b OK");
}
END_TEST

enum { N_MANY = 10 };

START_TEST(ten_daemons_have_a_lock_one_at_a_time)
{
	long long fence = 0;

	hosts_start(&hosts, N_MANY, "[mutex a]\nkey = a\n");
	for (int i = 0; i < N_MANY; i++)
		say(hosts.clients[i], "@w ACQUIRE a wait=60000");
	for (int left = N_MANY; left > 0; left--) {
		struct client *holder = hosts.clients[hosts_await_any(&hosts)];
		const char *line = expect(holder, "@w OK *") + strlen("@w OK ");

		ck_assert_int_gt(fence_of(line), fence);
		fence = fence_of(line);
		say(holder, "@r RELEASE a %.*s", (int)strcspn(line, " "), line);
		expect(holder, "@r OK");
	}
	hosts_stop(&hosts);
}
END_TEST

static Suite *hosts_suite(void)
{
	Suite *suite = suite_create("serve_hosts");
	TCase *tcase = tcase_create("daemons on one redis");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, a_release_wakes_a_waiter_of_another_daemon_by_message);
	tcase_add_test(tcase, a_dying_holder_wakes_other_daemons_too);
	tcase_add_test(tcase, a_key_that_another_program_deletes_is_found_by_polling);
	tcase_add_test(tcase, an_expiry_is_noticed_on_time);
	tcase_add_test(tcase, two_hundred_waiters_cost_the_store_next_to_nothing);
	tcase_add_test(tcase, each_daemon_gets_its_turn_after_handoff_limit_handoffs);
	tcase_add_test(tcase, handoffs_without_a_command_are_limited_too);
	tcase_add_test(tcase, handoffs_of_a_lingering_lock_are_limited_too);
	tcase_add_test(tcase, three_daemons_never_hold_it_at_once_and_fences_grow);
	tcase_add_test(tcase, fences_grow_from_daemon_to_daemon);
	tcase_add_loop_test(tcase, a_request_at_another_daemon_releases_a_lingering_lock, 0, 3);
	tcase_add_test(tcase, a_waiter_at_another_daemon_gets_a_lingering_lock);
	tcase_add_test(tcase, info_names_the_holder_on_another_host);
	tcase_add_test(tcase, info_also_shows_a_lock_that_may_linger);
	tcase_add_test(tcase, any_daemon_releases_a_lock_given_its_token);
	tcase_add_test(tcase, remote_release_or_break_serves_local_waiters_at_once);
	tcase_add_test(tcase, break_reaches_a_remote_holder_at_its_next_check);
	suite_add_tcase(suite, tcase);
	tcase = tcase_create("many");
	tcase_set_timeout(tcase, 120);
	tcase_add_test(tcase, ten_daemons_have_a_lock_one_at_a_time);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	test_clock_enable();
	return suite_run(hosts_suite());
}
