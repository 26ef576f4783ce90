/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/warning.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "common/input.h"

enum { WARNING_SIZE = 2 * RM_TEXT_SIZE }; /* below PIPE_BUF, so a writable pipe takes it whole */

void rm_warning_print(const char *text, void *arg)
{
	struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
	char visible[WARNING_SIZE];
	sigset_t sigpipe, before;

	(void)arg;
	poll(&out, 1, 0);
	if (out.revents != POLLOUT)
		return;
	text_visible(text, visible, sizeof(visible));
	sigemptyset(&sigpipe);
	sigaddset(&sigpipe, SIGPIPE);
	pthread_sigmask(SIG_BLOCK, &sigpipe, &before);
	if (dprintf(STDERR_FILENO, "redmutex: warning: %s\n", visible) < 0 && errno == EPIPE)
		sigtimedwait(&sigpipe, NULL, &(const struct timespec){0, 0});
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void rm_warn(struct redmutex *rm, const char *format, ...)
{
	redmutex_warning_fn *fn = rm->on_warning;
	void *arg = rm->on_warning_arg;
	char text[WARNING_SIZE];
	va_list args;

	if (fn == NULL)
		return;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	pthread_mutex_unlock(&rm->mutex);
	fn(text, arg);
	pthread_mutex_lock(&rm->mutex);
}
