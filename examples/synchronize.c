/* SPDX-License-Identifier: MIT */
/*
 * The shortest way: runs a function while a lock is held.
 *
 *	synchronize MUTEX
 */
#include <stdio.h>
#include <sysexits.h>

#include <client/lib/redmutex.h> /* installed: <redmutex.h> */

enum { EXIT_LOST = 76 }; /* as in redmutex(1), where 1 means that the lock was busy */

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
	struct redmutex_connect_options connect_options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	int error, outcome = 0;
	redmutex_t *rm;

	connect_options.reconnect_ms = 30000; /* keep the lock if redmutexd restarts */
	if (argc != 2 || redmutex_connect(&rm, NULL, &connect_options) < 0) {
		fprintf(stderr, "%s\n",
			argc != 2 ? "usage: synchronize NAME" : redmutex_error_text(NULL));
		return argc != 2 ? EX_USAGE : EX_UNAVAILABLE;
	}
	options.wait_ms = 5000;
	options.renew = REDMUTEX_RENEW_YES;
	options.note = "synchronize example";
	error = redmutex_synchronize(rm, argv[1], &options, body, argv[1], &outcome);
	if (error < 0)
		fprintf(stderr, "%s\n", redmutex_error_text(rm));
	redmutex_close(rm);
	return outcome < 0 || error == REDMUTEX_EUNLOCK_FAIL ? EXIT_LOST
							     : redmutex_exit_status(error);
}
