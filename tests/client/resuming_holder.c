/* SPDX-License-Identifier: MIT */
/*
 * resuming_holder NAME exclusive|shared [plain]
 *
 * Holds a lock through the C library, for tests of restarts. For each line of input, it acquires
 * the lock and prints "held SLOT". At the next line, it releases the lock and prints "released".
 * It makes no call of the library in between, like a program that is busy computing.
 *
 * With "plain", the connection has the default options.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/redmutex.h"

static int hold_once(redmutex_t *rm, const char *name, int mode)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int error;

	options.wait_ms = REDMUTEX_FOREVER;
	options.renew = REDMUTEX_RENEW_YES;
	options.mode = mode;
	error = redmutex_acquire(rm, name, &options, &lock);
	if (error < 0)
		return error;
	printf("held %d\n", (int)lock.slot);
	if (getchar() == EOF)
		return 0;
	error = redmutex_check(rm, lock.lock, NULL);
	if (error == 0)
		error = redmutex_release(rm, name, lock.lock);
	if (error == 0)
		puts("released");
	return error;
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	redmutex_t *rm = NULL;
	int error, mode;

	if (argc < 3)
		return EXIT_FAILURE;
	mode = strcmp(argv[2], "shared") == 0 ? REDMUTEX_MODE_SHARED : REDMUTEX_MODE_EXCLUSIVE;
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc == 3)
		options.reconnect_ms = REDMUTEX_FOREVER;
	error = redmutex_connect(&rm, NULL, &options);
	while (error == 0 && getchar() != EOF)
		error = hold_once(rm, argv[1], mode);
	if (error < 0)
		printf("error %s\n", redmutex_error_text(rm));
	redmutex_close(rm);
	return error < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
