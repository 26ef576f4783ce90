/* SPDX-License-Identifier: MIT */
/* The C jobs of bench/scaling. `bench_scaling JOB SIZE` does one, and prints its CPU seconds. */
#include "config.h"

#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/lib/redmutex.h"
#include "proto/basics.h"

enum { SIZE_LIMIT = 10000 };

static redmutex_t *rm;
static const char *names[SIZE_LIMIT];
static struct redmutex_lock locks[SIZE_LIMIT];
static const struct redmutex_acquire_options waiting = {.size = sizeof(waiting),
							.wait_ms = REDMUTEX_FOREVER};

static void must(int result)
{
	if (result < 0)
		errx(EXIT_FAILURE, "%s", redmutex_strerror(result));
}

static void one_after_another(size_t n)
{
	for (size_t i = 0; i < n; i++) {
		must(redmutex_acquire(rm, names[i], NULL, &locks[i]));
		must(redmutex_release(rm, names[i], locks[i].lock));
	}
}

static void check_and_release(size_t n)
{
	for (size_t i = 0; i < n; i++) {
		must(redmutex_check(rm, locks[i].lock, NULL));
		must(redmutex_release(rm, names[i], locks[i].lock));
	}
}

static void hold_and_check(size_t n)
{
	for (size_t i = 0; i < n; i++)
		must(redmutex_acquire(rm, names[i], NULL, &locks[i]));
	check_and_release(n);
}

static void acquire_all(size_t n)
{
	must(redmutex_acquire_all(rm, names, n, NULL, locks));
	check_and_release(n);
}

/* @arg: the number of open requests */
static void count_down(redmutex_t *, const struct redmutex_result *, void *arg)
{
	size_t *n_open = arg;

	--*n_open;
}

static void release_granted(redmutex_t *connection, const struct redmutex_result *result, void *arg)
{
	must(result->error);
	must(redmutex_release_async(connection, result->name, result->lock->lock, count_down, arg,
				    NULL));
}

static void dispatch_until_done(const size_t *n_open)
{
	struct pollfd input = {.fd = redmutex_fd(rm), .events = POLLIN};

	while (*n_open > 0 && poll(&input, 1, -1) > 0)
		must(redmutex_dispatch(rm));
}

/* @step: 1 for a name each, 0 for one name */
static void acquire_async(size_t n, size_t step)
{
	size_t n_open = n;

	for (size_t i = 0; i < n; i++)
		must(redmutex_acquire_async(rm, names[i * step], &waiting, release_granted, &n_open,
					    NULL));
	dispatch_until_done(&n_open);
}

static void request_for_each_name(size_t n)
{
	acquire_async(n, 1);
}

static void requests_for_one_name(size_t n)
{
	acquire_async(n, 0);
}

static void cancelled_waits(size_t n)
{
	static uint64_t ids[SIZE_LIMIT];
	size_t n_open = n;
	redmutex_t *holder;

	must(redmutex_connect(&holder, NULL, NULL));
	must(redmutex_acquire(holder, names[0], NULL, &locks[0]));
	for (size_t i = 0; i < n; i++)
		must(redmutex_acquire_async(rm, names[0], &waiting, count_down, &n_open, &ids[i]));
	for (size_t i = n; i-- > 0;)
		must(redmutex_cancel(rm, ids[i]));
	dispatch_until_done(&n_open);
	redmutex_close(holder);
}

static void simple_interface(size_t n)
{
	static redmutex_simple_t *held[SIZE_LIMIT];

	for (size_t i = 0; i < n; i++)
		must(redmutex_simple_lock(&held[i], names[i], 0));
	for (size_t i = 0; i < n; i++) {
		must(redmutex_simple_check(held[i]));
		must(redmutex_simple_unlock(&held[i]));
	}
}

static const struct {
	const char *name;
	size_t size;
	void (*run)(size_t n);
} jobs[] = {
	{"one lock after another", 10000, one_after_another},
	{"hold and check", 10000, hold_and_check},
	{"redmutex_acquire_all()", 10000, acquire_all},
	{"a request for each name", 10000, request_for_each_name},
	{"requests for one name", 10000, requests_for_one_name},
	{"cancelled waits", 5000, cancelled_waits},
	{"the simple interface", 1000, simple_interface},
};

static void run_job(void (*run)(size_t n), size_t n)
{
	static char texts[SIZE_LIMIT][24];
	clock_t start;

	for (size_t i = 0; i < n; i++) {
		snprintf(texts[i], sizeof(texts[i]), "m%zu", i);
		names[i] = texts[i];
		locks[i] = (struct redmutex_lock)REDMUTEX_LOCK_INIT;
	}
	must(redmutex_connect(&rm, NULL, NULL));
	start = clock();
	run(n);
	printf("%f\n", (double)(clock() - start) / CLOCKS_PER_SEC);
	redmutex_close(rm);
}

int main(int argc, char **argv)
{
	const size_t n = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;

	if (argc != 1 && (n == 0 || n > SIZE_LIMIT))
		errx(64, "usage: %s [JOB SIZE]", argv[0]);
	for (size_t i = 0; i < ARRAY_SIZE(jobs); i++) {
		if (argc == 1)
			printf("%zu %s\n", jobs[i].size, jobs[i].name);
		else if (strcmp(argv[1], jobs[i].name) == 0)
			run_job(jobs[i].run, n);
	}
	return 0;
}
