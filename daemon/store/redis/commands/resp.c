/* SPDX-License-Identifier: MIT */
/* Commands in Redis's protocol, written into a buffer. */
#include "config.h"

#include "store/redis/commands/resp.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/number.h"

#include "util/alloc.h"

constexpr int RESP_FIRST_SIZE = 4096;
constexpr int RESP_KEEP_SIZE = 1 << 20;

void resp_deinit(struct resp *resp)
{
	resp_clear(resp);
	free(resp->data);
	*resp = (struct resp){0};
}

void resp_clear(struct resp *resp)
{
	if (resp->data)
		explicit_bzero(resp->data, resp->size);
	resp->start = resp->end = 0;
}

void resp_wipe(struct resp *resp)
{
	if (!resp->data)
		return;
	explicit_bzero(resp->data, resp->start);
	explicit_bzero(resp->data + resp->end, resp->size - resp->end);
}

void resp_consume(struct resp *resp, size_t n)
{
	assert(n <= resp_len(resp));
	resp->start += n;
	if (resp->start < resp->end)
		return;
	resp->start = resp->end = 0;
	if (resp->size > RESP_KEEP_SIZE)
		resp_deinit(resp);
}

static void resp_make_room(struct resp *resp, size_t n)
{
	size_t len = resp_len(resp), size = resp->size > 0 ? resp->size : RESP_FIRST_SIZE;
	char *data = resp->data;

	while (size - len < n)
		size *= 2;
	if (size != resp->size)
		data = xcalloc(size, 1);
	if (len > 0)
		memmove(data, resp->data + resp->start, len);
	if (data != resp->data)
		resp_deinit(resp); /* wipes the old buffer, which may contain a password */
	*resp = (struct resp){.data = data, .end = len, .size = size};
}

static inline char *resp_room(struct resp *resp, size_t n)
{
	if (resp->size - resp->end < n)
		resp_make_room(resp, n);
	return resp->data + resp->end;
}

/* Writes a RESP type byte and a length, as in "*3\r\n" or "$5\r\n". Return: one past the end. */
static inline char *print_head(char *to, char kind, size_t number)
{
	*to++ = kind;
	if (number < 100) { /* a fast path for the usual case */
		*to = (char)('0' + number / 10);
		to += number >= 10;
		*to++ = (char)('0' + number % 10);
	} else {
		to += number_print((int64_t)number, to);
	}
	*to++ = '\r';
	*to++ = '\n';
	return to;
}

/* Writes one bulk string: @part followed by @rest. */
static inline void resp_word(struct resp *resp, const void *part, size_t len, const void *rest,
			     size_t rest_len)
{
	char *start = resp_room(resp, NUMBER_LEN_MAX + 3 + len + rest_len + 2);
	char *to = print_head(start, '$', len + rest_len);

	to = mempcpy(to, part, len);
	if (rest_len > 0)
		to = mempcpy(to, rest, rest_len);
	*to++ = '\r';
	*to++ = '\n';
	resp->end += (size_t)(to - start);
}

void resp_bytes(struct resp *resp, const void *bytes, size_t len)
{
	resp_word(resp, bytes, len, "", 0);
}

void resp_text(struct resp *resp, const char *text)
{
	resp_bytes(resp, text, strlen(text));
}

void resp_joined(struct resp *resp, const char *text, const char *rest)
{
	resp_word(resp, text, strlen(text), rest, *rest ? strlen(rest) : 0);
}

void resp_integer(struct resp *resp, int64_t number)
{
	char text[NUMBER_LEN_MAX];

	resp_bytes(resp, text, number_print(number, text));
}

void resp_command(struct resp *resp, const char *words, size_t n_more)
{
	size_t n = 1 + n_more;
	const char *end;
	char *to;

	for (const char *at = words; (at = strchr(at, ' ')); at++)
		n++;
	to = resp_room(resp, NUMBER_LEN_MAX + 3);
	resp->end += (size_t)(print_head(to, '*', n) - to);
	for (; n > n_more; n--, words = end + 1) {
		end = strchrnul(words, ' ');
		resp_bytes(resp, words, (size_t)(end - words));
	}
}

void resp_encoded(struct resp *resp, const char *encoded)
{
	const size_t len = strlen(encoded);

	memcpy(resp_room(resp, len), encoded, len);
	resp->end += len;
}
