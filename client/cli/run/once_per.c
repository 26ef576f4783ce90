/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/once_per.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/time_zone.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

/* The hosts' clocks may differ by less than this, and a scheduler may fire this much too early. */
constexpr int SLACK_MS = 5000;
/* Schedulers start a job within this time of its tick, including a pod's start or a random delay.
 */
constexpr int ON_TIME_S = 5 * MINUTE_S;
/* The daemon removes an outdated mark within this time. */
constexpr int REMOVAL_MS = 5000;
/* A request that the daemon reads later than this is repeated. */
constexpr int UNREAD_MAX_MS = 1000;

/* ---- the period ---- */

static int64_t unix_now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

static int64_t ms_until(int64_t time_s)
{
	return time_s * 1000 - unix_now_ms();
}

/* The time of day may have been set since the call began, so the earlier end counts. */
static int64_t left_ms(const struct run *run)
{
	return min_i64(ms_until(run->period.end_s),
		       (run->options.period_end_us - redmutex_now_us()) / 1000);
}

/* By now, the mark of a host with a faster clock may have expired. */
static bool is_too_late(const struct run *run)
{
	return left_ms(run) < SLACK_MS;
}

bool once_per_is_over(const struct run *run)
{
	return once_per_is_used(run) && left_ms(run) <= 0;
}

/* Hosts with different releases compare this number, so the formula never changes. */
static int64_t number_of(struct period period)
{
	const int64_t start_s = max_i64(period.start_s, 0); /* the clock may be unset */

	return start_s * 10000000 + (period.end_s - start_s);
}

[[noreturn]] static void refuse_zone(const struct invocation *inv, const char *zone,
				     const char *where)
{
	const bool has_tzdata = time_zone_is_installed("America/New_York");

	usage_error(inv,
		    "unknown time zone '%s' in %s" HINT
		    "%s; old names such as US/Eastern may need tzdata-legacy",
		    zone, where,
		    has_tzdata ? "use a name such as America/New_York" : "install tzdata");
}

static void enter_zone(const struct invocation *inv, const struct schedule *schedule)
{
	const char *zone = schedule_zone(schedule);

	if (time_zone_enter(zone))
		return;
	time_zone_leave();
	if (zone != NULL)
		refuse_zone(inv, zone, "the schedule");
	refuse_zone(inv, getenv("TZ"), "TZ");
}

enum moment_detail { TIME_ONLY, WITH_DATE, WITH_YEAR };

static enum moment_detail detail_of(struct period period)
{
	return period.end_s - period.start_s > 300 * DAY_S ? WITH_YEAR : WITH_DATE;
}

/* Return: `03:00 CET`, or `Dec 30 03:00 CET`. Seconds are added unless they are 0. */
static struct text moment_text(int64_t time_s, enum moment_detail detail)
{
	const time_t moment = (time_t)time_s;
	struct text text = {""};
	struct tm tm = {.tm_zone = "UTC"};

	localtime_r(&moment, &tm);
	if (detail >= WITH_DATE)
		strftime(text.s, sizeof(text.s), "%b %d ", &tm);
	if (detail == WITH_YEAR)
		text_add(&text, "%d ", tm.tm_year + 1900);
	text_add(&text, "%02d:%02d", tm.tm_hour, tm.tm_min);
	if (tm.tm_sec != 0)
		text_add(&text, ":%02d", tm.tm_sec);
	text_add(&text, " %s", tm.tm_zone);
	return text;
}

/* Writes down the period for later messages, while its time zone is loaded. */
static void describe_period(struct run *run)
{
	const struct schedule *schedule = &run->schedule;
	const struct period period = run->period;
	const enum moment_detail detail = detail_of(period);
	const struct text name = schedule_period_name(schedule);

	if (schedule->is_cron || schedule->length_s > DAY_S)
		run->period_text = text_of("the %s that began on %s", name.s,
					   moment_text(period.start_s, detail).s);
	else
		run->period_text = text_of("the %s that began at %s", name.s,
					   moment_text(period.start_s, TIME_ONLY).s);
	run->period_end_text = moment_text(period.end_s, detail);
}

/*
 * A crontab's fields say when calls are due, so a late call reveals a wrong zone or schedule before
 * a run is lost. A call from a terminal is a rerun by hand.
 */
static void warn_if_late(const struct run *run, int64_t now_s)
{
	const char *remedy = "if the scheduler has another time zone, add it to the schedule";

	if (!run->schedule.is_cron ||
	    now_s - run->period.start_s <= ON_TIME_S + run->late_ms / 1000)
		return;
	if (run->options.quiet || isatty(STDERR_FILENO))
		return;
	if (schedule_zone(&run->schedule) != NULL)
		remedy = "give the scheduler the same schedule and time zone";
	print_notice("warning: this call at %s counts for the run of %s" HINT
		     "%s; if it starts late on purpose, use --late",
		     moment_text(now_s - now_s % MINUTE_S, TIME_ONLY).s,
		     moment_text(run->period.start_s, detail_of(run->period)).s, remedy);
}

static void choose_period(struct run *run, const struct invocation *inv)
{
	const int64_t now_ms = unix_now_ms();

	enter_zone(inv, &run->schedule);
	if (!calendar_find(&run->schedule, (now_ms + SLACK_MS) / 1000, &run->period))
		usage_error(inv, "the time in the schedule never comes" HINT
				 "the clocks skip that hour when summer time begins");
	calendar_find(&run->schedule, run->period.end_s, &run->next_period);
	describe_period(run);
	warn_if_late(run, now_ms / 1000);
	time_zone_leave();
}

void once_per_init(struct run *run, const struct invocation *inv)
{
	struct wait_options *options = &run->options;
	struct redmutex_acquire_options *acquire = &options->acquire;

	choose_period(run, inv);
	acquire->period = number_of(run->period);
	acquire->longest_ms = calendar_longest_s(&run->schedule, run->period.start_s) * 1000;
	acquire->once_ms = min_i64(ms_until(run->period.end_s), TIME_MAX_MS);
	options->period_end_us = after_ms(acquire->once_ms);
	if (options->deadline_us > options->period_end_us) {
		options->deadline_us = options->period_end_us;
		acquire->wait_ms = acquire->once_ms;
	}
	run->holds_after_failure = run->background == BACKGROUND_HOLD;
	if (run->holds_after_failure)
		run->background = BACKGROUND_IGNORE;
	run->conn->period_end_us = options->period_end_us;
}

/* ---- the lock ---- */

static void warn_of_mark(struct run *run, const struct redmutex_info *info)
{
	if (!info->done || run->mark_reported || run->options.quiet)
		return;
	if (info->resting_ms <= 2 * SLACK_MS) /* the previous period's */
		return;
	if (left_ms(run) <= 2 * SLACK_MS) /* the next period's */
		return;
	print_notice("warning: '%s' is blocked for %s by a success that does not count for %s" HINT
		     "each schedule needs its own lock name, and one time zone on all hosts; "
		     "to run now: %s",
		     run->locks[0].name, time_text(info->resting_ms).s, run->period_text.s,
		     lock_wait_break_command(&run->locks[0]).s);
	run->mark_reported = true;
}

void once_per_check_mark(struct run *run, const struct redmutex_info *info)
{
	if (!info->done)
		run->mark_seen_us = 0;
	else if (run->mark_seen_us == 0)
		run->mark_seen_us = redmutex_now_us();
	/* If the mark is outdated, or the call's own success, the wait ends before that time. */
	else if (redmutex_now_us() - run->mark_seen_us >= REMOVAL_MS * INT64_C(1000))
		warn_of_mark(run, info);
}

static bool has_failed_with(const struct lock_wait *wait, int error)
{
	return wait->exchange.error == error && wait->exchange.signo == 0;
}

static bool has_met_other_schedule(const struct lock_wait *wait)
{
	return has_failed_with(wait, REDMUTEX_EALREADY_LOCKED) &&
	       strstr(wait->exchange.text, PROTO_TEXT_OTHER_SCHEDULE) != NULL;
}

static struct redmutex_info info_of(const struct lock_wait *wait)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;

	if (redmutex_info(wait->conn->rm, wait->name, &info) < 0)
		return (struct redmutex_info)REDMUTEX_INFO_INIT;
	return info;
}

static bool has_holder(const struct redmutex_info *info)
{
	return info->locked == REDMUTEX_LOCKED && !info->done;
}

/*
 * A host with a slower clock leaves a mark that reaches into this period. Even -n has to wait for
 * its end, or every host might skip the period. The same holds for an outdated mark.
 * Return: as lock_wait_run().
 */
static bool await_previous_mark(struct run *run, struct lock_wait *wait)
{
	const struct wait_options given = run->options;
	const struct redmutex_info info = info_of(wait);
	int64_t wait_ms = min_i64(ms_until(run->period.start_s), SLACK_MS) + SLACK_MS;
	bool is_held;

	if (info.done && info.resting_ms >= left_ms(run) - SLACK_MS)
		wait_ms = max_i64(wait_ms, REMOVAL_MS);
	if (wait_ms <= 0 || has_holder(&info))
		return false;
	run->options.acquire.wait_ms = wait_ms;
	run->options.deadline_us = after_ms(wait_ms);
	is_held = lock_wait_run(wait, wait->exchange.signals, run->front);
	run->options = given;
	return is_held;
}

static void on_pong(redmutex_t *, const struct redmutex_result *, void *arg)
{
	struct run *run = arg;

	run->pong_us = redmutex_now_us();
}

/* Return: how many daemons have served this call, as far as their proofs of life tell. */
static int64_t count_daemons(const struct run *run)
{
	int fds[2];

	return max_i64(redmutex_lifelines(run->conn->rm, fds), 1);
}

/*
 * The daemon counts the rest of the period from when it reads the request. If it was still
 * starting, a success would last into the next period. So this asks again if the reply to a PING
 * was late, or if the daemon has restarted during the wait.
 * Return: as lock_wait_run().
 */
static bool await_timely_grant(struct run *run, struct lock_wait *wait,
			       const struct signal_source *signals)
{
	for (;;) {
		const int64_t late_us = after_ms(UNREAD_MAX_MS);
		const int64_t n_daemons = count_daemons(run);

		redmutex_ping_async(run->conn->rm, on_pong, run, NULL);
		if (!lock_wait_run(wait, signals, run->front))
			return false;
		if (is_too_late(run) ||
		    (run->pong_us <= late_us && count_daemons(run) == n_daemons))
			return true;
		lock_wait_undo(wait);
	}
}

bool once_per_await(struct run *run, struct lock_wait *wait, const struct signal_source *signals)
{
	bool is_held;

	redmutex_set_job_timing(run->conn->rm, wait->name, run->period.start_s * 1000,
				run->period.end_s * 1000, run->next_period.end_s * 1000,
				run->schedule.is_cron, run->late_ms);
	is_held = await_timely_grant(run, wait, signals);
	if (!is_held && strstr(wait->exchange.text, PROTO_TEXT_UNKNOWN_OPTION) != NULL) {
		run->options.acquire.longest_ms = 0; /* the daemon of 1.2.0 waits out all marks */
		is_held = await_timely_grant(run, wait, signals);
	}
	if (has_met_other_schedule(wait))
		return false;
	if (has_failed_with(wait, REDMUTEX_EALREADY_LOCKED) && !is_too_late(run))
		is_held = await_previous_mark(run, wait);
	if (!is_held || !is_too_late(run))
		return is_held;
	lock_wait_undo(wait);
	wait->exchange.error = REDMUTEX_EALREADY_LOCKED;
	return false;
}

static int report_too_late(const struct run *run, const struct lock_wait *wait)
{
	const struct redmutex_info info = info_of(wait);

	print_error("too late to run '%s' for %s, which ends on %s", wait->name, run->period_text.s,
		    run->period_end_text.s);
	if (has_holder(&info))
		return lock_wait_report(wait);
	print_error("nothing ran");
	return (int)run->options.busy_status;
}

static int report_other_schedule(const struct run *run, const struct lock_wait *wait)
{
	print_error("skipping '%s' for %s: it has succeeded under another schedule" HINT
		    "that is expected if the schedule has just changed; otherwise give each job "
		    "its own lock name, and one time zone on all hosts",
		    wait->name, run->period_text.s);
	return (int)run->options.busy_status;
}

int once_per_report(struct run *run, const struct lock_wait *wait)
{
	if (has_met_other_schedule(wait))
		return report_other_schedule(run, wait);
	if (has_failed_with(wait, REDMUTEX_EALREADY_LOCKED)) {
		struct redmutex_info info;

		if (is_too_late(run))
			return report_too_late(run, wait);
		info = info_of(wait);
		warn_of_mark(run, &info);
	}
	if (!has_failed_with(wait, REDMUTEX_EALREADY_DONE))
		return lock_wait_report(wait);
	if (!wait->line.quiet)
		print_notice("'%s' is done for %s; next run from %s" HINT
			     "to allow another run: %s",
			     wait->name, run->period_text.s, run->period_end_text.s,
			     lock_wait_break_command(wait).s);
	return EXIT_DONE;
}
