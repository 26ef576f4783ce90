/* SPDX-License-Identifier: MIT */
/* The daemon with a real Redis that stops answering, comes back, and has other clients. */
#include "config.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/await.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

static struct redis_server redis;
static struct daemon *daemon_;
static struct client *client1, *client2;

/* The command timeout of the tests that wait for it. */
enum { COMMAND_MS = 1200 };
static int command_ms;

static void write_sections(char *out, size_t size)
{
	snprintf(out, size,
		 "[defaults]\nurl = %s\ncommand_timeout_ms = %d\n"
		 "[mutex a]\nkey = a\nannounce = yes\n[mutex b]\nkey = b\n"
		 "[mutex local]\nkey = local\nhandoff = local\n",
		 redis.unix_url, command_ms);
}

static void setup_with(int timeout_ms)
{
	char sections[400];

	command_ms = timeout_ms;
	redis_server_start(&redis, false, NULL);
	write_sections(sections, sizeof(sections));
	daemon_ = daemon_spawn("", sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
}

static void setup(void)
{
	setup_with(HARNESS_STORE_TIMEOUT_MS);
}

static void setup_short_timeout(void)
{
	setup_with(COMMAND_MS);
}

static void teardown(void)
{
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	redis_server_stop(&redis);
}

START_TEST(store_has_the_token_while_the_lock_is_held)
{
	char *lock = acquire(client1, "a");

	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), lock);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	free(lock);
}
END_TEST

#define LONGEST_S "315360000"
#define LONGEST_MS LONGEST_S "000"

static const struct {
	const char *settings, *options;
	const char *next_verb, *next_options; /* NULL: ACQUIRE is the only request */
} longest_durations[] = {
	{"", .options = "ttl=" LONGEST_MS " wait=" LONGEST_MS " keep=86400000"},
	{"", .options = "ttl=" LONGEST_MS " mode=shared"},
	{"", "", "EXTEND", "ttl=" LONGEST_MS},
	{"", "hold=" LONGEST_MS, "RELEASE", ""},
	{"", "once=" LONGEST_MS, "RELEASE", "done=yes"},
	{"expiration_in_seconds = " LONGEST_S "\nhold_seconds = " LONGEST_S, "", "RELEASE", ""},
	{"expiration_in_seconds = " LONGEST_S "\nlinger_ms = " LONGEST_MS, .options = ""},
	{"expiration_in_seconds = " LONGEST_S "\nhost_timeout_seconds = " LONGEST_S,
	 .options = "renew=yes"},
};

START_TEST(longest_duration_reaches_the_store)
{
	const char *verb = longest_durations[_i].next_verb;
	char sections[400], *lock;
	int64_t left_ms;

	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n"
		 "connect_timeout_ms = 3600000\ncommand_timeout_ms = 3600000\n"
		 "[mutex long]\nkey = long\n%s\n",
		 redis.unix_url, longest_durations[_i].settings);
	daemon_reload(daemon_, "", sections, "reloaded");
	lock = acquire(client1, "long %s", longest_durations[_i].options);
	if (verb) {
		say(client1, "%s long %s %s", verb, lock, longest_durations[_i].next_options);
		expect(client1, "OK*");
	}
	left_ms = redis_server_ask_integer(&redis, "PTTL long");
	/* A cooldown is a little longer, since clocks drift. */
	ck_assert_int_le(left_ms, atoll(LONGEST_MS) * 1001 / 1000);
	ck_assert_int_gt(left_ms, atoll(LONGEST_MS) - 60000);
	free(lock);
}
END_TEST

START_TEST(info_shows_the_announcement_of_a_remote_lock)
{
	redis_server_ask(&redis, "SET a somebody PX 60000");
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=elsewhere waiters=0 ttl=*");
	/* An announcement begins with the SHA-1 of its lock's token. */
	redis_server_ask(&redis, "SET {a}:holder %s",
			 "d31186cd71477f85e425102c2cf4f03af15699cc "
			 "host=far pid=7 colour=red user=al%20ice note=%zz uid=3");
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=elsewhere waiters=0 host=far pid=7 user=al%20ice "
			"ttl=*");
	/* Anybody can write that key, so the first valid value of each field counts. */
	redis_server_ask(&redis, "SET {a}:holder %s",
			 "d31186cd71477f85e425102c2cf4f03af15699cc "
			 "pid=x pid=+1 host=far host=near pid=7 pid=8 host=there");
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=elsewhere waiters=0 host=far pid=7 ttl=*");
	redis_server_ask(
		&redis, "SET {a}:holder %s",
		"d31186cd71477f85e425102c2cf4f03af15699cc "
		"owner=connection owner=pid owner=pid: owner=pid:0 owner=uid:5 owner=pid:6");
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=elsewhere waiters=0 owner=pid:6 ttl=*");
	redis_server_ask(&redis, "DEL a {a}:holder");
	free(acquire(client1, "a note=why%%20not"));
	ck_assert_ptr_nonnull(strstr(redis_server_ask(&redis, "GET {a}:holder"), "note=why%20not"));
}
END_TEST

/* Commands that make the server refuse writes for a while, and back. */
static const struct {
	const char *begin, *end, *word;
} refusals[] = {
	{"CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", "full"},
	{"CONFIG SET min-replicas-to-write 1", "CONFIG SET min-replicas-to-write 0",
	 "too_few_replicas"},
	{"REPLICAOF 127.0.0.1 1", "REPLICAOF NO ONE", "readonly"},
};

/* Return: the exit status of `redmutex check`. */
static int check_status(const char *name)
{
	char command[200];

	snprintf(command, sizeof(command), "client/redmutex -s %s check %s", daemon_->socket_path,
		 name);
	return WEXITSTATUS(system(command));
}

/* Asserts that a command of redmutex says why no lock can be had. */
static void expect_told(const char *words)
{
	char command[300];

	snprintf(command, sizeof(command),
		 "client/redmutex -s %s %s 2>&1 | grep -qE '(store|sock|server) (is|has|cannot) '",
		 daemon_->socket_path, words);
	ck_assert_msg(system(command) == 0, "%s", command);
}

START_TEST(store_that_grants_no_locks_is_reported_without_a_request)
{
	const bool is_replica = strcmp(refusals[_i].word, "readonly") == 0;
	char pattern[80];

	say(client1, "INFO a");
	expect(client1, "OK locked=false holder=none waiters=0");
	redis_server_ask(&redis, refusals[_i].begin);
	snprintf(pattern, sizeof(pattern), "OK locked=false holder=none waiters=0 store=%s",
		 refusals[_i].word);
	say(client1, "INFO a");
	expect(client1, pattern);
	daemon_expect_log(daemon_, "error: unix://");
	ck_assert_int_eq(check_status("a"), 2);
	expect_told("info a");
	expect_told("status");
	expect_told("run -w 3 a true");
	redis_server_ask(&redis, refusals[_i].end);
	/* The daemon has left a replica, and may be in the middle of an attempt to connect. */
	if (is_replica) {
		daemon_expect_log(daemon_, "connection restored");
		/* The last attempt of `run` may reach the store only now, and is then undone. */
		say(client1, "WAIT a wait=forever");
		expect(client1, "OK");
	}
	say(client1, "INFO a");
	expect(client1, "OK locked=false holder=none waiters=0");
	if (!is_replica)
		daemon_expect_log(daemon_, "the server is accepting locks again");
	ck_assert_int_eq(check_status("a"), 0);
}
END_TEST

static bool has_both_connections(void)
{
	char command[300];

	snprintf(command, sizeof(command),
		 "client/redmutex -s %s stats | grep -q '^redmutexd_store_connections{.* 2$'",
		 daemon_->socket_path);
	return system(command) == 0;
}

/* Without announce, INFO about a lock that is held here sends no command. */
START_TEST(alarm_about_a_held_lock_ends_with_its_cause)
{
	const long long until_ms = now_ms() + HARNESS_WAIT_MS;

	/* A new connection would also end the alarm, so wait for the spare. */
	AWAIT_BY(until_ms, has_both_connections(), nap_ms(50), "the spare does not connect");
	free(acquire(client1, "b ttl=3600000"));
	redis_server_ask(&redis, refusals[_i].begin);
	say(client1, "INFO a");
	expect(client1, "OK * store=*");
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(check_status("b"), 2);
	redis_server_ask(&redis, refusals[_i].end);
	AWAIT_BY(until_ms, check_status("b") == 0, nap_ms(20), "the alarm stays");
}
END_TEST

START_TEST(lock_that_reappears_after_its_release_is_released_again)
{
	char *lock = acquire(client1, "a ttl=3600000");

	ck_assert_str_eq(redis_server_ask(&redis, "SAVE"), "OK");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	redis_server_restart(&redis);
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), lock);
	say(client1, "ACQUIRE a wait=9000");
	expect(client1, "OK *");
	free(lock);
}
END_TEST

/* Calls of scripts so far. */
static int n_scripts(void)
{
	const char *at = strstr(redis_server_ask(&redis, "INFO commandstats"), "evalsha:calls=");

	return at ? atoi(strchr(at, '=') + 1) : 0;
}

static void release_and_say(const char *lock, const char *next)
{
	char lines[300];

	snprintf(lines, sizeof(lines), "RELEASE b %s\n%s\n", lock, next);
	say_bytes(client1, lines, strlen(lines));
}

START_TEST(release_and_the_next_acquire_share_one_command)
{
	char *lock = acquire(client1, "b"), *next;
	const int before = n_scripts();

	/* The daemon expects the next request for a millisecond only. */
	test_clock_stop();
	release_and_say(lock, "ACQUIRE b ttl=60000");
	expect(client1, "OK");
	next = strndup(expect(client1, "OK * ttl=5* fence=*") + 3, 44);
	ck_assert_int_eq(n_scripts() - before, 1);
	ck_assert_str_ne(next, lock);
	ck_assert_str_eq(redis_server_ask(&redis, "GET b"), next);
	say(client1, "RELEASE b %s", lock);
	expect(client1, "ERR unlock_fail *");
	free(lock);
	free(next);
}
END_TEST

START_TEST(release_followed_by_an_abandoned_acquire_leaves_no_key)
{
	static const char *const next[] = {"ACQUIRE b owner=pid:999999999", "ACQUIRE a",
					   "ACQUIRE b wait=1x", "ACQUIRE", ""};

	for (size_t i = 0; i < ARRAY_SIZE(next); i++) {
		char *lock = acquire(client2, "b");

		release_and_say(lock, next[i]);
		expect(client1, "OK");
		expect(client2, "EVENT LOST b * released");
		say(client2, "ACQUIRE b wait=%d", HARNESS_WAIT_MS);
		say(client2, "RELEASE b %.44s", expect(client2, "OK *") + 3);
		expect(client2, "OK");
		ck_assert_str_eq(redis_server_ask(&redis, "GET b"), "(nil)");
		if (*next[i])
			hear(client1);
		free(lock);
	}
}
END_TEST

START_TEST(break_removes_foreign_values)
{
	redis_server_ask(&redis, "SET b somebody");
	say(client1, "ACQUIRE b");
	expect(client1, "ERR already_locked *");
	say(client1, "BREAK b");
	expect(client1, "OK");
	ck_assert_str_eq(redis_server_ask(&redis, "GET b"), "(nil)");
}
END_TEST

START_TEST(foreign_value_is_reported_as_replaced)
{
	free(acquire(client1, "a ttl=3000"));
	redis_server_ask(&redis, "SET a somebody");
	expect(client1, "EVENT LOST a * replaced");
}
END_TEST

START_TEST(a_store_that_does_not_answer_is_unavailable_in_time)
{
	say(client1, "EXISTS a");
	expect(client1, "OK false");
	redis_server_pause(&redis);
	test_clock_stop();
	say(client1, "@1 ACQUIRE a");
	say(client1, "@2 EXISTS a");
	say(client1, "@3 INFO b");
	say(client2, "@4 LIST");
	test_clock_advance_ms(daemon_, COMMAND_MS);
	for (int i = 0; i < 3; i++) {
		const char *line = expect(client1, "@*");

		if (line[1] == '3')
			ck_assert_ptr_nonnull(strstr(
				line, "@3 OK locked=unknown holder=none waiters=0 failure="));
		else
			ck_assert_ptr_nonnull(strstr(line, "ERR unavailable "));
	}
	expect(client2, "@4 ITEM * locked=unknown *");
	expect(client2, "@4 ITEM * locked=unknown *");
	expect(client2, "@4 ITEM * locked=unknown *");
	expect(client2, "@4 OK 3");
	redis_server_resume(&redis);
}
END_TEST

START_TEST(any_open_request_can_be_cancelled)
{
	say(client1, "EXISTS a");
	expect(client1, "OK false");
	redis_server_pause(&redis);
	say(client1, "@e EXISTS a");
	say(client1, "@l LIST");
	say(client1, "@a ACQUIRE b owner=none");
	say(client1, "CANCEL e\nCANCEL l\nCANCEL a");
	expect(client1, "@e ERR cancelled *");
	expect(client1, "OK");
	expect(client1, "@l ERR cancelled *");
	expect(client1, "OK");
	expect(client1, "@a ERR cancelled *");
	expect(client1, "OK");
	redis_server_resume(&redis);
	/* If the cancelled request acquired the lock in Redis, the daemon releases it. */
	say(client1, "ACQUIRE b wait=10000");
	expect(client1, "OK *");
}
END_TEST

START_TEST(quit_does_not_wait_long)
{
	free(acquire(client1, "a"));
	redis_server_pause(&redis);
	test_clock_stop();
	say(client1, "QUIT");
	test_clock_advance_ms(daemon_, COMMAND_MS);
	expect(client1, "OK");
	expect_eof(client1);
	test_clock_resume();
	redis_server_resume(&redis);
	say(client2, "ACQUIRE a wait=10000");
	expect(client2, "OK *");
}
END_TEST

START_TEST(a_client_that_dies_while_the_store_is_silent_leaves_nothing)
{
	struct client *client3 = client_connect(daemon_);

	say(client3, "PING");
	expect(client3, "OK");
	redis_server_pause(&redis);
	say(client3, "@a ACQUIRE a");
	say(client3, "@b ACQUIRE b wait=forever owner=none");
	client_close(client3);
	say(client1, "PING");
	expect(client1, "OK");
	redis_server_resume(&redis);
	say(client1, "@1 ACQUIRE a wait=10000");
	say(client1, "@2 ACQUIRE b wait=10000");
	expect(client1, "@* OK *");
	expect(client1, "@* OK *");
}
END_TEST

START_TEST(a_dead_client_holds_nothing_while_its_requests_are_open)
{
	struct client *client3 = client_connect(daemon_);

	test_clock_stop();
	free(acquire(client3, "local wait=10000"));
	say(client2, "@w ACQUIRE local wait=forever");
	say(client2, "@p PING");
	expect(client2, "@p OK");
	redis_server_pause(&redis);
	say(client3, "EXISTS b");
	say(client3, "PING");
	shutdown(client3->fd, SHUT_WR);
	/* A half-closed client still gets its answers, and keeps its locks. */
	expect_nothing_yet(daemon_, client2);
	client_close(client3);
	/* No command is needed to pass the lock on, and none would be answered. */
	expect(client2, "@w OK *");
	redis_server_resume(&redis);
}
END_TEST

START_TEST(release_during_an_outage_counts_at_once_and_completes_later)
{
	char *lock = acquire(client1, "a");

	redis_server_pause(&redis);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR unavailable *");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR unlock_fail *");
	redis_server_resume(&redis);
	say(client2, "ACQUIRE a wait=10000");
	expect(client2, "OK *");
	free(lock);
}
END_TEST

START_TEST(stop_releases_only_the_locks_of_connections)
{
	struct client *client3 = client_connect(daemon_);
	char sections[400], *kept;
	const char *value;
	long long began;

	free(acquire(client3, "a"));
	kept = acquire(client3, "b owner=none");
	began = now_ms();
	kill(daemon_->pid, SIGTERM);
	expect(client3, "EVENT LOST a * shutdown");
	/* The holder has a second to release the lock. */
	value = redis_server_ask(&redis, "GET a");
	if (now_ms() - began < 900)
		ck_assert_str_ne(value, "(nil)");
	client_close(client3);
	expect_eof(client2);
	ck_assert_int_eq(daemon_await(daemon_), 0);
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	ck_assert_str_eq(redis_server_ask(&redis, "GET b"), kept);
	free(kept);
	write_sections(sections, sizeof(sections));
	daemon_ = daemon_spawn("", sections);
}
END_TEST

static void start_anew(void)
{
	char sections[400];

	write_sections(sections, sizeof(sections));
	daemon_ = daemon_spawn("", sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
}

START_TEST(stop_ends_as_soon_as_all_holders_have_released)
{
	char *lock = acquire(client1, "a");

	free(acquire(client2, "b"));
	test_clock_stop();
	kill(daemon_->pid, SIGTERM);
	expect(client1, "EVENT LOST a * shutdown");
	expect(client2, "EVENT LOST b * shutdown");
	say(client1, "ACQUIRE local");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR shutting_down *");
	expect(client1, "OK");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	client_close(client2);
	expect_eof(client1);
	client_close(client1);
	ck_assert_int_eq(daemon_await(daemon_), 0);
	ck_assert_str_eq(redis_server_ask(&redis, "GET b"), "(nil)");
	start_anew();
	free(lock);
}
END_TEST

START_TEST(expiry_warning_is_repeated_after_a_late_renewal)
{
	char *lock = acquire(client1, "a ttl=3600 renew=yes");
	int ttl_ms;

	for (int i = 0; i < 2; i++) {
		redis_server_pause(&redis);
		expect(client1, "EVENT EXPIRING a *");
		redis_server_resume(&redis);
		do { /* until it is renewed */
			say(client2, "INFO a %s", lock);
			expect(client2, "OK ttl=*");
			sscanf(client2->line, "OK ttl=%d", &ttl_ms);
		} while (ttl_ms < 2400);
	}
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
}
END_TEST

START_TEST(a_stop_ends_in_six_seconds_without_a_store)
{
	free(acquire(client1, "a"));
	redis_server_pause(&redis);
	say(client2, "@w ACQUIRE b wait=forever");
	daemon_await_idle(daemon_);
	test_clock_stop();
	kill(daemon_->pid, SIGTERM);
	for (int i = 0; i < 60; i++)
		test_clock_advance_ms(daemon_, 100);
	ck_assert_int_eq(daemon_await(daemon_), 0);
	expect(client2, "@w ERR shutting_down *");
	client_close(client1);
	client_close(client2);
	redis_server_resume(&redis);
	/* The next daemon has no state file, so it would not remove the key. */
	redis_server_ask(&redis, "DEL a");
	start_anew();
}
END_TEST

START_TEST(the_daemon_starts_without_its_store)
{
	char sections[400];

	ck_assert_int_eq(daemon_stop(daemon_), 0);
	redis_server_kill(&redis);
	write_sections(sections, sizeof(sections));
	daemon_ = daemon_spawn("", sections);
	client_close(client1);
	client1 = client_connect(daemon_);
	say(client1, "ACQUIRE a");
	expect(client1, "ERR unavailable *");
	redis_server_restart(&redis);
	say(client1, "ACQUIRE a wait=10000");
	expect(client1, "OK *");
}
END_TEST

START_TEST(a_reload_moves_to_another_store_at_the_next_release)
{
	struct redis_server other;
	char *lock = acquire(client1, "a"), sections[400];

	redis_server_start(&other, false, NULL);
	snprintf(sections, sizeof(sections), "[defaults]\nurl = %s\n[mutex a]\nkey = a\n",
		 other.unix_url);
	say(client2, "@w ACQUIRE a wait=forever");
	daemon_reload(daemon_, "", sections, "reloaded");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), lock);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "@w OK *");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	ck_assert_str_ne(redis_server_ask(&other, "GET a"), "(nil)");
	free(lock);
	client_close(client2);
	client2 = client_connect(daemon_);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	redis_server_stop(&other);
	write_sections(sections, sizeof(sections));
	daemon_ = daemon_spawn("", sections);
}
END_TEST

/* How many connections the server has ever had. The one of redis_server_ask() stays open. */
static int64_t n_connections(struct redis_server *server)
{
	const char *info = redis_server_ask(server, "INFO stats");
	const char *at = strstr(info, "total_connections_received:");

	ck_assert_ptr_nonnull(at);
	return strtoll(strchr(at, ':') + 1, NULL, 10);
}

static bool has_spare_connection(void)
{
	const char *first = strstr(redis_server_ask(&redis, "CLIENT LIST"), "name=redmutexd ");

	return first && strstr(first + 1, "name=redmutexd ");
}

START_TEST(reload_reconnects_only_where_settings_have_changed)
{
	char sections[400];
	int64_t before;

	AWAIT(HARNESS_WAIT_MS, has_spare_connection(), nap_ms(20), "no spare connection");
	free(acquire(client1, "a"));
	before = n_connections(&redis);
	/* Another mutex, other settings of a mutex, another order: it is the same store. */
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n[mutex new]\nkey = new\n"
		 "[mutex a]\nkey = a\nrenew = yes\nexpiration_in_seconds = 7\n",
		 redis.unix_url);
	daemon_reload(daemon_, "", sections, "reloaded");
	free(acquire(client2, "new"));
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=here *");
	ck_assert_int_eq(n_connections(&redis), before);
	/* A different pool_size needs new connections. */
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\npool_size = 3\n"
		 "[mutex a]\nkey = a\n",
		 redis.unix_url);
	daemon_reload(daemon_, "", sections, "reloaded");
	say(client2, "ACQUIRE a wait=forever");
	client_close(client1);
	expect(client2, "OK *");
	ck_assert_int_gt(n_connections(&redis), before);
	client1 = client_connect(daemon_);
}
END_TEST

static Suite *store_suite(void)
{
	Suite *suite = suite_create("serve_store");
	TCase *tcase = tcase_create("redis");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, store_has_the_token_while_the_lock_is_held);
	tcase_add_loop_test(tcase, longest_duration_reaches_the_store, 0,
			    ARRAY_SIZE(longest_durations));
	tcase_add_test(tcase, info_shows_the_announcement_of_a_remote_lock);
	tcase_add_loop_test(tcase, store_that_grants_no_locks_is_reported_without_a_request, 0,
			    ARRAY_SIZE(refusals));
	tcase_add_loop_test(tcase, alarm_about_a_held_lock_ends_with_its_cause, 0,
			    ARRAY_SIZE(refusals));
	tcase_add_test(tcase, lock_that_reappears_after_its_release_is_released_again);
	tcase_add_test(tcase, release_and_the_next_acquire_share_one_command);
	tcase_add_test(tcase, release_followed_by_an_abandoned_acquire_leaves_no_key);
	tcase_add_test(tcase, break_removes_foreign_values);
	tcase_add_test(tcase, foreign_value_is_reported_as_replaced);
	tcase_add_test(tcase, any_open_request_can_be_cancelled);
	tcase_add_test(tcase, a_client_that_dies_while_the_store_is_silent_leaves_nothing);
	tcase_add_test(tcase, a_dead_client_holds_nothing_while_its_requests_are_open);
	tcase_add_test(tcase, stop_releases_only_the_locks_of_connections);
	tcase_add_test(tcase, stop_ends_as_soon_as_all_holders_have_released);
	tcase_add_test(tcase, the_daemon_starts_without_its_store);
	tcase_add_test(tcase, a_reload_moves_to_another_store_at_the_next_release);
	tcase_add_test(tcase, reload_reconnects_only_where_settings_have_changed);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("timeouts");
	tcase_add_checked_fixture(tcase, setup_short_timeout, teardown);
	tcase_add_test(tcase, a_store_that_does_not_answer_is_unavailable_in_time);
	tcase_add_test(tcase, quit_does_not_wait_long);
	tcase_add_test(tcase, release_during_an_outage_counts_at_once_and_completes_later);
	tcase_add_test(tcase, expiry_warning_is_repeated_after_a_late_renewal);
	tcase_add_test(tcase, a_stop_ends_in_six_seconds_without_a_store);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	test_clock_enable();
	return suite_run(store_suite());
}
