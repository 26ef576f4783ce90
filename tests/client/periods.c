/* SPDX-License-Identifier: MIT */
/* For check_calendar.py: answers each line `PERIOD TIME` with `START END`, or the invalid part. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "client/cli/run/calendar.h"

int main(void)
{
	char text[100], moment[100];

	tzset();
	while (scanf("%99s %99s", text, moment) == 2) {
		struct schedule schedule;
		const int error = calendar_parse(text, &schedule);
		struct period period;

		if (error != 0) {
			puts(error == CALENDAR_E_LENGTH ? "length" : "offset");
			continue;
		}
		period = calendar_find(&schedule, strtoll(moment, NULL, 10));
		printf("%jd %jd\n", (intmax_t)period.start_s, (intmax_t)period.end_s);
	}
	return 0;
}
