/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SERVE_BYSTANDER_H
#define REDMUTEXD_TESTS_SERVE_BYSTANDER_H
/*
 * A client that acquires and releases its own mutex again and again, in a thread, and measures the
 * time. The load of other clients must not delay it (promise 10).
 */
#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

struct client;
struct daemon;

struct bystander {
	pthread_t thread;
	pid_t daemon;
	int fd;
	atomic_bool has_begun, stop;
	/* The slowest pair of requests, without the time for which the processors were busy. */
	atomic_llong worst_us;
	unsigned n_served;
	char heard[256]; /* an unexpected reply; empty: none */
};

/* @client: nobody else may use it meanwhile, nor the mutex `other` */
void bystander_start(struct bystander *bystander, const struct daemon *daemon,
		     const struct client *client);
/* Ends the thread, and asserts that all of its requests were served. */
void bystander_stop(struct bystander *bystander);

#endif
