/* SPDX-License-Identifier: MIT */
/*
 * Uses the full interface in an event loop. The program waits for a lock, and then processes its
 * standard input. If the lock is lost, it stops at once, even while no input arrives.
 *
 *	cc poll_loop.c $(pkg-config --cflags --libs redmutex) -o poll_loop
 *	./poll_loop import <orders.csv
 */
#include <err.h>
#include <errno.h>
#include <poll.h>
#include <redmutex.h>
#include <stdbool.h>
#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

enum { EXIT_LOST = 76 }; /* as in redmutex(1), where 1 means that the lock was busy */

struct job {
	struct redmutex_lock lock;
	bool is_locked;
};

static void on_acquired(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct job *job = arg;

	(void)rm;
	if (result->error < 0)
		errx(redmutex_exit_status(result->error), "%s: %s", result->name, result->text);
	job->lock = *result->lock;
	job->is_locked = true;
	printf("locked (fence %lld)\n", (long long)job->lock.fence);
	fflush(stdout);
}

/* Return: false at the end of the input. */
static bool process_input(void)
{
	char bytes[4096];
	const ssize_t len = read(STDIN_FILENO, bytes, sizeof(bytes));

	if (len < 0)
		err(EX_IOERR, "cannot read the input");
	printf("processed %zd bytes\n", len);
	return len > 0;
}

static void run_loop(redmutex_t *rm, const struct job *job)
{
	/* The library's descriptor stays the same when the daemon restarts. */
	struct pollfd fds[] = {
		{.fd = redmutex_fd(rm), .events = POLLIN},
		{.fd = STDIN_FILENO, .events = POLLIN},
	};

	if (fds[0].fd < 0)
		errx(EX_OSERR, "%s", redmutex_error_text(rm));
	for (;;) {
		if (poll(fds, job->is_locked ? 2 : 1, -1) < 0 && errno != EINTR)
			err(EX_OSERR, "poll");
		/* This calls on_acquired(). It fails during a restart, which does no harm. */
		redmutex_dispatch(rm);
		if (!job->is_locked)
			continue;
		if (redmutex_check(rm, job->lock.lock, NULL) < 0)
			errx(EXIT_LOST, "%s", redmutex_error_text(rm));
		if (fds[1].revents != 0 && !process_input())
			return;
	}
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connect_options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct job job = {.is_locked = false};
	const char *name = argc > 1 ? argv[1] : "import";
	redmutex_t *rm;
	int error;

	connect_options.restart_wait_ms = 15 * 1000; /* keep waiting if the service restarts */
	options.renew = REDMUTEX_RENEW_YES;	     /* however long the work takes */
	options.wait_ms = 60 * 1000;
	connect_options.login_wait_ms = options.wait_ms; /* with a URL, Redis may start late */
	error = redmutex_connect(&rm, NULL, &connect_options);
	if (error == 0)
		error = redmutex_acquire_async(rm, name, &options, on_acquired, &job, NULL);
	if (error < 0)
		errx(redmutex_exit_status(error), "%s", redmutex_error_text(rm));

	run_loop(rm, &job);
	fflush(stdout); /* finish all writes before the release */

	/* Only a loss is a failure. After an outage, the daemon completes the release. */
	error = redmutex_release(rm, name, job.lock.lock);
	if (error < 0)
		warnx("%s", redmutex_error_text(rm));
	redmutex_close(rm);
	return error == REDMUTEX_EUNLOCK_FAIL ? EXIT_LOST : 0;
}
