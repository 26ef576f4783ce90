/* SPDX-License-Identifier: MIT */
/* Messages on standard error, and the end of the process. */
#include "config.h"

#include "client/cli/message.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/input.h"

static int failure_status; /* 0: not set */
static bool has_live_line;

void print_live_line(const char *text)
{
	fprintf(stderr, "\r%s\033[K", text);
	has_live_line = true;
}

void erase_live_line(void)
{
	if (has_live_line)
		fputs("\r\033[K", stderr);
	has_live_line = false;
}

__attribute__((format(printf, 1, 0))) static void print_message(const char *format, va_list args)
{
	char text[4096], problem[4 * sizeof(text)], hint[4 * sizeof(text)];
	char *split;

	vsnprintf(text, sizeof(text), format, args);
	split = strstr(text, HINT);
	hint[0] = '\0';
	if (split != NULL) {
		text_visible(split + strlen(HINT), hint, sizeof(hint));
		*split = '\0';
	}
	text_visible(text, problem, sizeof(problem));
	erase_live_line();
	fprintf(stderr, "redmutex: %s%s%s\n", problem, split != NULL ? HINT : "", hint);
}

bool print_notice(const char *format, ...)
{
	struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
	va_list args;

	if (poll(&out, 1, 0) == 0)
		return false;
	va_start(args, format);
	print_message(format, args);
	va_end(args);
	return true;
}

void print_error(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_message(format, args);
	va_end(args);
}

void *check_allocation(void *memory)
{
	if (memory == NULL)
		die(EXIT_OS, "out of memory");
	return memory;
}

void finish(int status)
{
	if (fflush(stdout) != 0 || ferror(stdout)) {
		print_error("write error: %m");
		status = EXIT_OUTPUT;
	}
	exit(failure_status != 0 && status > 1 ? failure_status : status);
}

void set_failure_status(int status)
{
	failure_status = status;
}
