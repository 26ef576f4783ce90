/* SPDX-License-Identifier: MIT */
/* Parses values that people type, and makes odd characters in them visible. */
#include "config.h"

#include "common/input.h"

#include <limits.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"
#include "proto/name.h"
#include "proto/percent.h"
#include "proto/proto.h"

static const struct unit {
	const char *word;
	int64_t us;
} units[] = {
	{"ms", 1000},	       {"msec", 1000},	      {"s", 1000000},	  {"sec", 1000000},
	{"second", 1000000},   {"seconds", 1000000},  {"m", 60000000},	  {"min", 60000000},
	{"minute", 60000000},  {"minutes", 60000000}, {"h", 3600000000},  {"hr", 3600000000},
	{"hour", 3600000000},  {"hours", 3600000000}, {"d", 86400000000}, {"day", 86400000000},
	{"days", 86400000000}, {"msecs", 1000},	      {"secs", 1000000},  {"mins", 60000000},
	{"hrs", 3600000000},
};

/* Return: the microseconds of a unit, or 0 if there is no such unit. */
static int64_t unit_of(const char *text, size_t len)
{
	for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
		if (strlen(units[i].word) == len && memcmp(units[i].word, text, len) == 0)
			return units[i].us;
	}
	return 0;
}

/* Adds a decimal number of units. A sum that is too large becomes INT64_MAX. */
static void add_number(int64_t *us, const char *at, const char *end, int64_t unit)
{
	/* 1 in fixed point. Its product with the microseconds of a day fits into an int64_t. */
	const int64_t one = 100000000;
	int64_t whole = 0, part = 0, scale = one;
	bool has_rest = false;

	for (; at < end && *at != '.'; at++) {
		if (ckd_mul(&whole, whole, 10) || ckd_add(&whole, whole, *at - '0'))
			whole = INT64_MAX / 10;
	}
	for (at++; at < end; at++) {
		scale /= 10;
		part += (*at - '0') * scale;
		has_rest |= scale == 0 && *at != '0';
	}
	part = ((part + has_rest) * unit + one - 1) / one;
	if (ckd_mul(&whole, whole, unit) || ckd_add(&whole, whole, part) || ckd_add(us, *us, whole))
		*us = INT64_MAX;
}

bool duration_parse(const char *text, int64_t *us)
{
	int64_t sum = 0;
	size_t n = 0;

	text += strspn(text, " ");
	do {
		const size_t len = strspn(text, "0123456789.");
		const char *number = text, *point = memchr(text, '.', len);
		size_t unit_len;
		int64_t unit;

		/* A number needs a digit, and has one decimal point at most. */
		if (len == 0 || (point && (len == 1 || memchr(point + 1, '.',
							      (size_t)(number + len - point - 1)))))
			return false;
		text += len + strspn(text + len, " ");
		unit_len = strspn(text, "abcdefghijklmnopqrstuvwxyz");
		unit = unit_len ? unit_of(text, unit_len) : 1000000;
		if (!unit || (unit_len == 0 && (n > 0 || *text)))
			return false;
		add_number(&sum, number, number + len, unit);
		text += unit_len + strspn(text + unit_len, " ");
		n++;
	} while (*text);
	*us = sum;
	return true;
}

struct duration_text duration_format(int64_t ms)
{
	struct duration_text text;

	if (ms % 1000 != 0)
		snprintf(text.s, sizeof(text.s), "%jdms", (intmax_t)ms);
	else if (ms % 60000 != 0 || ms == 0)
		snprintf(text.s, sizeof(text.s), "%jds", (intmax_t)ms / 1000);
	else if (ms % 3600000 != 0)
		snprintf(text.s, sizeof(text.s), "%jdm", (intmax_t)ms / 60000);
	else
		snprintf(text.s, sizeof(text.s), "%jdh", (intmax_t)ms / 3600000);
	return text;
}

static const struct {
	int64_t ms;
	char letter;
} brief_units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}, {1000, 's'}};

struct duration_text duration_brief(int64_t ms)
{
	struct duration_text text;
	size_t i = 0;
	int len;

	if (ms < 1000)
		return duration_format(ms > 0 ? ms : 0);
	while (ms < brief_units[i].ms)
		i++;
	len = snprintf(text.s, sizeof(text.s), "%jd%c", (intmax_t)(ms / brief_units[i].ms),
		       brief_units[i].letter);
	ms %= brief_units[i].ms;
	if (ms >= 1000 && ms >= brief_units[i + 1].ms)
		snprintf(text.s + len, sizeof(text.s) - (size_t)len, "%d%c",
			 (int)(ms / brief_units[i + 1].ms), brief_units[i + 1].letter);
	return text;
}

struct duration_text duration_left(int64_t ms)
{
	const int64_t unit_ms = ms > 86400000 ? 3600000 : ms > 3600000 ? 60000 : 1000;

	return duration_brief((ms + unit_ms - 1) / unit_ms * unit_ms);
}

size_t note_fitting(const char *text)
{
	size_t size = 0, end = 0;
	char encoded[sizeof("%20")];

	for (size_t i = 0;; i++) {
		if (((unsigned char)text[i] & 0xc0) != 0x80)
			end = i; /* a character begins here, or the text ends */
		if (text[i] == '\0')
			return end;
		size += percent_encode(&text[i], 1, encoded, sizeof(encoded));
		if (size > PROTO_NOTE_MAX)
			return end;
	}
}

bool is_token(const char *text)
{
	return token_valid(span_of(text));
}

bool name_matches(const char *name, const char *pattern)
{
	return pattern_matches(span_of(pattern), span_of(name));
}

int section_fit(const char *section, const char *name)
{
	if (strcmp(section, name) == 0)
		return INT_MAX;
	return name_matches(name, section) ? 1 + (int)pattern_specificity(section) : 0;
}

/* ------------------------------------------------------------------ odd characters */

struct code_range {
	long first, last;
};

/* Characters that show as nothing or as a blank, or that control the terminal. */
static const struct code_range hidden[] = {
	{0x01, 0x1f},	    /* control characters */
	{0x7f, 0xa0},	    /* more control characters, and the no-break space */
	{0xad, 0xad},	    /* the soft hyphen */
	{0x34f, 0x34f},	    /* the combining grapheme joiner */
	{0x61c, 0x61c},	    /* the Arabic letter mark */
	{0x115f, 0x1160},   /* Hangul fillers */
	{0x1680, 0x1680},   /* the Ogham space */
	{0x180b, 0x180f},   /* Mongolian selectors */
	{0x2000, 0x200f},   /* spaces, marks of direction */
	{0x2028, 0x202f},   /* line ends, overrides of direction, the narrow no-break space */
	{0x205f, 0x206f},   /* more spaces and marks */
	{0x3000, 0x3000},   /* the ideographic space */
	{0x3164, 0x3164},   /* a Hangul filler */
	{0xfe00, 0xfe0f},   /* variation selectors */
	{0xfeff, 0xfeff},   /* the byte order mark */
	{0xffa0, 0xffa0},   /* a Hangul filler */
	{0xfff9, 0xfffb},   /* annotation marks */
	{0xe0000, 0xe01ef}, /* tags, and more variation selectors */
};

static bool is_hidden(long number)
{
	for (size_t i = 0; i < ARRAY_SIZE(hidden); i++) {
		if (number >= hidden[i].first && number <= hidden[i].last)
			return true;
	}
	return false;
}

/* True for the dashes and quotes that a word processor puts in place of ASCII. */
static bool is_typographic(long number)
{
	return number >= 0x2010 && number <= 0x201f;
}

/* True for the copies of ASCII that an input method for Chinese or Japanese types. */
static bool is_full_width(long number)
{
	return number >= 0xff01 && number <= 0xff5e;
}

struct character character_at(const char *at)
{
	struct character c = {0};

	if (*at >= ' ' && *at <= '~')
		return (struct character){.len = 1, .number = *at};
	c.len = utf8_read(at, &c.number);
	if (c.len == 0)
		return (struct character){
			.len = 1, .number = -1, .is_odd = true, .is_hidden = true};
	c.is_hidden = is_hidden(c.number);
	c.is_odd = c.is_hidden || is_typographic(c.number) || is_full_width(c.number);
	return c;
}

char *text_visible(const char *text, char *out, size_t size)
{
	size_t n = 0;

	while (*text != '\0') {
		const struct character c = character_at(text);
		char word[16];

		if (!c.is_odd)
			snprintf(word, sizeof(word), "%.*s", (int)c.len, text);
		else if (c.number < 0)
			snprintf(word, sizeof(word), "<0x%02X>", (unsigned char)*text);
		else
			snprintf(word, sizeof(word), "<U+%04lX>", (unsigned long)c.number);
		if (n + strlen(word) >= size)
			break;
		n += (size_t)(stpcpy(out + n, word) - (out + n));
		text += c.len;
	}
	out[n] = '\0';
	return out;
}
