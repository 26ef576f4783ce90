/* SPDX-License-Identifier: MIT */
/*
 * Acquires and releases a lock in two rounds, for bench/lock-cost. The first round warms up.
 * callgrind is told to dump its counters at getloadavg(), which nothing else calls.
 *
 *	library_cost SOCKET NAME PAIRS
 */
#include "config.h"

#include <err.h>
#include <stdlib.h>

#include "client/lib/redmutex.h"

static void run_round(redmutex_t *rm, const char *name, int n_pairs)
{
	double load;

	for (int i = 0; i < n_pairs; i++) {
		struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

		if (redmutex_acquire(rm, name, NULL, &lock) != 0)
			errx(EXIT_FAILURE, "%s", redmutex_error_text(rm));
		if (redmutex_release(rm, name, lock.lock) != 0)
			errx(EXIT_FAILURE, "%s", redmutex_error_text(rm));
	}
	getloadavg(&load, 1);
}

int main(int argc, char **argv)
{
	redmutex_t *rm;

	if (argc != 4)
		errx(64, "usage: %s SOCKET NAME PAIRS", argv[0]);
	if (redmutex_connect(&rm, argv[1], NULL) != 0)
		errx(EXIT_FAILURE, "%s", redmutex_error_text(NULL));
	for (int i = 0; i < 2; i++)
		run_round(rm, argv[2], atoi(argv[3]));
	redmutex_close(rm);
	return 0;
}
