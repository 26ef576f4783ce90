/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/warning.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include "client/lib/system.h"
#include "common/input.h"

#define PREFIX "redmutex: warning: "

/* Below PIPE_BUF, so a writable pipe takes it whole. */
constexpr int WARNING_SIZE = 2 * RM_TEXT_SIZE;

/*
 * The standard error that the program was started with. A daemon may close that stream, and its
 * next file or socket then gets the same number. The library cannot tell such a descriptor from one
 * that the program has redirected on purpose, so it writes to neither.
 */
static struct stat first_stderr;
static bool had_stderr;

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static bool find_stderr(struct stat *st)
{
	struct stat input;

	if (fstat(STDERR_FILENO, st) < 0)
		return false;
	/* An inherited descriptor never has this flag. It shows a reuse before dlopen(3). */
	if (fcntl(STDERR_FILENO, F_GETFD) & FD_CLOEXEC)
		return false;
	if (!S_ISSOCK(st->st_mode) || fstat(STDIN_FILENO, &input) < 0)
		return true;
	/* Under inetd(8), all three streams are the client's connection. */
	return !is_same_file(st, &input);
}

/* Runs before the program's own constructors, which may open files. */
__attribute__((constructor(101))) static void note_stderr(void)
{
	const int saved = errno;

	had_stderr = find_stderr(&first_stderr);
	errno = saved;
}

static bool would_overwrite(const struct stat *st)
{
	if (!S_ISREG(st->st_mode) || (fcntl(STDERR_FILENO, F_GETFL) & O_APPEND))
		return false;
	return lseek(STDERR_FILENO, 0, SEEK_CUR) < st->st_size;
}

static bool has_stderr(void)
{
	struct stat st;

	if (!had_stderr || fstat(STDERR_FILENO, &st) < 0)
		return false;
	return is_same_file(&st, &first_stderr) && !would_overwrite(&st);
}

static void write_to_stderr(const char *text)
{
	struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
	sigset_t sigpipe, before;

	poll(&out, 1, 0);
	if (out.revents != POLLOUT)
		return;
	sigemptyset(&sigpipe);
	sigaddset(&sigpipe, SIGPIPE);
	pthread_sigmask(SIG_BLOCK, &sigpipe, &before);
	if (dprintf(STDERR_FILENO, PREFIX "%s\n", text) < 0 && errno == EPIPE)
		sigtimedwait(&sigpipe, NULL, &(const struct timespec){0, 0});
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/*
 * syslog(3) opens a socket and keeps it. That socket must not get the number of a closed stream,
 * which the program may reuse with dup2(2). So placeholders take the lowest numbers meanwhile.
 */
static void write_to_syslog(const char *text)
{
	int placeholders[STDERR_FILENO + 1];

	for (int i = 0; i <= STDERR_FILENO; i++)
		placeholders[i] = open("/", O_PATH | O_CLOEXEC);
	syslog(LOG_WARNING, PREFIX "%s", text);
	for (int i = 0; i <= STDERR_FILENO; i++)
		rm_close_fd(&placeholders[i]);
}

void rm_warning_print(const char *text, void *)
{
	char visible[WARNING_SIZE];

	text_visible(text, visible, sizeof(visible));
	if (has_stderr())
		write_to_stderr(visible);
	else
		write_to_syslog(visible);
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
