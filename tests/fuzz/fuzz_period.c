/* SPDX-License-Identifier: MIT */
/* The value of --once-per. Each valid one divides time without gaps or overlaps. */
#include "config.h"

#include "fuzz.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/cli/run/calendar.h"

static void check_at(const struct schedule *schedule, int64_t time_s)
{
	const struct period period = calendar_find(schedule, time_s);

	CHECK(period.start_s <= time_s && time_s < period.end_s);
	CHECK(calendar_find(schedule, period.start_s - 1).end_s == period.start_s);
	CHECK(calendar_find(schedule, period.end_s).start_s == period.end_s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);
	struct schedule schedule;

	setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
	tzset();
	if (calendar_parse(text, &schedule) == 0) {
		check_at(&schedule, 1711846800); /* summer time begins */
		check_at(&schedule, 1729990800); /* summer time ends */
	}
	free(text);
	return 0;
}
