/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TEXT_H
#define REDMUTEX_CLI_TEXT_H
/* Strings of bounded length that need no allocation. */
#include <stdint.h>

#include "client/cli/util.h"

/* Functions return it by value, as in puts(time_text(ms).s). A longer string is truncated. */
struct text {
	char s[2048];
};

PRINTF(1) struct text text_of(const char *format, ...);
PRINTF(2) void text_add(struct text *text, const char *format, ...);

/* visible - a copy of untrusted text, with control and invisible characters spelled out */
struct text visible(const char *text);

/* time_text - a duration for people */
struct text time_text(int64_t ms);

#endif
