/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_CALENDAR_H
#define REDMUTEX_CLI_RUN_CALENDAR_H
/* Divides local time into the periods of --once-per. Every moment belongs to exactly one period. */
#include <stdbool.h>
#include <stdint.h>

enum {
	MINUTE_S = 60,
	HOUR_S = 60 * MINUTE_S,
	DAY_S = 24 * HOUR_S,
	WEEK_S = 7 * DAY_S,
	MONTH_S = 28 * DAY_S, /* the shortest month stands for all */
};

struct schedule {
	int64_t length_s;
	int64_t offset_s; /* less than length_s */
};

/* In Unix time. end_s is the start of the next period. */
struct period {
	int64_t start_s, end_s;
};

enum { CALENDAR_E_LENGTH = 1, CALENDAR_E_OFFSET };

/* calendar_parse - read `hour`, `5m` or `day+3h`. Return: 0, or which part is invalid. */
int calendar_parse(const char *text, struct schedule *schedule);

/* calendar_name - `day` for DAY_S, and so on; NULL: this length has no name */
const char *calendar_name(int64_t length_s);

/*
 * calendar_find - the period that contains a Unix time. Call tzset(3) first.
 *
 * When the clocks change, a period of up to an hour begins each time that they show its start. A
 * longer one begins only once, when they first reach or skip its start.
 */
struct period calendar_find(const struct schedule *schedule, int64_t time_s);

#endif
