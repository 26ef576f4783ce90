/* SPDX-License-Identifier: MIT */
/*
 * busy_holder NAME [TRAIT]...
 *
 * Uses the C library in the way that the traits choose. Each line of input starts the next step,
 * and the program makes no call in between:
 *
 *	1. Take the lock, and print "held".
 *	2. Release it without waiting, flush, and print "flushed" or "closed".
 *	3. Make a blocking call, and print "called".
 */
#include "config.h"

#include <err.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

static const char *name;
static char **traits;
static redmutex_t *rm;

static bool has(const char *trait)
{
	for (char **at = traits; *at; at++)
		if (strcmp(*at, trait) == 0)
			return true;
	return false;
}

static void require(int error)
{
	if (error < 0)
		errx(EXIT_FAILURE, "%s", redmutex_error_text(rm));
}

static void await_line(void)
{
	if (getchar() == EOF)
		_exit(EXIT_SUCCESS);
}

static void end_step(const char *result)
{
	puts(result);
	await_line();
}

static void on_lost(redmutex_t *, const struct redmutex_event *, void *)
{
	puts("callback");
}

static void on_done(redmutex_t *, const struct redmutex_result *, void *)
{
	puts("callback");
}

static void on_failure(redmutex_t *, const char *, const char *, int, const char *, void *)
{
	puts("callback");
}

static void on_warning(const char *, void *)
{
	puts("callback");
}

/* Reads the connection, as any thread does that waits for a lock. */
static void *wait_for_the_lock(void *arg)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	redmutex_acquire(rm, name, &options, &lock);
	return arg;
}

static void connect_and_acquire(struct redmutex_lock *lock)
{
	struct redmutex_connect_options connection = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;

	if (has("resuming"))
		connection.restart_wait_ms = REDMUTEX_FOREVER;
	if (has("pid")) {
		options.owner = REDMUTEX_OWNER_PID;
		options.owner_pid = getpid();
	}
	if (has("done"))
		options.once_ms = 600000;
	if (has("no-rest"))
		options.hold_ms = 600000;
	require(redmutex_connect(&rm, NULL, &connection));
	require(redmutex_acquire(rm, name, &options, lock));
	redmutex_on_lost(rm, on_lost, NULL);
}

/* The child has copies of all descriptors, and ends with its parent. */
static void fork_idle_child(void)
{
	int pipe_fds[2];
	pid_t pid;
	char byte;

	if (pipe(pipe_fds) < 0)
		err(EXIT_FAILURE, "pipe");
	pid = fork();
	if (pid < 0)
		err(EXIT_FAILURE, "fork");
	if (pid > 0)
		return;
	close(pipe_fds[1]);
	_exit(read(pipe_fds[0], &byte, 1) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}

static int release_without_waiting(const char *token)
{
	struct redmutex_release_options options = REDMUTEX_RELEASE_OPTIONS_INIT;

	options.done = has("done");
	options.no_rest = has("no-rest");
	if (options.done || options.no_rest)
		return redmutex_release_with_async(rm, name, token, &options, NULL, NULL, NULL);
	return redmutex_release_nowait(rm, name, token);
}

static void use_connection(void)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT, second = REDMUTEX_LOCK_INIT;
	pthread_t thread;

	connect_and_acquire(&lock);
	if (has("second-lock"))
		require(redmutex_acquire(rm, "second", NULL, &second));
	if (has("open-request"))
		require(redmutex_ping_async(rm, on_done, NULL, NULL));
	if (has("on-failure"))
		redmutex_on_release_failed(rm, on_failure, NULL);
	if (has("on-warning")) {
		/* The daemon warns, since another host holds this lock with two slots. */
		redmutex_on_warning(rm, on_warning, NULL);
		require(redmutex_info_async(rm, "uneven", NULL, NULL, NULL));
		require(redmutex_flush(rm));
		poll(&(struct pollfd){.fd = redmutex_fd(rm), .events = POLLIN}, 1, -1);
	}
	if (has("thread") && pthread_create(&thread, NULL, wait_for_the_lock, NULL) != 0)
		errx(EXIT_FAILURE, "cannot start a thread");
	if (has("forked"))
		fork_idle_child();
	end_step("held");

	require(release_without_waiting(lock.lock));
	end_step(redmutex_flush(rm) == 0 ? "flushed" : "closed");

	redmutex_ping(rm);
	end_step("called");
	redmutex_close(rm);
}

static void use_simple_calls(void)
{
	redmutex_simple_t *lock;

	require(redmutex_simple_lock(&lock, name, 0));
	end_step("held");
	require(redmutex_simple_unlock(&lock));
}

int main(int argc, char **argv)
{
	if (argc < 2)
		return EXIT_FAILURE;
	name = argv[1];
	traits = argv + 2;
	setvbuf(stdout, NULL, _IOLBF, 0);
	await_line();
	if (has("simple"))
		use_simple_calls();
	else
		use_connection();
	return EXIT_SUCCESS;
}
