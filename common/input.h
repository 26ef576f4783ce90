/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_INPUT_H
#define REDMUTEX_COMMON_INPUT_H
/*
 * Values that people type on a command line or in the configuration. This header includes nothing
 * from proto/, whose identifiers would collide with those of client/cli/.
 */
#include <stddef.h>
#include <stdint.h>

#define DURATION_FORMS "a number of seconds, or a time such as 500ms, 90s, 5m, 1h30m or 2d"

/*
 * duration_parse - "90", "0.5", "500ms", "5 min", "1h30m" to microseconds, rounded up
 * @us: set only on success; INT64_MAX if the time overflows
 *
 * A number without a unit means seconds, and stands alone: "1h30" is malformed. Units are those of
 * systemd.time(7), up to days.
 */
bool duration_parse(const char *text, int64_t *us);

/* A duration as text that duration_parse() reads back exactly: 2h, 90s, 1500ms. */
struct duration_text {
	char s[24];
};
struct duration_text duration_format(int64_t ms);
/* A duration for people, rounded down to two units: 4h59m. */
struct duration_text duration_brief(int64_t ms);
/* The same, rounded up, so that a limit of five hours is still 5h a moment later. */
struct duration_text duration_left(int64_t ms);

/* Return: how many bytes of a text fit into a note, in whole characters of UTF-8. */
size_t note_fitting(const char *text);

/* True if the text has the form of a token. */
bool is_token(const char *text);

/* True if the name matches the pattern, in which `*` stands for any text. */
bool name_matches(const char *name, const char *pattern);
/* Return: 0 if the section does not cover the name, and otherwise its precedence. Higher wins. */
int section_fit(const char *section, const char *name);

/* One character of a text in UTF-8. */
struct character {
	size_t len;  /* bytes, at least 1 */
	long number; /* in Unicode; -1: a byte that is no UTF-8 */
	/*
	 * The character is invisible, or looks like another one: no-break spaces, typographic
	 * quotes and dashes, control characters, bytes that are no UTF-8.
	 */
	bool is_odd;
	/* The character is odd, and shows as nothing or as a blank, or controls the terminal. */
	bool is_hidden;
};

/* Decodes the character at @at, which must not be the text's final NUL. */
struct character character_at(const char *at);

/*
 * text_visible - a copy with odd characters as `<U+00A0>`, or `<0x96>` for a byte that is no UTF-8
 *
 * Characters that do not fit into @size are left out. Return: out.
 */
char *text_visible(const char *text, char *out, size_t size);

#endif
