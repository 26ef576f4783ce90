/* SPDX-License-Identifier: MIT */
/*
 * Slots and shared locks in stores of several servers, with several daemons, as if each were on a
 * host of its own.
 */
#include "config.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/data/store.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

enum {
	N_SERVERS = 5,
	N_DAEMONS = 3,
	N_SLOTS = 4,
	N_WAITERS = 8,	  /* for each daemon */
	FILLED_MS = 5000, /* while clients wait, no slot may be free for longer */
};

static struct redis_server servers[N_SERVERS], sentinel;
static char url[512];
static struct daemon *daemons[N_DAEMONS];
static struct client *clients[N_DAEMONS]; /* one for each daemon */

/* ------------------------------------------------------------------ the stores */

static void start_quorum(void)
{
	*url = '\0';
	for (int i = 0; i < N_SERVERS; i++) {
		redis_server_start(&servers[i], false, NULL);
		sprintf(url + strlen(url), "%s%s", i ? "\n\t" : "", servers[i].unix_url);
	}
}

/* Starts a master with two replicas, which have to confirm each lock. */
static void start_replicas(void)
{
	static const char *const args[] = {"--repl-diskless-sync-delay", "0", NULL};

	for (int i = 0; i < 3; i++) {
		redis_server_start(&servers[i], true, args);
		if (i > 0)
			redis_server_ask(&servers[i], "REPLICAOF 127.0.0.1 %d", servers[0].port);
	}
	while (redis_server_ask_integer(&servers[0], "WAIT 2 100") < 2)
		;
	snprintf(url, sizeof(url), "%s\nwait_replicas = 1", servers[0].unix_url);
}

static void start_sentinel(void)
{
	start_replicas();
	redis_server_start_sentinel(&sentinel, false, NULL);
	redis_server_ask(&sentinel, "SENTINEL MONITOR mymaster 127.0.0.1 %d 1", servers[0].port);
	redis_server_ask(&sentinel, "SENTINEL SET mymaster down-after-milliseconds 600000");
	snprintf(url, sizeof(url), "redis-sentinel://127.0.0.1:%d/mymaster", sentinel.port);
}

static void start_cluster(void)
{
	char command[256];

	for (int i = 0; i < 3; i++)
		redis_server_start(&servers[i], true,
				   (const char *[]){"--cluster-enabled", "yes", NULL});
	snprintf(command, sizeof(command),
		 "redis-cli --cluster create 127.0.0.1:%d 127.0.0.1:%d 127.0.0.1:%d --cluster-yes "
		 ">/dev/null",
		 servers[0].port, servers[1].port, servers[2].port);
	ck_assert_int_eq(system(command), 0);
	/* A daemon that meets a young server which is down at first delays its grants. */
	for (int i = 0; i < 3; i++)
		AWAIT(HARNESS_WAIT_MS,
		      strstr(redis_server_ask(&servers[i], "CLUSTER INFO"), "cluster_state:ok"),
		      nap_ms(20), "node %d is down", i);
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d,127.0.0.1:%d", servers[0].port,
		 servers[1].port);
}

static void stop_servers(void)
{
	for (int i = 0; i < N_SERVERS; i++) {
		if (*servers[i].dir)
			redis_server_stop(&servers[i]);
	}
	if (*sentinel.dir)
		redis_server_stop(&sentinel);
}

static void setup(void)
{
	char sections[1024];

	for (int i = 0; i < N_SERVERS; i++)
		redis_server_hang_up(&servers[i]);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n"
		 "[mutex places-*]\nslots = %d\n"
		 "[mutex one-*]\nslots = 1\n",
		 url, N_SLOTS);
	for (int i = 0; i < N_DAEMONS; i++) {
		daemons[i] = daemon_spawn("", sections);
		clients[i] = client_connect(daemons[i]);
		/* The first command may wait until the store knows its servers. */
		say(clients[i], "ACQUIRE one-%d-%d wait=10000", (int)getpid(), i);
		expect(clients[i], "OK *");
	}
}

static void teardown(void)
{
	for (int i = 0; i < N_DAEMONS; i++) {
		client_close(clients[i]);
		ck_assert_int_eq(daemon_stop(daemons[i]), 0);
	}
}

/* ------------------------------------------------------------------ holders */

struct holder {
	int daemon; /* -1: none */
	char lock[64];
};

/* Waits for a line to any client. Return: the index of the client, or -1 after a timeout. */
static int await_any(long long until_ms)
{
	struct pollfd fds[N_DAEMONS];
	long long left_ms = until_ms - now_ms();

	for (int i = 0; i < N_DAEMONS; i++) {
		fds[i] = (struct pollfd){.fd = clients[i]->fd, .events = POLLIN};
		if (memchr(clients[i]->bytes + clients[i]->at, '\n', clients[i]->len))
			return i;
	}
	if (poll(fds, N_DAEMONS, left_ms > 0 ? (int)left_ms : 0) <= 0)
		return -1;
	for (int i = 0; i < N_DAEMONS; i++) {
		if (fds[i].revents)
			return i;
	}
	return -1;
}

static bool is_released(const char *line)
{
	const char *end = strchr(line, ' ');

	return strncmp(line, "@r", 2) == 0 && end && strcmp(end, " OK") == 0;
}

/*
 * Reads replies up to the next grant of a lock.
 * Return: the index of the client, or -1 after a timeout.
 */
static int hear_grant(long long until_ms, struct holder *holder, int *slot)
{
	for (;;) {
		const int i = await_any(until_ms);
		const char *line, *at;

		if (i < 0)
			return -1;
		line = hear(clients[i]);
		if (is_released(line))
			continue;
		ck_assert_msg(strncmp(line, "@w", 2) == 0 && strstr(line, " OK "), "%s", line);
		at = strstr(line, " OK ") + strlen(" OK ");
		holder->daemon = i;
		snprintf(holder->lock, sizeof(holder->lock), "%.*s", (int)strcspn(at, " "), at);
		at = strstr(line, " slot=");
		*slot = at ? atoi(at + strlen(" slot=")) : 0;
		return i;
	}
}

static void let_go(const char *name, struct holder *holder)
{
	static unsigned n;

	say(clients[holder->daemon], "@r%u RELEASE %s %s", n++, name, holder->lock);
	holder->daemon = -1;
}

/* @grant: the reply that granted the lock */
static void release_grant(struct client *client, const char *name, const char *grant)
{
	const char *token = strstr(grant, "OK ") + strlen("OK ");

	say(client, "RELEASE %s %.*s", name, (int)strcspn(token, " "), token);
	expect(client, "OK");
}

/* Reads the reply to a try, and releases the lock. Return: false if the lock was busy. */
static bool release_if_granted(struct client *client, const char *name)
{
	const char *line = hear(client);

	if (strstr(line, "ERR already_locked") == line)
		return false;
	ck_assert_msg(strstr(line, "OK ") == line, "%s", line);
	release_grant(client, name, line);
	return true;
}

/* ------------------------------------------------------------------ the tests */

START_TEST(no_slot_is_idle_during_a_wait_or_granted_twice)
{
	struct holder holders[N_SLOTS + 1];
	long long worst_ms = 0;

	for (int slot = 1; slot <= N_SLOTS; slot++)
		holders[slot].daemon = -1;
	for (int i = 0; i < N_DAEMONS; i++) {
		for (int j = 0; j < N_WAITERS; j++)
			say(clients[i], "@w%d ACQUIRE places-a wait=forever", j);
	}
	/* All holders release at once, so all waiters compete for the same slots. */
	for (int left = N_DAEMONS * N_WAITERS; left > 0; left -= N_SLOTS) {
		const long long began_ms = now_ms();

		for (int n = 0; n < N_SLOTS; n++) {
			struct holder holder;
			int slot;

			ck_assert_msg(hear_grant(began_ms + FILLED_MS, &holder, &slot) >= 0,
				      "%d of %d slots are taken, and %d wait", n, N_SLOTS,
				      left - n);
			ck_assert(slot >= 1 && slot <= N_SLOTS);
			ck_assert_int_eq(holders[slot].daemon, -1);
			holders[slot] = holder;
		}
		if (now_ms() - began_ms > worst_ms)
			worst_ms = now_ms() - began_ms;
		for (int slot = 1; slot <= N_SLOTS; slot++)
			let_go("places-a", &holders[slot]);
	}
	printf("all slots were taken again within %lld ms\n", worst_ms);
}
END_TEST

START_TEST(a_try_is_granted_or_refused_but_never_called_unavailable)
{
	enum { ROUNDS = 30 };
	unsigned n_granted = 0;

	for (int round = 0; round < ROUNDS; round++) {
		for (int i = 0; i < N_DAEMONS; i++)
			say(clients[i], "ACQUIRE one-try");
		for (int i = 0; i < N_DAEMONS; i++) {
			if (release_if_granted(clients[i], "one-try"))
				n_granted++;
		}
	}
	ck_assert_uint_gt(n_granted, ROUNDS / 2);
}
END_TEST

static bool can_share(struct client *client, const char *name)
{
	say(client, "ACQUIRE %s mode=shared", name);
	return release_if_granted(client, name);
}

/*
 * Takes the shared lock repeatedly, until the daemon learns of a writer on another host. It checks
 * shared locks every second, and others only every 10 s.
 */
static void await_refusal(struct client *client, const char *name)
{
	AWAIT(5000, !can_share(client, name), nap_ms(20), "%s can still be shared", name);
}

/* Expects a grant, and releases it after checking that @rival gets none meanwhile. */
static void hold_alone(struct client *client, const char *pattern, struct client *rival)
{
	const char *grant = expect(client, pattern);

	expect_silence(rival, 50);
	release_grant(client, "one-shared", grant);
}

/* Return: false if the writer has missed its turn, which Redis ends by its own clock. */
static bool writer_precedes_later_reader(void)
{
	struct client *writer = clients[0], *reader = clients[2];
	char *locks[N_DAEMONS];
	long long released_ms;

	for (int i = 0; i < N_DAEMONS; i++)
		locks[i] = acquire(clients[i], "one-shared mode=shared wait=10000");
	say(writer, "ACQUIRE one-shared");
	expect(writer, "ERR already_locked *");
	say(writer, "@x ACQUIRE one-shared wait=forever");
	/* Within a second, new readers on every host queue behind the writer. */
	for (int i = 1; i < N_DAEMONS; i++)
		await_refusal(clients[i], "one-shared");
	say(reader, "@s ACQUIRE one-shared mode=shared wait=forever");
	released_ms = now_ms();
	for (int i = 0; i < N_DAEMONS; i++) {
		say(clients[i], "@r RELEASE one-shared %s", locks[i]);
		free(locks[i]);
	}
	for (int i = 0; i < N_DAEMONS; i++)
		expect(clients[i], "@r OK");
	if (await_any(now_ms() + HARNESS_WAIT_MS) == 0) {
		hold_alone(writer, "@x OK *", reader);
		hold_alone(reader, "@s OK *", writer);
		return true;
	}
	ck_assert_msg(now_ms() - released_ms >= STORE_TURN_MS, "the writer has had no turn");
	hold_alone(reader, "@s OK *", writer);
	hold_alone(writer, "@x OK *", reader);
	return false;
}

START_TEST(exclusive_waiter_gets_its_turn_among_sharers_on_all_daemons)
{
	enum { ROUNDS_MAX = 3 };

	for (int round = 1; !writer_precedes_later_reader(); round++)
		ck_assert_msg(round < ROUNDS_MAX, "the writer misses every turn");
}
END_TEST

START_TEST(shared_and_exclusive_holders_take_turns_and_never_overlap)
{
	enum { ROUNDS = 6 };
	struct holder holder;
	int n_shared = 0, n_exclusive = 0, slot;

	/* Requests with even tags are shared, and the others are exclusive. */
	for (int i = 0; i < N_DAEMONS; i++) {
		for (int j = 0; j < ROUNDS; j++)
			say(clients[i], "@w%d ACQUIRE one-turns wait=forever%s", j,
			    j % 2 ? "" : " mode=shared");
	}
	for (int left = N_DAEMONS * ROUNDS; left > 0; left--) {
		bool shared;

		ck_assert_int_ge(hear_grant(now_ms() + HARNESS_WAIT_MS, &holder, &slot), 0);
		shared = (clients[holder.daemon]->line[2] - '0') % 2 == 0;
		/* An exclusive holder must be alone. Shared holders release at once. */
		if (!shared) {
			n_exclusive++;
			for (int i = 0; i < N_DAEMONS; i++) {
				say(clients[i], "@i ACQUIRE one-turns mode=shared");
				do
					hear(clients[i]);
				while (is_released(clients[i]->line));
				ck_assert_msg(strstr(clients[i]->line, "@i ERR already_locked") ==
						      clients[i]->line,
					      "%s", clients[i]->line);
			}
		} else {
			n_shared++;
		}
		let_go("one-turns", &holder);
	}
	ck_assert_int_eq(n_shared, n_exclusive);
}
END_TEST

/* ------------------------------------------------------------------ the suite */

static TCase *case_of(const char *name, void (*start)(void))
{
	TCase *tcase = tcase_create(name);

	tcase_set_timeout(tcase, 60);
	tcase_add_unchecked_fixture(tcase, start, stop_servers);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, no_slot_is_idle_during_a_wait_or_granted_twice);
	tcase_add_test(tcase, a_try_is_granted_or_refused_but_never_called_unavailable);
	tcase_add_test(tcase, exclusive_waiter_gets_its_turn_among_sharers_on_all_daemons);
	tcase_add_test(tcase, shared_and_exclusive_holders_take_turns_and_never_overlap);
	return tcase;
}

int main(void)
{
	Suite *suite = suite_create("serve_modes");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	suite_add_tcase(suite, case_of("quorum", start_quorum));
	suite_add_tcase(suite, case_of("replicas", start_replicas));
	suite_add_tcase(suite, case_of("sentinel", start_sentinel));
	suite_add_tcase(suite, case_of("cluster", start_cluster));
	return suite_run(suite);
}
