/* SPDX-License-Identifier: MIT */
/*
 * Usage: worker connection|pid|none RESTART_WAIT_MS
 *
 * Calls redmutex_synchronize() for the lock `a`, with that owner. The work prints `working`, and
 * makes no call until it has read a line. The program then prints `ok`, or `error NAME TEXT`.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

static int work(redmutex_t *, const struct redmutex_lock *, void *)
{
	puts("working");
	fflush(stdout);
	return getchar() == EOF;
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connection = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	redmutex_t *rm;
	int error;

	if (argc != 3)
		return EXIT_FAILURE;
	connection.restart_wait_ms = atoi(argv[2]);
	options.renew = REDMUTEX_RENEW_YES;
	if (strcmp(argv[1], "pid") == 0) {
		options.owner = REDMUTEX_OWNER_PID;
		options.owner_pid = getpid();
	} else if (strcmp(argv[1], "none") == 0) {
		options.owner = REDMUTEX_OWNER_NONE;
		options.renew = REDMUTEX_RENEW_NO;
	}
	error = redmutex_connect(&rm, NULL, &connection);
	if (error == 0)
		error = redmutex_synchronize(rm, "a", &options, work, NULL, NULL);
	if (error < 0)
		printf("error %s %s\n", redmutex_error_name(error), redmutex_error_text(NULL));
	else
		puts("ok");
	redmutex_close(rm);
	return EXIT_SUCCESS;
}
