/* SPDX-License-Identifier: MIT */
/* Validates names, tags and tokens, and matches patterns. */
#include "config.h"

#include "proto/name.h"

#include <string.h>

#include "proto/chars.h"
#include "proto/percent.h"

size_t utf8_read(const char *at, long *number)
{
	static const long smallest[] = {0, 0, 0x80, 0x800, 0x10000};
	const unsigned char first = (unsigned char)*at;
	const size_t len = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;

	if ((first >= 0x80 && first < 0xc2) || first > 0xf4)
		return 0;
	*number = len == 1 ? first : first & (0x7f >> len);
	for (size_t i = 1; i < len; i++) {
		if (((unsigned char)at[i] & 0xc0) != 0x80)
			return 0;
		*number = *number << 6 | ((unsigned char)at[i] & 0x3f);
	}
	if (*number < smallest[len])
		return 0; /* an overlong encoding */
	if (*number >= 0xd800 && *number <= 0xdfff)
		return 0; /* a surrogate of UTF-16 */
	if (*number > 0x10ffff)
		return 0; /* beyond Unicode */
	return len;
}

bool name_valid(struct span name)
{
	char text[PROTO_NAME_MAX + 1];
	size_t len;
	long number;

	if (name.len < 1 || name.len > PROTO_NAME_MAX)
		return false;
	if (span_is(name, CHAR_PRINTABLE))
		return true;
	memcpy(text, name.at, name.len);
	text[name.len] = '\0';
	for (size_t i = 0; i < name.len; i += len) {
		len = utf8_read(text + i, &number);
		if (len == 0 || number < ' ' || (number >= 0x7f && number <= 0x9f))
			return false;
	}
	return true;
}

bool name_is_simple(struct span name)
{
	return name.len >= 1 && name.len <= NAME_SIMPLE_MAX && span_is(name, CHAR_NAME);
}

bool name_decode(struct span *word, char room[PROTO_NAME_MAX + 1])
{
	int len;

	if (name_is_simple(*word))
		return true;
	if (memchr(word->at, '=', word->len))
		return false;
	len = percent_decode(*word, room, PROTO_NAME_MAX + 1);
	*word = (struct span){room, len > 0 ? (size_t)len : 0};
	return name_valid(*word);
}

bool tag_valid(struct span tag)
{
	return tag.len >= 1 && tag.len <= PROTO_TAG_MAX && span_is(tag, CHAR_TAG);
}

bool token_valid(struct span token)
{
	if (token.len != PROTO_TOKEN_LEN || token.at[PROTO_TOKEN_LEN - 1] != '=')
		return false;
	if (!span_is((struct span){token.at, PROTO_TOKEN_LEN - 1}, CHAR_BASE64))
		return false;
	/* 43 characters hold 258 bits, 32 bytes only 256: the last two bits must be zero. */
	return memchr("AEIMQUYcgkosw048", token.at[PROTO_TOKEN_LEN - 2], 16) != NULL;
}

/*
 * Each `*` first matches no character. At a mismatch, the last `*` takes one character more.
 * An earlier `*` never needs a retry: the last `*` can take the same characters.
 */
bool pattern_matches(struct span pattern, struct span name)
{
	size_t p = 0, n = 0;
	size_t star = SIZE_MAX, taken_to = 0;

	while (n < name.len) {
		if (p < pattern.len && pattern.at[p] == '*') {
			star = p++;
			taken_to = n;
		} else if (p < pattern.len && pattern.at[p] == name.at[n]) {
			p++;
			n++;
		} else if (star != SIZE_MAX) {
			p = star + 1;
			n = ++taken_to;
		} else {
			return false;
		}
	}
	while (p < pattern.len && pattern.at[p] == '*')
		p++;
	return p == pattern.len;
}

size_t pattern_specificity(const char *pattern)
{
	size_t n = 0;

	for (const char *at = pattern; *at; at++)
		n += *at != '*';
	return n;
}
