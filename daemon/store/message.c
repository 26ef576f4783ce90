/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/message.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/error_texts.h"

constexpr int WHOLE_SIZE = 8192;
constexpr int SHORT_WORD_LEN = 32;
constexpr int N_DOTS = 3;

/* Shortens a text by @n bytes: replaces @n + N_DOTS bytes at @at by dots. */
static void elide(char *at, size_t n)
{
	memmove(at, at + n, strlen(at + n) + 1);
	memset(at, '.', N_DOTS);
}

/* Shortens the longest word by at most @excess bytes. Return: by how many. */
static size_t shorten_longest_word(char *text, size_t excess)
{
	size_t longest_len = SHORT_WORD_LEN, n;
	char *longest = NULL;

	for (char *word = text; *word; word += strspn(word, " ")) {
		const size_t len = strcspn(word, " ");

		if (len > longest_len) {
			longest = word;
			longest_len = len;
		}
		word += len;
	}
	n = longest_len - SHORT_WORD_LEN < excess ? longest_len - SHORT_WORD_LEN : excess;
	if (longest)
		elide(longest + (longest_len - n) / 2, n);
	return n;
}

void message_format(char *text, size_t size, const char *format, ...)
{
	char whole[WHOLE_SIZE], *hint;
	size_t excess, n;
	va_list args;

	va_start(args, format);
	vsnprintf(whole, sizeof(whole), format, args);
	va_end(args);
	excess = strlen(whole) < size ? 0 : strlen(whole) - (size - 1);
	while (excess > 0 && (n = shorten_longest_word(whole, excess)) > 0)
		excess -= n;
	hint = strstr(whole, PROTO_TEXT_HINT);
	if (excess > 0 && hint && (size_t)(hint - whole) > excess + N_DOTS)
		elide(hint - excess - N_DOTS, excess);
	snprintf(text, size, "%s", whole);
}
