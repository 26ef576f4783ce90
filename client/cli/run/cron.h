/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_CRON_H
#define REDMUTEX_CLI_RUN_CRON_H
/* The five fields of a crontab's line, with the meaning that Debian's cron gives them. No I/O. */
#include <stdint.h>

#include "client/cli/run/wall_time.h"
#include "client/cli/text.h"

enum cron_field { CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

/* The longest name of a time zone has about 40 characters. */
constexpr int CRON_ZONE_SIZE = 64;

struct cron {
	uint64_t values[CRON_FIELDS]; /* a bit for each value; Sunday is 0 */
	bool has_star[CRON_FIELDS];   /* the field begins with `*` */
	char zone[CRON_ZONE_SIZE];    /* the word after the fields; empty: none */
};

/* cron_is_meant - true if @text looks more like these fields than like `day+3h` */
bool cron_is_meant(const char *text);

/*
 * cron_parse - read `0 3 * * mon-fri` or `@daily`, which a time zone may follow
 * @error: out: the problem and a hint
 *
 * Refuses fields that have no tick. Does not check that the zone exists.
 */
bool cron_parse(const char *text, struct cron *cron, struct text *error);

/* The rarest tick, February 29 on a Sunday, comes at least every 40 years. */
constexpr int64_t TICK_SEARCH_MAX_S = INT64_C(50) * 365 * DAY_S;

/* cron_find_tick - the nearest tick in that direction; false if none is within that limit */
bool cron_find_tick(const struct cron *cron, int64_t wall_s, enum direction direction,
		    int64_t *tick_s);

#endif
