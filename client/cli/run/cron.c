/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/cron.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "client/cli/message.h"
#include "proto/basics.h"

#define BLANKS " \t"
#define FIELDS_HINT                                                                                \
	HINT "use five fields: minute, hour, day of month, month and day of week; a time zone "    \
	     "may follow"

constexpr int NAME_LEN = 3;
constexpr int SATURDAY = 6;
constexpr int LAST_SUNDAY = 7;
constexpr int WORDS_MAX = CRON_FIELDS + 2; /* the fields, a zone, and one word too many */

static const struct field {
	const char *label;
	int min, max;
	const char *names; /* of the values from `min` on, NAME_LEN letters each */
	const char *hint;
} fields[CRON_FIELDS] = {
	[CRON_MINUTE] = {"minute", 0, 59, "", "0 to 59"},
	[CRON_HOUR] = {"hour", 0, 23, "", "0 to 23"},
	[CRON_DAY] = {"day of month", 1, 31, "", "1 to 31"},
	[CRON_MONTH] = {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec",
			"1 to 12 or jan to dec"},
	[CRON_WEEKDAY] = {"day of week", 0, LAST_SUNDAY, "sunmontuewedthufrisat",
			  "0 to 7 or sun to sat"},
};

static const struct {
	const char *name, *fields;
} nicknames[] = {
	{"@hourly", "0 * * * *"},   {"@daily", "0 0 * * *"},   {"@midnight", "0 0 * * *"},
	{"@weekly", "0 0 * * 0"},   {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"},
	{"@annually", "0 0 1 1 *"},
};

/* A part of the text. A blank or NUL follows it. */
struct word {
	const char *at;
	size_t len;
};

static bool has_value(const struct cron *cron, enum cron_field field, int value)
{
	return (cron->values[field] >> value & 1) != 0;
}

/* ---- one field ---- */

/* The functions named take_ read from *@at, and advance it. */
static bool take_char(const char **at, char wanted)
{
	if (**at != wanted)
		return false;
	++*at;
	return true;
}

static bool take_number(const char **at, int min, int max, int *number)
{
	char *end;
	const long value = strtol(*at, &end, 10);

	if (!isdigit((unsigned char)**at) || value < min || value > max)
		return false;
	*at = end;
	*number = (int)value;
	return true;
}

static bool take_value(const char **at, const struct field *field, int *value)
{
	int named = field->min;

	for (const char *name = field->names; *name != '\0'; name += NAME_LEN, named++) {
		if (strncasecmp(*at, name, NAME_LEN) == 0) {
			*at += NAME_LEN;
			*value = named;
			return true;
		}
	}
	return take_number(at, field->min, field->max, value);
}

struct range {
	int first, last, step;
};

static bool is_weekday(const struct field *field)
{
	return field == &fields[CRON_WEEKDAY];
}

/* Reads `9`, `9-17` or `*`, but not the step that may follow. */
static bool take_bounds(const char **at, const struct field *field, struct range *range)
{
	if (take_char(at, '*')) {
		range->first = field->min;
		range->last = field->max;
		return true;
	}
	if (!take_value(at, field, &range->first))
		return false;
	if (take_char(at, '-'))
		return take_value(at, field, &range->last);
	if (**at != '/') {
		range->last = range->first;
		return true;
	}
	/* In Kubernetes, `1/2` continues to the field's end, and the week ends on Saturday. */
	range->last = is_weekday(field) ? SATURDAY : field->max;
	return range->first <= range->last;
}

static bool take_range(const char **at, const struct field *field, struct range *range)
{
	range->step = 1;
	if (!take_bounds(at, field, range))
		return false;
	return !take_char(at, '/') || take_number(at, 1, INT16_MAX, &range->step);
}

enum { FIELD_E_INVALID = 1, FIELD_E_BACKWARDS };

/*
 * Reads a list of ranges. Return: 0 or one of the errors above.
 * @backwards: with FIELD_E_BACKWARDS, set to the range that wraps around
 */
static int parse_field(struct word word, const struct field *field, uint64_t *values,
		       struct range *backwards)
{
	const char *at = word.at;
	uint64_t bits = 0;
	struct range range;

	do {
		if (!take_range(&at, field, &range))
			return FIELD_E_INVALID;
		/* Debian's cron ignores such a range, and other schedulers wrap around. */
		if (range.first > range.last) {
			*backwards = range;
			return FIELD_E_BACKWARDS;
		}
		for (int value = range.first; value <= range.last; value += range.step)
			bits |= UINT64_C(1) << value;
	} while (take_char(&at, ','));
	if (at != word.at + word.len)
		return FIELD_E_INVALID;
	*values = bits;
	return 0;
}

static void add_range(struct text *text, struct range range)
{
	text_add(text, "%d", range.first);
	if (range.first + range.step > range.last)
		return;
	text_add(text, "-%d", range.last);
	if (range.step > 1)
		text_add(text, "/%d", range.step);
}

/* Return: `22-23,0-2` for the hours `22-2`. */
static struct text unwrap(const struct field *field, struct range range)
{
	const int n_values = is_weekday(field) ? WEEK_S / DAY_S : field->max - field->min + 1;
	const int n_steps = (field->max - range.first) / range.step + 1;
	const int restart = range.first + n_steps * range.step - n_values;
	struct text list = {""};

	add_range(&list, (struct range){range.first, field->max, range.step});
	if (restart <= range.last) {
		text_add(&list, ",");
		add_range(&list, (struct range){restart, range.last, range.step});
	}
	return list;
}

static struct text field_hint(const struct field *field, int error, struct range backwards)
{
	if (error == FIELD_E_BACKWARDS)
		return text_of("a range cannot wrap around; write it as %s",
			       unwrap(field, backwards).s);
	return text_of("use %s, or *, a list, a range or a step: 1,3 or 1-5 or */2", field->hint);
}

/* ---- the schedule ---- */

struct cron_words {
	struct word each[WORDS_MAX];
	size_t n;
};

/* Appends the words of @text, as far as they fit. */
static void add_words(struct cron_words *words, const char *text)
{
	for (text += strspn(text, BLANKS); *text != '\0' && words->n < WORDS_MAX;) {
		const size_t len = strcspn(text, BLANKS);

		words->each[words->n++] = (struct word){text, len};
		text += len + strspn(text + len, BLANKS);
	}
}

/* Splits @text, and replaces `@daily` by its fields. Return: false if there is no such nickname. */
static bool split(const char *text, struct cron_words *words)
{
	const char *first = text + strspn(text, BLANKS);
	const size_t len = strcspn(first, BLANKS);

	if (first[0] != '@') {
		add_words(words, text);
		return true;
	}
	for (size_t i = 0; i < ARRAY_SIZE(nicknames); i++) {
		if (strlen(nicknames[i].name) == len &&
		    memcmp(nicknames[i].name, first, len) == 0) {
			add_words(words, nicknames[i].fields);
			add_words(words, first + len);
			return true;
		}
	}
	return false;
}

/* Other schedulers have a field for seconds or years, so that the sixth is a day or a year. */
static bool may_be_zone(struct word word)
{
	struct range backwards;
	uint64_t values;

	if (!isalpha((unsigned char)word.at[0]) || word.len >= CRON_ZONE_SIZE)
		return false;
	return parse_field(word, &fields[CRON_WEEKDAY], &values, &backwards) == FIELD_E_INVALID;
}

static bool has_too_many_fields(const struct cron_words *words)
{
	if (words->n == CRON_FIELDS + 1)
		return !may_be_zone(words->each[CRON_FIELDS]);
	return words->n > CRON_FIELDS;
}

/* If both fields for the day are restricted, one of them has to match. Otherwise both have to. */
static bool takes_either_day(const struct cron *cron)
{
	return !cron->has_star[CRON_DAY] && !cron->has_star[CRON_WEEKDAY];
}

/* Every date falls on each day of the week in some year. */
static bool has_date(const struct cron *cron)
{
	static const int month_days[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	const int first_day = __builtin_ctzll(cron->values[CRON_DAY]);

	if (takes_either_day(cron))
		return true;
	for (int month = 1; month <= 12; month++)
		if (has_value(cron, CRON_MONTH, month) && first_day <= month_days[month - 1])
			return true;
	return false;
}

static bool parse_fields(const char *text, const struct cron_words *words, struct cron *cron,
			 struct text *error)
{
	for (int i = 0; i < CRON_FIELDS; i++) {
		const struct word word = words->each[i];
		struct range backwards = {0};
		const int result = parse_field(word, &fields[i], &cron->values[i], &backwards);

		if (result != 0) {
			*error =
				text_of("invalid %s '%.*s' in schedule '%.500s'" HINT "%s",
					fields[i].label, (int)min_i64((int64_t)word.len, 500),
					word.at, text, field_hint(&fields[i], result, backwards).s);
			return false;
		}
		cron->has_star[i] = word.at[0] == '*';
	}
	if (has_value(cron, CRON_WEEKDAY, LAST_SUNDAY))
		cron->values[CRON_WEEKDAY] |= 1;
	return true;
}

bool cron_is_meant(const char *text)
{
	const char *first = text + strspn(text, BLANKS);
	const size_t number_len = strspn(first, "0123456789*,-/");
	struct cron_words words = {0};

	add_words(&words, text);
	if (first[0] == '@' || words.n >= CRON_FIELDS)
		return true;
	return words.n > 1 && number_len == words.each[0].len;
}

bool cron_parse(const char *text, struct cron *cron, struct text *error)
{
	struct cron parsed = {0};
	struct cron_words words = {0};

	if (!split(text, &words)) {
		*error = text_of("unsupported schedule '%.500s'" HINT
				 "use @hourly, @daily, @weekly, @monthly, @yearly, or five fields",
				 text);
		return false;
	}
	if (words.n < CRON_FIELDS || has_too_many_fields(&words)) {
		*error = text_of("too %s fields in schedule '%.500s'" FIELDS_HINT,
				 words.n < CRON_FIELDS ? "few" : "many", text);
		return false;
	}
	if (!parse_fields(text, &words, &parsed, error))
		return false;
	if (!has_date(&parsed)) {
		*error = text_of("the date in schedule '%.500s' never comes" HINT
				 "the third field is the day, and the fourth is the month",
				 text);
		return false;
	}
	if (words.n > CRON_FIELDS)
		memcpy(parsed.zone, words.each[CRON_FIELDS].at, words.each[CRON_FIELDS].len);
	*cron = parsed;
	return true;
}

/* ---- ticks ---- */

static bool has_day(const struct cron *cron, const struct tm *date)
{
	const bool has_day_of_month = has_value(cron, CRON_DAY, date->tm_mday);
	const bool has_weekday = has_value(cron, CRON_WEEKDAY, date->tm_wday);

	if (takes_either_day(cron))
		return has_day_of_month || has_weekday;
	return has_day_of_month && has_weekday;
}

/* Return: the nearest minute outside the day, hour or minute of @wall_s. */
static int64_t skip_unit(int64_t wall_s, int64_t unit_s, enum direction direction)
{
	const int64_t start_s = wall_round_down(wall_s, unit_s);

	return direction == AFTER ? start_s + unit_s : start_s - MINUTE_S;
}

/* Going forward, this takes the days after the 28th one by one. */
static int64_t skip_month(int64_t wall_s, int day_of_month, enum direction direction)
{
	if (direction == AFTER)
		wall_s += max_i64(28 - day_of_month, 0) * DAY_S;
	else
		wall_s -= max_i64(day_of_month - 1, 0) * DAY_S;
	return skip_unit(wall_s, DAY_S, direction);
}

/* In a zone such as right/UTC, gmtime(3) is off by the leap seconds, so it only dates the noon. */
static struct tm date_and_time(int64_t wall_s)
{
	const int64_t midnight_s = wall_round_down(wall_s, DAY_S);
	const int time_of_day_s = (int)(wall_s - midnight_s);
	struct tm date = wall_date(midnight_s + DAY_S / 2);

	date.tm_hour = time_of_day_s / HOUR_S;
	date.tm_min = time_of_day_s % HOUR_S / MINUTE_S;
	return date;
}

/* Skips the largest unit that does not match, so that even a year takes only some dozen steps. */
bool cron_find_tick(const struct cron *cron, int64_t wall_s, enum direction direction,
		    int64_t *tick_s)
{
	int64_t at_s = wall_round_down(wall_s, MINUTE_S) + (direction == AFTER ? MINUTE_S : 0);

	while (llabs(at_s - wall_s) < TICK_SEARCH_MAX_S) {
		const struct tm date = date_and_time(at_s);

		if (!has_value(cron, CRON_MONTH, date.tm_mon + 1)) {
			at_s = skip_month(at_s, date.tm_mday, direction);
		} else if (!has_day(cron, &date)) {
			at_s = skip_unit(at_s, DAY_S, direction);
		} else if (!has_value(cron, CRON_HOUR, date.tm_hour)) {
			at_s = skip_unit(at_s, HOUR_S, direction);
		} else if (!has_value(cron, CRON_MINUTE, date.tm_min)) {
			at_s = skip_unit(at_s, MINUTE_S, direction);
		} else {
			*tick_s = at_s;
			return true;
		}
	}
	return false;
}
