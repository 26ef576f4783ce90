/* SPDX-License-Identifier: MIT */
/* Validates names, tags, tokens and numbers; percent-encoding; patterns. */
#include "config.h"

#include "proto/name.h"

#include <string.h>

#include "proto/chars.h"

#define PRINTABLE CHAR_PRINTABLE
#define WORD (PRINTABLE | CHAR_WORD)
#define PLAIN (WORD | CHAR_PLAIN)
#define NAME (PLAIN | CHAR_NAME)

const uint8_t char_classes[256] = {
	[' '] = PRINTABLE,
	['!' ... '$'] = PLAIN,
	['%'] = WORD,
	['&' ... '*'] = PLAIN,
	['+'] = PLAIN | CHAR_BASE64,
	[','] = PLAIN,
	['-' ... '.'] = NAME | CHAR_TAG,
	['/'] = NAME | CHAR_BASE64,
	['0' ... '9'] = NAME | CHAR_TAG | CHAR_BASE64,
	[':'] = NAME,
	[';' ... '@'] = PLAIN,
	['A' ... 'Z'] = NAME | CHAR_TAG | CHAR_BASE64,
	['[' ... '^'] = PLAIN,
	['_'] = NAME | CHAR_TAG | CHAR_KEY,
	['`'] = PLAIN,
	['a' ... 'z'] = NAME | CHAR_TAG | CHAR_BASE64 | CHAR_KEY,
	['{' ... '~'] = PLAIN,
};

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
	return *number >= smallest[len] && *number <= 0x10ffff && *number >> 11 != 0x1b ? len : 0;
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

bool number_parse(struct span word, int64_t min, int64_t max, int64_t *out)
{
	int64_t number = 0;

	if (word.len == 0)
		return false;
	for (size_t i = 0; i < word.len; i++) {
		int digit = word.at[i] - '0';

		if (digit < 0 || digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
		    __builtin_add_overflow(number, digit, &number))
			return false;
	}
	if (number < min || number > max)
		return false;
	*out = number;
	return true;
}

/* Two digits at a time: an upgrade writes millions of numbers while its clients wait. */
size_t number_print(int64_t number, char out[NUMBER_LEN_MAX])
{
	static const char pairs[] = "00010203040506070809"
				    "10111213141516171819"
				    "20212223242526272829"
				    "30313233343536373839"
				    "40414243444546474849"
				    "50515253545556575859"
				    "60616263646566676869"
				    "70717273747576777879"
				    "80818283848586878889"
				    "90919293949596979899";
	uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
	char text[NUMBER_LEN_MAX], *const end = text + sizeof(text), *at = end;

	/* Most numbers have one or two digits: they are the lengths of words in Redis commands. */
	if (number >= 0 && number < 100) {
		const size_t len = number < 10 ? 1 : 2;

		memcpy(out, &pairs[2 * number] + 2 - len, len);
		return len;
	}
	for (; rest >= 10; rest /= 100) {
		at -= 2;
		memcpy(at, &pairs[2 * (rest % 100)], 2);
	}
	if (rest > 0 || at == end)
		*--at = (char)('0' + rest);
	if (number < 0)
		*--at = '-';
	memcpy(out, at, (size_t)(end - at));
	return (size_t)(end - at);
}

size_t percent_encode(const char *text, size_t len, char *out, size_t size)
{
	static const char digits[] = "0123456789ABCDEF";
	size_t n = 0;

	if (size == 0)
		return 0;
	for (size_t i = 0; i < len; i++) {
		unsigned char c = (unsigned char)text[i];

		if (char_is(text[i], CHAR_PLAIN)) {
			if (size - n < 2)
				break;
			out[n++] = text[i];
		} else {
			if (size - n < 4)
				break;
			out[n++] = '%';
			out[n++] = digits[c >> 4];
			out[n++] = digits[c & 15];
		}
	}
	out[n] = '\0';
	return n;
}

/* Return: the value of a hexadecimal digit, or -1. */
static int hex_value(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	if (c >= 'A' && c <= 'F')
		return c - 'A' + 10;
	if (c >= 'a' && c <= 'f')
		return c - 'a' + 10;
	return -1;
}

int percent_decode_bytes(struct span value, char *out, size_t size)
{
	size_t n = 0;

	if (size == 0)
		return -1;
	for (size_t i = 0; i < value.len; i++) {
		char c = value.at[i];

		if (c == '%') {
			int high, low;

			if (value.len - i < 3)
				return -1;
			high = hex_value(value.at[++i]);
			low = hex_value(value.at[++i]);
			if (high < 0 || low < 0)
				return -1;
			c = (char)(high << 4 | low);
		}
		if (size - n < 2)
			return -1;
		out[n++] = c;
	}
	out[n] = '\0';
	return (int)n;
}

int percent_decode(struct span value, char *out, size_t size)
{
	const int len = percent_decode_bytes(value, out, size);

	return len >= 0 && strlen(out) == (size_t)len ? len : -1;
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
