/* SPDX-License-Identifier: MIT */
/* Replaces util/log.c: formats each line, and drops it. */
#include "config.h"

#include <stdarg.h>
#include <stdio.h>

#include "util/log.h"

void log_set_level(enum log_level)
{
}

bool log_wants(enum log_level)
{
	return true;
}

void log_write(enum log_level, const struct log_about *, const char *format, ...)
{
	char line[2048];
	va_list ap;

	va_start(ap, format);
	vsnprintf(line, sizeof(line), format, ap);
	va_end(ap);
}
