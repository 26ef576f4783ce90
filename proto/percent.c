/* SPDX-License-Identifier: MIT */
/* Percent-encoding. */
#include "config.h"

#include "proto/percent.h"

#include <string.h>

#include "proto/chars.h"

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
