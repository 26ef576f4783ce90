/* SPDX-License-Identifier: MIT */
/*
 * The shortest way: runs a function while a lock is held.
 *
 *	synchronize MUTEX
 */
#include <stdio.h>
#include <stdlib.h>

#include <client/lib/redmutex.h> /* installed: <redmutex.h> */

static int body(redmutex_t *rm, const struct redmutex_lock *lock, void *arg)
{
	for (int step = 1; step <= 3; step++) {
		if (redmutex_check(rm, lock->lock, NULL) < 0)
			return -1; /* stop: another client may have the lock */
		printf("%s: step %d\n", (const char *)arg, step);
	}
	return 0;
}

int main(int argc, char **argv)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	int error, outcome = -1;
	redmutex_t *rm;

	if (argc != 2 || redmutex_connect(&rm, NULL, NULL) < 0) {
		fprintf(stderr, "%s\n",
			argc != 2 ? "usage: synchronize NAME" : redmutex_error_text(NULL));
		return EXIT_FAILURE;
	}
	options.wait_ms = 5000;
	options.note = "synchronize example";
	error = redmutex_synchronize(rm, argv[1], &options, body, argv[1], &outcome);
	if (error < 0)
		fprintf(stderr, "%s\n", redmutex_error_text(rm));
	redmutex_close(rm);
	return error < 0 || outcome < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
