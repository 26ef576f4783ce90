/* SPDX-License-Identifier: MIT */
/* Upgrades of a running daemon: clients notice nothing but a short pause (promise 8). */
#include "config.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/suite.h"
#include "tests/support/test_clock.h"
#include "upgrades.h"

/* ------------------------------------------------------------------ what an upgrade keeps */

START_TEST(a_lock_stays_held_and_known_to_its_holder)
{
	char *lock = acquire(client1, "a note=work");

	upgrade();
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), lock);
	say(client2, "ACQUIRE a");
	expect(client2, "ERR already_locked*");
	say(client2, "INFO a");
	expect(client2, "OK locked=true holder=here * note=work *owner=connection");
	say(client1, "EXTEND a %s ttl=30000", lock);
	expect(client1, "OK ttl=*");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	free(lock);
}
END_TEST

START_TEST(process_keeps_its_pid)
{
	char pattern[64];

	snprintf(pattern, sizeof(pattern), "OK redmutexd version=* protocol=1 pid=%d",
		 (int)daemon_->pid);
	upgrade();
	say(client1, "HELLO");
	expect(client1, pattern);
	upgrade();
	say(client2, "HELLO");
	expect(client2, pattern);
	say(client2, "STATS");
	for (const char *line = hear(client2); strncmp(line, "OK", 2) != 0; line = hear(client2)) {
		if (strstr(line, "upgrades_total"))
			ck_assert_str_eq(line, "ITEM redmutexd_upgrades_total 2");
	}
}
END_TEST

START_TEST(the_end_of_a_connection_releases_its_lock_afterwards)
{
	free(acquire(client1, "a"));
	say(client2, "ACQUIRE a wait=10000");
	await_waiters(client1, "a", 1);
	upgrade();
	client_close(client1);
	expect(client2, "OK * ttl=*");
	client1 = client_connect(daemon_);
}
END_TEST

START_TEST(waiters_keep_their_order)
{
	struct client *waiters[10];
	char *lock = acquire(client1, "a");

	for (int i = 0; i < 10; i++) {
		waiters[i] = client_connect(daemon_);
		say(waiters[i], "@w%d ACQUIRE a wait=forever", i);
		await_waiters(client1, "a", (unsigned)i + 1);
	}
	upgrade();
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	for (int i = 0; i < 10; i++) {
		expect(waiters[i], "@w* OK * ttl=*");
		client_close(waiters[i]);
	}
	free(lock);
}
END_TEST

START_TEST(waits_continue_and_the_newest_stays_the_newest)
{
	char *lock = acquire(client1, "a");

	say(client2, "@w WAIT a wait=forever");
	say(client2, "@n ACQUIRE a wait=forever newest=5");
	await_waiters(client1, "a", 1);
	upgrade();
	say(client2, "@o ACQUIRE a wait=forever newest=4");
	expect(client2, "@o ERR superseded *");
	say(client2, "CANCEL n");
	expect(client2, "@n ERR cancelled*");
	expect(client2, "OK");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "@w OK");
	free(lock);
}
END_TEST

START_TEST(waiters_can_still_cancel_or_hang_up_afterwards)
{
	struct client *gone = client_connect(daemon_);
	char *lock = acquire(client1, "a");

	say(gone, "ACQUIRE a wait=forever");
	await_waiters(client1, "a", 1);
	say(client2, "@x ACQUIRE a wait=forever");
	await_waiters(client1, "a", 2);
	say(client2, "@y ACQUIRE a wait=forever");
	await_waiters(client1, "a", 3);
	kill(daemon_->pid, SIGUSR2);
	client_close(gone);
	await_log_count(pause_text, 1);
	say(client2, "CANCEL x");
	expect(client2, "@x ERR cancelled*");
	expect(client2, "OK");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "@y OK * ttl=*");
	free(lock);
}
END_TEST

START_TEST(a_wait_ends_at_its_time)
{
	free(acquire(client1, "a"));
	test_clock_stop();
	say(client2, "ACQUIRE a wait=2000");
	await_waiters(client1, "a", 1);
	test_clock_advance_ms(daemon_, 1000);
	upgrade();
	test_clock_advance_ms(daemon_, 999);
	expect_nothing_yet(daemon_, client2);
	test_clock_advance_ms(daemon_, 1);
	expect(client2, "ERR already_locked*");
}
END_TEST

START_TEST(partial_line_continues)
{
	say_bytes(client1, "PI", 2);
	say_bytes(client2, "@one ACQUIRE a\n@two ACQ", 23);
	expect(client2, "@one OK*");
	upgrade();
	say_bytes(client1, "NG\n", 3);
	expect(client1, "OK");
	say_bytes(client2, "UIRE a\n", 7);
	expect(client2, "@two ERR already_locked*");
}
END_TEST

START_TEST(requests_that_wait_for_their_turn_are_carried_out)
{
	char *lock = acquire(client1, "a");

	/* PING waits for ACQUIRE, and is read already. */
	say_bytes(client2, "ACQUIRE a wait=forever\nPING\nACQUIRE b\n", 38);
	await_waiters(client1, "a", 1);
	upgrade();
	expect_silence(client2, 20);
	say(client1, "RELEASE a %s", lock);
	expect(client2, "OK * ttl=*");
	expect(client2, "OK");
	expect(client2, "OK * ttl=*");
	free(lock);
}
END_TEST

START_TEST(unread_replies_arrive_whole_and_once)
{
	enum { N = 400 };
	unsigned n_items = 0, n_ends = 0;

	for (int i = 0; i < N; i++)
		say(client1, "STATS");
	poll(NULL, 0, 100);
	upgrade();
	upgrade();
	while (n_ends < N) {
		const char *line = hear(client1);

		if (strncmp(line, "ITEM ", 5) == 0) {
			n_items++;
			continue;
		}
		ck_assert_uint_eq((unsigned)strtoul(line + 3, NULL, 10), n_items);
		n_items = 0;
		n_ends++;
	}
	say(client1, "PING");
	expect(client1, "OK");
}
END_TEST

START_TEST(list_continues_where_it_was)
{
	enum { N = 700 };
	static bool seen[N];
	unsigned n = 0;
	int number;

	for (int i = 0; i < N; i++)
		free(acquire(client2, "fam-%d note=%0100d", i, i));
	/* More than the socket takes, so that it pauses. */
	for (int i = 0; i < 8; i++)
		say(client1, "@l%d LIST fam-*", i);
	poll(NULL, 0, 200);
	upgrade();
	for (int n_ends = 0; n_ends < 8;) {
		const char *line = hear(client1);

		if (sscanf(line, "@l0 ITEM fam-%d ", &number) == 1) {
			ck_assert_int_lt(number, N);
			ck_assert_msg(!seen[number], "fam-%d is told twice", number);
			seen[number] = true;
			n++;
		}
		n_ends += strstr(line, " OK ") != NULL;
	}
	ck_assert_uint_eq(n, N);
}
END_TEST

START_TEST(process_locks_still_end_with_their_owners_unlike_detached_locks)
{
	struct client *other = client_connect(daemon_);
	const pid_t first = sleeper_start(), second = sleeper_start();
	char *lock = acquire(other, "b owner=none");

	free(acquire(other, "a owner=pid:%d", (int)first));
	say(client2, "ACQUIRE local wait=forever owner=pid:%d", (int)second);
	expect(client2, "OK * ttl=*");
	say(client2, "ACQUIRE a wait=forever");
	upgrade();
	client_close(other);
	await_waiters(client1, "a", 1);
	kill(first, SIGKILL);
	expect(client2, "OK * ttl=*");
	kill(second, SIGKILL);
	free(acquire(client1, "local wait=10000"));
	say(client1, "RELEASE b %s", lock);
	expect(client1, "OK");
	waitpid(first, NULL, 0);
	waitpid(second, NULL, 0);
	free(lock);
}
END_TEST

START_TEST(process_that_ends_during_the_upgrade_is_noticed)
{
	const pid_t pid = sleeper_start();

	free(acquire(client1, "a owner=pid:%d", (int)pid));
	kill(daemon_->pid, SIGUSR2);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	await_log_count(pause_text, 1);
	free(acquire(client2, "a wait=10000"));
}
END_TEST

START_TEST(renewal_continues)
{
	/* Longer than its lease, of which an upgrade may take a third. */
	const long long until_ms = now_ms() + 5000;
	char *lock = acquire(client1, "renewed");

	while (now_ms() < until_ms) {
		upgrade();
		poll(NULL, 0, 700);
	}
	ck_assert_str_eq(redis_server_ask(&redis, "GET renewed"), lock);
	say(client1, "RELEASE renewed %s", lock);
	expect(client1, "OK");
	free(lock);
}
END_TEST

START_TEST(an_expiry_is_announced_and_happens_on_time)
{
	test_clock_stop();
	free(acquire(client1, "short"));
	upgrade();
	test_clock_advance_ms(daemon_, 2900);
	expect(client1, "EVENT EXPIRING short *");
	upgrade();
	expect_nothing_yet(daemon_, client1);
	test_clock_advance_ms(daemon_, 100);
	expect(client1, "EVENT LOST short * expired");
}
END_TEST

START_TEST(local_handoff_keeps_using_the_same_claim)
{
	const long long start_ms = now_ms();
	char *lock = acquire(client1, "local");
	char *value = strdup(redis_server_ask(&redis, "GET local"));

	ck_assert_str_ne(value, lock);
	say(client2, "ACQUIRE local wait=forever");
	await_waiters(client1, "local", 1);
	upgrade();
	say(client1, "RELEASE local %s", lock);
	expect(client1, "OK");
	expect(client2, "OK * ttl=*");
	/*
	 * The very same claim: it was passed on without a command. After a second of use it
	 * is left free for a moment, for those that poll.
	 */
	if (now_ms() - start_ms < 1000)
		ck_assert_str_eq(redis_server_ask(&redis, "GET local"), value);
	free(value);
	free(lock);
}
END_TEST

START_TEST(credentials_are_kept)
{
	struct client *other;

	test_skip_unless_root();
	other = client_connect_as(daemon_, 65534, 65534, 65534);
	upgrade();
	say(other, "BREAK a");
	expect(other, "ERR denied*");
	free(acquire(other, "a"));
	say(client1, "INFO a");
	expect(client1, "OK * uid=65534 *");
	client_close(other);
}
END_TEST

START_TEST(a_client_that_half_closed_gets_its_answers)
{
	char *lock = acquire(client1, "a");

	say(client2, "ACQUIRE b\n@t STATS");
	shutdown(client2->fd, SHUT_WR);
	kill(daemon_->pid, SIGUSR2);
	await_log_count(pause_text, 1);
	expect(client2, "OK * ttl=*");
	while (strncmp(hear(client2), "@t OK", 5) != 0)
		;
	expect_eof(client2);
	free(acquire(client1, "b wait=10000"));
	free(lock);
}
END_TEST

/* ------------------------------------------------------------------ what is under way */

static void await_store_busy(struct client *client)
{
	/* Its request was read, and Redis says nothing. */
	expect_silence(client, 100);
}

START_TEST(an_acquire_that_the_store_has_not_answered_is_settled)
{
	redis_server_pause(&redis);
	say(client2, "ACQUIRE a wait=10000");
	await_store_busy(client2);
	upgrade();
	redis_server_resume(&redis);
	expect(client2, "OK * ttl=*");
	say(client1, "ACQUIRE a");
	expect(client1, "ERR already_locked*");
}
END_TEST

START_TEST(a_release_that_the_store_has_not_answered_is_carried_out)
{
	char *lock = acquire(client1, "a");

	redis_server_pause(&redis);
	say(client1, "RELEASE a %s", lock);
	await_store_busy(client1);
	kill(daemon_->pid, SIGUSR2);
	await_log_count(pause_text, 1);
	redis_server_resume(&redis);
	/* In time, or it was told that it would be done later. */
	ck_assert_ptr_nonnull(strpbrk(hear(client1), "OE"));
	free(acquire(client2, "a wait=5000"));
	free(lock);
}
END_TEST

START_TEST(unanswered_handoff_is_settled)
{
	char *lock = acquire(client1, "a");

	say(client2, "ACQUIRE a wait=10000");
	await_waiters(client1, "a", 1);
	redis_server_pause(&redis);
	say(client1, "RELEASE a %s", lock);
	await_store_busy(client1);
	upgrade();
	redis_server_resume(&redis);
	expect(client2, "OK * ttl=*");
	free(lock);
}
END_TEST

START_TEST(a_break_is_answered_before_anything_is_replaced)
{
	free(acquire(client1, "a"));
	redis_server_pause(&redis);
	say(client2, "BREAK a");
	await_store_busy(client2);
	kill(daemon_->pid, SIGUSR2);
	expect_silence(client2, 200);
	redis_server_resume(&redis);
	expect(client2, "OK");
	expect(client1, "EVENT LOST a * broken");
	await_log_count(pause_text, 1);
}
END_TEST

START_TEST(a_store_that_is_gone_stops_nobody)
{
	char *lock = acquire(client1, "a");

	redis_server_kill(&redis);
	upgrade();
	say(client2, "ACQUIRE b");
	expect(client2, "ERR unavailable*");
	redis_server_restart(&redis);
	expect(client1, "EVENT LOST a * replaced");
	free(lock);
}
END_TEST

/* ------------------------------------------------------------------ afterwards */

START_TEST(a_crash_afterwards_leaves_a_good_state_file)
{
	char *none = acquire(client1, "b owner=none");

	client_close(client1);
	client1 = client_connect_mortal(daemon_);
	client_close(client2);
	client2 = client_connect_mortal(daemon_);
	free(acquire(client1, "a"));
	upgrade();
	free(acquire(client2, "local"));
	upgrade();
	kill(daemon_->pid, SIGKILL);
	waitpid(daemon_->pid, NULL, 0);
	client_close(client1);
	client_close(client2);
	daemon_start(daemon_);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
	ck_assert_str_eq(redis_server_ask(&redis, "GET b"), none);
	free(acquire(client1, "a wait=5000"));
	free(acquire(client1, "local wait=5000"));
	say(client2, "RELEASE b %s", none);
	expect(client2, "OK");
	free(none);
}
END_TEST

START_TEST(a_reload_afterwards_works)
{
	upgrade();
	daemon_reload(daemon_, settings, "[mutex other]\nkey = other\n", "reloaded");
	free(acquire(client1, "other"));
}
END_TEST

/* Whichever comes first, what is served in the end is the file, and what was held is held. */
START_TEST(a_reload_may_come_at_any_moment_of_an_upgrade)
{
	char changed[sizeof(sections) + 64], *lock = acquire(client1, "a");
	long most;

	for (int i = 0; i < 10; i++) {
		const unsigned n = count_log(pause_text, &most);

		snprintf(changed, sizeof(changed), "%s[mutex new%d]\nkey = new\n", sections, i);
		daemon_write_conf(daemon_, settings, changed);
		kill(daemon_->pid, i % 2 ? SIGHUP : SIGUSR2);
		poll(NULL, 0, i);
		kill(daemon_->pid, i % 2 ? SIGUSR2 : SIGHUP);
		kill(daemon_->pid, SIGUSR2);
		await_log_count(pause_text, n + 1);
		/* A second one that came late enough has another go. */
		say(client1, "ACQUIRE new%d", i);
		if (i > 0)
			say(client1, "ACQUIRE new%d", i - 1);
		expect(client1, "OK * ttl=*");
		if (i > 0)
			expect(client1, "ERR unknown_mutex*");
		say(client2, "BREAK new%d", i);
		expect(client2, "OK");
		expect(client1, "EVENT LOST new* broken");
	}
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
}
END_TEST

START_TEST(inherited_socket_stays_open)
{
	struct daemon *first = daemon_;
	struct client *client;
	char *path;

#ifndef HAVE_LIBSYSTEMD
	test_skip("built without libsystemd");
#endif
	daemon_ = daemon_spawn_activated(settings, sections);
	upgrade();
	client = client_connect(daemon_);
	say(client, "PING");
	expect(client, "OK");
	client_close(client);
	path = strdup(daemon_->socket_path);
	kill(daemon_->pid, SIGTERM);
	waitpid(daemon_->pid, NULL, 0);
	ck_assert_int_eq(access(path, F_OK), 0); /* its owner's */
	unlink(path);
	free(path);
	daemon_start(daemon_);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	daemon_ = first;
}
END_TEST

/* Connects to the metrics, and asks. Return: whether they came. */
static bool metrics_come(const char *path)
{
	static const char request[] = "GET /metrics HTTP/1.0\r\n\r\n";
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char reply[64] = "";
	bool came = false;

	strcpy(address.sun_path, path);
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0 &&
	    send(fd, request, strlen(request), MSG_NOSIGNAL) > 0 &&
	    read(fd, reply, sizeof(reply) - 1) > 0)
		came = strstr(reply, " 200 ") != NULL;
	close(fd);
	return came;
}

START_TEST(the_metrics_are_served_where_they_were)
{
	char path[64], lines[512];
	struct stat before, after;

	snprintf(path, sizeof(path), "%s/metrics", dir);
	snprintf(lines, sizeof(lines), "%s\nmetrics_listen = %s", settings, path);
	daemon_reload(daemon_, lines, sections, "serving metrics at");
	ck_assert(metrics_come(path));
	ck_assert_int_eq(stat(path, &before), 0);
	upgrade();
	ck_assert(metrics_come(path));
	ck_assert_int_eq(stat(path, &after), 0);
	ck_assert_uint_eq(before.st_ino, after.st_ino);
	daemon_reload(daemon_, settings, sections, "reloaded");
	ck_assert_int_lt(access(path, F_OK), 0);
}
END_TEST

START_TEST(no_descriptor_is_left_behind)
{
	char command[128];
	int before, after;
	FILE *pipe;

	snprintf(command, sizeof(command), "ls /proc/%d/fd | wc -l", (int)daemon_->pid);
	say(client1, "EXISTS a");
	expect(client1, "OK false");
	upgrade();
	say(client1, "EXISTS a");
	expect(client1, "OK false");
	pipe = popen(command, "re");
	ck_assert_int_eq(fscanf(pipe, "%d", &before), 1);
	pclose(pipe);
	for (int i = 0; i < 3; i++)
		upgrade();
	say(client1, "EXISTS a");
	expect(client1, "OK false");
	pipe = popen(command, "re");
	ck_assert_int_eq(fscanf(pipe, "%d", &after), 1);
	pclose(pipe);
	ck_assert_int_eq(before, after);
}
END_TEST

START_TEST(locks_in_memory_are_kept)
{
	char *lock;

	begin_upgrades("local:");
	lock = acquire(client1, "a");
	say(client2, "ACQUIRE a wait=forever");
	await_waiters(client1, "a", 1);
	upgrade();
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "OK * ttl=*");
	client_close(client2);
	say(client1, "ACQUIRE a wait=10000");
	expect(client1, "OK * ttl=*");
	free(lock);
	client2 = client_connect(daemon_);
	end_upgrades();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve upgrade");
	TCase *tcase;

	suite_become_root();
	tcase = tcase_create("memory");
	tcase_add_test(tcase, locks_in_memory_are_kept);
	suite_add_tcase(suite, tcase);
	if (!redis_server_installed()) {
		suite_skip("with Redis", "redis-server is not installed");
		return suite_run(suite);
	}

	tcase = tcase_create("stays");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup_upgrades, teardown_upgrades);
	tcase_add_test(tcase, a_lock_stays_held_and_known_to_its_holder);
	tcase_add_test(tcase, process_keeps_its_pid);
	tcase_add_test(tcase, the_end_of_a_connection_releases_its_lock_afterwards);
	tcase_add_test(tcase, waits_continue_and_the_newest_stays_the_newest);
	tcase_add_test(tcase, waiters_keep_their_order);
	tcase_add_test(tcase, waiters_can_still_cancel_or_hang_up_afterwards);
	tcase_add_test(tcase, a_wait_ends_at_its_time);
	tcase_add_test(tcase, partial_line_continues);
	tcase_add_test(tcase, requests_that_wait_for_their_turn_are_carried_out);
	tcase_add_test(tcase, unread_replies_arrive_whole_and_once);
	tcase_add_test(tcase, list_continues_where_it_was);
	tcase_add_test(tcase, process_locks_still_end_with_their_owners_unlike_detached_locks);
	tcase_add_test(tcase, process_that_ends_during_the_upgrade_is_noticed);
	tcase_add_test(tcase, renewal_continues);
	tcase_add_test(tcase, an_expiry_is_announced_and_happens_on_time);
	tcase_add_test(tcase, local_handoff_keeps_using_the_same_claim);
	tcase_add_test(tcase, credentials_are_kept);
	tcase_add_test(tcase, a_client_that_half_closed_gets_its_answers);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("under way");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup_upgrades, teardown_upgrades);
	tcase_add_test(tcase, an_acquire_that_the_store_has_not_answered_is_settled);
	tcase_add_test(tcase, a_release_that_the_store_has_not_answered_is_carried_out);
	tcase_add_test(tcase, unanswered_handoff_is_settled);
	tcase_add_test(tcase, a_break_is_answered_before_anything_is_replaced);
	tcase_add_test(tcase, a_store_that_is_gone_stops_nobody);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("afterwards");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup_upgrades, teardown_upgrades);
	tcase_add_test(tcase, a_crash_afterwards_leaves_a_good_state_file);
	tcase_add_test(tcase, a_reload_afterwards_works);
	tcase_add_test(tcase, a_reload_may_come_at_any_moment_of_an_upgrade);
	tcase_add_test(tcase, inherited_socket_stays_open);
	tcase_add_test(tcase, the_metrics_are_served_where_they_were);
	tcase_add_test(tcase, no_descriptor_is_left_behind);
	suite_add_tcase(suite, tcase);
	test_clock_enable();
	return suite_run(suite);
}
