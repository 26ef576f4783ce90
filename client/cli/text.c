/* SPDX-License-Identifier: MIT */
/* Strings of bounded length that need no allocation. */
#include "config.h"

#include "client/cli/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/input.h"

struct text text_of(const char *format, ...)
{
	struct text text;
	va_list args;

	va_start(args, format);
	vsnprintf(text.s, sizeof(text.s), format, args);
	va_end(args);
	return text;
}

void text_add(struct text *text, const char *format, ...)
{
	const size_t len = strlen(text->s);
	va_list args;

	va_start(args, format);
	vsnprintf(text->s + len, sizeof(text->s) - len, format, args);
	va_end(args);
}

struct text visible(const char *text)
{
	struct text out;

	text_visible(text, out.s, sizeof(out.s));
	return out;
}

struct text time_text(int64_t ms)
{
	static const struct {
		int64_t ms, below; /* a unit of `ms`, used for times shorter than `below` */
		const char *word;
	} units[] = {{1, 1000, "ms"},
		     {1000, 120000, "s"},
		     {60000, 7200000, "min"},
		     {3600000, 172800000, "h"},
		     {86400000, INT64_C(63072000000), "days"},
		     {INT64_C(31536000000), INT64_MAX, "years"}};
	size_t i = 0;

	while (ms >= units[i].below)
		i++;
	return text_of("%jd %s", ms / units[i].ms, units[i].word);
}
