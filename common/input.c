/* SPDX-License-Identifier: MIT */
/* Parses values that people type, and makes odd characters in them visible. */
#include "config.h"

#include "common/input.h"

#include <stdio.h>
#include <string.h>

#include "proto/name.h"
#include "proto/proto.h"

static const struct unit {
	const char *word;
	int64_t us;
} units[] = {
	{"ms", 1000},	       {"msec", 1000},	      {"s", 1000000},	  {"sec", 1000000},
	{"second", 1000000},   {"seconds", 1000000},  {"m", 60000000},	  {"min", 60000000},
	{"minute", 60000000},  {"minutes", 60000000}, {"h", 3600000000},  {"hr", 3600000000},
	{"hour", 3600000000},  {"hours", 3600000000}, {"d", 86400000000}, {"day", 86400000000},
	{"days", 86400000000},
};

/* Return: the microseconds of a unit; 0: there is no such unit. */
static int64_t unit_of(const char *text, size_t len)
{
	for (size_t i = 0; i < sizeof(units) / sizeof(*units); i++) {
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
		if (__builtin_mul_overflow(whole, 10, &whole) ||
		    __builtin_add_overflow(whole, *at - '0', &whole))
			whole = INT64_MAX / 10;
	}
	for (at++; at < end; at++) {
		scale /= 10;
		part += (*at - '0') * scale;
		has_rest |= scale == 0 && *at != '0';
	}
	part = ((part + has_rest) * unit + one - 1) / one;
	if (__builtin_mul_overflow(whole, unit, &whole) ||
	    __builtin_add_overflow(whole, part, &whole) || __builtin_add_overflow(*us, whole, us))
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

/* ------------------------------------------------------------------ odd characters */

/* Ranges of characters that are invisible, or look like others. */
static const struct {
	long first, last;
} odd[] = {
	{0x01, 0x1f},	  /* control characters */
	{0x7f, 0xa0},	  /* more control characters, and the no-break space */
	{0xab, 0xab},	  /* a typographic quote */
	{0xad, 0xad},	  /* the soft hyphen */
	{0xb4, 0xb4},	  /* an accent that is typed for a quote */
	{0xbb, 0xbb},	  /* a typographic quote */
	{0x2000, 0x201f}, /* spaces, marks of direction, dashes, typographic quotes */
	{0x2026, 0x202f}, /* the ellipsis, line ends, the narrow no-break space */
	{0x2032, 0x203a}, /* primes, and quotes */
	{0x205f, 0x206f}, /* more spaces and marks */
	{0x2212, 0x2212}, /* the minus sign */
	{0x3000, 0x3000}, /* the ideographic space */
	{0xfe00, 0xfe0f}, /* variation selectors */
	{0xfeff, 0xfeff}, /* the byte order mark */
	{0xff01, 0xff5e}, /* ASCII in full width */
	{0xfff9, 0xfffd}, /* replacement characters */
	{0xe0000, 0xe01ef},
};

struct character character_at(const char *at)
{
	struct character c = {0};

	c.len = utf8_read(at, &c.number);
	if (c.len == 0)
		return (struct character){.len = 1, .number = -1, .is_odd = true};
	for (size_t i = 0; i < sizeof(odd) / sizeof(*odd); i++)
		c.is_odd |= c.number >= odd[i].first && c.number <= odd[i].last;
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
