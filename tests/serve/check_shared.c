/* SPDX-License-Identifier: MIT */
/*
 * Shared locks: a mutex has any number of shared holders on any number of hosts, or one exclusive
 * holder.
 */
#include "config.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

enum { N_SERVERS = 3 };

static const char marker[] = "~shared.....................................";

static struct redis_server servers[N_SERVERS];
static struct daemon *daemons[2];	 /* with the same store, as if on two hosts */
static struct client *client1, *client2; /* clients of the first daemon */
static struct client *remote, *remote2;	 /* clients of the second one */

/* ------------------------------------------------------------------ stores and daemons */

static void setup_daemons(const char *url, int n)
{
	char sections[1024];

	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n"
		 "pool_size = 1\n" /* a spare would add its handshake to the counts */
		 "[mutex a]\nkey = a\n"
		 "[mutex local]\nkey = local\nhandoff = local\n"
		 "[mutex linger]\nkey = linger\nlinger_ms = 60000\n"
		 "[mutex hourly]\nkey = hourly\nhold_seconds = 60\n",
		 url);
	for (int i = 0; i < n; i++)
		daemons[i] = daemon_spawn("", sections);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	if (n > 1) {
		remote = client_connect(daemons[1]);
		remote2 = client_connect(daemons[1]);
	}
}

static void setup_memory(void)
{
	setup_daemons("local:", 1);
}

static void setup_redis(void)
{
	redis_server_start(&servers[0], false, NULL);
	setup_daemons(servers[0].unix_url, 2);
}

static void setup_quorum(void)
{
	char urls[300] = "";

	for (int i = 0; i < N_SERVERS; i++) {
		redis_server_start(&servers[i], false, NULL);
		sprintf(urls + strlen(urls), "%s%s", i ? " " : "", servers[i].unix_url);
	}
	setup_daemons(urls, 2);
}

static void teardown(void)
{
	struct client *clients[] = {client1, client2, remote, remote2};

	for (int i = 0; i < 4; i++) {
		if (clients[i])
			client_close(clients[i]);
	}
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

static char *share(struct client *client, const char *what)
{
	return acquire(client, "%s mode=shared", what);
}

static void release(struct client *client, const char *name, const char *lock)
{
	say(client, "RELEASE %s %s", name, lock);
	expect(client, "OK");
}

/* With a tag, so it need not wait for earlier requests of the client. */
static void release_beside(struct client *client, const char *name, const char *lock)
{
	say(client, "@r RELEASE %s %s", name, lock);
	expect(client, "@r OK");
}

static long long fence_of(const char *line)
{
	const char *at = strstr(line, " fence=");
	long long fence = 0;

	ck_assert_ptr_nonnull(at);
	sscanf(at, " fence=%lld", &fence);
	return fence;
}

/* The token of the last line that was read. The caller frees it. */
static char *granted(const struct client *client)
{
	return strndup(strstr(client->line, "OK ") + 3, 44);
}

static void await_waiters(struct client *client, const char *name, unsigned n)
{
	char wanted[32];

	snprintf(wanted, sizeof(wanted), " waiters=%u", n);
	AWAIT(HARNESS_WAIT_MS, strstr(REPLY_TO(client, "@await INFO %s", name), wanted), nap_ms(2),
	      "%s: %s", name, client->line);
}

/* ------------------------------------------------------------------ for each store */

START_TEST(many_sharers_exclude_an_exclusive_holder)
{
	char *first = share(client1, "a"), *second = share(client2, "a"), *lock;

	ck_assert_str_ne(first, second);
	say(client2, "ACQUIRE a");
	expect(client2, "ERR already_locked *");
	say(client2, "EXISTS a");
	expect(client2, "OK true");
	release(client1, "a", first);
	say(client1, "ACQUIRE a");
	expect(client1, "ERR already_locked *");
	release(client2, "a", second);
	lock = acquire(client1, "a");
	say(client2, "ACQUIRE a mode=shared");
	expect(client2, "ERR already_locked *");
	release(client1, "a", lock);
	free(share(client2, "a"));
	free(first);
	free(second);
	free(lock);
}
END_TEST

START_TEST(shared_and_exclusive_waiters_keep_one_order)
{
	char *lock = acquire(client1, "a"), *first, *second, *alone;

	say(client2, "@s1 ACQUIRE a wait=forever mode=shared");
	say(client2, "@s2 ACQUIRE a wait=forever mode=shared");
	say(client2, "@x ACQUIRE a wait=forever");
	say(client2, "@s3 ACQUIRE a wait=forever mode=shared");
	await_waiters(client1, "a", 4);
	release(client1, "a", lock);
	free(lock);
	/* All readers before the next writer get the lock together. */
	expect(client2, "@s1 OK *");
	first = granted(client2);
	expect(client2, "@s2 OK *");
	second = granted(client2);
	await_waiters(client1, "a", 2);
	/* A new reader must wait behind the writer, so a try is refused. */
	say(client1, "ACQUIRE a mode=shared");
	expect(client1, "ERR already_locked *");
	release_beside(client2, "a", first);
	await_waiters(client1, "a", 2);
	release_beside(client2, "a", second);
	expect(client2, "@x OK *");
	alone = granted(client2);
	await_waiters(client1, "a", 1);
	release_beside(client2, "a", alone);
	expect(client2, "@s3 OK *");
	free(first);
	free(second);
	free(alone);
}
END_TEST

START_TEST(an_exclusive_waiter_that_gives_up_lets_shared_ones_in)
{
	free(share(client1, "a"));
	say(client2, "@x ACQUIRE a wait=forever");
	say(client2, "@s ACQUIRE a wait=forever mode=shared");
	await_waiters(client1, "a", 2);
	say(client2, "CANCEL x");
	expect(client2, "@x ERR cancelled *");
	/* The shared one's turn and the answer to CANCEL come in either order. */
	if (strncmp(hear(client2), "@s OK ", 6) == 0) {
		expect(client2, "OK");
	} else {
		ck_assert_str_eq(client2->line, "OK");
		expect(client2, "@s OK *");
	}
}
END_TEST

START_TEST(a_shared_fence_lies_between_those_of_exclusive_locks)
{
	char *lock = acquire(client1, "a"), *first, *second;
	long long before = fence_of(client1->line), one, two;

	release(client1, "a", lock);
	free(lock);
	first = share(client1, "a");
	one = fence_of(client1->line);
	second = share(client2, "a");
	two = fence_of(client2->line);
	ck_assert_int_gt(one, before);
	ck_assert_int_gt(two, before);
	release(client1, "a", first);
	release(client2, "a", second);
	lock = acquire(client1, "a");
	ck_assert_int_gt(fence_of(client1->line), one);
	ck_assert_int_gt(fence_of(client1->line), two);
	free(first);
	free(second);
	free(lock);
}
END_TEST

START_TEST(info_counts_the_local_sharers)
{
	char *first = share(client1, "a note=one"), *second = share(client2, "a note=two");

	say(client2, "INFO a");
	expect(client2, "OK locked=true holder=here waiters=0 pid=* note=* held=* mode=shared "
			"holders=2");
	say(client2, "INFO a %s", second);
	expect(client2, "OK ttl=* note=two * mode=shared");
	say(client2, "LIST a");
	expect(client2, "ITEM a locked=true holder=here * mode=shared holders=2");
	expect(client2, "OK 1");
	release(client1, "a", first);
	say(client2, "INFO a");
	expect(client2, "OK * note=two * holders=1");
	free(first);
	free(second);
}
END_TEST

START_TEST(each_sharer_has_its_own_lease)
{
	char *brief = share(client1, "a ttl=3000"), *lasting = share(client2, "a ttl=60000"),
	     pattern[200];

	snprintf(pattern, sizeof(pattern), "EVENT EXPIRING a %s *", brief);
	expect(client1, pattern);
	snprintf(pattern, sizeof(pattern), "EVENT LOST a %s expired", brief);
	expect(client1, pattern);
	say(client2, "EXTEND a %s ttl=90000", lasting);
	expect(client2, "OK ttl=8*");
	say(client1, "EXTEND a %s", brief);
	expect(client1, "ERR unlock_fail *");
	say(client1, "ACQUIRE a");
	expect(client1, "ERR already_locked *");
	release(client2, "a", lasting);
	free(acquire(client1, "a"));
	free(brief);
	free(lasting);
}
END_TEST

START_TEST(sharer_can_have_a_longer_lease_than_the_others)
{
	char *brief = share(client1, "a ttl=3000"), *lasting;
	long long ttl = 0;

	lasting = share(client2, "a ttl=60000");
	sscanf(strstr(client2->line, " ttl="), " ttl=%lld", &ttl);
	ck_assert_int_gt(ttl, 50000);
	expect(client1, "EVENT EXPIRING a *");
	expect(client1, "EVENT LOST a * expired");
	say(client1, "ACQUIRE a");
	expect(client1, "ERR already_locked *");
	say(client2, "INFO a %s", lasting);
	expect(client2, "OK ttl=5*");
	free(brief);
	free(lasting);
}
END_TEST

START_TEST(renewed_shared_lock_outlives_its_lease)
{
	char *lock = share(client1, "a ttl=3000 renew=yes");
	const long long over_ms = now_ms() + 3000;

	while (now_ms() < over_ms)
		expect_renewal(client1, "a", lock);
	release(client1, "a", lock);
	free(lock);
}
END_TEST

START_TEST(break_ends_all_shared_locks)
{
	char *first = share(client1, "a"), *second = share(client2, "a");

	say(client2, "@b BREAK a");
	expect(client1, "EVENT LOST a * broken");
	if (strstr(hear(client2), "EVENT LOST")) {
		expect(client2, "@b OK");
	} else {
		ck_assert_str_eq(client2->line, "@b OK");
		expect(client2, "EVENT LOST a * broken");
	}
	free(acquire(client1, "a"));
	free(first);
	free(second);
}
END_TEST

START_TEST(the_end_of_an_owner_ends_its_share_alone)
{
	struct client *gone = client_connect(daemons[0]);
	pid_t pid = fork();

	if (pid == 0) {
		pause();
		_exit(0);
	}
	free(share(gone, "a"));
	say(client1, "ACQUIRE a mode=shared owner=pid:%d", (int)pid);
	expect(client1, "OK *");
	say(client2, "@x ACQUIRE a wait=forever");
	await_waiters(client1, "a", 1);
	client_close(gone);
	say(client1, "PING");
	expect(client1, "OK");
	await_waiters(client1, "a", 1);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	expect(client2, "@x OK *");
}
END_TEST

START_TEST(release_over_another_connection_is_reported_to_the_holder)
{
	char *first = share(client1, "a"), *second = share(client1, "a"), pattern[200];

	release(client2, "a", first);
	snprintf(pattern, sizeof(pattern), "EVENT LOST a %s released", first);
	expect(client1, pattern);
	say(client1, "INFO a %s", second);
	expect(client1, "OK *");
	free(first);
	free(second);
}
END_TEST

START_TEST(a_shared_lock_leaves_no_cooldown)
{
	char *lock = share(client1, "hourly");

	release(client1, "hourly", lock);
	say(client2, "EXISTS hourly");
	expect(client2, "OK false");
	free(lock);
}
END_TEST

START_TEST(lingering_lease_is_released_for_the_other_mode)
{
	char *lock = acquire(client1, "linger");

	release(client1, "linger", lock);
	free(lock);
	lock = acquire(client2, "linger mode=shared wait=10000");
	release(client2, "linger", lock);
	free(lock);
	free(acquire(client1, "linger wait=10000"));
}
END_TEST

START_TEST(local_handoffs_and_shared_locks_alternate)
{
	char *lock = acquire(client1, "local"), *first;

	say(client2, "@s ACQUIRE local mode=shared wait=forever");
	say(client2, "@x ACQUIRE local wait=forever");
	await_waiters(client1, "local", 2);
	release(client1, "local", lock);
	expect(client2, "@s OK *");
	first = granted(client2);
	release_beside(client2, "local", first);
	expect(client2, "@x OK *");
	free(first);
	free(lock);
}
END_TEST

START_TEST(upgrade_keeps_shared_locks)
{
	char *first = share(client1, "a"), *second = share(client2, "a");

	say(client2, "@x ACQUIRE a wait=forever");
	say(client2, "@s ACQUIRE a wait=forever mode=shared");
	await_waiters(client1, "a", 2);
	kill(daemons[0]->pid, SIGUSR2);
	daemon_expect_log(daemons[0], "after a pause of ");
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=here waiters=2 * mode=shared holders=2");
	release(client1, "a", first);
	release(client1, "a", second);
	expect(client2, "EVENT LOST a * released");
	expect(client2, "@x OK *");
	free(second);
	second = granted(client2);
	release(client1, "a", second);
	expect(client2, "EVENT LOST a * released");
	expect(client2, "@s OK *");
	free(first);
	free(second);
}
END_TEST

/* ------------------------------------------------------------------ on a server */

START_TEST(the_key_holds_a_marker_that_is_no_token)
{
	char *first = share(client1, "a"), *second = share(remote, "a");

	ck_assert_uint_eq(strlen(marker), 44);
	ck_assert_str_eq(redis_server_ask(&servers[0], "GET a"), marker);
	ck_assert_int_gt(redis_server_ask_integer(&servers[0], "PTTL a"), 0);
	/* Programs that know only exclusive locks stay excluded. */
	ck_assert_str_eq(redis_server_ask(&servers[0], "SET a mine NX PX 1000"), "(nil)");
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS {a}:shared"), "1");
	release(client1, "a", first);
	ck_assert_str_eq(redis_server_ask(&servers[0], "GET a"), marker);
	/* The last one to leave deletes it all. */
	release(remote, "a", second);
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS a {a}:shared {a}:wish"), "0");
	free(first);
	free(second);
}
END_TEST

START_TEST(foreign_exclusive_holder_keeps_sharers_out)
{
	ck_assert_str_eq(redis_server_ask(&servers[0], "SET a theirs NX PX 60000"), "OK");
	say(client1, "ACQUIRE a mode=shared");
	expect(client1, "ERR already_locked *");
	say(client1, "@s ACQUIRE a mode=shared wait=forever");
	redis_server_ask(&servers[0], "DEL a");
	expect(client1, "@s OK *");
}
END_TEST

START_TEST(hosts_share_and_exclude_each_other)
{
	char *here = share(client1, "a"), *there = share(remote, "a");

	say(remote, "INFO a");
	expect(remote, "OK locked=true holder=here * mode=shared holders=1");
	say(remote2, "ACQUIRE a");
	expect(remote2, "ERR already_locked *");
	say(remote2, "@x ACQUIRE a wait=forever");
	/* A shared token is proof to its own daemon only. */
	say(remote, "RELEASE a %s", here);
	expect(remote, "ERR unlock_fail *");
	release(remote, "a", there);
	say(remote, "INFO a");
	expect(remote, "OK locked=true holder=elsewhere * mode=shared");
	release(client1, "a", here);
	expect(remote2, "@x OK *");
	free(here);
	free(there);
}
END_TEST

/* How many scripts the server was asked to run. */
static long long n_scripts(void)
{
	const char *info = redis_server_ask(&servers[0], "INFO commandstats");
	const char *at = strstr(info, "cmdstat_evalsha:calls=");
	long long calls = 0;

	if (at)
		sscanf(at, "cmdstat_evalsha:calls=%lld", &calls);
	return calls;
}

START_TEST(a_further_local_client_costs_no_command)
{
	char *first = share(client1, "a ttl=60000"), *locks[20];
	long long before = n_scripts();

	for (int i = 0; i < 20; i++)
		locks[i] = share(client2, "a ttl=30000");
	for (int i = 0; i < 20; i++) {
		release(client2, "a", locks[i]);
		free(locks[i]);
	}
	ck_assert_int_le(n_scripts() - before, 1); /* perhaps a comparison of the membership */
	release(client1, "a", first);
	free(first);
}
END_TEST

/* New shared holders stay out within a second while an exclusive one waits on another host. */
START_TEST(an_exclusive_waiter_elsewhere_gets_its_turn)
{
	struct client *clients[] = {client1, client2};
	char *lock = share(client1, "a"), *next;
	const long long from_ms = now_ms();
	bool is_kept_out = false;

	say(remote, "@x ACQUIRE a wait=forever");
	/* The readers overlap, so the lock is never free. */
	for (int i = 1; !is_kept_out; i++) {
		ck_assert_msg(now_ms() < from_ms + 8000, "it is shared for ever");
		say(clients[i % 2], "ACQUIRE a wait=50 mode=shared");
		is_kept_out = strncmp(hear(clients[i % 2]), "OK ", 3) != 0;
		next = is_kept_out ? NULL : granted(clients[i % 2]);
		release(clients[(i + 1) % 2], "a", lock);
		free(lock);
		lock = next;
	}
	expect(remote, "@x OK *");
}
END_TEST

START_TEST(sharers_elsewhere_get_their_turn_too)
{
	char *lock = acquire(client1, "a");

	say(remote, "@s ACQUIRE a wait=forever mode=shared");
	for (int i = 0; i < 1000; i++) {
		struct client *holder = i % 2 ? client2 : client1,
			      *next = i % 2 ? client1 : client2;

		say(next, "@x ACQUIRE a wait=2000");
		say(next, "@p PING");
		expect(next, "@p OK");
		say(holder, "RELEASE a %s", lock);
		expect(holder, "OK");
		free(lock);
		lock = NULL;
		if (strncmp(hear(next), "@x OK ", 6) != 0)
			break;
		lock = granted(next);
		ck_assert_msg(i < 999, "the shared one never gets it");
	}
	expect(remote, "@s OK *");
	free(lock);
}
END_TEST

START_TEST(loss_of_the_membership_is_reported_to_all_sharers)
{
	char *first = share(client1, "a ttl=3000"), *second = share(client2, "a ttl=3000");

	redis_server_ask(&servers[0], "DEL a");
	expect(client1, "EVENT LOST a * replaced");
	expect(client2, "EVENT LOST a * replaced");
	free(first);
	free(second);
}
END_TEST

/* After the marker is deleted, its former members no longer count. */
START_TEST(join_that_finds_no_key_starts_a_new_membership)
{
	char *lock = share(client1, "a ttl=60000"), *other;

	redis_server_ask(&servers[0], "DEL a");
	other = share(remote, "a");
	ck_assert_str_eq(redis_server_ask(&servers[0], "GET a"), marker);
	release(remote, "a", other);
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS a {a}:shared"), "0");
	free(lock);
	free(other);
}
END_TEST

START_TEST(dead_member_is_gone_when_its_own_lease_ends)
{
	char *lock;

	/* Its daemon is not started again. */
	free(share(client1, "a ttl=1000"));
	lock = share(remote, "a ttl=3000 renew=yes");
	daemon_kill(daemons[0]);
	client_close(client1);
	client_close(client2);
	client1 = client2 = NULL;
	release(remote, "a", lock);
	free(acquire(remote2, "a wait=10000"));
	daemon_start(daemons[0]);
	free(lock);
}
END_TEST

START_TEST(start_after_a_crash_removes_the_old_shared_locks)
{
	client_close(client1);
	client1 = client_connect_mortal(daemons[0]);
	free(share(client1, "a"));
	free(share(client1, "local"));
	daemon_kill(daemons[0]);
	client_close(client1);
	client_close(client2);
	daemon_start(daemons[0]);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	free(acquire(remote, "a wait=10000"));
	free(acquire(remote, "local wait=10000"));
}
END_TEST

START_TEST(shared_locks_of_processes_outlive_a_crash)
{
	pid_t pids[] = {fork(), 0};

	if (pids[0] > 0)
		pids[1] = fork();
	if (pids[0] == 0 || pids[1] == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		for (;;)
			pause();
	}
	client_close(client1);
	client1 = client_connect_mortal(daemons[0]);
	free(share(client1, "a"));
	for (int i = 0; i < 2; i++)
		free(acquire(client1, "a mode=shared owner=pid:%d", (int)pids[i]));
	for (int i = 0; i < 2; i++) { /* and the start after it another one */
		daemon_kill(daemons[0]);
		if (i == 0)
			client_die(client1);
		daemon_start(daemons[0]);
	}
	client_close(client1);
	client_close(client2);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=here * mode=shared holders=2");
	for (int i = 0; i < 2; i++) {
		say(remote, "ACQUIRE a");
		expect(remote, "ERR already_locked *");
		kill(pids[i], SIGKILL);
		ck_assert_int_eq(waitpid(pids[i], NULL, 0), pids[i]);
	}
	free(acquire(remote, "a wait=10000"));
}
END_TEST

/* ------------------------------------------------------------------ over a quorum */

START_TEST(quorums_share_and_exclude)
{
	char *here = share(client1, "a"), *there = share(remote, "a");

	say(remote2, "ACQUIRE a");
	expect(remote2, "ERR already_locked *");
	redis_server_kill(&servers[2]);
	say(remote2, "@x ACQUIRE a wait=forever");
	release(client1, "a", here);
	release(remote, "a", there);
	expect(remote2, "@x OK *");
	say(client1, "ACQUIRE a mode=shared");
	expect(client1, "ERR already_locked *");
	free(here);
	free(there);
}
END_TEST

/* ------------------------------------------------------------------ the suite */

static void add_tests_of_all_stores(TCase *tcase)
{
	tcase_add_test(tcase, many_sharers_exclude_an_exclusive_holder);
	tcase_add_test(tcase, shared_and_exclusive_waiters_keep_one_order);
	tcase_add_test(tcase, an_exclusive_waiter_that_gives_up_lets_shared_ones_in);
	tcase_add_test(tcase, a_shared_fence_lies_between_those_of_exclusive_locks);
	tcase_add_test(tcase, info_counts_the_local_sharers);
	tcase_add_test(tcase, each_sharer_has_its_own_lease);
	tcase_add_test(tcase, sharer_can_have_a_longer_lease_than_the_others);
	tcase_add_test(tcase, break_ends_all_shared_locks);
	tcase_add_test(tcase, the_end_of_an_owner_ends_its_share_alone);
	tcase_add_test(tcase, release_over_another_connection_is_reported_to_the_holder);
	tcase_add_test(tcase, a_shared_lock_leaves_no_cooldown);
	tcase_add_test(tcase, lingering_lease_is_released_for_the_other_mode);
	tcase_add_test(tcase, local_handoffs_and_shared_locks_alternate);
	tcase_add_test(tcase, upgrade_keeps_shared_locks);
}

static Suite *shared_suite(void)
{
	Suite *suite = suite_create("serve/shared");
	TCase *memory = tcase_create("memory"), *redis, *quorum;

	tcase_add_checked_fixture(memory, setup_memory, teardown);
	add_tests_of_all_stores(memory);
	suite_add_tcase(suite, memory);
	if (!redis_server_installed())
		return suite;
	redis = tcase_create("redis");
	tcase_add_checked_fixture(redis, setup_redis, teardown);
	add_tests_of_all_stores(redis);
	tcase_add_test(redis, renewed_shared_lock_outlives_its_lease);
	tcase_add_test(redis, the_key_holds_a_marker_that_is_no_token);
	tcase_add_test(redis, foreign_exclusive_holder_keeps_sharers_out);
	tcase_add_test(redis, hosts_share_and_exclude_each_other);
	tcase_add_test(redis, a_further_local_client_costs_no_command);
	tcase_add_test(redis, an_exclusive_waiter_elsewhere_gets_its_turn);
	tcase_add_test(redis, sharers_elsewhere_get_their_turn_too);
	tcase_add_test(redis, loss_of_the_membership_is_reported_to_all_sharers);
	tcase_add_test(redis, join_that_finds_no_key_starts_a_new_membership);
	tcase_add_test(redis, dead_member_is_gone_when_its_own_lease_ends);
	tcase_add_test(redis, start_after_a_crash_removes_the_old_shared_locks);
	tcase_add_test(redis, shared_locks_of_processes_outlive_a_crash);
	suite_add_tcase(suite, redis);
	quorum = tcase_create("quorum");
	tcase_add_checked_fixture(quorum, setup_quorum, teardown);
	tcase_add_test(quorum, quorums_share_and_exclude);
	suite_add_tcase(suite, quorum);
	return suite;
}

int main(void)
{
	return suite_run(shared_suite());
}
