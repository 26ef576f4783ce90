/* SPDX-License-Identifier: MIT */
/*
 * Makes one long call under a lock. That call cannot check the lock, so a second thread does.
 *
 *	cc -pthread migrate.c $(pkg-config --cflags --libs redmutex) -o migrate
 *	./migrate
 */
#include <err.h>
#include <poll.h>
#include <pthread.h>
#include <redmutex.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

static atomic_bool is_finished;

static void *watch(void *lock)
{
	while (!is_finished) {
		if (redmutex_simple_check(lock) < 0) {
			warnx("%s", redmutex_error_text(NULL));
			_exit(76); // exit(3) would let the work continue during its handlers
		}
		poll(NULL, 0, 100);
	}
	return NULL;
}

int main(void)
{
	redmutex_simple_t *lock;
	pthread_t watcher;

	if (redmutex_simple_lock(&lock, "migrate", 60 * 1000) < 0)
		errx(1, "%s", redmutex_error_text(NULL));
	if (pthread_create(&watcher, NULL, watch, lock) != 0)
		errx(1, "cannot start a thread");
	puts("migrating");
	// Do the work.
	is_finished = 1;
	pthread_join(watcher, NULL); // before the unlock frees the handle
	if (redmutex_simple_unlock(&lock) < 0)
		errx(76, "%s", redmutex_error_text(NULL));
}
