/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_NAME_H
#define REDMUTEX_PROTO_NAME_H
/* Validates names, tags, tokens and numbers; percent-encoding. Pure functions. */
#include "proto/proto.h"

/* 1 to PROTO_NAME_MAX bytes of UTF-8 without control characters. Also for patterns. */
bool name_valid(struct span name);

enum { NAME_SIMPLE_MAX = 128 };

/* 1 to NAME_SIMPLE_MAX of A-Z a-z 0-9 . _ - : /, the only names of releases before 0.4.0 */
bool name_is_simple(struct span name);

/*
 * name_decode - the name that a word of a line stands for; reply_name() writes such words
 * @word: in: the word; out: the name, which is in `room` if the word has escapes
 *
 * Return: false if the word is malformed, or the name is not valid.
 */
bool name_decode(struct span *word, char room[PROTO_NAME_MAX + 1]);

/* 1 to PROTO_TAG_MAX of A-Z a-z 0-9 . _ - */
bool tag_valid(struct span tag);

/* PROTO_TOKEN_LEN characters of standard base64 that decode to 32 bytes. */
bool token_valid(struct span token);

/*
 * number_parse - an unsigned decimal number, digits only, no sign, no space
 * @word: the digits
 * @min, @max: inclusive range
 * @out: set only on success
 *
 * Return: true when word is such a number in the range.
 */
bool number_parse(struct span word, int64_t min, int64_t max, int64_t *out);

enum { NUMBER_LEN_MAX = 20 }; /* a sign and 19 digits */

/* Writes a number in decimal, not terminated. Return: its length. */
size_t number_print(int64_t number, char out[NUMBER_LEN_MAX]);

/*
 * percent_encode - a text as the value of an option: the space, `%` and all bytes that are not
 * printable ASCII become %XX
 * @out, @size: the buffer for the value; always terminated when size > 0
 *
 * Whole characters only: an escape is never cut in half.
 * Return: bytes written without the terminator; characters that do not fit are left out.
 */
size_t percent_encode(const char *text, size_t len, char *out, size_t size);

/*
 * percent_decode - the text of a value; `out` is terminated
 *
 * Return: bytes written without the terminator, or -1 when an escape is malformed, the result
 * would hold a NUL byte, or it does not fit.
 */
int percent_decode(struct span value, char *out, size_t size);
/* percent_decode_bytes - percent_decode() for bytes, which may include NUL */
int percent_decode_bytes(struct span value, char *out, size_t size);

/*
 * pattern_matches - does a name match a pattern in which `*` stands for any run of characters?
 *
 * Linear in len(pattern) * len(name) at worst, without recursion.
 */
bool pattern_matches(struct span pattern, struct span name);

/* Counts the bytes other than `*`. Of the patterns that match a name, the most specific wins. */
size_t pattern_specificity(const char *pattern);

/* Decodes one character of a C string into *number. Return: its bytes, or 0 if it is not UTF-8. */
size_t utf8_read(const char *at, long *number);

#endif
