/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/schedule.h"

#include <string.h>

#include "client/cli/message.h"
#include "common/input.h"
#include "proto/basics.h"

constexpr int MONTH_S = 28 * DAY_S;
constexpr int FIRST_MONDAY_S = 4 * DAY_S;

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

	for (size_t i = 0; i < ARRAY_SIZE(units); i++)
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

static bool parse_interval(const char *text, struct schedule *schedule, struct text *error)
{
	const size_t len = strcspn(text, "+");
	int64_t length_s = 0, offset_s;
	char word[32] = "";

	if (len < sizeof(word)) {
		memcpy(word, text, len);
		length_s = parse_length(word);
	}
	if (length_s == 0) {
		*error = text_of(
			"invalid schedule '%.500s'" HINT
			"use the job's crontab fields, in quotes: '0 3 * * *'; or minute, "
			"hour, day, week, month, or an even part of an hour or a day: 15m, 6h",
			text);
		return false;
	}
	offset_s = text[len] == '+' ? parse_seconds(text + len + 1) : 0;
	if (offset_s < 0 || offset_s >= length_s) {
		*error = text_of("invalid offset in period '%.500s'" HINT
				 "use a time with units that is shorter than the period: hour+15m, "
				 "day+3h30m, week+6d3h, month+27d",
				 text);
		return false;
	}
	*schedule = (struct schedule){.length_s = length_s, .offset_s = offset_s};
	return true;
}

bool schedule_parse(const char *text, struct schedule *schedule, struct text *error)
{
	struct cron cron;

	if (parse_interval(text, schedule, error))
		return true;
	if (!cron_is_meant(text) || !cron_parse(text, &cron, error))
		return false;
	*schedule = (struct schedule){.is_cron = true, .cron = cron};
	return true;
}

const char *schedule_zone(const struct schedule *schedule)
{
	return schedule->cron.zone[0] != '\0' ? schedule->cron.zone : NULL;
}

struct text schedule_period_name(const struct schedule *schedule)
{
	if (schedule->is_cron)
		return text_of("period");
	for (size_t i = 0; i < ARRAY_SIZE(units); i++)
		if (units[i].length_s == schedule->length_s)
			return text_of("%s", units[i].name);
	return text_of("period of %s", time_text(schedule->length_s * 1000).s);
}

/* ---- ticks ---- */

/* Return: the start of the interval that contains @wall_s, or of the one @n later. */
static int64_t interval_start(int64_t length_s, int64_t wall_s, int n)
{
	if (length_s == MONTH_S)
		return wall_month_start(wall_s, n);
	return FIRST_MONDAY_S + wall_round_down(wall_s - FIRST_MONDAY_S, length_s) + n * length_s;
}

bool schedule_find_tick(const struct schedule *schedule, int64_t wall_s, enum direction direction,
			int64_t *tick_s)
{
	const int64_t offset_s = schedule->offset_s;
	const int n = direction == AFTER ? 1 : 0;

	if (schedule->is_cron)
		return cron_find_tick(&schedule->cron, wall_s, direction, tick_s);
	*tick_s = interval_start(schedule->length_s, wall_s - offset_s, n) + offset_s;
	return true;
}

bool schedule_has_fixed_times(const struct schedule *schedule)
{
	const bool *has_star = schedule->cron.has_star;

	if (schedule->is_cron) /* the rule of Debian's cron(8) */
		return !has_star[CRON_MINUTE] && !has_star[CRON_HOUR];
	return schedule->length_s > HOUR_S;
}
