/* SPDX-License-Identifier: MIT */
/*
 * A holder whose connection has default options. It takes the lines `lock`, `check` and `release`
 * of url_case.py.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "redmutex.h"

static redmutex_t *rm;
static char name[REDMUTEX_NAME_SIZE];
static struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

static int acquire(int wait_ms)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	int error = rm == NULL ? redmutex_connect(&rm, NULL, NULL) : 0;

	options.wait_ms = wait_ms;
	if (error == 0)
		error = redmutex_acquire(rm, name, &options, &lock);
	if (error == REDMUTEX_ECLOSED)
		redmutex_reconnect(rm); /* for the next attempt */
	return error;
}

static int obey(const char *line)
{
	int wait_ms;

	if (sscanf(line, "lock %255s %d", name, &wait_ms) == 2)
		return acquire(wait_ms);
	if (strcmp(line, "check\n") == 0)
		return redmutex_check(rm, lock.lock, NULL);
	return redmutex_release(rm, name, lock.lock);
}

int main(void)
{
	char line[512];

	setvbuf(stdout, NULL, _IOLBF, 0);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		const int error = obey(line);

		if (error < 0) {
			fprintf(stderr, "%s\n", redmutex_error_text(NULL));
			printf("error %d\n", redmutex_exit_status(error));
		} else {
			puts("ok");
		}
	}
	return EXIT_SUCCESS;
}
