/* SPDX-License-Identifier: MIT */
/* Mutexes with slots: they have as many holders as slots, on all hosts together. */
#include "config.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

enum { N_SLOTS = 3, N_SERVERS = 3 };

static struct redis_server servers[N_SERVERS];
static struct daemon *daemons[2];	 /* with the same store, as if on two hosts */
static struct client *client1, *client2; /* clients of the first daemon */
static struct client *remote;		 /* a client of the second one */
static char store_url[300];

/* ------------------------------------------------------------------ stores and daemons */

static void set_sections(char *sections, size_t size, unsigned n_slots)
{
	snprintf(sections, size,
		 "[defaults]\nurl = %s\nslots = %u\n"
		 "pool_size = 1\n" /* a spare would add its handshake to the counts */
		 "[mutex s]\nkey = s\n"
		 "[mutex told]\nkey = told\nannounce = yes\n"
		 "[mutex local]\nkey = local\nhandoff = local\n"
		 "[mutex one]\nkey = one\nslots = 1\n"
		 "[mutex linger]\nkey = linger\nlinger_ms = 1000\n"
		 "[mutex family-*]\nkey = {slotted}:{name}\n",
		 store_url, n_slots);
}

static void setup_daemons(int n)
{
	char sections[1024];

	set_sections(sections, sizeof(sections), N_SLOTS);
	for (int i = 0; i < n; i++)
		daemons[i] = daemon_spawn("", sections);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	if (n > 1)
		remote = client_connect(daemons[1]);
}

static void setup_memory(void)
{
	strcpy(store_url, "local:");
	setup_daemons(1);
}

static void setup_redis(void)
{
	redis_server_start(&servers[0], false, NULL);
	strcpy(store_url, servers[0].unix_url);
	setup_daemons(2);
}

static void setup_quorum(void)
{
	for (int i = 0; i < N_SERVERS; i++) {
		redis_server_start(&servers[i], false, NULL);
		sprintf(store_url + strlen(store_url), "%s%s", i ? " " : "", servers[i].unix_url);
	}
	setup_daemons(2);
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

/* The value of an option in a reply; -1: it is not there. */
static long long option_of(const char *line, const char *option)
{
	char text[32];
	const char *at;
	long long value = -1;

	snprintf(text, sizeof(text), " %s=", option);
	at = strstr(line, text);
	if (at)
		sscanf(at + strlen(text), "%lld", &value);
	return value;
}

/* Acquires a slot. Return: the token, to be freed. *slot is set to the slot's number. */
static char *take(struct client *client, const char *what, int *slot)
{
	char *lock = acquire(client, "%s", what);

	*slot = (int)option_of(client->line, "slot");
	return lock;
}

/* Acquires a slot, which has to have this number. */
static char *take_slot(struct client *client, const char *what, int expected)
{
	int slot;
	char *lock = take(client, what, &slot);

	ck_assert_int_eq(slot, expected);
	return lock;
}

static void release(struct client *client, const char *name, const char *lock)
{
	say(client, "RELEASE %s %s", name, lock);
	expect(client, "OK");
}

/* Acquires all slots. They are granted in the order 1 to N. */
static void take_all(struct client *client, const char *name, char *locks[N_SLOTS])
{
	for (int i = 0; i < N_SLOTS; i++)
		locks[i] = take_slot(client, name, i + 1);
}

static void free_all(char *locks[N_SLOTS])
{
	for (int i = 0; i < N_SLOTS; i++)
		free(locks[i]);
}

static void await_free_slot(struct client *client, const char *name)
{
	AWAIT(HARNESS_WAIT_MS, strcmp(REPLY_TO(client, "EXISTS %s", name), "OK false") == 0,
	      nap_ms(2), "no slot of %s becomes free", name);
}

/* ------------------------------------------------------------------ for each store */

START_TEST(each_slot_admits_one_holder_at_a_time)
{
	char *locks[N_SLOTS];

	say(client2, "EXISTS s");
	expect(client2, "OK false");
	take_all(client1, "s", locks);
	say(client2, "EXISTS s");
	expect(client2, "OK true");
	say(client2, "ACQUIRE s");
	expect(client2, "ERR already_locked *");
	say(client2, "ACQUIRE s wait=30");
	expect(client2, "ERR already_locked *");
	/* A mutex without slots reports no slot number. */
	free(acquire(client2, "one"));
	ck_assert_int_eq(option_of(client2->line, "slot"), -1);
	free_all(locks);
}
END_TEST

START_TEST(the_lowest_free_slot_is_taken)
{
	char *locks[N_SLOTS], *again;

	take_all(client1, "s", locks);
	release(client1, "s", locks[2]);
	release(client1, "s", locks[1]);
	again = take_slot(client2, "s", 2);
	release(client2, "s", again);
	free(again);
	release(client1, "s", locks[0]);
	free(take_slot(client2, "s", 1));
	free(take_slot(client2, "s", 2));
	free(take_slot(client2, "s", 3));
	free_all(locks);
}
END_TEST

/* Each waiter gets the slot that became free when its turn had come. */
START_TEST(waiters_are_served_in_their_order_whichever_slot_is_free)
{
	char *locks[N_SLOTS];

	take_all(client1, "s", locks);
	say(client2, "@1 ACQUIRE s wait=forever");
	say(client2, "@2 ACQUIRE s wait=forever");
	say(client2, "@3 ACQUIRE s wait=forever");
	say(client2, "@4 PING");
	expect(client2, "@4 OK");
	release(client1, "s", locks[1]);
	expect(client2, "@1 OK * slot=2");
	release(client1, "s", locks[2]);
	expect(client2, "@2 OK * slot=3");
	release(client1, "s", locks[0]);
	expect(client2, "@3 OK * slot=1");
	free_all(locks);
}
END_TEST

START_TEST(fences_grow_over_all_slots)
{
	long long last = 0;

	for (int round = 0; round < 3; round++) {
		char *locks[N_SLOTS];

		for (int i = 0; i < N_SLOTS; i++) {
			locks[i] = acquire(client1, "s");
			ck_assert_int_gt(option_of(client1->line, "fence"), last);
			last = option_of(client1->line, "fence");
		}
		for (int i = 0; i < N_SLOTS; i++)
			release(client1, "s", locks[i]);
		free_all(locks);
	}
}
END_TEST

START_TEST(each_slot_is_a_lock_of_its_own)
{
	char *brief = acquire(client1, "s ttl=3000"), *lasting = acquire(client1, "s ttl=60000");
	char pattern[200];

	say(client2, "INFO s %s", lasting);
	expect(client2, "OK ttl=5* owner=connection slot=2");
	snprintf(pattern, sizeof(pattern), "EVENT EXPIRING s %s *", brief);
	expect(client1, pattern);
	snprintf(pattern, sizeof(pattern), "EVENT LOST s %s expired", brief);
	expect(client1, pattern);
	say(client1, "EXTEND s %s ttl=90000", lasting);
	expect(client1, "OK ttl=8*");
	release(client2, "s", lasting);
	snprintf(pattern, sizeof(pattern), "EVENT LOST s %s released", lasting);
	expect(client1, pattern);
	free(brief);
	free(lasting);
}
END_TEST

START_TEST(info_and_list_show_each_slot_that_is_taken)
{
	char *locks[N_SLOTS];

	say(client2, "INFO s");
	expect(client2, "OK locked=false holder=none waiters=0 slots=3 taken=0");
	take_all(client1, "s note=me", locks);
	release(client1, "s", locks[1]);
	say(client2, "@i INFO s");
	expect(client2, "@i ITEM s slot=1 locked=true holder=here pid=* note=me held=* ttl=* "
			"fence=* owner=connection");
	expect(client2, "@i ITEM s slot=3 locked=true holder=here pid=*");
	expect(client2, "@i OK locked=false holder=here waiters=0 slots=3 taken=2");
	say(client2, "LIST s");
	expect(client2, "ITEM s locked=false holder=here waiters=0 slots=3 taken=2");
	expect(client2, "ITEM s slot=1 *");
	expect(client2, "ITEM s slot=3 *");
	expect(client2, "OK 1");
	free(acquire(client1, "s"));
	say(client2, "INFO s");
	expect(client2, "ITEM s slot=1 *");
	expect(client2, "ITEM s slot=2 *");
	expect(client2, "ITEM s slot=3 *");
	expect(client2, "OK locked=true holder=here waiters=0 slots=3 taken=3");
	free_all(locks);
}
END_TEST

START_TEST(break_ends_one_slot_or_all)
{
	char *locks[N_SLOTS], pattern[200];

	take_all(client1, "s", locks);
	say(client2, "BREAK s slot=2");
	expect(client2, "OK");
	snprintf(pattern, sizeof(pattern), "EVENT LOST s %s broken", locks[1]);
	expect(client1, pattern);
	say(client2, "BREAK s slot=2");
	expect(client2, "ERR unlock_fail *");
	say(client2, "INFO s");
	expect(client2, "ITEM s slot=1 *");
	expect(client2, "ITEM s slot=3 *");
	expect(client2, "OK * taken=2");
	say(client2, "BREAK s");
	expect(client2, "OK");
	expect(client1, "EVENT LOST s * broken");
	expect(client1, "EVENT LOST s * broken");
	say(client2, "BREAK s");
	expect(client2, "ERR unlock_fail *");
	free_all(locks);
}
END_TEST

START_TEST(slots_of_a_connection_that_ends_are_free_at_once)
{
	struct client *gone = client_connect(daemons[0]);

	for (int i = 0; i < N_SLOTS; i++)
		free(acquire(gone, "s"));
	say(client2, "@1 ACQUIRE s wait=forever");
	say(client2, "@2 ACQUIRE s wait=forever");
	say(client2, "@3 PING");
	expect(client2, "@3 OK");
	client_close(gone);
	expect(client2, "@1 OK *");
	expect(client2, "@2 OK *");
	await_free_slot(client1, "s");
}
END_TEST

/* A lock that is passed on inside the daemon's lease stays in its slot. */
START_TEST(local_handoff_keeps_the_slot)
{
	char *locks[N_SLOTS];
	long long fence;

	for (int i = 0; i < N_SLOTS; i++)
		locks[i] = take_slot(client1, "local", i + 1);
	say(client1, "INFO local %s", locks[1]);
	fence = option_of(hear(client1), "fence");
	say(client2, "@1 ACQUIRE local wait=forever");
	say(client2, "@2 PING");
	expect(client2, "@2 OK");
	release(client1, "local", locks[1]);
	expect(client2, "@1 OK * slot=2");
	ck_assert_int_gt(option_of(client2->line, "fence"), fence);
	free_all(locks);
}
END_TEST

START_TEST(one_slot_cools_down_while_others_are_free)
{
	char *lock = acquire(client1, "s hold=60000");

	say(client1, "RELEASE s %s", lock);
	expect(client1, "OK");
	say(client2, "INFO s");
	expect(client2, "ITEM s slot=1 locked=true holder=none resting=*");
	expect(client2, "OK locked=false holder=none waiters=0 slots=3 taken=1");
	free(take_slot(client2, "s", 2));
	free(take_slot(client2, "s", 3));
	say(client2, "ACQUIRE s");
	expect(client2, "ERR already_locked *");
	free(lock);
}
END_TEST

START_TEST(reload_can_add_slots)
{
	char *locks[N_SLOTS], sections[1024];

	take_all(client1, "s", locks);
	say(client2, "@1 ACQUIRE s wait=forever");
	set_sections(sections, sizeof(sections), N_SLOTS + 1);
	daemon_reload(daemons[0], "", sections, "reloaded");
	expect(client2, "@1 OK * slot=4");
	free_all(locks);
}
END_TEST

START_TEST(slots_at_a_new_key_wait_until_the_key_changes)
{
	char sections[1024];

	say(client1, "ACQUIRE one");
	expect(client1, "OK *");
	snprintf(sections, sizeof(sections), "[mutex one]\nurl = %s\nkey = another\nslots = 2\n",
		 store_url);
	daemon_reload(daemons[0], "", sections, "reloaded");
	say(client2, "INFO one");
	expect(client2, "OK locked=true holder=here waiters=0 pid=* owner=connection");
	client_close(client1);
	client1 = client_connect(daemons[0]);
	free(take_slot(client1, "one", 1));
	say(client2, "INFO one");
	expect(client2, "ITEM one slot=1 locked=true holder=here *");
	expect(client2, "OK locked=false holder=here waiters=0 slots=2 taken=1");
}
END_TEST

START_TEST(lowered_slot_count_admits_nobody_until_enough_holders_leave)
{
	char *locks[N_SLOTS], sections[1024];

	take_all(client1, "s", locks);
	say(client2, "@1 ACQUIRE s wait=forever");
	set_sections(sections, sizeof(sections), N_SLOTS - 1);
	daemon_reload(daemons[0], "", sections, "reloaded");
	release(client1, "s", locks[0]); /* 2 and 3 are taken: as many as there may be */
	say(client1, "ACQUIRE s wait=100");
	expect(client1, "ERR already_locked *");
	release(client1, "s", locks[2]);
	expect(client2, "@1 OK * slot=1");
	/* The slot above the new limit is no longer granted. */
	release(client1, "s", locks[1]);
	free(take_slot(client1, "s", 2));
	say(client1, "ACQUIRE s");
	expect(client1, "ERR already_locked *");
	free_all(locks);
}
END_TEST

START_TEST(mutex_whose_slots_were_removed_reports_none)
{
	char *locks[N_SLOTS], sections[1024];

	take_all(client1, "s", locks);
	set_sections(sections, sizeof(sections), 1);
	daemon_reload(daemons[0], "", sections, "reloaded");
	say(client1, "INFO s");
	for (int i = 0; i < N_SLOTS; i++)
		expect(client1, "ITEM s slot=*");
	expect(client1, "OK locked=true holder=here waiters=0 slots=1 taken=3");
	for (int i = 0; i < N_SLOTS; i++)
		release(client1, "s", locks[i]);
	say(client1, "ACQUIRE s ttl=60000");
	ck_assert_int_eq(option_of(expect(client1, "OK *"), "slot"), -1);
	say(client1, "INFO s");
	ck_assert_int_eq(option_of(expect(client1, "OK * pid=* held=*"), "slots"), -1);
	say(client1, "LIST s");
	ck_assert_int_eq(option_of(expect(client1, "ITEM s * pid=* held=*"), "slots"), -1);
	expect(client1, "OK 1");
	free_all(locks);
}
END_TEST

START_TEST(an_upgrade_keeps_all_slots)
{
	char *locks[N_SLOTS];

	take_all(client1, "s", locks);
	say(client2, "@1 ACQUIRE s wait=forever");
	say(client2, "@2 PING"); /* so that it waits before the upgrade */
	expect(client2, "@2 OK");
	kill(daemons[0]->pid, SIGUSR2);
	daemon_expect_log(daemons[0], "after a pause of ");
	say(client1, "INFO s");
	for (int i = 1; i <= N_SLOTS; i++) {
		char pattern[64];

		snprintf(pattern, sizeof(pattern), "ITEM s slot=%d * holder=here *", i);
		expect(client1, pattern);
	}
	expect(client1, "OK locked=true holder=here waiters=1 slots=3 taken=3");
	release(client1, "s", locks[2]);
	expect(client2, "@1 OK * slot=3");
	release(client1, "s", locks[0]);
	release(client1, "s", locks[1]);
	free_all(locks);
}
END_TEST

/* ------------------------------------------------------------------ on a server */

START_TEST(each_slot_after_the_first_has_its_own_key)
{
	char *locks[N_SLOTS];

	take_all(client1, "s", locks);
	ck_assert_str_eq(redis_server_ask(&servers[0], "GET s"), locks[0]);
	ck_assert_str_eq(redis_server_ask(&servers[0], "GET {s}:slot:2"), locks[1]);
	ck_assert_str_eq(redis_server_ask(&servers[0], "GET {s}:slot:3"), locks[2]);
	ck_assert_str_eq(redis_server_ask(&servers[0], "KEYS *fence"), "{s}:fence");
	free_all(locks);
	free(take_slot(client1, "family-x", 1));
	free(take_slot(client1, "family-x", 2));
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS {slotted}:family-x:slot:2"), "1");
}
END_TEST

START_TEST(each_slot_is_announced)
{
	char *first = take_slot(client1, "told note=one", 1);
	char *second = take_slot(client1, "told note=two", 2);

	ck_assert_ptr_nonnull(
		strstr(redis_server_ask(&servers[0], "GET {told}:holder"), "note=one"));
	ck_assert_ptr_nonnull(
		strstr(redis_server_ask(&servers[0], "GET {told}:holder:2"), "note=two"));
	say(remote, "INFO told");
	expect(remote, "ITEM told slot=1 locked=true holder=elsewhere host=* note=one held=* "
		       "ttl=*");
	expect(remote, "ITEM told slot=2 locked=true holder=elsewhere host=* note=two held=* "
		       "ttl=*");
	expect(remote, "OK locked=false holder=elsewhere waiters=0 slots=3 taken=2");
	release(client1, "told", second);
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS {told}:holder:2"), "0");
	free(first);
	free(second);
}
END_TEST

START_TEST(slot_count_applies_to_all_hosts_together)
{
	char *here, *there;
	int slot;

	here = take(client1, "s", &slot);
	there = take(remote, "s", &slot);
	free(take(client1, "s", &slot));
	say(remote, "ACQUIRE s");
	expect(remote, "ERR already_locked *");
	say(remote, "@1 ACQUIRE s wait=forever");
	say(remote, "@2 INFO s");
	expect(remote, "@2 ITEM *");
	expect(remote, "@2 ITEM *");
	expect(remote, "@2 ITEM *");
	expect(remote, "@2 OK locked=true holder=here waiters=1 slots=3 taken=3 place=1");
	release(client1, "s", here);
	expect(remote, "@1 OK *");
	/* The token is the proof, on any daemon. */
	release(client1, "s", there);
	free(here);
	free(there);
}
END_TEST

/* How often the server was asked to run a script; what that calls is counted apart. */
static long long n_commands(void)
{
	static const char *const commands[] = {"evalsha", "eval"};
	long long n = 0;

	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		const char *info = redis_server_ask(&servers[0], "INFO commandstats");
		char name[64];
		const char *at;
		long long calls;

		snprintf(name, sizeof(name), "cmdstat_%s:calls=", commands[i]);
		at = strstr(info, name);
		if (at && sscanf(at + strlen(name), "%lld", &calls) == 1)
			n += calls;
	}
	return n;
}

static bool is_free(struct client *client, const char *name)
{
	const char *line;

	say(client, "INFO %s", name);
	do
		line = hear(client);
	while (strncmp(line, "ITEM ", 5) == 0);
	return strstr(line, "OK locked=false holder=none waiters=0 slots=3 taken=0 url=") == line;
}

START_TEST(slots_that_linger_are_free_on_every_host)
{
	const long long end_ms = now_ms() + 10000;
	char *locks[N_SLOTS];

	take_all(client1, "linger", locks);
	AWAIT_BY(end_ms,
		 strcmp(redis_server_ask(&servers[0], "PUBSUB NUMSUB {linger}:free"),
			"{linger}:free 0") != 0,
		 nap_ms(1), "nobody listens");
	say(client1, "PING");
	expect(client1, "OK");
	release(client1, "linger", locks[1]);
	say(client1, "INFO linger");
	expect(client1, "ITEM linger slot=1 *");
	expect(client1, "ITEM linger slot=3 *");
	expect(client1, "OK locked=false holder=here waiters=0 slots=3 taken=2");
	release(client1, "linger", locks[0]);
	release(client1, "linger", locks[2]);
	say(client1, "EXISTS linger");
	expect(client1, "OK false");
	/* A lingering daemon gives the slot up soon, or later if it is busy. */
	AWAIT_BY(end_ms, is_free(remote, "linger"), nap_ms(0), "timed out");
	free_all(locks);
}
END_TEST

START_TEST(a_monitor_learns_when_a_slot_has_no_known_start)
{
	char command[256], line[256] = "";
	FILE *said;

	free(take_slot(client1, "s", 1));
	free(take_slot(remote, "s", 2));
	snprintf(command, sizeof(command), "client/redmutex -s %s check s --max-held 1h",
		 daemons[1]->socket_path);
	said = popen(command, "r");
	ck_assert_ptr_nonnull(said);
	ck_assert_ptr_nonnull(fgets(line, sizeof(line), said));
	ck_assert_int_eq(pclose(said), 0);
	ck_assert_msg(strncmp(line, "OK: s: ", 7) == 0 && strstr(line, "; hold time unknown"), "%s",
		      line);
}
END_TEST

/* Its keys are those of before: what stands at the first may be no slot, nor a rest. */
START_TEST(other_hosts_see_the_holders_of_former_slots)
{
	char sections[1024];

	set_sections(sections, sizeof(sections), 1);
	for (int i = 0; i < 2; i++)
		daemon_reload(daemons[i], "", sections, "reloaded");
	say(client1, "ACQUIRE told mode=shared");
	expect(client1, "OK *");
	say(remote, "INFO told");
	expect(remote, "OK locked=true holder=elsewhere waiters=0 host=* held=* ttl=*");
	say(remote, "ACQUIRE told");
	expect(remote, "ERR already_locked the lock is already held");
	client_close(client1);
	client1 = client_connect(daemons[0]);
	say(client1, "ACQUIRE told wait=forever note=mine");
	expect(client1, "OK *");
	say(remote, "INFO told");
	expect(remote, "OK locked=true holder=elsewhere waiters=0 host=* note=mine held=* ttl=*");
}
END_TEST

START_TEST(info_does_not_name_a_holder_whose_slot_was_released_elsewhere)
{
	char *lock = take_slot(client1, "s", 1);

	test_clock_stop();
	release(remote, "s", lock);
	say(client2, "INFO s");
	expect(client2, "OK locked=false holder=none waiters=0 slots=3 taken=0");
	/* The holder is told without waiting for the next comparison. */
	expect(client1, "EVENT LOST s * replaced");
	free(lock);
}
END_TEST

START_TEST(a_slot_released_through_another_daemon_is_noticed_at_once)
{
	char *locks[N_SLOTS], pattern[100];

	take_all(client1, "s", locks);
	say(client2, "ACQUIRE s wait=forever"); /* so the daemon listens to what happens to it */
	say(client1, "PING");
	expect(client1, "OK");
	while (strcmp(redis_server_ask(&servers[0], "PUBSUB NUMSUB {s}:free"), "{s}:free 0") == 0)
		usleep(1000);
	test_clock_stop();
	release(remote, "s", locks[1]);
	snprintf(pattern, sizeof(pattern), "EVENT LOST s %s replaced", locks[1]);
	/* The regular check of the lock would come only after 10 s. */
	test_clock_advance_for(daemons[0], client1, 2000);
	expect(client1, pattern);
	test_clock_resume();
	expect(client2, "OK * slot=2");
	free_all(locks);
}
END_TEST

START_TEST(try_is_one_command_for_any_number_of_slots)
{
	char *locks[N_SLOTS];
	long long before;

	take_all(client1, "s", locks);
	say(remote, "ACQUIRE s"); /* the first one also tests whether Pub/Sub is allowed */
	expect(remote, "ERR already_locked *");
	before = n_commands();
	say(remote, "ACQUIRE s");
	expect(remote, "ERR already_locked *");
	ck_assert_int_eq(n_commands() - before, 1);
	free_all(locks);
}
END_TEST

START_TEST(the_start_after_a_crash_frees_the_slots_of_dead_clients)
{
	pid_t pid = getpid();
	char *kept;

	client_close(client1);
	client1 = client_connect_mortal(daemons[0]);
	free(take_slot(client1, "s", 1));
	kept = acquire(client1, "s owner=pid:%d", (int)pid);
	free(take_slot(client1, "s", 3));
	daemon_kill(daemons[0]);
	client_close(client1);
	client_close(client2);
	daemon_start(daemons[0]);
	client1 = client_connect(daemons[0]);
	client2 = client_connect(daemons[0]);
	free(acquire(remote, "s wait=10000"));
	free(acquire(remote, "s wait=10000"));
	say(remote, "ACQUIRE s");
	expect(remote, "ERR already_locked *");
	say(client1, "INFO s %s", kept);
	expect(client1, "OK * slot=2");
	release(client1, "s", kept);
	free(kept);
}
END_TEST

/* ------------------------------------------------------------------ over a quorum */

START_TEST(a_majority_grants_as_many_as_there_are_slots)
{
	char *locks[N_SLOTS];
	unsigned seen = 0;
	int slot;

	for (int i = 0; i < N_SLOTS; i++) {
		struct client *client = i % 2 ? remote : client1;

		locks[i] = acquire(client, "s wait=10000");
		slot = (int)option_of(client->line, "slot");
		ck_assert_int_ge(slot, 1);
		ck_assert_int_le(slot, N_SLOTS);
		ck_assert(!(seen & 1u << slot));
		seen |= 1u << slot;
	}
	say(remote, "ACQUIRE s");
	expect(remote, "ERR already_locked *");
	say(remote, "@1 ACQUIRE s wait=forever");
	release(client1, "s", locks[0]);
	expect(remote, "@1 OK *");
	free_all(locks);
}
END_TEST

/* ------------------------------------------------------------------ the suite */

static void add_tests_of_all_stores(TCase *tcase)
{
	tcase_add_test(tcase, each_slot_admits_one_holder_at_a_time);
	tcase_add_test(tcase, the_lowest_free_slot_is_taken);
	tcase_add_test(tcase, waiters_are_served_in_their_order_whichever_slot_is_free);
	tcase_add_test(tcase, fences_grow_over_all_slots);
	tcase_add_test(tcase, each_slot_is_a_lock_of_its_own);
	tcase_add_test(tcase, info_and_list_show_each_slot_that_is_taken);
	tcase_add_test(tcase, break_ends_one_slot_or_all);
	tcase_add_test(tcase, slots_of_a_connection_that_ends_are_free_at_once);
	tcase_add_test(tcase, local_handoff_keeps_the_slot);
	tcase_add_test(tcase, one_slot_cools_down_while_others_are_free);
	tcase_add_test(tcase, reload_can_add_slots);
	tcase_add_test(tcase, slots_at_a_new_key_wait_until_the_key_changes);
	tcase_add_test(tcase, lowered_slot_count_admits_nobody_until_enough_holders_leave);
	tcase_add_test(tcase, mutex_whose_slots_were_removed_reports_none);
	tcase_add_test(tcase, an_upgrade_keeps_all_slots);
}

static Suite *slots_suite(void)
{
	Suite *suite = suite_create("serve/slots");
	TCase *memory = tcase_create("memory"), *redis, *quorum;

	tcase_add_checked_fixture(memory, setup_memory, teardown);
	add_tests_of_all_stores(memory);
	suite_add_tcase(suite, memory);
	if (!redis_server_installed())
		return suite;
	redis = tcase_create("redis");
	tcase_add_checked_fixture(redis, setup_redis, teardown);
	add_tests_of_all_stores(redis);
	tcase_add_test(redis, each_slot_after_the_first_has_its_own_key);
	tcase_add_test(redis, each_slot_is_announced);
	tcase_add_test(redis, slot_count_applies_to_all_hosts_together);
	tcase_add_test(redis, slots_that_linger_are_free_on_every_host);
	tcase_add_test(redis, a_monitor_learns_when_a_slot_has_no_known_start);
	tcase_add_test(redis, other_hosts_see_the_holders_of_former_slots);
	tcase_add_test(redis, info_does_not_name_a_holder_whose_slot_was_released_elsewhere);
	tcase_add_test(redis, a_slot_released_through_another_daemon_is_noticed_at_once);
	tcase_add_test(redis, try_is_one_command_for_any_number_of_slots);
	tcase_add_test(redis, the_start_after_a_crash_frees_the_slots_of_dead_clients);
	suite_add_tcase(suite, redis);
	quorum = tcase_create("quorum");
	tcase_add_checked_fixture(quorum, setup_quorum, teardown);
	tcase_add_test(quorum, a_majority_grants_as_many_as_there_are_slots);
	suite_add_tcase(suite, quorum);
	return suite;
}

int main(void)
{
	test_clock_enable();
	return suite_run(slots_suite());
}
