/* SPDX-License-Identifier: MIT */
/* A "wall" time is what the local clocks show, in seconds since they showed the start of 1970. */
#include "config.h"

#include "client/cli/run/calendar.h"

#include <string.h>
#include <time.h>

#include "client/cli/util.h"
#include "common/input.h"

enum { FIRST_MONDAY_S = 4 * DAY_S };

static const struct {
	const char *name;
	int64_t length_s;
} units[] = {
	{"minute", MINUTE_S}, {"hour", HOUR_S},	  {"day", DAY_S},
	{"week", WEEK_S},     {"month", MONTH_S},
};

/* ---- parsing ---- */

/* Return: whole seconds, or -1. The unit is required, since `day+3` hardly means three seconds. */
static int64_t parse_seconds(const char *text)
{
	const bool has_unit = text[strspn(text, "0123456789. ")] != '\0';
	int64_t us;

	if (!has_unit || !duration_parse(text, &us))
		return -1;
	return us % 1000000 == 0 ? us / 1000000 : -1;
}

/* Return: 0 if @word is invalid. */
static int64_t parse_length(const char *word)
{
	const int64_t length_s = parse_seconds(word);

	for (size_t i = 0; i < COUNT(units); i++)
		if (strcmp(word, units[i].name) == 0)
			return units[i].length_s;
	if (length_s <= 0)
		return 0;
	if (length_s % MINUTE_S == 0 && HOUR_S % length_s == 0)
		return length_s;
	if (length_s % HOUR_S == 0 && DAY_S % length_s == 0)
		return length_s;
	return 0;
}

int calendar_parse(const char *text, struct schedule *schedule)
{
	const size_t len = strcspn(text, "+");
	int64_t length_s, offset_s;
	char word[32] = "";

	if (len >= sizeof(word))
		return CALENDAR_E_LENGTH;
	memcpy(word, text, len);
	length_s = parse_length(word);
	if (length_s == 0)
		return CALENDAR_E_LENGTH;
	offset_s = text[len] == '+' ? parse_seconds(text + len + 1) : 0;
	if (offset_s < 0 || offset_s >= length_s)
		return CALENDAR_E_OFFSET;
	*schedule = (struct schedule){length_s, offset_s};
	return 0;
}

const char *calendar_name(int64_t length_s)
{
	for (size_t i = 0; i < COUNT(units); i++)
		if (units[i].length_s == length_s)
			return units[i].name;
	return NULL;
}

/* ---- local time ---- */

static int64_t utc_offset_s(int64_t time_s)
{
	const time_t moment = (time_t)time_s;
	struct tm tm;

	return localtime_r(&moment, &tm) != NULL ? tm.tm_gmtoff : 0;
}

static int64_t wall_at(int64_t time_s)
{
	return time_s + utc_offset_s(time_s);
}

/* When the clocks first reach or skip @wall_s. mktime(3) leaves both cases to the C library. */
static int64_t first_time_at(int64_t wall_s)
{
	const int64_t by_old_offset_s = wall_s - utc_offset_s(wall_s - DAY_S);
	const int64_t by_new_offset_s = wall_s - utc_offset_s(wall_s + DAY_S);
	int64_t time_s = least(by_old_offset_s, by_new_offset_s);

	while (wall_at(time_s) < wall_s)
		time_s++;
	return time_s;
}

/* ---- periods ---- */

/* The wall time at which the period of @wall_s begins, or the one @n periods later. */
static int64_t wall_start(const struct schedule *schedule, int64_t wall_s, int n)
{
	const int64_t length_s = schedule->length_s;
	const time_t shifted = (time_t)(wall_s - schedule->offset_s);
	int64_t elapsed_s;

	if (length_s == MONTH_S) {
		struct tm tm = {0};

		gmtime_r(&shifted, &tm);
		tm = (struct tm){.tm_year = tm.tm_year, .tm_mon = tm.tm_mon + n, .tm_mday = 1};
		return timegm(&tm) + schedule->offset_s;
	}
	elapsed_s = (shifted - FIRST_MONDAY_S) % length_s;
	if (elapsed_s < 0)
		elapsed_s += length_s;
	return wall_s - elapsed_s + n * length_s;
}

/* How far the clocks are past the start of a period. */
static int64_t wall_elapsed_s(const struct schedule *schedule, int64_t time_s)
{
	const int64_t wall_s = wall_at(time_s);

	return wall_s - wall_start(schedule, wall_s, 0);
}

static struct period find_short(const struct schedule *schedule, int64_t time_s)
{
	const int64_t minute_s = time_s - wall_elapsed_s(schedule, time_s) % MINUTE_S;
	struct period period = {minute_s, minute_s + MINUTE_S};

	while (wall_elapsed_s(schedule, period.start_s) >= MINUTE_S)
		period.start_s -= MINUTE_S;
	while (wall_elapsed_s(schedule, period.end_s) >= MINUTE_S)
		period.end_s += MINUTE_S;
	return period;
}

static struct period find_long(const struct schedule *schedule, int64_t time_s)
{
	const int64_t wall_s = wall_at(time_s);
	struct period period;
	int n = 0;

	/* After the clocks have gone back, they may show a period that is over. */
	do {
		period.start_s = first_time_at(wall_start(schedule, wall_s, n));
		n++;
		period.end_s = first_time_at(wall_start(schedule, wall_s, n));
	} while (period.end_s <= time_s);
	return period;
}

struct period calendar_find(const struct schedule *schedule, int64_t time_s)
{
	if (schedule->length_s <= HOUR_S)
		return find_short(schedule, time_s);
	return find_long(schedule, time_s);
}
