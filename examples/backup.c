/* SPDX-License-Identifier: MIT */
/*
 * Connects to the system service, and works under the lock "backup".
 *
 *	cc backup.c $(pkg-config --cflags --libs redmutex) -o backup
 *	./backup
 */
#include <err.h>
#include <redmutex.h>
#include <stdio.h>

int main(void)
{
	struct redmutex_connect_options connection = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;
	int is_held, error;

	connection.restart_wait_ms = 15000; // keep waiting if the service restarts
	connection.login_wait_ms = 60000;   // with a URL, wait if Redis starts late
	if (redmutex_connect(&rm, NULL, &connection) < 0)
		errx(1, "%s", redmutex_error_text(NULL));
	if (redmutex_exists(rm, "backup", &is_held) == 0 && is_held)
		warnx("waiting for another backup");

	options.wait_ms = 60000;
	options.renew = REDMUTEX_RENEW_YES; // however long the work takes
	if (redmutex_acquire(rm, "backup", &options, &lock) < 0)
		errx(1, "%s", redmutex_error_text(rm));
	puts("backing up");
	// Do the work, with this check between its steps:
	if (redmutex_check(rm, lock.lock, NULL) < 0)
		errx(76, "%s", redmutex_error_text(rm)); // the lock was lost

	error = redmutex_release(rm, "backup", lock.lock);
	if (error == REDMUTEX_EUNAVAILABLE) // the daemon releases it later
		warnx("%s", redmutex_error_text(rm));
	else if (error < 0)
		errx(76, "%s", redmutex_error_text(rm));
	redmutex_close(rm);
}
