/* SPDX-License-Identifier: MIT */
/* The impolite holder for C, in the styles block, loop and thread. See check_impolite.py. */
#include "config.h"

#include <err.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

enum { SIDE_TTL_MS = 15000, EXTENDED_MS = 600000, PATIENCE_MS = 600000, PING_EVERY_MS = 20 };

static const char *style, *name, *pace, *habit;
static int gate;
static bool is_closed;
static char side_name[REDMUTEX_NAME_SIZE];
static struct redmutex_lock side = REDMUTEX_LOCK_INIT;

static bool is(const char *word, const char *other)
{
	return strcmp(word, other) == 0;
}

static void ignore_result(redmutex_t *, const struct redmutex_result *, void *)
{
}

static void on_event(redmutex_t *rm, const struct redmutex_event *event, void *arg)
{
	const char *kind = arg;

	fprintf(stderr, "%s begins\n", kind);
	if (is(habit, "block")) {
		poll(&(struct pollfd){.fd = gate, .events = POLLIN}, 1, -1);
	} else if (is(habit, "call") && is(kind, "expiring")) {
		redmutex_extend(rm, event->name, event->lock, EXTENDED_MS, NULL);
	} else if (is(habit, "call")) {
		redmutex_release(rm, event->name, event->lock);
		redmutex_ping(rm);
	} else if (is(habit, "close") && !is_closed) {
		is_closed = true;
		redmutex_close(rm);
	} else if (is(habit, "fail")) {
		redmutex_extend(rm, event->name, "no token", 0, NULL);
	}
	fprintf(stderr, "%s ends\n", kind);
}

static void *wait_in_thread(void *rm)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	redmutex_acquire(rm, "taken", &options, &lock);
	return NULL;
}

static int open_request(redmutex_t *rm)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	pthread_t thread;

	if (is(style, "thread"))
		return -pthread_create(&thread, NULL, wait_in_thread, rm);
	options.wait_ms = REDMUTEX_FOREVER;
	if (redmutex_acquire_async(rm, "taken", &options, ignore_result, NULL, NULL) < 0)
		return -1;
	return redmutex_ping(rm); /* this sends the request */
}

static int take_side_lock(redmutex_t *rm)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;

	options.ttl_ms = SIDE_TTL_MS;
	options.renew = REDMUTEX_RENEW_NO;
	snprintf(side_name, sizeof(side_name), "%s-side", name);
	return redmutex_acquire(rm, side_name, &options, &side);
}

static int extend_side_lock(redmutex_t *rm)
{
	if (!is(style, "loop"))
		return redmutex_extend(rm, side_name, side.lock, EXTENDED_MS, NULL);
	redmutex_extend_async(rm, side_name, side.lock, EXTENDED_MS, ignore_result, NULL, NULL);
	return redmutex_dispatch(rm);
}

/* Lets callbacks run until the next line has come. In the style thread, that thread runs them. */
static void idle(redmutex_t *rm)
{
	struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN},
			       {.fd = -1, .events = POLLIN}};

	while (!is_closed && fds[0].revents == 0) {
		if (is(style, "loop")) {
			fds[1].fd = redmutex_fd(rm);
			poll(fds, 2, -1);
			redmutex_dispatch(rm);
		} else if (poll(fds, 1, PING_EVERY_MS) == 0 && is(style, "block")) {
			redmutex_ping(rm);
		}
	}
}

static const char *obey(redmutex_t *rm, const char *token, const char *line)
{
	int error;

	if (is(line, "check\n"))
		return is_closed || redmutex_check(rm, token, NULL) < 0 ? "lost" : "held";
	if (is(line, "queue\n"))
		error = open_request(rm);
	else if (is(line, "side\n"))
		error = take_side_lock(rm);
	else if (is(line, "ping\n"))
		error = redmutex_ping(rm);
	else
		error = extend_side_lock(rm);
	return error < 0 ? redmutex_error_text(NULL) : "ok";
}

static int work(redmutex_t *rm, const struct redmutex_lock *lock, void *)
{
	char line[16];

	puts("working");
	for (;;) {
		if (is(pace, "idle"))
			idle(rm);
		if (fgets(line, sizeof(line), stdin) == NULL || is(line, "end\n"))
			return 0;
		puts(obey(rm, lock->lock, line));
	}
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connection = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	static char lost[] = "lost", expiring[] = "expiring";
	static redmutex_t *rm; /* reachable at the exit, for LeakSanitizer */
	int error;

	if (argc != 6)
		errx(2, "usage: impolite STYLE NAME PACE HABIT GATE");
	style = argv[1];
	name = argv[2];
	pace = argv[3];
	habit = argv[4];
	gate = atoi(argv[5]);
	setlinebuf(stdout);
	connection.timeout_ms = PATIENCE_MS;
	connection.restart_wait_ms = PATIENCE_MS;
	if (redmutex_connect(&rm, NULL, &connection) < 0)
		errx(1, "%s", redmutex_error_text(NULL));
	if (is(style, "loop"))
		redmutex_fd(rm);
	if (!is(habit, "none")) {
		redmutex_on_lost(rm, on_event, lost);
		redmutex_on_expiring(rm, on_event, expiring);
	}
	options.renew = REDMUTEX_RENEW_YES;
	error = redmutex_synchronize(rm, name, &options, work, NULL, NULL);
	if (error == 0 || error == REDMUTEX_EUNLOCK_FAIL)
		puts(error == 0 ? "ok" : "lost");
	else
		printf("error %s\n", redmutex_error_name(error));
	/* In the style thread, the other thread still uses the connection. */
	if (!is_closed && !is(style, "thread"))
		redmutex_close(rm);
	return EXIT_SUCCESS;
}
