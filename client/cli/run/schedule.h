/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_SCHEDULE_H
#define REDMUTEX_CLI_RUN_SCHEDULE_H
/* The value of --once-per: the fields of a crontab, or an interval such as `day+3h`. No I/O. */
#include <stdint.h>

#include "client/cli/run/cron.h"

struct schedule {
	bool is_cron;
	struct cron cron;

	/* Otherwise. The length of the shortest month stands for all months. */
	int64_t length_s;
	int64_t offset_s; /* less than length_s */
};

/* schedule_parse - read either form. @error: out: the problem and a hint */
bool schedule_parse(const char *text, struct schedule *schedule, struct text *error);

/* schedule_zone - the time zone that the schedule names; NULL: none */
const char *schedule_zone(const struct schedule *schedule);

/* schedule_period_name - `day`, `period of 15m`, or `period` */
struct text schedule_period_name(const struct schedule *schedule);

/* schedule_find_tick - the nearest tick in that direction; false if there is none */
bool schedule_find_tick(const struct schedule *schedule, int64_t wall_s, enum direction direction,
			int64_t *tick_s);

/*
 * schedule_has_fixed_times - true if each tick comes exactly once, even when the clocks change
 *
 * Otherwise a tick comes each time that the clocks show it, which may be twice or never.
 */
bool schedule_has_fixed_times(const struct schedule *schedule);

#endif
