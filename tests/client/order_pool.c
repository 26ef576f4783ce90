/* SPDX-License-Identifier: MIT */
/*
 * A service with threads. Each thread works on one order at a time, in steps, under the lock of
 * that order. The main thread learns of lost locks, and of SIGTERM. The service survives restarts
 * of redmutexd. After SIGTERM it finishes its present orders.
 *
 *	order_pool THREADS ORDERS
 */
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>

#include "client/lib/redmutex.h"

struct worker {
	pthread_t thread;
	atomic_bool lost; /* the lock of the present order */
};

static redmutex_t *rm; /* one connection for all threads */
static unsigned orders;

/* Called in any thread that uses the connection. event->data is the worker that had the lock. */
static void on_lost(redmutex_t *, const struct redmutex_event *event, void *)
{
	struct worker *worker = event->data;

	worker->lost = true;
}

/* Return: 0, REDMUTEX_EUNLOCK_FAIL if the lock was lost meanwhile, or another error. */
static int work_on(struct worker *worker, const char *order)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int error;

	options.wait_ms = REDMUTEX_FOREVER;
	options.renew = REDMUTEX_RENEW_YES;
	options.data = worker;
	worker->lost = false;
	error = redmutex_acquire(rm, order, &options, &lock);
	if (error < 0)
		return error;
	for (int step = 1; step <= 3 && !worker->lost; step++)
		printf("%s: step %d (fence %lld)\n", order, step, (long long)lock.fence);
	return redmutex_release(rm, order, lock.lock);
}

static void *work(void *arg)
{
	struct worker *worker = arg;
	unsigned seed = (unsigned)(size_t)worker;
	char order[32];
	int error;

	do {
		snprintf(order, sizeof(order), "order-%d", rand_r(&seed) % (int)orders);
		error = work_on(worker, order);
		if (error < 0 && error != REDMUTEX_ECANCELLED)
			fprintf(stderr, "%s failed: %s\n", order, redmutex_error_text(rm));
	} while (error == 0 || error == REDMUTEX_EUNLOCK_FAIL);
	return NULL;
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct pollfd fds[] = {{.events = POLLIN}, {.events = POLLIN}};
	unsigned n = argc == 3 ? (unsigned)atoi(argv[1]) : 0;
	struct worker *workers = calloc(n + 1, sizeof(*workers));
	sigset_t sigterm;

	orders = argc == 3 ? (unsigned)atoi(argv[2]) : 0;
	if (workers == NULL || n == 0 || orders == 0) {
		fprintf(stderr, "usage: order_pool THREADS ORDERS\n");
		return EXIT_FAILURE;
	}
	options.timeout_ms = REDMUTEX_FOREVER; /* wait for a daemon that hangs */
	if (redmutex_connect_nowait(&rm, NULL, &options) < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(NULL));
		return EXIT_FAILURE;
	}
	redmutex_on_lost(rm, on_lost, NULL);
	sigemptyset(&sigterm);
	sigaddset(&sigterm, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &sigterm, NULL); /* in all threads: it comes as an event */
	setvbuf(stdout, NULL, _IOLBF, 0);
	for (unsigned i = 0; i < n; i++)
		if (pthread_create(&workers[i].thread, NULL, work, &workers[i]) != 0)
			return EXIT_FAILURE;

	fds[0].fd = redmutex_fd(rm);
	fds[1].fd = signalfd(-1, &sigterm, SFD_CLOEXEC);
	while (fds[1].revents == 0 && poll(fds, 2, -1) > 0)
		redmutex_dispatch(rm); /* calls on_lost(), also if all threads are at work */
	redmutex_interrupt(rm);	       /* ends all waiting calls of redmutex_acquire() */
	for (unsigned i = 0; i < n; i++)
		pthread_join(workers[i].thread, NULL);
	redmutex_close(rm);
	free(workers);
	return EXIT_SUCCESS;
}
