/* SPDX-License-Identifier: MIT */
/* Messages on standard error, and the end of the process. */
#include "config.h"

#include "client/cli/message.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/text.h"
#include "common/input.h"

static bool adds_nothing_ran;
static int failure_status; /* 0: not set */

__attribute__((format(printf, 2, 0))) static void print_line(const char *trailer,
							     const char *format, va_list args)
{
	struct text text;
	char shown[2 * sizeof(text.s)];

	vsnprintf(text.s, sizeof(text.s), format, args);
	fprintf(stderr, "redmutex: %s\n%s", text_visible(text.s, shown, sizeof(shown)), trailer);
}

bool print_notice(const char *format, ...)
{
	struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
	va_list args;

	if (poll(&out, 1, 0) == 0)
		return false;
	va_start(args, format);
	print_line("", format, args);
	va_end(args);
	return true;
}

void print_error(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_line(adds_nothing_ran ? "redmutex: nothing ran\n" : "", format, args);
	va_end(args);
}

void finish(int status)
{
	if (fflush(stdout) != 0 || ferror(stdout)) {
		print_error("cannot write the output: %m");
		status = EXIT_OUTPUT;
	}
	exit(failure_status != 0 && status > 1 ? failure_status : status);
}

void set_nothing_ran(bool nothing_ran)
{
	adds_nothing_ran = nothing_ran;
}

void set_failure_status(int status)
{
	failure_status = status;
}
