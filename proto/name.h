/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_NAME_H
#define REDMUTEX_PROTO_NAME_H
/* Validates names, tags and tokens, and matches patterns. Pure functions. */
#include "proto/proto.h"

/* 1 to PROTO_NAME_MAX bytes of UTF-8 without control characters. Also for patterns. */
bool name_valid(struct span name);

constexpr int NAME_SIMPLE_MAX = 128;

/* 1 to NAME_SIMPLE_MAX of A-Z a-z 0-9 . _ - : / */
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
