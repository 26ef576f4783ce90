/* SPDX-License-Identifier: MIT */
/* Leases of the library, their ends, and callbacks for them, with a scripted daemon. */
#include "config.h"

#include <check.h>
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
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

static redmutex_t *start(const char *const *steps)
{
	redmutex_t *rm;

	script_start(&script, steps);
	ck_assert_int_eq(redmutex_connect(&rm, script.path, NULL), 0);
	return rm;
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
	char name[160];
	char lock[160];
	char reason[160];
	int64_t left_ms;
};

static void on_event(redmutex_t *, const struct redmutex_event *event, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	snprintf(seen->name, sizeof(seen->name), "%s", event->name);
	snprintf(seen->lock, sizeof(seen->lock), "%s", event->lock);
	snprintf(seen->reason, sizeof(seen->reason), "%s", event->reason);
	seen->left_ms = event->left_ms;
}

static void on_done(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->error = result->error;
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

START_TEST(lost_lock_is_reported_once_and_stays_lost)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen lost = {.n = 0}, expiring = {.n = 0};
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000",
			    "> EVENT EXPIRING a " LOCK_A " 3000",
			    "> EVENT OF_A_LATER_VERSION a b c", "> EVENT LOST a " LOCK_A " expired",
			    "> EVENT LOST a " LOCK_A " expired", "< PING", "> $1 OK"));

	redmutex_on_lost(rm, on_event, &lost);
	redmutex_on_expiring(rm, on_event, &expiring);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	ck_assert_int_eq(expiring.n, 1);
	ck_assert_int_eq(expiring.left_ms, 3000);
	ck_assert_int_eq(lost.n, 1);
	ck_assert_str_eq(lost.name, "a");
	ck_assert_str_eq(lost.lock, LOCK_A);
	ck_assert_str_eq(lost.reason, "expired");
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), REDMUTEX_EUNLOCK_FAIL);
	finish(rm);
}
END_TEST

/* Asserts that the script's SLEEP has been deducted from a lease of @ttl_ms. */
static void assert_delay_is_deducted(redmutex_t *rm, int64_t ttl_ms)
{
	int64_t left_ms;

	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), 0);
	ck_assert_int_le(left_ms, ttl_ms - 100);
}

START_TEST(lease_counts_from_the_request_not_from_the_reply)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "SLEEP", "> $1 OK " LOCK_A " ttl=3600000",
			    "< EXTEND a " LOCK_A, "SLEEP", "> $1 OK ttl=3600000",
			    "< EXTEND a * ttl=600000", "SLEEP", "> $1 OK ttl=600000", "EOF"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	assert_delay_is_deducted(rm, 3600000);
	ck_assert_int_eq(redmutex_extend(rm, "a", LOCK_A, 0, NULL), 0);
	assert_delay_is_deducted(rm, 3600000);
	ck_assert_int_eq(redmutex_extend(rm, "a", LOCK_A, 600000, NULL), 0);
	assert_delay_is_deducted(rm, 600000);
	finish(rm);
}
END_TEST

START_TEST(check_reads_pending_input_without_blocking)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000", "|",
				     "> EVENT LOST a " LOCK_A " broken", "|"));
	struct pollfd poll_fd = {.events = POLLIN};

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), 0);
	script_go(&script);
	poll_fd.fd = redmutex_fd(rm);
	ck_assert_int_eq(poll(&poll_fd, 1, 5000), 1);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), REDMUTEX_EUNLOCK_FAIL);
	script_go(&script);
	finish(rm);
}
END_TEST

/* After a crash of Redis, the daemon keeps such a lock until it is released. */
START_TEST(lost_lock_of_a_job_is_released)
{
	const struct redmutex_acquire_options job = {.size = sizeof(job), .job = 1};
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS("< ACQUIRE a *job=yes*", "> $1 OK " LOCK_A " ttl=3600000",
				     "< PING", "> EVENT LOST a " LOCK_A " replaced", "> $1 OK",
				     "< RELEASE a " LOCK_A "*", "> $1 ERR unlock_fail", "< PING",
				     "> $1 OK"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", &job, &lock), 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	ck_assert_int_eq(redmutex_release(rm, "a", lock.lock), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	finish(rm);
}
END_TEST

/*
 * The steps of a lease that a test outlasts. It is long enough that a busy machine reads the grant
 * in its first half: otherwise the library would send its query already then.
 */
#define SHORT_GRANT "< ACQUIRE a", "> $1 OK " LOCK_A " ttl=1500 fence=7"

static void acquire_and_oversleep(redmutex_t *rm)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	poll(NULL, 0, (int)lock.ttl_ms);
}

START_TEST(lease_expires_locally_when_the_daemon_is_silent)
{
	struct seen lost = {.n = 0};
	redmutex_t *rm =
		start(STEPS(SHORT_GRANT, "< INFO a " LOCK_A, "< RELEASE a " LOCK_A " lost=yes",
			    "> $1 OK", "> $2 OK ttl=40000 fence=7", "|"));
	int64_t left_ms = 1, began_us;

	redmutex_on_lost(rm, on_event, &lost);
	acquire_and_oversleep(rm);
	began_us = redmutex_now_us();
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(left_ms, 0);
	/* The daemon had a second to answer. */
	ck_assert_int_ge(redmutex_now_us() - began_us, 900000);
	/* A later answer does not revive the lock: it has been released by then. */
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(lost.n, 0);
	script_go(&script);
	finish(rm);
}
END_TEST

/* Looks at a lease until it is over. Return: how long the longest call took. */
static int64_t watch_to_the_end(redmutex_t *rm)
{
	int64_t left_ms, longest_us = 0, took_us;
	struct stopwatch watch;
	int error;

	do {
		poll(NULL, 0, 20);
		stopwatch_start(&watch, 0);
		error = redmutex_check(rm, LOCK_A, &left_ms);
		took_us = stopwatch_stop_us(&watch);
		if (took_us > longest_us)
			longest_us = took_us;
		ck_assert(error < 0 || left_ms > 0);
	} while (error == 0);
	ck_assert_int_eq(error, REDMUTEX_EUNLOCK_FAIL);
	return longest_us;
}

START_TEST(check_within_the_lease_ignores_a_silent_daemon)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3000", "|"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_lt(watch_to_the_end(rm), 500000);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(silent_daemon_is_waited_for_once_for_all_locks)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen granted = {.n = 0};
	struct stopwatch watch;
	redmutex_t *rm;

	/* Both requests come first: a query may follow a grant at any time. */
	rm = start(STEPS("< ACQUIRE a", "< ACQUIRE b", "> $2 OK " LOCK_A " ttl=50",
			 "> $1 OK " LOCK_B " ttl=50", "|"));
	ck_assert_int_eq(redmutex_acquire_async(rm, "a", NULL, on_done, &granted, NULL), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "b", NULL, &lock), 0);
	ck_assert_int_eq(granted.error, 0);
	poll(NULL, 0, 60);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, NULL), REDMUTEX_EUNLOCK_FAIL);
	stopwatch_start(&watch, 0);
	ck_assert_int_eq(redmutex_check(rm, LOCK_B, NULL), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_lt(stopwatch_stop_us(&watch), 500000);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(renewals_by_the_daemon_are_noticed)
{
	redmutex_t *rm =
		start(STEPS(SHORT_GRANT, "< INFO a " LOCK_A, "> $1 OK ttl=40000 fence=7", "|"));
	int64_t left_ms;

	acquire_and_oversleep(rm);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), 0);
	ck_assert_int_gt(left_ms, 30000);
	script_go(&script);
	finish(rm);
}
END_TEST

/* The steps of an ACQUIRE that waits for more than a sixteenth of its lease. */
#define WAITED_FOR(ttl_ms) "< ACQUIRE a wait=forever", "SLEEP", "> $1 OK " LOCK_A " ttl=" #ttl_ms

/* Return: the time before the request. */
static int64_t acquire_waiting(redmutex_t *rm)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	const int64_t asked_us = redmutex_now_us();

	options.wait_ms = REDMUTEX_FOREVER;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), 0);
	return asked_us;
}

/* Ignores errors: on a busy machine @until_us may have passed, and the lock may be lost. */
static void assert_lasts_until(redmutex_t *rm, int64_t until_us)
{
	int64_t left_ms;

	redmutex_check(rm, LOCK_A, &left_ms);
	ck_assert_int_ge(redmutex_now_us() + left_ms * 1000, until_us);
}

/* The lease began with the grant, and the answer may have waited to be read. */
START_TEST(lease_is_queried_at_once_after_a_wait)
{
	redmutex_t *rm =
		start(STEPS(WAITED_FOR(1500), "< INFO a " LOCK_A, "> $1 OK ttl=1200 fence=7", "|"));
	int64_t left_ms;

	acquire_waiting(rm);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), 0);
	ck_assert_int_le(left_ms, 1200);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(silent_store_does_not_end_a_lock_after_a_wait)
{
	redmutex_t *rm = start(
		STEPS(WAITED_FOR(1500), "< INFO a " LOCK_A, "> $1 ERR unavailable no answer", "|"));
	const int64_t asked_us = acquire_waiting(rm);

	assert_lasts_until(rm, asked_us + 1490000);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(a_late_answer_does_not_shorten_a_lease_that_is_certain)
{
	redmutex_t *rm = start(STEPS(WAITED_FOR(1500), "< INFO a " LOCK_A, "SLEEP", "SLEEP",
				     "> $1 OK ttl=1300", "|"));
	const int64_t asked_us = acquire_waiting(rm);

	assert_lasts_until(rm, asked_us + 1490000);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(late_answer_to_an_extension_does_not_shorten_the_lease)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000", "< EXTEND a " LOCK_A,
			    "SLEEP", "> $1 OK ttl=3599900", "< EXTEND a " LOCK_A " ttl=60000",
			    "SLEEP", "> $1 OK ttl=59900", "|"));
	const int64_t asked_us = redmutex_now_us();
	int64_t left_ms;

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_extend(rm, "a", LOCK_A, 0, NULL), 0);
	assert_lasts_until(rm, asked_us + INT64_C(3599990000));
	/* An EXTEND with a ttl may shorten the lease: its end counts from the request. */
	ck_assert_int_eq(redmutex_extend(rm, "a", LOCK_A, 60000, NULL), 0);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), 0);
	ck_assert_int_le(left_ms, 59800);
	script_go(&script);
	finish(rm);
}
END_TEST

/* The 50 ms of the first answer are over if they count from the query. */
START_TEST(check_asks_again_after_an_inconclusive_late_answer)
{
	redmutex_t *rm = start(STEPS(SHORT_GRANT, "< INFO a " LOCK_A, "SLEEP", "> $1 OK ttl=50",
				     "< INFO a " LOCK_A, "> $1 OK ttl=40000", "|"));

	acquire_and_oversleep(rm);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, NULL), 0);
	script_go(&script);
	finish(rm);
}
END_TEST

/* The daemon renews the lease after its answer, while the program makes no call. */
START_TEST(answer_read_after_the_lease_end_does_not_end_it)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=2000", "< INFO a " LOCK_A,
			    "> $1 OK ttl=1", "< INFO a " LOCK_A, "> $1 OK ttl=40000", "|"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	poll(NULL, 0, 1010);
	ck_assert_int_eq(redmutex_dispatch(rm), 0); /* sends the query */
	poll(NULL, 0, 1000);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, NULL), 0);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(another_holders_lease_does_not_count_for_ours)
{
	redmutex_t *rm = start(STEPS(SHORT_GRANT, "< INFO a " LOCK_A,
				     "> $1 ERR unlock_fail that lock is not held", "|"));
	int64_t left_ms;

	acquire_and_oversleep(rm);
	ck_assert_int_eq(redmutex_check(rm, LOCK_A, &left_ms), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(left_ms, 0);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(daemon_hanging_after_an_answer_does_not_prevent_the_warning)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen expiring = {.n = 0};
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=4500", "< INFO a " LOCK_A,
			    "> $1 OK ttl=1000", "< INFO a " LOCK_A, "|",
			    "> EVENT EXPIRING a " LOCK_A " 900", "> $1 OK ttl=900", "|"));
	struct seen lost = {.n = 0};

	redmutex_on_expiring(rm, on_event, &expiring);
	redmutex_on_lost(rm, on_event, &lost);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	dispatch_until(rm, &expiring.n, 1);
	ck_assert_int_le(expiring.left_ms, 1500);
	/* The daemon wakes up, and its own warning is not reported again. */
	script_go(&script);
	dispatch_until(rm, &lost.n, 1);
	ck_assert_int_eq(expiring.n, 1);
	script_go(&script);
	finish(rm);
}
END_TEST

START_TEST(lost_connection_loses_the_locks_that_it_owns)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen lost = {.n = 0}, open = {.n = 0};
	redmutex_t *rm = start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000",
				     "< ACQUIRE b owner=none id=*",
				     "> $1 OK " LOCK_B " ttl=3600000", "< PING", "."));

	redmutex_on_lost(rm, on_event, &lost);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	options.owner = REDMUTEX_OWNER_NONE;
	ck_assert_int_eq(redmutex_acquire(rm, "b", &options, &lock), 0);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &open, NULL), 0);
	dispatch_until(rm, &open.n, 1);
	ck_assert_int_eq(open.error, REDMUTEX_ECLOSED);
	ck_assert_int_eq(lost.n, 1);
	ck_assert_str_eq(lost.lock, LOCK_A);
	ck_assert_str_eq(lost.reason, "disconnected");
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(redmutex_fd(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(redmutex_events(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(redmutex_dispatch(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &open, NULL), REDMUTEX_ECLOSED);
	ck_assert_int_eq(open.n, 1);
	finish(rm);
}
END_TEST

START_TEST(refused_release_leaves_the_lock_held)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000", "< RELEASE *",
				     "> $1 ERR limit max_pending_per_client", "|"));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_release(rm, "a", lock.lock), REDMUTEX_ELIMIT);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), 0);
	script_go(&script);
	finish(rm);
}
END_TEST

#define PING_WITH_WARNING "< PING", "> EVENT WARNING a two%0Alines", "> $1 OK"

/* This program's other job, since only the standard error that it starts with gets warnings. */
static int ping_with_and_without_warnings(const char *path)
{
	redmutex_t *rm;
	int error = redmutex_connect(&rm, path, NULL);

	if (error == 0)
		error = redmutex_ping(rm);
	redmutex_on_warning(rm, NULL, NULL);
	if (error == 0)
		error = redmutex_ping(rm);
	redmutex_close(rm);
	return redmutex_exit_status(error);
}

START_TEST(warnings_go_to_standard_error_until_they_are_turned_off)
{
	char command[PATH_MAX], text[256] = "";
	FILE *output;

	script_start(&script, STEPS(PING_WITH_WARNING, PING_WITH_WARNING));
	snprintf(command, sizeof(command), "%s %s 2>&1", program_invocation_name, script.path);
	output = popen(command, "r");
	ck_assert_ptr_nonnull(output);
	ck_assert_int_gt(fread(text, 1, sizeof(text) - 1, output), 0);
	ck_assert_int_eq(pclose(output), 0);
	ck_assert_str_eq(text, "redmutex: warning: 'a': two<U+000A>lines\n");
	script_end(&script);
}
END_TEST

START_TEST(check_finds_a_crash_behind_an_unread_reply)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(
		STEPS("< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000", "< PING", "> $1 OK", "."));

	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_ping_async(rm, NULL, NULL, NULL), 0);
	ck_assert_int_eq(redmutex_flush(rm), 0);
	script_end(&script);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), REDMUTEX_EUNLOCK_FAIL);
	redmutex_close(rm);
}
END_TEST

static int do_nothing(redmutex_t *, const struct redmutex_lock *, void *)
{
	return 0;
}

static void count_warning(const char *text, void *n_warnings)
{
	ck_assert_ptr_nonnull(strstr(text, "a: no answer"));
	++*(int *)n_warnings;
}

#define UNTIL_RELEASE "< ACQUIRE a*", "> $1 OK " LOCK_A " ttl=3600000", "< RELEASE a *"
#define BROKEN "> EVENT LOST a " LOCK_A " broken"

START_TEST(synchronize_only_warns_if_the_release_is_delayed)
{
	const struct redmutex_acquire_options once = {.size = sizeof(once), .once_ms = 1000};
	redmutex_t *rm = start(STEPS(UNTIL_RELEASE, "> $1 ERR unavailable no answer", UNTIL_RELEASE,
				     "> $1 ERR unavailable no answer"));
	int n_warnings = 0;

	redmutex_on_warning(rm, count_warning, &n_warnings);
	ck_assert_int_eq(redmutex_synchronize(rm, "a", NULL, do_nothing, NULL, NULL), 0);
	ck_assert_int_eq(redmutex_synchronize(rm, "a", &once, do_nothing, NULL, NULL), 0);
	ck_assert_int_eq(n_warnings, 2);
	finish(rm);
}
END_TEST

START_TEST(synchronize_reports_the_reason_for_a_loss_during_an_outage)
{
	static const char *const reasons[] = {"broken", "broken", "disconnected"};
	redmutex_t *rm =
		start(STEPS(UNTIL_RELEASE, BROKEN, "> $1 ERR unlock_fail not held", UNTIL_RELEASE,
			    BROKEN, "> $1 ERR unavailable no answer", UNTIL_RELEASE, "."));

	for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
		ck_assert_int_eq(redmutex_synchronize(rm, "a", NULL, do_nothing, NULL, NULL),
				 REDMUTEX_EUNLOCK_FAIL);
		ck_assert_ptr_nonnull(strstr(redmutex_error_text(rm), reasons[i]));
	}
	finish(rm);
}
END_TEST

static int run_tests(void)
{
	Suite *suite = suite_create("client/lease");
	TCase *leases = tcase_create("leases");

	tcase_add_test(leases, lost_lock_is_reported_once_and_stays_lost);
	tcase_add_test(leases, warnings_go_to_standard_error_until_they_are_turned_off);
	tcase_add_test(leases, synchronize_only_warns_if_the_release_is_delayed);
	tcase_add_test(leases, synchronize_reports_the_reason_for_a_loss_during_an_outage);
	tcase_add_test(leases, check_finds_a_crash_behind_an_unread_reply);
	tcase_add_test(leases, lease_counts_from_the_request_not_from_the_reply);
	tcase_add_test(leases, check_reads_pending_input_without_blocking);
	tcase_add_test(leases, lost_lock_of_a_job_is_released);
	tcase_add_test(leases, lease_expires_locally_when_the_daemon_is_silent);
	tcase_add_test(leases, check_within_the_lease_ignores_a_silent_daemon);
	tcase_add_test(leases, silent_daemon_is_waited_for_once_for_all_locks);
	tcase_add_test(leases, lease_is_queried_at_once_after_a_wait);
	tcase_add_test(leases, renewals_by_the_daemon_are_noticed);
	tcase_add_test(leases, silent_store_does_not_end_a_lock_after_a_wait);
	tcase_add_test(leases, a_late_answer_does_not_shorten_a_lease_that_is_certain);
	tcase_add_test(leases, late_answer_to_an_extension_does_not_shorten_the_lease);
	tcase_add_test(leases, check_asks_again_after_an_inconclusive_late_answer);
	tcase_add_test(leases, answer_read_after_the_lease_end_does_not_end_it);
	tcase_add_test(leases, another_holders_lease_does_not_count_for_ours);
	tcase_add_test(leases, daemon_hanging_after_an_answer_does_not_prevent_the_warning);
	tcase_add_test(leases, lost_connection_loses_the_locks_that_it_owns);
	tcase_add_test(leases, refused_release_leaves_the_lock_held);
	suite_add_tcase(suite, leases);

	return suite_run(suite);
}

int main(int argc, char **argv)
{
	return argc > 1 ? ping_with_and_without_warnings(argv[1]) : run_tests();
}
