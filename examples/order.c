/* SPDX-License-Identifier: MIT */
/*
 * An order is worked on under a lock of its own, in steps, and none is begun once the lock is lost.
 *
 *	cc order.c $(pkg-config --cflags --libs redmutex) -o order
 *	./order order-42
 */
#include <stdio.h>
#include <stdlib.h>

#include <redmutex.h>

enum { EXIT_LOST = 76 }; /* as in redmutex(1), where 1 means that the lock was busy */

/* One step. What it writes should carry the fence, and its target refuse smaller ones. */
static void work(const char *step, const struct redmutex_lock *lock, int64_t left_ms)
{
	printf("%s (fence %lld)%s\n", step, (long long)lock->fence,
	       left_ms > 1000 ? "" : ", lease about to expire");
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connect_options = REDMUTEX_CONNECT_OPTIONS_INIT;
	static const char *const steps[] = {"pack", "charge", "ship"};
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	const char *name = argc > 1 ? argv[1] : "order-42";
	redmutex_t *rm;
	int64_t left_ms;
	int error;

	connect_options.reconnect_ms = 30000; /* keep the lock if redmutexd restarts */
	error = redmutex_connect(&rm, NULL, &connect_options);
	if (error < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(NULL));
		return redmutex_exit_status(error);
	}

	options.wait_ms = 5000; /* in the queue, first come, first served */
	options.ttl_ms = 30000; /* the lease */
	options.renew = REDMUTEX_RENEW_YES;
	options.note = "processing an order";
	error = redmutex_acquire(rm, name, &options, &lock);

	for (size_t i = 0; error == 0 && i < sizeof(steps) / sizeof(*steps); i++) {
		/* After an error somebody else may have the lock: no further step. */
		error = redmutex_check(rm, lock.lock, &left_ms);
		if (error == 0)
			work(steps[i], &lock, left_ms);
	}

	if (error == 0)
		error = redmutex_release(rm, name, lock.lock);
	if (error < 0)
		fprintf(stderr, "%s\n", redmutex_error_text(rm));
	redmutex_close(rm); /* would release it too, and so does the end of the process */
	return error == REDMUTEX_EUNLOCK_FAIL ? EXIT_LOST : redmutex_exit_status(error);
}
