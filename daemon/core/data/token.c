/* SPDX-License-Identifier: MIT */
/* Tokens: 32 random bytes in base64 (RFC 4648 section 4). */
#include "config.h"

#include "core/data/token.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void token_make(struct entropy *entropy, char out[TOKEN_SIZE])
{
	uint8_t bytes[33];
	char *p = out;

	entropy->fill(entropy, bytes, 32);
	bytes[32] = 0; /* the last group of three has only two random bytes */
	for (int i = 0; i < 33; i += 3) {
		uint32_t group =
			(uint32_t)bytes[i] << 16 | (uint32_t)bytes[i + 1] << 8 | bytes[i + 2];

		*p++ = alphabet[group >> 18 & 63];
		*p++ = alphabet[group >> 12 & 63];
		*p++ = alphabet[group >> 6 & 63];
		*p++ = alphabet[group & 63];
	}
	p[-1] = '=';
	*p = '\0';
}

void token_make_cooldown(struct entropy *entropy, char out[TOKEN_SIZE])
{
	token_make(entropy, out);
	memmove(out + 1, out, TOKEN_LEN - 1);
	*out = '~';
}

void token_make_mark(struct entropy *entropy, int64_t period, char out[TOKEN_SIZE])
{
	char *tag = out + strlen(TOKEN_MARK_PREFIX);
	int len;

	token_make_cooldown(entropy, out);
	memcpy(out, TOKEN_MARK_PREFIX, sizeof(TOKEN_MARK_PREFIX) - 1);
	if (!period)
		return;
	len = snprintf(tag, TOKEN_SIZE - strlen(TOKEN_MARK_PREFIX), "%" PRId64, period);
	tag[len] = '.'; /* not in the alphabet, so random digits never pass for a period */
}

int64_t token_period(const char *value)
{
	int64_t period;
	char *end;

	if (strncmp(value, TOKEN_MARK_PREFIX, strlen(TOKEN_MARK_PREFIX)) != 0)
		return 0;
	period = strtoll(value + strlen(TOKEN_MARK_PREFIX), &end, 10);
	return *end == '.' ? period : 0;
}

bool token_period_span(int64_t period, struct period_span *span)
{
	const int64_t start_s = period / 10000000, length_s = period % 10000000;

	/* A length of over 115 days overflows into the start, which is then no whole minute. */
	if (start_s == 0 || start_s % 60 != 0 || length_s == 0)
		return false;
	*span = (struct period_span){start_s, start_s + length_s};
	return true;
}

bool token_is_well_formed(const char *text)
{
	return strspn(text, alphabet) == TOKEN_LEN - 1 && strcmp(text + TOKEN_LEN - 1, "=") == 0;
}

bool token_equal(const char *a, const char *b)
{
	unsigned char differs = 0;

	if (strnlen(a, TOKEN_SIZE) != TOKEN_LEN || strnlen(b, TOKEN_SIZE) != TOKEN_LEN)
		return false;
	for (int i = 0; i < TOKEN_LEN; i++)
		differs |= (unsigned char)(a[i] ^ b[i]);
	return !differs;
}
