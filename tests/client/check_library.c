/* SPDX-License-Identifier: MIT */
/* The library with a scripted daemon: replies, faults, events, and the order of requests. */
#include "config.h"

#include <check.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/redmutex.h"
#include "client_script.h"
#include "proto/basics.h"
#include "tests/support/stopwatch.h"
#include "tests/support/suite.h"

#define LOCK_A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define LOCK_B "BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBA="
#define STEPS(...) ((const char *const[]){__VA_ARGS__, NULL})

static struct script script;

static redmutex_t *start_with(const char *const *steps,
			      const struct redmutex_connect_options *options)
{
	redmutex_t *rm;

	script_start(&script, steps);
	ck_assert_int_eq(redmutex_connect(&rm, script.path, options), 0);
	return rm;
}

static redmutex_t *start(const char *const *steps)
{
	return start_with(steps, NULL);
}

static void finish(redmutex_t *rm)
{
	redmutex_close(rm);
	script_end(&script);
}

/* The arguments of the last call of a callback. */
struct seen {
	int n;
	int error;
	char text[128];
	char name[160];
	char lock[160];
	int64_t number;
	redmutex_t *close;
};

static void on_done(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->error = result->error;
	snprintf(seen->text, sizeof(seen->text), "%s", result->text);
	snprintf(seen->name, sizeof(seen->name), "%s", result->name);
	snprintf(seen->lock, sizeof(seen->lock), "%s",
		 result->lock != NULL ? result->lock->lock : "");
	seen->number = result->ttl_ms + result->count + result->exists;
	if (seen->close != NULL)
		redmutex_close(seen->close);
}

static void dispatch_until(redmutex_t *rm, const int *n, int until)
{
	while (*n < until) {
		struct pollfd poll_fd = {.fd = redmutex_fd(rm),
					 .events = (short)redmutex_events(rm)};

		ck_assert_int_gt(poll(&poll_fd, 1, 5000), 0);
		if (redmutex_dispatch(rm) < 0)
			break;
	}
	ck_assert_int_eq(*n, until);
}

START_TEST(acquire_returns_the_token_the_lease_and_the_fence)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000 fence=2048",
				     "< RELEASE a " LOCK_A, "> $1 OK"));
	int64_t left_ms;

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_str_eq(lock.lock, LOCK_A);
	ck_assert_int_eq(lock.ttl_ms, 3600000);
	ck_assert_int_eq(lock.fence, 2048);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, &left_ms), 0);
	ck_assert_int_gt(left_ms, 3500000);
	ck_assert_int_le(left_ms, 3600000);
	ck_assert_int_eq(redmutex_release(rm, "a", lock.lock), 0);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, &left_ms), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(left_ms, 0);
	finish(rm);
}
END_TEST

START_TEST(every_option_of_an_acquisition_is_sent)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(
		STEPS("< ACQUIRE a wait=forever ttl=1500 renew=yes owner=pid:42 note=two%20words "
		      "id=[0-9]*",
		      "> $1 OK " LOCK_A " ttl=1500",
		      "< ACQUIRE a wait=[0-9]* renew=no owner=none id=[0-9]*",
		      "> $1 ERR already_locked"));

	options.wait_ms = REDMUTEX_FOREVER;
	options.ttl_ms = 1500;
	options.renew = REDMUTEX_RENEW_YES;
	options.owner = REDMUTEX_OWNER_PID;
	options.owner_pid = 42;
	options.note = "two words";
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), 0);
	ck_assert_int_eq(lock.fence, 0);
	options = (struct redmutex_acquire_options)REDMUTEX_ACQUIRE_OPTIONS_INIT;
	options.deadline_us = redmutex_now_us() + 60000000;
	options.renew = REDMUTEX_RENEW_NO;
	options.owner = REDMUTEX_OWNER_NONE;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EALREADY_LOCKED);
	finish(rm);
}
END_TEST

START_TEST(malformed_arguments_are_refused_before_they_are_sent)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT, unset = {.size = 0};
	struct redmutex_info info = {.size = 0};
	redmutex_t *rm = start(STEPS("< PING", "> $1 OK"));

	ck_assert_int_eq(redmutex_acquire(rm, "a\033[2J", NULL, &lock), REDMUTEX_EINVAL);
	ck_assert_ptr_eq(strstr(redmutex_error_text(rm), "a name must be"),
			 redmutex_error_text(rm));
	ck_assert_int_eq(redmutex_acquire(rm, "", NULL, &lock), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &unset), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_info(rm, "a", &info), REDMUTEX_EINVAL);
	options.ttl_ms = 9;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	options.ttl_ms = 0;
	options.wait_ms = 5;
	options.deadline_us = 5;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	options.deadline_us = 0;
	options.wait_ms = -2;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	options.wait_ms = 0;
	options.owner = REDMUTEX_OWNER_PID;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	ck_assert_ptr_nonnull(strstr(redmutex_error_text(rm), "owner= takes"));
	options.owner = REDMUTEX_OWNER_NONE;
	options.renew = REDMUTEX_RENEW_YES;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	ck_assert_ptr_nonnull(strstr(redmutex_error_text(rm), "owner=none"));
	options.size = 0;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_release(rm, "a", "no lock\nPING"), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	finish(rm);
}
END_TEST

/* Programs that were compiled with a later redmutex.h, whose structs are longer. */
START_TEST(larger_structs_are_accepted_unless_they_set_unknown_members)
{
	struct {
		struct redmutex_acquire_options known;
		int64_t later;
	} options = {REDMUTEX_ACQUIRE_OPTIONS_INIT, 0};
	struct {
		struct redmutex_lock known;
		int64_t later;
	} lock = {REDMUTEX_LOCK_INIT, 42};
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a ttl=900", "> $1 OK " LOCK_A " ttl=900 fence=1024"));

	options.known.size = sizeof(options);
	options.known.ttl_ms = 900;
	lock.known.size = sizeof(lock);
	options.later = 1;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options.known, &lock.known), REDMUTEX_EINVAL);
	options.later = 0;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options.known, &lock.known), 0);
	ck_assert_int_eq(lock.known.fence, 1024);
	ck_assert_int_eq(lock.known.size, sizeof(lock));
	ck_assert_int_eq(lock.later, 42);
	finish(rm);
}
END_TEST

START_TEST(error_carries_the_daemons_text)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS("< ACQUIRE a", "> $1 ERR unavailable store b says: no, thanks",
				     "< BREAK a", "> $1 ERR of_a_later_version what"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), REDMUTEX_EUNAVAILABLE);
	ck_assert_str_eq(redmutex_error_text(rm), "a: store b says: no, thanks");
	ck_assert_int_eq(redmutex_break(rm, "a"), REDMUTEX_EINTERNAL);
	finish(rm);
}
END_TEST

static void count_info(redmutex_t *, const struct redmutex_info *info, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	snprintf(seen->name, sizeof(seen->name), "%s", info->name);
	seen->number += info->waiters;
}

static void count_stat(redmutex_t *, const char *metric, const char *value, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	snprintf(seen->name, sizeof(seen->name), "%s", metric);
	seen->number += atoi(value);
}

START_TEST(queries_return_their_answers)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	struct seen list = {.n = 0}, stats = {.n = 0};
	redmutex_t *rm =
		start(STEPS("< EXISTS a", "> $1 OK true", "< EXISTS a", "> $1 OK false",
			    "< EXTEND a x ttl=70", "> $1 OK ttl=69", "< INFO a",
			    "> $1 OK locked=true holder=here waiters=3 pid=7 uid=8 comm=a%20b "
			    "note=n held=9 "
			    "ttl=10 fence=11 owner=pid:7 color=red",
			    "< LIST a*", "> $1 ITEM aa locked=false holder=none waiters=1",
			    "> $1 ITEM ab locked=unknown holder=none waiters=2", "> $1 OK 2",
			    "< STATS", "> $1 ITEM m 40", "> $1 ITEM n 2", "> $1 OK 2"));
	int64_t left_ms;
	int exists;

	ck_assert_int_eq(redmutex_exists(rm, "a", &exists), 0);
	ck_assert_int_eq(exists, 1);
	ck_assert_int_eq(redmutex_exists(rm, "a", &exists), 0);
	ck_assert_int_eq(exists, 0);
	ck_assert_int_eq(redmutex_extend(rm, "a", "x", 70, &left_ms), 0);
	ck_assert_int_eq(left_ms, 69);
	ck_assert_int_eq(redmutex_info(rm, "a", &info), 0);
	ck_assert_str_eq(info.name, "a");
	ck_assert_int_eq(info.locked, REDMUTEX_LOCKED);
	ck_assert_int_eq(info.holder, REDMUTEX_HOLDER_HERE);
	ck_assert_int_eq(info.waiters, 3);
	ck_assert_int_eq(info.pid, 7);
	ck_assert_int_eq(info.uid, 8);
	ck_assert_str_eq(info.comm, "a b");
	ck_assert_str_eq(info.note, "n");
	ck_assert_int_eq(info.held_ms, 9);
	ck_assert_int_eq(info.ttl_ms, 10);
	ck_assert_int_eq(info.fence, 11);
	ck_assert_str_eq(info.owner, "pid:7");
	ck_assert_int_eq(info.members, -1);
	ck_assert_int_eq(redmutex_list(rm, "a*", count_info, &list), 0);
	ck_assert_int_eq(list.n, 2);
	ck_assert_str_eq(list.name, "ab");
	ck_assert_int_eq(list.number, 3);
	ck_assert_int_eq(redmutex_stats(rm, count_stat, &stats), 0);
	ck_assert_int_eq(stats.n, 2);
	ck_assert_str_eq(stats.name, "n");
	ck_assert_int_eq(stats.number, 42);
	finish(rm);
}
END_TEST

START_TEST(concurrent_requests_are_answered_in_any_order)
{
	struct seen a = {.n = 0}, b = {.n = 0}, c = {.n = 0};
	redmutex_t *rm = start(STEPS("< ACQUIRE a wait=forever", "< EXISTS b", "< PING", "> $1 OK",
				     "> $2 OK true", "> $3 OK " LOCK_A " ttl=100", "|"));
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	ck_assert_int_eq(redmutex_acquire_async(rm, "a", &options, on_done, &a, NULL), 0);
	ck_assert_int_eq(redmutex_exists_async(rm, "b", on_done, &b, NULL), 0);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &c, NULL), 0);
	ck_assert_int_eq(redmutex_events(rm), POLLIN | POLLOUT);
	dispatch_until(rm, &a.n, 1);
	ck_assert_int_eq(redmutex_events(rm), POLLIN);
	ck_assert_str_eq(a.lock, LOCK_A);
	ck_assert_int_eq(b.n, 1);
	ck_assert_int_eq(b.number, 1);
	ck_assert_str_eq(b.name, "b");
	ck_assert_int_eq(c.n, 1);
	/* The three requests and HELLO went out together. */
	ck_assert_uint_eq(script.reads, 1);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(a_request_can_be_cancelled)
{
	struct seen a = {.n = 0};
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	redmutex_t *rm = start(
		STEPS("< ACQUIRE a wait=forever", "< CANCEL ?", "> $2 ERR cancelled", "> $1 OK"));
	uint64_t id;

	options.wait_ms = REDMUTEX_FOREVER;
	ck_assert_int_eq(redmutex_acquire_async(rm, "a", &options, on_done, &a, &id), 0);
	ck_assert_int_eq(redmutex_cancel(rm, id), 0);
	dispatch_until(rm, &a.n, 1);
	ck_assert_int_eq(a.error, REDMUTEX_ECANCELLED);
	ck_assert_int_eq(redmutex_cancel(rm, id), REDMUTEX_EINVAL);
	finish(rm);
}
END_TEST

START_TEST(refused_connection_reports_the_reason)
{
	redmutex_t *rm = start(STEPS("> ERR limit max_clients = 1 is reached", "."));

	poll(NULL, 0, 20);
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ELIMIT);
	ck_assert_str_eq(redmutex_error_text(rm), "max_clients = 1 is reached");
	finish(rm);
	rm = start(STEPS("< HELLO protocol=1", "> @hello ERR unsupported only 2 here", "EOF"));
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_EUNSUPPORTED);
	finish(rm);
}
END_TEST

START_TEST(invalid_reply_ends_the_connection)
{
	static const char *const nonsense[] = {
		">> \x01\n",
		"> HOW ARE YOU",
		"> @zzz OK",
		"> @9999 OK",
		"> $1 OK",
		"> EVENT LOST",
		"> EVENT EXPIRING a " LOCK_A " soon",
	};
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;
	int exists;

	for (size_t i = 0; i < ARRAY_SIZE(nonsense); i++) {
		rm = start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=900000", "< EXISTS a",
				 nonsense[i], "EOF"));
		ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
		ck_assert_int_eq(redmutex_exists(rm, "a", &exists), REDMUTEX_EINTERNAL);
		ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECLOSED);
		finish(rm);
	}
}
END_TEST

START_TEST(endless_line_ends_the_connection)
{
	static char line[6000] = ">> ";
	redmutex_t *rm;

	memset(line + 3, 'x', sizeof(line) - 4);
	rm = start(STEPS("< PING", line, "EOF"));
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_EINTERNAL);
	finish(rm);
}
END_TEST

#define SCAN_FOR_HALF_A_SECOND "SLEEP", "SLEEP", "SLEEP", "SLEEP", "SLEEP", "> EVENT SCANNING"

static void count_item(redmutex_t *, const struct redmutex_info *, void *arg)
{
	++*(int *)arg;
}

START_TEST(a_scan_that_reports_progress_may_outlast_the_timeout)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	redmutex_t *rm;
	int n = 0;

	options.timeout_ms = 2000;
	rm = start_with(STEPS("< LIST * hosts=all", SCAN_FOR_HALF_A_SECOND, SCAN_FOR_HALF_A_SECOND,
			      SCAN_FOR_HALF_A_SECOND, SCAN_FOR_HALF_A_SECOND,
			      SCAN_FOR_HALF_A_SECOND, "> $1 ITEM a locked=true holder=elsewhere",
			      "> $1 OK 1"),
			&options);
	ck_assert_int_eq(redmutex_list_all_hosts(rm, NULL, count_item, &n), 0);
	ck_assert_int_eq(n, 1);
	finish(rm);
}
END_TEST

START_TEST(list_sends_its_flags_and_reports_the_omitted_cooldowns)
{
	redmutex_t *rm = start(STEPS("< LIST a* cooldowns=count", "> $1 OK 0 omitted=7",
				     "< LIST * hosts=all only=contended", "> $1 OK 0"));
	const unsigned counting = REDMUTEX_LIST_COUNT_COOLDOWNS;
	const unsigned contended = REDMUTEX_LIST_ALL_HOSTS | REDMUTEX_LIST_CONTENDED;
	int64_t n = -1;

	ck_assert_int_eq(redmutex_list_with(rm, NULL, 8, NULL, NULL, &n), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_list_with(rm, "a*", counting, NULL, NULL, &n), 0);
	ck_assert_int_eq(n, 7);
	ck_assert_int_eq(redmutex_list_with(rm, NULL, contended, NULL, NULL, &n), 0);
	ck_assert_int_eq(n, 0);
	finish(rm);
}
END_TEST

START_TEST(replies_may_come_in_single_bytes)
{
	redmutex_t *rm = start(STEPS("< EXISTS a", ">> @", ">> 1", ">> \x20OK t", "SLEEP",
				     ">> rue\r", "SLEEP", ">> \n@hello OK\n", "< PING", "> $1 OK"));
	int exists = 0;

	ck_assert_int_eq(redmutex_exists(rm, "a", &exists), 0);
	ck_assert_int_eq(exists, 1);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	finish(rm);
}
END_TEST

START_TEST(deferred_release_is_sent_with_the_next_request)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000", "< RELEASE a " LOCK_A,
			    "< ACQUIRE a", "> $2 OK", "> $1 OK " LOCK_B " ttl=3600000"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_release_nowait(rm, "a", lock.lock), 0);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, NULL), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_str_eq(lock.lock, LOCK_B);
	finish(rm);
}
END_TEST

static void on_failed(redmutex_t *, const char *name, const char *lock, int error, const char *text,
		      void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->error = error;
	snprintf(seen->name, sizeof(seen->name), "%s", name);
	snprintf(seen->lock, sizeof(seen->lock), "%s", lock);
	snprintf(seen->text, sizeof(seen->text), "%s", text);
}

START_TEST(failure_of_a_deferred_release_reaches_a_callback)
{
	struct seen failed = {.n = 0};
	redmutex_t *rm = start(STEPS("< RELEASE a x", "> $1 ERR unlock_fail gone", "|"));

	redmutex_on_release_failed(rm, on_failed, &failed);
	ck_assert_int_eq(redmutex_release_nowait(rm, "a", "x"), 0);
	dispatch_until(rm, &failed.n, 1);
	ck_assert_int_eq(failed.error, REDMUTEX_EUNLOCK_FAIL);
	ck_assert_str_eq(failed.name, "a");
	ck_assert_str_eq(failed.lock, "x");
	ck_assert_str_eq(failed.text, "gone");
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(close_flushes_unsent_requests)
{
	redmutex_t *rm = start(STEPS("< RELEASE a x", "EOF"));

	ck_assert_int_eq(redmutex_release_nowait(rm, "a", "x"), 0);
	finish(rm);
}
END_TEST

START_TEST(hung_daemon_times_out_and_its_late_grant_is_released)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen pinged = {0};
	redmutex_t *rm;

	options.timeout_ms = 50;
	rm = start_with(STEPS("< ACQUIRE a", "< CANCEL *", "> $2 OK " LOCK_A " ttl=900",
			      "> $1 ERR syntax none is open", "< PING", "> $1 OK",
			      "< RELEASE a " LOCK_A " rest=no", "> $1 OK"),
			&options);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), REDMUTEX_ETIMEDOUT);
	/* timeout_ms does not apply to asynchronous calls. */
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
	dispatch_until(rm, &pinged.n, 1);
	ck_assert_int_eq(pinged.error, 0);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, NULL), REDMUTEX_EUNLOCK_FAIL);
	finish(rm);
}
END_TEST

START_TEST(largest_number_means_forever)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options wait = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;

	options.connect_timeout_ms = options.timeout_ms = options.reconnect_ms = INT64_MAX;
	rm = start_with(STEPS("< ACQUIRE a wait=315360000000", "SLEEP",
			      "> $1 OK " LOCK_A " ttl=900000", "< PING", "> $1 OK"),
			&options);
	wait.deadline_us = INT64_MAX;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &wait, &lock), 0);
	wait.deadline_us = 0;
	wait.wait_ms = INT64_MAX;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &wait, &lock), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_acquire_all(rm, (const char *const[]){"a"}, 1, &wait, &lock),
			 REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	finish(rm);
}
END_TEST

START_TEST(silent_daemon_times_out_after_the_wait_plus_the_timeout)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options wait = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct stopwatch watch;
	int64_t begin_us;
	redmutex_t *rm;

	options.timeout_ms = 1000;
	wait.wait_ms = 100;
	rm = start_with(STEPS("< ACQUIRE a*", "EOF"), &options);
	begin_us = redmutex_now_us();
	stopwatch_start(&watch, 0);
	ck_assert_int_eq(redmutex_acquire(rm, "a", &wait, &lock), REDMUTEX_ETIMEDOUT);
	ck_assert_int_ge(redmutex_now_us() - begin_us, 1100000);
	ck_assert_int_lt(stopwatch_stop_us(&watch), 1900000);
	finish(rm);
}
END_TEST

START_TEST(automatic_reconnection_continues_a_wait)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options wait = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;

	options.reconnect_ms = 2000;
	wait.wait_ms = REDMUTEX_FOREVER;
	rm = start_with(STEPS("< ACQUIRE a wait=forever", ".", "+",
			      "< ACQUIRE a wait=forever since=*", ".", "+",
			      "< ACQUIRE a wait=forever since=*", "> $1 OK " LOCK_A " ttl=900"),
			&options);
	ck_assert_int_eq(redmutex_acquire(rm, "a", &wait, &lock), 0);
	finish(rm);
}
END_TEST

START_TEST(reconnection_without_the_option_happens_on_request)
{
	redmutex_t *rm = start(STEPS("< PING", ".", "+", "< PING", "> $1 OK"));

	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(redmutex_reconnect(rm), 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	finish(rm);
}
END_TEST

START_TEST(connecting_fails_without_a_daemon)
{
	redmutex_t *rm;

	ck_assert_int_eq(redmutex_connect(&rm, "/nonexistent/socket", NULL), REDMUTEX_ECONNECT);
	ck_assert_int_eq(errno, ENOENT);
	ck_assert_ptr_null(rm);
	ck_assert_str_eq(redmutex_error_text(NULL),
			 "cannot connect to /nonexistent/socket: No such file or directory");
	ck_assert_int_eq(setenv("REDMUTEX_SOCKET", "/nonexistent/other", 1), 0);
	ck_assert_int_eq(redmutex_connect(&rm, NULL, NULL), REDMUTEX_ECONNECT);
	ck_assert_str_eq(redmutex_error_text(NULL),
			 "cannot connect to /nonexistent/other: No such file or directory");
}
END_TEST

START_TEST(a_callback_may_close_the_connection)
{
	struct seen done = {.n = 0}, other = {.n = 0};
	redmutex_t *rm = start(STEPS("< PING", "< PING", "> $2 OK", "EOF"));
	struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};

	done.close = rm;
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &done, NULL), 0);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &other, NULL), 0);
	ck_assert_int_eq(redmutex_flush(rm), 0);
	ck_assert_int_eq(poll(&poll_fd, 1, 5000), 1);
	while (redmutex_dispatch(rm) == 0 && done.n == 0)
		;
	ck_assert_int_eq(done.n, 1);
	ck_assert_int_eq(other.error, REDMUTEX_ECLOSED);
	script_end(&script);
}
END_TEST

static void call_again(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	ck_assert_int_eq(result->error, 0);
	*(int *)arg = redmutex_exists(rm, "a", &(int){0}) + 2;
}

START_TEST(a_callback_may_make_a_blocking_call)
{
	redmutex_t *rm = start(STEPS("< PING", "> $1 OK", "< EXISTS a", "> $1 OK true"));
	int outcome = 0;

	ck_assert_int_eq(redmutex_ping_async(rm, call_again, &outcome, NULL), 0);
	dispatch_until(rm, &outcome, 2);
	finish(rm);
}
END_TEST

START_TEST(child_closes_its_copy_and_gets_an_error)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000", "< PING", "> $1 OK"));
	int status;
	pid_t child;

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	child = fork();
	ck_assert_int_ge(child, 0);
	if (child == 0) {
		int fd = redmutex_fd(rm);

		if (fd != REDMUTEX_EFORKED || redmutex_ping(rm) != REDMUTEX_EFORKED ||
		    redmutex_check(rm, lock.lock, NULL) != REDMUTEX_EFORKED ||
		    redmutex_dispatch(rm) != REDMUTEX_EFORKED ||
		    redmutex_ping_async(rm, NULL, NULL, NULL) != REDMUTEX_EFORKED)
			_exit(1);
		redmutex_close(rm);
		/* After _exit(), valgrind would report the script's memory as a leak. */
		execl("/bin/true", "true", (char *)NULL);
		_exit(1);
	}
	ck_assert_int_eq(waitpid(child, &status, 0), child);
	ck_assert_int_eq(status, 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	finish(rm);
}
END_TEST

START_TEST(a_dead_daemon_raises_no_sigpipe)
{
	redmutex_t *rm = start(STEPS("< PING", "> $1 OK", "."));
	struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};

	ck_assert_ptr_ne(signal(SIGPIPE, SIG_DFL), SIG_ERR);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	ck_assert_int_eq(poll(&poll_fd, 1, 5000), 1);
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECLOSED);
	finish(rm);
}
END_TEST

static int body(redmutex_t *rm, const struct redmutex_lock *lock, void *arg)
{
	ck_assert_int_eq(redmutex_check(rm, lock->lock, NULL), 0);
	*(int64_t *)arg = lock->fence;
	return 17;
}

START_TEST(synchronize_runs_the_work_releases_and_returns_its_result)
{
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000 fence=4",
			    "< RELEASE a " LOCK_A, "> $1 OK", "< ACQUIRE a",
			    "> $1 OK " LOCK_B " ttl=3600000 fence=5", "< RELEASE a " LOCK_B,
			    "> $1 ERR unlock_fail", "< ACQUIRE a", "> $1 ERR already_locked"));
	int64_t fence = 0;
	int outcome = 0;

	ck_assert_int_eq(redmutex_synchronize(rm, "a", NULL, body, &fence, &outcome), 0);
	ck_assert_int_eq(outcome, 17);
	ck_assert_int_eq(fence, 4);
	outcome = 0;
	ck_assert_int_eq(redmutex_synchronize(rm, "a", NULL, body, &fence, &outcome),
			 REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(outcome, 17);
	outcome = 0;
	ck_assert_int_eq(redmutex_synchronize(rm, "a", NULL, body, &fence, &outcome),
			 REDMUTEX_EALREADY_LOCKED);
	ck_assert_int_eq(outcome, 0);
	ck_assert_int_eq(fence, 5);
	finish(rm);
}
END_TEST

START_TEST(each_error_has_a_name_a_sentence_and_a_status)
{
	for (int error = REDMUTEX_ESUPERSEDED; error < 0; error++) {
		ck_assert_str_ne(redmutex_strerror(error), redmutex_strerror(-99));
		ck_assert_str_ne(redmutex_error_name(error), redmutex_error_name(-99));
		ck_assert_int_gt(redmutex_exit_status(error), 0);
		ck_assert_int_lt(redmutex_exit_status(error), 126);
	}
	for (int error = REDMUTEX_ENOMEM; error <= REDMUTEX_EFORKED; error++) {
		ck_assert_str_ne(redmutex_strerror(error), redmutex_strerror(-99));
		ck_assert_str_ne(redmutex_error_name(error), redmutex_error_name(-99));
		ck_assert_int_gt(redmutex_exit_status(error), 0);
		ck_assert_int_lt(redmutex_exit_status(error), 126);
	}
	ck_assert_str_eq(redmutex_error_name(REDMUTEX_EALREADY_LOCKED), "already_locked");
	ck_assert_int_eq(redmutex_exit_status(0), 0);
	ck_assert_int_eq(redmutex_exit_status(REDMUTEX_EALREADY_LOCKED), 1);
	ck_assert_int_eq(redmutex_exit_status(REDMUTEX_EUNKNOWN_MUTEX), 64);
	ck_assert_int_eq(redmutex_exit_status(REDMUTEX_ECLOSED), 69);
	ck_assert_int_eq(redmutex_exit_status(REDMUTEX_EUNSUPPORTED), 70);
	ck_assert_int_eq(redmutex_exit_status(REDMUTEX_ELIMIT), 75);
	ck_assert_int_eq(redmutex_exit_status(REDMUTEX_EDENIED), 77);
	ck_assert_str_eq(redmutex_version(), PACKAGE_VERSION);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/library");
	TCase *calls = tcase_create("calls");
	TCase *faults = tcase_create("faults");

	tcase_add_test(calls, acquire_returns_the_token_the_lease_and_the_fence);
	tcase_add_test(calls, every_option_of_an_acquisition_is_sent);
	tcase_add_test(calls, malformed_arguments_are_refused_before_they_are_sent);
	tcase_add_test(calls, larger_structs_are_accepted_unless_they_set_unknown_members);
	tcase_add_test(calls, error_carries_the_daemons_text);
	tcase_add_test(calls, queries_return_their_answers);
	tcase_add_test(calls, concurrent_requests_are_answered_in_any_order);
	tcase_add_test(calls, a_request_can_be_cancelled);
	tcase_add_test(calls, deferred_release_is_sent_with_the_next_request);
	tcase_add_test(calls, failure_of_a_deferred_release_reaches_a_callback);
	tcase_add_test(calls, close_flushes_unsent_requests);
	tcase_add_test(calls, synchronize_runs_the_work_releases_and_returns_its_result);
	tcase_add_test(calls, a_callback_may_close_the_connection);
	tcase_add_test(calls, a_callback_may_make_a_blocking_call);
	tcase_add_test(calls, each_error_has_a_name_a_sentence_and_a_status);
	suite_add_tcase(suite, calls);

	tcase_add_test(faults, refused_connection_reports_the_reason);
	tcase_add_test(faults, invalid_reply_ends_the_connection);
	tcase_add_test(faults, endless_line_ends_the_connection);
	tcase_add_test(faults, list_sends_its_flags_and_reports_the_omitted_cooldowns);
	tcase_add_test(faults, replies_may_come_in_single_bytes);
	tcase_add_test(faults, a_scan_that_reports_progress_may_outlast_the_timeout);
	tcase_add_test(faults, hung_daemon_times_out_and_its_late_grant_is_released);
	tcase_add_test(faults, silent_daemon_times_out_after_the_wait_plus_the_timeout);
	tcase_add_test(faults, largest_number_means_forever);
	tcase_add_test(faults, automatic_reconnection_continues_a_wait);
	tcase_add_test(faults, reconnection_without_the_option_happens_on_request);
	tcase_add_test(faults, connecting_fails_without_a_daemon);
	tcase_add_test(faults, child_closes_its_copy_and_gets_an_error);
	tcase_add_test(faults, a_dead_daemon_raises_no_sigpipe);
	suite_add_tcase(suite, faults);

	return suite_run(suite);
}
