/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/once_per.h"

#include <stdlib.h>
#include <time.h>

#include "client/cli/message.h"
#include "client/cli/run/locks.h"
#include "client/cli/run/time_zone.h"

/* The hosts' clocks may differ by less than this, and a scheduler may fire this much too early. */
enum { SLACK_MS = 5000 };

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
	return least(ms_until(run->period.end_s),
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
	const int64_t start_s =
		period.start_s > 0 ? period.start_s : 0; /* the clock may be unset */

	return start_s * 10000000 + (period.end_s - start_s);
}

static struct schedule parse_schedule(const struct invocation *inv, const char *text)
{
	struct schedule schedule;
	const int error = calendar_parse(text, &schedule);

	if (error == CALENDAR_E_LENGTH)
		usage_error(inv,
			    "invalid period '%s'" HINT
			    "use minute, hour, day, week, month, minutes that divide an hour (15m) "
			    "or hours that divide a day (6h); day+3h begins at 03:00",
			    text);
	if (error == CALENDAR_E_OFFSET)
		usage_error(inv,
			    "invalid offset in period '%s'" HINT
			    "use a time with units that is shorter than the period: hour+15m, "
			    "day+3h30m, week+6d3h, month+27d",
			    text);
	return schedule;
}

void once_per_init(struct run *run, const struct invocation *inv, const char *text)
{
	struct wait_options *options = &run->options;
	struct redmutex_acquire_options *acquire = &options->acquire;

	if (acquire->once_ms != 0)
		usage_error(inv, "--once-per cannot be used with --once");
	run->schedule = parse_schedule(inv, text);
	time_zone_load();
	run->period = calendar_find(&run->schedule, (unix_now_ms() + SLACK_MS) / 1000);

	acquire->period = number_of(run->period);
	acquire->once_ms = ms_until(run->period.end_s);
	options->period_end_us = after_ms(acquire->once_ms);
	if (options->deadline_us > options->period_end_us) {
		options->deadline_us = options->period_end_us;
		acquire->wait_ms = acquire->once_ms;
	}
	if (run->background == BACKGROUND_HOLD)
		run->background = BACKGROUND_IGNORE;
	run->conn->awaits_server = true;
}

/* ---- messages ---- */

/* Return: `03:00`, or `Dec 30 03:00`. Seconds are added unless they are 0. */
static struct text moment_text(int64_t time_s, bool with_date)
{
	const time_t moment = (time_t)time_s;
	struct text text = {""};
	struct tm tm = {0};

	localtime_r(&moment, &tm);
	if (with_date)
		strftime(text.s, sizeof(text.s), "%b %d ", &tm);
	text_add(&text, "%02d:%02d", tm.tm_hour, tm.tm_min);
	if (tm.tm_sec != 0)
		text_add(&text, ":%02d", tm.tm_sec);
	return text;
}

/* Return: `the day that began at 03:00` */
static struct text period_text(const struct run *run)
{
	const int64_t length_s = run->schedule.length_s;
	const char *name = calendar_name(length_s);
	const bool with_date = length_s > DAY_S;
	const struct text unnamed = text_of("period of %s", time_text(length_s * 1000).s);

	return text_of("the %s that began %s %s", name != NULL ? name : unnamed.s,
		       with_date ? "on" : "at", moment_text(run->period.start_s, with_date).s);
}

void once_per_check_mark(struct run *run, const struct redmutex_info *info)
{
	if (!info->done || run->mark_reported || run->options.quiet)
		return;
	if (info->resting_ms <= 2 * SLACK_MS) /* the previous period's */
		return;
	if (left_ms(run) <= 2 * SLACK_MS) /* the next period's */
		return;
	/* This may be the call's own success. If so, the wait ends before the next check. */
	if (!run->mark_seen && llabs(info->resting_ms - left_ms(run)) <= SLACK_MS) {
		run->mark_seen = true;
		return;
	}
	print_notice("warning: '%s' is blocked for %s by a success that does not count for %s" HINT
		     "use the same period and time zone on all hosts; to run now: %s",
		     run->locks[0].name, time_text(info->resting_ms).s, period_text(run).s,
		     lock_wait_break_command(&run->locks[0]).s);
	run->mark_reported = true;
}

/* ---- the lock ---- */

static bool has_failed_with(const struct lock_wait *wait, int error)
{
	return wait->exchange.error == error && wait->exchange.signo == 0;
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
 * its end, or every host might skip the period. Return: as locks_await().
 */
static bool await_previous_mark(struct run *run, struct lock_wait *wait)
{
	const struct wait_options given = run->options;
	const struct redmutex_info info = info_of(wait);
	const int64_t wait_ms = least(ms_until(run->period.start_s), SLACK_MS) + SLACK_MS;
	bool is_held;

	once_per_check_mark(run, &info);
	if (wait_ms <= 0 || has_holder(&info))
		return false;
	run->options.acquire.wait_ms = wait_ms;
	run->options.deadline_us = after_ms(wait_ms);
	is_held = locks_await(run, wait, wait->exchange.signals);
	run->options = given;
	return is_held;
}

bool once_per_await(struct run *run, struct lock_wait *wait, const struct signal_source *signals)
{
	bool is_held = locks_await(run, wait, signals);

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

	print_error("too late to run '%s' for %s, which ends on %s", wait->name, period_text(run).s,
		    moment_text(run->period.end_s, true).s);
	if (has_holder(&info))
		return lock_wait_report(wait);
	print_error("nothing ran");
	return (int)run->options.busy_status;
}

int once_per_report(const struct run *run, const struct lock_wait *wait)
{
	if (has_failed_with(wait, REDMUTEX_EALREADY_LOCKED) && is_too_late(run))
		return report_too_late(run, wait);
	if (!has_failed_with(wait, REDMUTEX_EALREADY_DONE))
		return lock_wait_report(wait);
	if (!wait->line.quiet)
		print_notice("'%s' is done for %s; next run from %s" HINT
			     "to allow another run: %s",
			     wait->name, period_text(run).s, moment_text(run->period.end_s, true).s,
			     lock_wait_break_command(wait).s);
	return EXIT_DONE;
}
