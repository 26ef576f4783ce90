/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_CALENDAR_H
#define REDMUTEX_CLI_RUN_CALENDAR_H
/* Divides time into periods, from one tick to the next. Each moment is in exactly one period. */
#include <stdint.h>

#include "client/cli/run/schedule.h"

/* In Unix time. end_s is the start of the next period. */
struct period {
	int64_t start_s, end_s;
};

/*
 * calendar_find - the period that contains a Unix time, in the zone that tzset(3) has loaded
 *
 * Return: false if the clocks skip every tick, as they may in the hour when summer time begins.
 */
bool calendar_find(const struct schedule *schedule, int64_t time_s, struct period *period);

/*
 * calendar_longest_s - the greatest length that a period around @time_s can have in any time zone
 */
int64_t calendar_longest_s(const struct schedule *schedule, int64_t time_s);

#endif
