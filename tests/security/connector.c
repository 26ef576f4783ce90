/* SPDX-License-Identifier: MIT */
/*
 * Usage: connector URL|user [EFFECTIVE_ID]
 *
 * Connects, replies as the holders of url_case.py do, and stays until the end of its input.
 */
#include "config.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

int main(int argc, char **argv)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	redmutex_t *rm = NULL;
	int error;

	if (argc > 2) {
		const unsigned id = (unsigned)atoi(argv[2]);

		if (setegid(id) < 0 || seteuid(id) < 0)
			err(EXIT_FAILURE, "cannot change the effective ids");
	}
	if (strcmp(argv[1], "user") == 0)
		options.user = 1;
	else
		options.url = argv[1];
	error = redmutex_connect(&rm, NULL, &options);
	if (error < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(NULL));
		printf("error %d\n", redmutex_exit_status(error));
	} else {
		puts("ok");
	}
	fflush(stdout);
	while (getchar() != EOF)
		continue;
	redmutex_close(rm);
	return EXIT_SUCCESS;
}
