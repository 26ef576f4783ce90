/* SPDX-License-Identifier: MIT */
/*
 * A program with its own poll(2) loop. It asks for a lock, could do other work while it waits, and
 * checks before each step that it still has the lock.
 *
 *	poll_loop MUTEX
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <client/lib/redmutex.h> /* installed: <redmutex.h> */

struct work {
	struct redmutex_lock lock;
	int granted, failed;
	int steps_left;
};

static void on_acquired(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct work *work = arg;

	(void)rm;
	if (result->error < 0) {
		fprintf(stderr, "acquire: %s\n",
			result->text[0] ? result->text : redmutex_strerror(result->error));
		work->failed = 1;
		return;
	}
	work->lock = *result->lock;
	work->granted = 1;
	printf("acquired\n");
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connect_options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct work work = {.lock = REDMUTEX_LOCK_INIT, .steps_left = 5};
	struct pollfd poll_fd = {.events = POLLIN};
	redmutex_t *rm;

	connect_options.reconnect_ms = 30000; /* keep the lock if redmutexd restarts */
	if (argc != 2 || redmutex_connect(&rm, NULL, &connect_options) < 0) {
		fprintf(stderr, "%s\n",
			argc != 2 ? "usage: poll_loop NAME" : redmutex_error_text(NULL));
		return EXIT_FAILURE;
	}
	options.wait_ms = REDMUTEX_FOREVER;
	options.renew = REDMUTEX_RENEW_YES;
	if (redmutex_acquire_async(rm, argv[1], &options, on_acquired, &work, NULL) < 0)
		return EXIT_FAILURE;

	poll_fd.fd = redmutex_fd(rm); /* the same until redmutex_close() */
	while (work.steps_left > 0 && !work.failed) {
		/* While the program has the lock, it does a step of work at each timeout. */
		int n = poll(&poll_fd, 1, work.granted ? 10 : -1);

		if (n > 0 && redmutex_dispatch(rm) < 0)
			break;
		if (n == 0 && redmutex_check(rm, work.lock.lock, NULL) < 0)
			break; /* the lock is lost */
		if (n == 0)
			printf("step %d\n", work.steps_left--);
	}
	if (work.steps_left > 0 || redmutex_release(rm, argv[1], work.lock.lock) < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(rm));
		work.failed = 1;
	}
	redmutex_close(rm);
	return work.failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
