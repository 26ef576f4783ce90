/* SPDX-License-Identifier: MIT */
/*
 * What the transcripts in tests/conformance cannot express: exact times, exact replies, floods, and
 * input that arrives in pieces or all at once.
 */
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
#include "tests/support/harness.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

static struct daemon *daemon_;
static struct client *client1, *client2;

static const char sections[] = "[mutex a]\nkey = a\n"
			       "[mutex b]\nkey = b\n"
			       "[mutex nofence]\nkey = nofence\nfence = no\n"
			       "[mutex slotted]\nkey = slotted\nslots = 3\n"
			       "[mutex held]\nkey = held\nhold_seconds = 30\n"
			       "[mutex fam-*]\nexpiration_in_seconds = 60\n";

static void setup(void)
{
	daemon_ = daemon_spawn("", sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
}

static void teardown(void)
{
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
}

/* ------------------------------------------------------------------ verbs */

START_TEST(hello_reports_version_protocol_and_pid)
{
	char pattern[64];

	snprintf(pattern, sizeof(pattern), "OK redmutexd version=* protocol=1 pid=%d",
		 (int)daemon_->pid);
	say(client1, "HELLO");
	expect(client1, pattern);
	say(client1, "HELLO protocol=1");
	expect(client1, pattern);
	say(client1, "HELLO protocol=2");
	expect(client1, "ERR unsupported *");
}
END_TEST

START_TEST(ttl_and_fence_are_as_promised)
{
	long long ttl, first, second;
	const char *reply;
	char *lock;

	say(client1, "ACQUIRE a ttl=10000");
	reply = expect(client1, "OK * ttl=* fence=*");
	ck_assert_int_eq(sscanf(strstr(reply, "ttl="), "ttl=%lld fence=%lld", &ttl, &first), 2);
	/* 2 ms and 1 % for the drift */
	ck_assert_int_le(ttl, 10000 - 102);
	ck_assert_int_gt(ttl, 10000 - 102 - 2000);
	ck_assert_uint_eq(strcspn(reply + 3, " "), 44);
	lock = strndup(reply + 3, 44);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
	say(client1, "ACQUIRE a");
	reply = expect(client1, "OK * ttl=* fence=*");
	ck_assert_int_eq(sscanf(strstr(reply, "ttl="), "ttl=%lld fence=%lld", &ttl, &second), 2);
	ck_assert_int_gt(second, first);
	/* An hour by default, of which the drift is 0.05 % or 2 s. */
	ck_assert_int_le(ttl, 3600000 - 2002);

	say(client1, "ACQUIRE nofence");
	reply = expect(client1, "OK * ttl=*");
	ck_assert_ptr_null(strstr(reply, "fence="));
}
END_TEST

START_TEST(extend_sets_the_time_that_is_left)
{
	char *lock = acquire(client1, "a ttl=5000");
	long long ttl;

	say(client2, "EXTEND a %s ttl=60000", lock);
	ck_assert_int_eq(sscanf(expect(client2, "OK ttl=*"), "OK ttl=%lld", &ttl), 1);
	ck_assert_int_gt(ttl, 50000);
	say(client2, "EXTEND a %s ttl=20000", lock);
	ck_assert_int_eq(sscanf(expect(client2, "OK ttl=*"), "OK ttl=%lld", &ttl), 1);
	ck_assert_int_le(ttl, 20000 - 202);
	say(client2, "EXTEND a %s", lock); /* as long as the last time */
	ck_assert_int_eq(sscanf(expect(client2, "OK ttl=*"), "OK ttl=%lld", &ttl), 1);
	ck_assert_int_le(ttl, 20000 - 202);
	ck_assert_int_gt(ttl, 10000);
	say(client1, "EXTEND a %s", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	expect(client1, "ERR unlock_fail *");
	say(client1, "EXTEND a short");
	expect(client1, "ERR unlock_fail *");
	say(client1, "RELEASE a short");
	expect(client1, "ERR unlock_fail *");
	free(lock);
}
END_TEST

START_TEST(info_shows_everything_but_the_token)
{
	char *lock = acquire(client1, "a note=it%%27s%%20me ttl=60000");
	char pattern[200];
	const char *reply;

	say(client2, "@w ACQUIRE a wait=forever");
	say(client2, "@i INFO a");
	snprintf(pattern, sizeof(pattern),
		 "@i OK locked=true holder=here waiters=1 pid=%d uid=%d comm=check_* "
		 "note=it's%%20me held=* ttl=* fence=* owner=connection place=1",
		 (int)getpid(), (int)getuid());
	reply = expect(client2, pattern);
	ck_assert_ptr_null(strstr(reply, lock));
	say(client2, "@i INFO b");
	expect(client2, "@i OK locked=false holder=none waiters=0");
	say(client2, "@i INFO fam-x");
	expect(client2, "@i OK locked=false holder=none waiters=0");
	say(client2, "@i INFO other");
	expect(client2, "@i ERR unknown_mutex *");
	free(lock);
}
END_TEST

START_TEST(info_with_a_token_describes_only_that_lock)
{
	char *lock = acquire(client1, "a note=mine ttl=60000");
	char pattern[200];

	snprintf(pattern, sizeof(pattern),
		 "OK ttl=5* fence=* pid=%d uid=%d comm=check_* note=mine held=* "
		 "owner=connection",
		 (int)getpid(), (int)getuid());
	say(client2, "INFO a %s", lock);
	ck_assert_ptr_null(strstr(expect(client2, pattern), lock));
	say(client2, "INFO b %s", lock);
	expect(client2, "ERR unlock_fail *");
	say(client2, "INFO a short");
	expect(client2, "ERR unlock_fail *");
	say(client2, "INFO other %s", lock);
	expect(client2, "ERR unknown_mutex *");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	say(client2, "INFO a %s", lock);
	expect(client2, "ERR unlock_fail *");
	free(lock);
}
END_TEST

START_TEST(options_that_a_mutex_does_not_support_are_refused)
{
	say(client1, "ACQUIRE slotted mode=shared");
	expect(client1, "ERR unsupported shared mode is not supported for locks with multiple "
			"slots");
	say(client1, "ACQUIRE a mode=shared hold=1");
	expect(client1, "ERR unsupported a hold time cannot be used with a shared lock");
	/* A hold must fit into the ttl of the request. The default lease grows. */
	say(client1, "ACQUIRE a ttl=1000 hold=1001");
	expect(client1, "ERR syntax *");
	say(client1, "ACQUIRE fam-1 hold=120000");
	expect(client1, "OK * ttl=11???? *");
	say(client1, "ACQUIRE held ttl=29999");
	expect(client1, "ERR syntax the ttl (29999ms) *hold_seconds (30s)*");
	say(client1, "ACQUIRE held ttl=29999 hold=0");
	expect(client1, "OK * ttl=2*");
	say(client1, "ACQUIRE b owner=pidfd");
	expect(client1, "ERR denied *no pidfd was received*");
}
END_TEST

START_TEST(list_shows_exact_mutexes_members_in_use_and_families)
{
	char *lock = acquire(client1, "fam-1");

	say(client2, "EXISTS fam-2");
	expect(client2, "OK false");
	say(client2, "@l LIST");
	expect(client2, "@l ITEM fam-1 locked=true holder=here waiters=0 *");
	expect(client2, "@l ITEM a locked=false holder=none waiters=0");
	expect(client2, "@l ITEM b locked=false holder=none waiters=0");
	expect(client2, "@l ITEM nofence locked=false holder=none waiters=0");
	expect(client2, "@l ITEM slotted locked=false holder=none waiters=0 slots=3 taken=0");
	expect(client2, "@l ITEM held locked=false holder=none waiters=0");
	expect(client2, "@l ITEM fam-[*] family=yes members=1");
	expect(client2, "@l OK 7");
	say(client2, "LIST f*");
	expect(client2, "ITEM fam-1 *");
	expect(client2, "ITEM fam-[*] family=yes members=1");
	expect(client2, "OK 2");
	say(client2, "LIST none");
	expect(client2, "OK 0");
	free(lock);
}
END_TEST

START_TEST(stats_count_grants_and_held_locks)
{
	const char *line;
	int n = 0, told;

	free(acquire(client1, "a"));
	say(client1, "STATS");
	for (;; n++) {
		line = hear(client1);
		if (strncmp(line, "ITEM ", 5) != 0)
			break;
		if (!strncmp(line, "ITEM redmutexd_grants_total ", 28))
			ck_assert_str_eq(line, "ITEM redmutexd_grants_total 1");
		if (!strncmp(line, "ITEM redmutexd_held ", 20))
			ck_assert_str_eq(line, "ITEM redmutexd_held 1");
	}
	ck_assert_int_eq(sscanf(line, "OK %d", &told), 1);
	ck_assert_int_eq(told, n);
	ck_assert_int_gt(n, 40);
}
END_TEST

START_TEST(a_wait_ends_in_time)
{
	test_clock_stop();
	free(acquire(client1, "a"));
	say(client2, "ACQUIRE a wait=200");
	test_clock_advance_ms(daemon_, 199);
	expect_nothing_yet(daemon_, client2);
	test_clock_advance_ms(daemon_, 1);
	expect(client2, "ERR already_locked *");
}
END_TEST

START_TEST(a_lock_that_is_not_renewed_is_announced_and_lost)
{
	char pattern[120], *lock;

	test_clock_stop();
	lock = acquire(client1, "a ttl=3000");
	test_clock_advance_ms(daemon_, 2900);
	snprintf(pattern, sizeof(pattern), "EVENT EXPIRING a %s *", lock);
	expect(client1, pattern);
	expect_nothing_yet(daemon_, client1);
	test_clock_advance_ms(daemon_, 100);
	snprintf(pattern, sizeof(pattern), "EVENT LOST a %s expired", lock);
	expect(client1, pattern);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR unlock_fail *");
	free(lock);
}
END_TEST

START_TEST(renewed_lock_in_memory_has_a_lease_of_24_days)
{
	char *lock = acquire(client1, "a ttl=3000 renew=yes");

	say(client1, "INFO a %s", lock);
	expect(client1, "OK ttl=2072?????? *");
	say(client1, "EXTEND a %s ttl=3000", lock);
	expect(client1, "OK ttl=2072??????");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
}
END_TEST

/* ------------------------------------------------------------------ order */

START_TEST(even_cancel_waits_behind_an_open_barrier)
{
	free(acquire(client1, "a"));
	say(client2, "ACQUIRE a wait=1000");
	say(client2, "@t PING");
	say(client2, "CANCEL t");
	expect_silence(client2, 50);
	expect(client2, "ERR already_locked *");
	expect(client2, "@t OK");
	expect(client2, "ERR syntax *");
}
END_TEST

START_TEST(invalid_cancel_waits_for_no_tagged_request)
{
	free(acquire(client1, "a"));
	say(client2, "@w ACQUIRE a wait=forever");
	say(client2, "CANCEL @w");
	expect(client2, "ERR syntax a tag must be * without the leading @");
	say(client2, "CANCEL w now");
	expect(client2, "ERR syntax *");
	say(client2, "QUIT now");
	expect(client2, "ERR syntax *");
	say(client2, "CANCEL w");
	expect(client2, "@w ERR cancelled *");
	expect(client2, "OK");
}
END_TEST

START_TEST(a_wait_begins_when_its_request_does)
{
	test_clock_stop();
	free(acquire(client1, "a"));
	say(client2, "ACQUIRE a wait=1000");
	say(client2, "ACQUIRE a wait=1000");
	for (int i = 0; i < 2; i++) {
		test_clock_advance_ms(daemon_, 999);
		expect_nothing_yet(daemon_, client2);
		test_clock_advance_ms(daemon_, 1);
		expect(client2, "ERR already_locked *");
	}
}
END_TEST

START_TEST(many_lines_at_once_are_answered_in_order)
{
	enum { N = 5000 };
	char *all = malloc(N * 32), *p = all;
	char reply[32];

	for (int i = 0; i < N; i++)
		p += sprintf(p, "@%d PING\n", i);
	say_bytes(client1, all, (size_t)(p - all));
	for (int i = 0; i < N; i++) {
		snprintf(reply, sizeof(reply), "@%d OK", i);
		ck_assert_str_eq(hear(client1), reply);
	}
	free(all);
}
END_TEST

/* Has the daemon read what all of them say in one turn of its loop. */
static void say_at_once(struct client *clients[], unsigned n, const char *request)
{
	ck_assert_int_eq(kill(daemon_->pid, SIGSTOP), 0);
	ck_assert_int_eq(waitpid(daemon_->pid, NULL, WUNTRACED), daemon_->pid);
	for (unsigned i = 0; i < n; i++)
		say(clients[i], "%s", request);
	ck_assert_int_eq(kill(daemon_->pid, SIGCONT), 0);
}

/* Waits until there is something to read for one of them, and returns which. */
static unsigned await_any(struct client *clients[], unsigned n)
{
	struct pollfd fds[8];

	for (unsigned i = 0; i < n; i++)
		fds[i] = (struct pollfd){.fd = clients[i] ? clients[i]->fd : -1, .events = POLLIN};
	ck_assert_int_gt(poll(fds, n, HARNESS_WAIT_MS), 0);
	for (unsigned i = 0; i < n; i++)
		if (fds[i].revents)
			return i;
	return n;
}

START_TEST(simultaneous_requests_are_each_answered_once)
{
	struct client *crowd[8];
	char *lock = acquire(client1, "a");
	const unsigned n = ARRAY_SIZE(crowd);

	for (unsigned i = 0; i < n; i++) {
		crowd[i] = client_connect(daemon_);
		say(crowd[i], "PING"); /* it is served from here on */
		expect(crowd[i], "OK");
	}
	say_at_once(crowd, n, "PING");
	for (unsigned i = 0; i < n; i++)
		expect(crowd[i], "OK");
	say_at_once(crowd, n, "@w ACQUIRE a wait=forever");
	do
		say(client1, "INFO a");
	while (!strstr(expect(client1, "OK *"), "waiters=8"));
	say(crowd[1], "@p PING"); /* what was read is read once only */
	expect(crowd[1], "@p OK");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	for (unsigned n_left = n; n_left > 0; n_left--) {
		/* One whose turn took long before, as on a busy machine, stands behind. */
		const unsigned i = await_any(crowd, n);

		free(lock);
		lock = strndup(expect(crowd[i], "@w OK *") + 6, 44);
		say(crowd[i], "RELEASE a %s", lock);
		expect(crowd[i], "OK");
		client_close(crowd[i]);
		crowd[i] = NULL;
	}
	free(lock);
}
END_TEST

START_TEST(flooding_client_starves_nobody)
{
	enum { N = 10000 };
	struct client *flood = client_connect(daemon_);
	static char all[N * sizeof("EXISTS a\n")];
	char *end = all;
	int n_before = 0;

	for (int i = 0; i < N; i++)
		end = stpcpy(end, "EXISTS a\n");
	daemon_await_idle(daemon_);
	kill(daemon_->pid, SIGSTOP);
	daemon_await_state(daemon_, "T");
	say_bytes(flood, all, (size_t)(end - all));
	say(client2, "ACQUIRE a");
	kill(daemon_->pid, SIGCONT);
	expect(client2, "OK *");
	/* The answers show how many of the flood's requests were served before the ACQUIRE.
	 */
	while (n_before < N && strcmp(hear(flood), "OK false") == 0)
		n_before++;
	ck_assert_int_lt(n_before, N / 10);
	client_close(flood);
}
END_TEST

/* ------------------------------------------------------------------ lines */

START_TEST(lines_may_come_byte_by_byte_with_cr_and_spaces)
{
	static const char text[] = "  @t   ping  \r\n\n \r\nPING\n";

	for (size_t i = 0; i < strlen(text); i++) {
		say_bytes(client1, text + i, 1);
		usleep(500);
	}
	expect(client1, "@t OK");
	expect(client1, "OK");
	expect_silence(client1, 20);
}
END_TEST

START_TEST(a_long_line_is_refused_before_its_end)
{
	char line[1024];

	memset(line, 'x', sizeof(line));
	say_bytes(client1, line, sizeof(line));
	expect(client1, "ERR line_too_long *");
	expect_eof(client1);
}
END_TEST

/* ------------------------------------------------------------------ hanging up */

START_TEST(complete_lines_are_carried_out_after_a_half_close)
{
	say_bytes(client1, "ACQUIRE a wait=5000\nEXISTS a\nPING\nPI", 36);
	shutdown(client1->fd, SHUT_WR);
	expect(client1, "OK * ttl=*");
	expect(client1, "OK true");
	expect(client1, "OK");
	expect_eof(client1);
	say(client2, "EXISTS a");
	expect(client2, "OK false");
}
END_TEST

START_TEST(a_waiter_that_half_closes_leaves_the_queue_at_once)
{
	char *lock = acquire(client1, "a");
	struct client *client3 = client_connect(daemon_);

	say(client2, "ACQUIRE a wait=forever");
	for (int i = 0; i < 100; i++)
		say(client2, "PING");
	say(client3, "@e ACQUIRE a wait=forever");
	shutdown(client2->fd, SHUT_WR);
	expect(client2, "ERR cancelled *");
	for (int i = 0; i < 100; i++)
		expect(client2, "OK");
	expect_eof(client2);
	say(client1, "RELEASE a %s", lock);
	expect(client3, "@e OK *");
	client_close(client3);
	free(lock);
}
END_TEST

START_TEST(locks_are_released_when_the_connection_closes)
{
	struct client *client3 = client_connect(daemon_);

	free(acquire(client3, "a"));
	say(client2, "@d ACQUIRE a wait=forever");
	say(client3, "@w ACQUIRE a wait=forever");
	say(client3, "PING"); /* unread behind a barrier */
	client_close(client3);
	expect(client2, "@d OK *");
}
END_TEST

START_TEST(close_after_a_half_close_is_noticed_behind_a_barrier)
{
	struct client *client3 = client_connect(daemon_);
	char *lock = acquire(client1, "b");

	free(acquire(client3, "a"));
	/* Something that takes its time, though its client sends no more. */
	say(client3, "RELEASE b %s", lock);
	shutdown(client3->fd, SHUT_WR);
	client_close(client3);
	say(client2, "ACQUIRE a wait=10000");
	expect(client2, "OK *");
	free(lock);
}
END_TEST

START_TEST(a_client_that_leaves_with_unread_replies_is_noticed)
{
	struct client *client3 = client_connect(daemon_);
	struct pollfd poll_fd = {.fd = client3->fd, .events = POLLIN};

	free(acquire(client1, "a"));
	free(acquire(client3, "b"));
	say(client3, "PING");
	ck_assert_int_eq(poll(&poll_fd, 1, HARNESS_WAIT_MS), 1);
	/* The daemon is to find the request and the end at the same time. */
	kill(daemon_->pid, SIGSTOP);
	if (_i == 0)
		say(client3, "ACQUIRE a wait=forever");
	else
		say_bytes(client3, "PIN", 3);
	client_close(client3);
	kill(daemon_->pid, SIGCONT);
	say(client2, "@b ACQUIRE b wait=10000");
	expect(client2, "@b OK *");
	say(client2, "INFO a");
	expect(client2, "OK locked=true holder=here waiters=0 *");
}
END_TEST

static Suite *protocol_suite(void)
{
	Suite *suite = suite_create("serve_protocol");
	TCase *verbs = tcase_create("verbs"), *order = tcase_create("order"),
	      *lines = tcase_create("lines"), *hang_up = tcase_create("hanging up");

	tcase_add_checked_fixture(verbs, setup, teardown);
	tcase_add_test(verbs, hello_reports_version_protocol_and_pid);
	tcase_add_test(verbs, ttl_and_fence_are_as_promised);
	tcase_add_test(verbs, extend_sets_the_time_that_is_left);
	tcase_add_test(verbs, info_shows_everything_but_the_token);
	tcase_add_test(verbs, info_with_a_token_describes_only_that_lock);
	tcase_add_test(verbs, options_that_a_mutex_does_not_support_are_refused);
	tcase_add_test(verbs, list_shows_exact_mutexes_members_in_use_and_families);
	tcase_add_test(verbs, stats_count_grants_and_held_locks);
	tcase_add_test(verbs, a_wait_ends_in_time);
	tcase_add_test(verbs, a_lock_that_is_not_renewed_is_announced_and_lost);
	tcase_add_test(verbs, renewed_lock_in_memory_has_a_lease_of_24_days);
	suite_add_tcase(suite, verbs);

	tcase_add_checked_fixture(order, setup, teardown);
	tcase_add_test(order, even_cancel_waits_behind_an_open_barrier);
	tcase_add_test(order, invalid_cancel_waits_for_no_tagged_request);
	tcase_add_test(order, a_wait_begins_when_its_request_does);
	tcase_add_test(order, many_lines_at_once_are_answered_in_order);
	tcase_add_test(order, flooding_client_starves_nobody);
	tcase_add_test(order, simultaneous_requests_are_each_answered_once);
	suite_add_tcase(suite, order);

	tcase_add_checked_fixture(lines, setup, teardown);
	tcase_add_test(lines, lines_may_come_byte_by_byte_with_cr_and_spaces);
	tcase_add_test(lines, a_long_line_is_refused_before_its_end);
	suite_add_tcase(suite, lines);

	tcase_add_checked_fixture(hang_up, setup, teardown);
	tcase_add_test(hang_up, complete_lines_are_carried_out_after_a_half_close);
	tcase_add_test(hang_up, a_waiter_that_half_closes_leaves_the_queue_at_once);
	tcase_add_test(hang_up, locks_are_released_when_the_connection_closes);
	tcase_add_test(hang_up, close_after_a_half_close_is_noticed_behind_a_barrier);
	tcase_add_loop_test(hang_up, a_client_that_leaves_with_unread_replies_is_noticed, 0, 2);
	suite_add_tcase(suite, hang_up);
	return suite;
}

int main(void)
{
	test_clock_enable();
	return suite_run(protocol_suite());
}
