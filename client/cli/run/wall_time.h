/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_WALL_TIME_H
#define REDMUTEX_CLI_RUN_WALL_TIME_H
/*
 * A "wall" time is what the local clocks show, in seconds since they showed the start of 1970. Each
 * of its days has 24 hours. A "tick" is a wall time at which a scheduled job is due.
 */
#include <stdint.h>
#include <time.h>

constexpr int MINUTE_S = 60;
constexpr int HOUR_S = 60 * MINUTE_S;
constexpr int DAY_S = 24 * HOUR_S;
constexpr int WEEK_S = 7 * DAY_S;

/* Which tick a search finds. */
enum direction {
	AT_OR_BEFORE,
	AFTER,
};

/* wall_date - the date and the time of day */
static inline struct tm wall_date(int64_t wall_s)
{
	const time_t moment = (time_t)wall_s;
	struct tm date = {0};

	gmtime_r(&moment, &date);
	return date;
}

/* wall_month_start - the start of the month of @wall_s, or of the one @n months later */
static inline int64_t wall_month_start(int64_t wall_s, int n)
{
	const struct tm date = wall_date(wall_s);
	struct tm first = {.tm_year = date.tm_year, .tm_mon = date.tm_mon + n, .tm_mday = 1};

	return timegm(&first);
}

/* wall_round_down - to a multiple of @unit_s, also before 1970 */
static inline int64_t wall_round_down(int64_t wall_s, int64_t unit_s)
{
	const int64_t rest_s = wall_s % unit_s;

	return wall_s - (rest_s < 0 ? rest_s + unit_s : rest_s);
}

#endif
