/* SPDX-License-Identifier: MIT */
/* Locks with a hold: others are kept out until it is over, whatever happens to the lock. */
#include "config.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

/* A hold that is not over before the end of its test, even on a busy machine. */
enum { LONG_MS = 60000 };
/* The cooldown in the store may be longer, to allow for clock drift. */
enum { LONGEST_MS = LONG_MS + LONG_MS / 100 + 2 };
/* A hold that tests wait for. If it ended early, they would notice. */
enum { SHORT_MS = 700 };

enum { N_SERVERS = 3 };

static struct redis_server servers[N_SERVERS];
static struct daemon *daemons[2];	 /* with the same store, as if on two hosts */
static struct client *client1, *client2; /* clients of the first daemon */
static struct client *remote;		 /* a client of the second one */

/* ------------------------------------------------------------------ stores and daemons */

static void set_sections(char *sections, size_t size, const char *url)
{
	snprintf(sections, size,
		 "[defaults]\nurl = %s\n[mutex a]\nkey = a\n"
		 "[mutex told]\nkey = told\n"
		 "announce = yes\n[mutex local]\nkey = local\nhandoff = local\n"
		 "[mutex hourly]\nkey = hourly\nexpiration_in_seconds = 120\nhold_seconds = 60\n"
		 "[mutex short]\nkey = short\nhold_seconds = 0.7\n",
		 url);
}

static void setup_memory(void)
{
	char sections[1024];

	set_sections(sections, sizeof(sections), "local:");
	daemons[0] = daemon_spawn("", sections);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
}

static void setup_daemons(const char *url)
{
	char sections[1024];

	set_sections(sections, sizeof(sections), url);
	for (int i = 0; i < 2; i++)
		daemons[i] = daemon_spawn("", sections);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	remote = client_connect(daemons[1]);
}

static void setup_redis(void)
{
	redis_server_start(&servers[0], false, NULL);
	setup_daemons(servers[0].unix_url);
}

static void setup_quorum(void)
{
	char urls[300] = "";

	for (int i = 0; i < N_SERVERS; i++) {
		redis_server_start(&servers[i], false, NULL);
		sprintf(urls + strlen(urls), "%s%s", i ? " " : "", servers[i].unix_url);
	}
	setup_daemons(urls);
}

static void teardown(void)
{
	client_close(client1);
	client_close(client2);
	if (remote)
		client_close(remote);
	for (int i = 0; i < 2; i++) {
		if (daemons[i])
			ck_assert_int_eq(daemon_stop(daemons[i]), 0);
	}
	for (int i = 0; i < N_SERVERS; i++) {
		if (*servers[i].dir)
			redis_server_stop(&servers[i]);
	}
}

/* ------------------------------------------------------------------ helpers */

static void release(struct client *client, const char *name, const char *lock, const char *options)
{
	say(client, "RELEASE %s %s%s", name, lock, options);
	expect(client, "OK");
}

/* Asserts that INFO reports a cooldown. Return: its remaining time. */
static long long cooldown_ms(struct client *client, const char *name)
{
	const char *reply;
	long long ms = -1;

	say(client, "INFO %s", name);
	reply = expect(client, "OK locked=true holder=none waiters=* resting=*");
	ck_assert_int_eq(sscanf(strstr(reply, "resting="), "resting=%lld", &ms), 1);
	return ms;
}

static void expect_rest(struct client *client, const char *name, long long at_most_ms)
{
	long long ms = cooldown_ms(client, name);

	ck_assert_int_gt(ms, 0);
	ck_assert_int_le(ms, at_most_ms);
	say(client, "EXISTS %s", name);
	expect(client, "OK true");
	say(client, "ACQUIRE %s", name);
	expect(client, "ERR already_locked *cooling down*");
}

static void expect_free(struct client *client, const char *name)
{
	say(client, "EXISTS %s", name);
	expect(client, "OK false");
}

/* Waits until INFO reports a cooldown. A closed connection is noticed in a later tick. */
static void await_rest(struct client *client, const char *name)
{
	AWAIT(HARNESS_WAIT_MS, strstr(REPLY_TO(client, "INFO %s", name), " resting="), nap_ms(2),
	      "%s does not rest: %s", name, client->line);
}

/* ------------------------------------------------------------------ for each store */

START_TEST(early_release_leaves_a_cooldown_until_the_hold_ends)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS);

	say(client2, "INFO a");
	expect(client2, "OK locked=true holder=here *");
	release(client1, "a", lock, "");
	expect_rest(client2, "a", LONGEST_MS);
	/* The token is invalid, as after any release. */
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR unlock_fail *");
	say(client1, "EXTEND a %s", lock);
	expect(client1, "ERR unlock_fail *");
	say(client1, "INFO a %s", lock);
	expect(client1, "ERR unlock_fail *");
	free(lock);
}
END_TEST

START_TEST(hold_counts_from_the_request_to_the_store)
{
	const long long from_ms = now_ms();
	char *lock = acquire(client1, "short");

	usleep(SHORT_MS / 2 * 1000);
	release(client1, "short", lock, "");
	free(lock);
	free(acquire(client2, "short wait=10000 hold=0"));
	/* The hold counts from the grant, not from the release. */
	ck_assert_int_ge(now_ms() - from_ms, SHORT_MS - 5);
}
END_TEST

START_TEST(waiters_get_the_lock_in_order_after_the_hold)
{
	const long long from_ms = now_ms();
	char *lock = acquire(client1, "a hold=%d", SHORT_MS);

	say(client2, "@1 ACQUIRE a wait=forever");
	say(client2, "@2 ACQUIRE a wait=forever");
	release(client1, "a", lock, "");
	free(lock);
	expect(client2, "@1 OK * ttl=*");
	ck_assert_int_ge(now_ms() - from_ms, SHORT_MS - 5);
	lock = strdup(client2->line + strlen("@1 OK "));
	lock[44] = '\0';
	say(client2, "@3 RELEASE a %s rest=no", lock);
	expect(client2, "@3 OK");
	expect(client2, "@2 OK * ttl=*");
	free(lock);
}
END_TEST

/* This applies to handoffs in the store and in the daemon. */
START_TEST(no_local_handoff_happens_during_the_hold)
{
	const long long from_ms = now_ms();
	char *lock = acquire(client1, "local hold=%d", SHORT_MS);

	say(client2, "@1 ACQUIRE local wait=forever");
	say(client1, "RELEASE local %s\nACQUIRE local", lock);
	expect(client1, "OK");
	expect(client1, "ERR already_locked *");
	expect(client2, "@1 OK *");
	ck_assert_int_ge(now_ms() - from_ms, SHORT_MS - 5);
	free(lock);
}
END_TEST

START_TEST(lock_that_outlasts_its_hold_leaves_no_cooldown)
{
	char *lock = acquire(client1, "a hold=20");

	usleep(30000);
	release(client1, "a", lock, "");
	free(lock);
	expect_free(client2, "a");
}
END_TEST

START_TEST(release_can_waive_the_cooldown)
{
	char *lock = acquire(client1, "hourly");

	release(client1, "hourly", lock, " rest=no");
	free(lock);
	expect_free(client2, "hourly");
	free(acquire(client2, "hourly"));
}
END_TEST

START_TEST(hold_seconds_is_the_default_and_hold_overrides_it)
{
	char *lock = acquire(client1, "hourly");

	release(client1, "hourly", lock, "");
	free(lock);
	expect_rest(client2, "hourly", LONGEST_MS);
	say(client2, "BREAK hourly");
	expect(client2, "OK");
	lock = acquire(client1, "hourly hold=0");
	release(client1, "hourly", lock, "");
	free(lock);
	expect_free(client2, "hourly");
	lock = acquire(client1, "hourly hold=100000");
	release(client1, "hourly", lock, "");
	free(lock);
	ck_assert_int_gt(cooldown_ms(client2, "hourly"), LONG_MS);
}
END_TEST

START_TEST(break_ends_a_cooldown)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS);

	say(client2, "@1 ACQUIRE a wait=forever");
	release(client1, "a", lock, "");
	free(lock);
	await_rest(client1, "a");
	say(client1, "BREAK a");
	expect(client1, "OK");
	expect(client2, "@1 OK *");
}
END_TEST

/* This applies to each kind of owner, however it ends. */
START_TEST(end_of_the_owner_also_leaves_a_cooldown)
{
	/* Fork first, or the child would keep the connection open. */
	pid_t pid = sleeper_start();
	struct client *gone = client_connect(daemons[0]);
	char *lock;

	free(acquire(gone, "a hold=%d", LONG_MS));
	client_close(gone);
	await_rest(client2, "a");

	free(acquire(client1, "told hold=%d owner=pid:%d", LONG_MS, (int)pid));
	sleeper_kill(pid);
	await_rest(client2, "told");

	lock = acquire(client1, "local hold=%d owner=none", LONG_MS);
	release(client2, "local", lock, "");
	free(lock);
	expect_rest(client2, "local", LONGEST_MS);

	gone = client_connect(daemons[0]);
	free(acquire(gone, "hourly"));
	say(gone, "QUIT");
	expect(gone, "OK");
	client_close(gone);
	await_rest(client2, "hourly");
}
END_TEST

START_TEST(extension_does_not_move_the_end_of_the_hold)
{
	char *lock = acquire(client1, "a ttl=100000 hold=%d", LONG_MS);
	long long ms;

	/* The new ttl must cover the rest of the hold. */
	say(client1, "EXTEND a %s ttl=%d", lock, LONG_MS / 2);
	expect(client1, "ERR syntax the ttl (*) is shorter than the remaining hold *");
	say(client1, "EXTEND a %s ttl=200000", lock);
	expect(client1, "OK ttl=19*");
	release(client1, "a", lock, "");
	ms = cooldown_ms(client2, "a");
	ck_assert_int_gt(ms, LONG_MS / 2);
	ck_assert_int_le(ms, LONGEST_MS);
	free(lock);
}
END_TEST

START_TEST(list_shows_a_cooldown)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS);

	release(client1, "a", lock, "");
	free(lock);
	say(client2, "LIST a");
	expect(client2, "ITEM a locked=true holder=none waiters=0 resting=*");
	expect(client2, "OK 1");
}
END_TEST

START_TEST(upgrade_keeps_holds_and_cooldowns)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS), *held = acquire(client1, "hourly");

	release(client1, "a", lock, "");
	free(lock);
	say(client2, "@1 ACQUIRE a wait=forever");
	kill(daemons[0]->pid, SIGUSR2);
	daemon_expect_log(daemons[0], "after a pause of ");
	say(client1, "PING");
	expect(client1, "OK");
	expect_rest(client1, "a", LONGEST_MS);
	/* A lock that is still held keeps its hold. */
	release(client1, "hourly", held, "");
	expect_rest(client1, "hourly", LONGEST_MS);
	say(client2, "CANCEL 1");
	expect(client2, "@1 ERR cancelled *");
	expect(client2, "OK");
	free(held);
}
END_TEST

/* ------------------------------------------------------------------ in memory */

static void restart(int signal_number)
{
	client_close(client1);
	kill(daemons[0]->pid, signal_number);
	ck_assert_int_eq(waitpid(daemons[0]->pid, NULL, 0), daemons[0]->pid);
	daemon_start(daemons[0]);
	client1 = client_connect(daemons[0]);
}

static void begin_cooldown(const char *name)
{
	char *lock = acquire(client1, "%s hold=%d", name, LONG_MS);

	release(client1, name, lock, "");
	free(lock);
}

START_TEST(a_local_cooldown_survives_restarts_stops_and_crashes)
{
	static const int signals[] = {SIGUSR1, SIGKILL, SIGTERM, SIGKILL};

	begin_cooldown("a");
	begin_cooldown("local");
	kill(daemons[0]->pid, SIGUSR2);
	daemon_expect_log(daemons[0], "after a pause of ");
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		restart(signals[i]);
		expect_rest(client1, "a", LONGEST_MS);
		expect_rest(client1, "local", LONGEST_MS);
	}
}
END_TEST

START_TEST(a_broken_local_cooldown_does_not_return_after_a_crash)
{
	begin_cooldown("a");
	if (_i) {
		kill(daemons[0]->pid, SIGUSR2);
		daemon_expect_log(daemons[0], "after a pause of ");
	}
	say(client1, "BREAK a");
	expect(client1, "OK");
	restart(SIGKILL);
	expect_free(client1, "a");
}
END_TEST

START_TEST(changed_connection_settings_keep_local_cooldowns)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS), sections[1024];

	release(client1, "a", lock, "");
	free(lock);
	set_sections(sections, sizeof(sections), "local:\npool_size = 3");
	daemon_reload(daemons[0], "", sections, "reloaded");
	expect_rest(client1, "a", LONGEST_MS);
}
END_TEST

/* Without `key`, a name has another key in a section of its own than under a pattern. */
#define PATTERN "[defaults]\nurl = local:\n[mutex *]\n"

START_TEST(new_section_keeps_a_local_cooldown_and_a_mark)
{
	const bool is_mark = _i;
	const char *refusal = is_mark ? "ERR already_done*" : "ERR already_locked *cooling down*";
	char *lock;

	daemon_reload(daemons[0], "", PATTERN, "reloaded");
	lock = acquire(client1, "job %s=%d", is_mark ? "once" : "hold", LONG_MS);
	release(client1, "job", lock, " done=yes");
	free(lock);
	daemon_reload(daemons[0], "", PATTERN "[mutex job]\n", "reloaded");
	for (int step = 0; step < 4; step++) {
		if (step == 1) {
			kill(daemons[0]->pid, SIGUSR2);
			daemon_expect_log(daemons[0], "after a pause of ");
		} else if (step > 1) {
			restart(step == 2 ? SIGTERM : SIGKILL);
		}
		say(client1, "ACQUIRE job once=%d", LONG_MS);
		expect(client1, refusal);
	}
	say(client1, "BREAK job");
	expect(client1, "OK");
	free(acquire(client1, "job"));
}
END_TEST

START_TEST(waiter_gets_a_moved_local_lock_after_its_cooldown)
{
	char *lock;

	daemon_reload(daemons[0], "", PATTERN, "reloaded");
	lock = acquire(client1, "job hold=%d", SHORT_MS);
	daemon_reload(daemons[0], "", PATTERN "[mutex job]\n", "reloaded");
	release(client1, "job", lock, "");
	free(lock);
	free(acquire(client1, "job wait=forever"));
}
END_TEST

/* ------------------------------------------------------------------ on a server */

START_TEST(cooldown_value_replaces_the_lock_in_redis)
{
	char *lock = acquire(client1, "a hold=%d ttl=%d", LONG_MS, 10 * LONG_MS), value[100];
	int64_t pttl_ms;

	ck_assert_str_eq(redis_server_ask(&servers[0], "GET a"), lock);
	release(client1, "a", lock, "");
	snprintf(value, sizeof(value), "%s", redis_server_ask(&servers[0], "GET a"));
	ck_assert_uint_eq(strlen(value), 44);
	ck_assert_int_eq(value[0], '~');
	ck_assert_uint_eq(strspn(value + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrst"
					    "uvwxyz0123456789+/"),
			  43);
	ck_assert(strncmp(value + 1, lock, 43) != 0);
	pttl_ms = redis_server_ask_integer(&servers[0], "PTTL a");
	ck_assert_int_gt(pttl_ms, 0);
	ck_assert_int_le(pttl_ms, LONGEST_MS);
	/* The cooldown also excludes programs that lock the key directly. */
	ck_assert_str_eq(redis_server_ask(&servers[0], "SET a mine NX PX 1000"), "(nil)");
	free(lock);
}
END_TEST

START_TEST(a_cooldown_removes_the_announcement)
{
	char *lock = acquire(client1, "told hold=%d", LONG_MS);

	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS {told}:holder"), "1");
	release(client1, "told", lock, "");
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS {told}:holder"), "0");
	free(lock);
}
END_TEST

START_TEST(other_hosts_get_the_lock_only_after_the_hold)
{
	enum { HOLD_MS = 2000 }; /* long enough to inspect the cooldown */
	const long long from_ms = now_ms();
	char *lock = acquire(client1, "a hold=%d", HOLD_MS);

	say(remote, "@1 ACQUIRE a wait=forever");
	release(client1, "a", lock, "");
	free(lock);
	say(remote, "@2 INFO a");
	expect(remote, "@2 OK locked=true holder=none waiters=1 resting=*");
	expect(remote, "@1 OK *");
	ck_assert_int_ge(now_ms() - from_ms, HOLD_MS - 5);
}
END_TEST

START_TEST(cooldown_applies_on_every_host)
{
	char *lock = acquire(client1, "hourly");

	release(client1, "hourly", lock, "");
	free(lock);
	expect_rest(remote, "hourly", LONGEST_MS);
	say(remote, "BREAK hourly");
	expect(remote, "OK");
	expect_free(client1, "hourly");
}
END_TEST

START_TEST(release_through_another_daemon_leaves_no_cooldown)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS);

	release(remote, "a", lock, "");
	expect_free(remote, "a");
	free(lock);
}
END_TEST

START_TEST(stop_leaves_cooldowns_for_the_locks_of_connections)
{
	struct client *gone = client_connect(daemons[0]);

	free(acquire(gone, "a hold=%d", LONG_MS));
	client_close(client1);
	client_close(client2);
	kill(daemons[0]->pid, SIGTERM);
	expect(gone, "EVENT LOST a * shutdown");
	client_close(gone);
	ck_assert_int_eq(daemon_await(daemons[0]), 0);
	daemons[0] = NULL;
	expect_rest(remote, "a", LONGEST_MS);
	client1 = client_connect(daemons[1]);
	client2 = client_connect(daemons[1]);
}
END_TEST

START_TEST(start_after_a_crash_begins_the_cooldown)
{
	client_close(client1);
	client1 = client_connect_mortal(daemons[0]);
	free(acquire(client1, "a hold=%d", LONG_MS));
	free(acquire(client1, "told"));
	daemon_kill(daemons[0]);
	client_close(client1);
	client_close(client2);
	daemon_start(daemons[0]);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	await_rest(remote, "a");
	expect_rest(remote, "a", LONGEST_MS);
	/* A lock without a hold leaves no cooldown. */
	free(acquire(remote, "told wait=10000"));
}
END_TEST

/* ------------------------------------------------------------------ over a quorum */

START_TEST(cooldown_works_on_a_quorum)
{
	char *lock = acquire(client1, "a hold=%d", LONG_MS);

	redis_server_kill(&servers[2]);
	release(client1, "a", lock, "");
	free(lock);
	expect_rest(remote, "a", LONGEST_MS);
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(*redis_server_ask(&servers[i], "GET a"), '~');
}
END_TEST

START_TEST(waiters_at_a_quorum_get_the_lock_after_the_cooldown)
{
	const long long from_ms = now_ms();
	char *lock = acquire(client1, "a hold=%d", SHORT_MS);

	say(remote, "@1 ACQUIRE a wait=forever");
	release(client1, "a", lock, "");
	free(lock);
	expect(remote, "@1 OK *");
	ck_assert_int_ge(now_ms() - from_ms, SHORT_MS - 5);
}
END_TEST

/* ------------------------------------------------------------------ a job on ten hosts */

enum { N_HOSTS = 10, N_JOBS = 100, SPREAD_MS = 300, JOB_MS = 20 };

/* A hundred jobs run in parallel. Each host tries each job at a different moment. */
static struct {
	int begins_ms[N_HOSTS]; /* after the first */
	int host;		/* that runs it, or did; -1: none yet */
	long long ends_ms;	/* 0: it is over, or did not begin */
	char lock[45];
} jobs[N_JOBS];

static void begin_jobs(struct client *hosts[N_HOSTS], int from_ms, int until_ms)
{
	for (int job = 0; job < N_JOBS; job++) {
		for (int host = 0; host < N_HOSTS; host++) {
			const int at_ms = jobs[job].begins_ms[host];

			if (at_ms >= from_ms && at_ms < until_ms)
				say(hosts[host], "@%d ACQUIRE job-%d hold=%d ttl=%d", job, job,
				    LONG_MS, 2 * LONG_MS);
		}
	}
}

static void end_jobs(struct client *hosts[N_HOSTS])
{
	for (int job = 0; job < N_JOBS; job++) {
		if (!jobs[job].ends_ms || now_ms() < jobs[job].ends_ms)
			continue;
		jobs[job].ends_ms = 0;
		say(hosts[jobs[job].host], "@r%d RELEASE job-%d %s", job, job, jobs[job].lock);
	}
}

/* Reads the replies that have arrived. Return: their number. */
static int hear_host(struct client *client, int host)
{
	struct pollfd poll_fd = {.fd = client->fd, .events = POLLIN};
	char lock[45];
	int n = 0, job;

	while (memchr(client->bytes + client->at, '\n', client->len) || poll(&poll_fd, 1, 0) > 0) {
		hear(client);
		n++;
		if (sscanf(client->line, "@%d OK %44s", &job, lock) == 2) {
			ck_assert_msg(jobs[job].host < 0, "hosts %d and %d run job %d",
				      jobs[job].host, host, job);
			jobs[job].host = host;
			jobs[job].ends_ms = now_ms() + JOB_MS;
			strcpy(jobs[job].lock, lock);
		} else {
			ck_assert_msg(strstr(client->line, " ERR already_locked") ||
					      client->line[1] == 'r',
				      "heard \"%s\"", client->line);
		}
	}
	return n;
}

START_TEST(a_short_job_that_ten_hosts_begin_runs_once)
{
	struct daemon *daemon_of[N_HOSTS];
	struct client *hosts[N_HOSTS];
	char sections[300];
	long long began_ms;
	int done_ms = 0, n_left = (N_HOSTS + 1) * N_JOBS;

	redis_server_start(&servers[0], false, NULL);
	snprintf(sections, sizeof(sections), "[mutex job-*]\nurl = %s\n", servers[0].unix_url);
	for (int host = 0; host < N_HOSTS; host++) {
		daemon_of[host] = daemon_spawn("", sections);
		hosts[host] = client_connect(daemon_of[host]);
	}
	srand(1);
	for (int job = 0; job < N_JOBS; job++) {
		jobs[job].host = -1;
		for (int host = 0; host < N_HOSTS; host++)
			jobs[job].begins_ms[host] = rand() % SPREAD_MS;
	}
	began_ms = now_ms();
	while (n_left > 0) {
		const int ms = (int)(now_ms() - began_ms) + 1;

		ck_assert_int_lt(ms, LONG_MS / 2);
		begin_jobs(hosts, done_ms, ms);
		done_ms = ms;
		end_jobs(hosts);
		for (int host = 0; host < N_HOSTS; host++)
			n_left -= hear_host(hosts[host], host);
		usleep(500);
	}
	for (int host = 0; host < N_HOSTS; host++) {
		client_close(hosts[host]);
		ck_assert_int_eq(daemon_stop(daemon_of[host]), 0);
	}
	redis_server_stop(&servers[0]);
}
END_TEST

/* ------------------------------------------------------------------ the suite */

static void add_tests_of_all_stores(TCase *tcase)
{
	tcase_add_test(tcase, early_release_leaves_a_cooldown_until_the_hold_ends);
	tcase_add_test(tcase, hold_counts_from_the_request_to_the_store);
	tcase_add_test(tcase, waiters_get_the_lock_in_order_after_the_hold);
	tcase_add_test(tcase, no_local_handoff_happens_during_the_hold);
	tcase_add_test(tcase, lock_that_outlasts_its_hold_leaves_no_cooldown);
	tcase_add_test(tcase, release_can_waive_the_cooldown);
	tcase_add_test(tcase, hold_seconds_is_the_default_and_hold_overrides_it);
	tcase_add_test(tcase, break_ends_a_cooldown);
	tcase_add_test(tcase, end_of_the_owner_also_leaves_a_cooldown);
	tcase_add_test(tcase, extension_does_not_move_the_end_of_the_hold);
	tcase_add_test(tcase, list_shows_a_cooldown);
	tcase_add_test(tcase, upgrade_keeps_holds_and_cooldowns);
}

static Suite *hold_suite(void)
{
	Suite *suite = suite_create("serve/hold");
	TCase *memory = tcase_create("memory"), *redis, *quorum, *hosts;

	tcase_add_checked_fixture(memory, setup_memory, teardown);
	add_tests_of_all_stores(memory);
	tcase_add_test(memory, changed_connection_settings_keep_local_cooldowns);
	tcase_add_loop_test(memory, new_section_keeps_a_local_cooldown_and_a_mark, 0, 2);
	tcase_add_test(memory, waiter_gets_a_moved_local_lock_after_its_cooldown);
	tcase_add_test(memory, a_local_cooldown_survives_restarts_stops_and_crashes);
	tcase_add_loop_test(memory, a_broken_local_cooldown_does_not_return_after_a_crash, 0, 2);
	suite_add_tcase(suite, memory);
	if (!redis_server_installed())
		return suite;
	redis = tcase_create("redis");
	quorum = tcase_create("quorum");
	tcase_add_checked_fixture(redis, setup_redis, teardown);
	add_tests_of_all_stores(redis);
	tcase_add_test(redis, cooldown_value_replaces_the_lock_in_redis);
	tcase_add_test(redis, a_cooldown_removes_the_announcement);
	tcase_add_test(redis, other_hosts_get_the_lock_only_after_the_hold);
	tcase_add_test(redis, cooldown_applies_on_every_host);
	tcase_add_test(redis, release_through_another_daemon_leaves_no_cooldown);
	tcase_add_test(redis, stop_leaves_cooldowns_for_the_locks_of_connections);
	tcase_add_test(redis, start_after_a_crash_begins_the_cooldown);
	suite_add_tcase(suite, redis);
	tcase_add_checked_fixture(quorum, setup_quorum, teardown);
	tcase_add_test(quorum, early_release_leaves_a_cooldown_until_the_hold_ends);
	tcase_add_test(quorum, release_can_waive_the_cooldown);
	tcase_add_test(quorum, break_ends_a_cooldown);
	tcase_add_test(quorum, cooldown_works_on_a_quorum);
	tcase_add_test(quorum, waiters_at_a_quorum_get_the_lock_after_the_cooldown);
	suite_add_tcase(suite, quorum);
	hosts = tcase_create("hosts");
	tcase_set_timeout(hosts, 60);
	tcase_add_test(hosts, a_short_job_that_ten_hosts_begin_runs_once);
	suite_add_tcase(suite, hosts);
	return suite;
}

int main(void)
{
	return suite_run(hold_suite());
}
