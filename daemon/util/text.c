/* SPDX-License-Identifier: MIT */
/* Helpers for error messages, and for text that people have typed. */
#include "config.h"

#include "util/text.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "util/alloc.h"

bool refuse(char *why, size_t size, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(why, size, format, args);
	va_end(args);
	return false;
}

const char *text_strip(const char *text, size_t *len)
{
	static const char mark[] = "\xef\xbb\xbf";

	if (*len >= sizeof(mark) - 1 && memcmp(text, mark, sizeof(mark) - 1) == 0) {
		text += sizeof(mark) - 1;
		*len -= sizeof(mark) - 1;
	}
	while (*len > 0 && (text[*len - 1] == '\n' || text[*len - 1] == '\r'))
		--*len;
	return text;
}

bool text_is_utf16(const char *text, size_t len)
{
	return len >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);
}

static bool begins_with(const char *text, const char *end, const char *word)
{
	return (size_t)(end - text) >= strlen(word) && strncasecmp(text, word, strlen(word)) == 0;
}

const char *text_find_password(const char *text, const char *end)
{
	for (const char *at = text; at < end; at++) {
		const bool begins_word = at == text || !isalpha((unsigned char)at[-1]);

		if (begins_with(at, end, "password="))
			return at + strlen("password=");
		if (begins_word && begins_with(at, end, "pass="))
			return at + strlen("pass=");
	}
	return NULL;
}

char *text_hide_password(const char *text, const char *end)
{
	const char *password = text_find_password(text, end);

	if (!password)
		return xstrndup(text, (size_t)(end - text));
	return xasprintf("%.*s***", (int)(password - text), text);
}

bool address_valid(const char *text)
{
	unsigned char bytes[sizeof(struct in6_addr)];
	char host[INET6_ADDRSTRLEN], port[6];
	int family = AF_INET6, end = 0;

	static_assert(sizeof(host) == 46, "buffer size must match the sscanf() field widths");
	if (sscanf(text, "[%45[^]]]:%5[0-9]%n", host, port, &end) < 2) {
		family = AF_INET;
		if (sscanf(text, "%45[^:]:%5[0-9]%n", host, port, &end) < 2)
			return false;
	}
	return !text[end] && atoi(port) >= 1 && atoi(port) <= 65535 &&
	       inet_pton(family, host, bytes) == 1;
}
