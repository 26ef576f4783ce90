/* SPDX-License-Identifier: MIT */
/* The keeper for C: `keeper FORM NAME`. See keeper_case.py. */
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

static void report(int error)
{
	if (error == REDMUTEX_EUNLOCK_FAIL)
		puts("lost");
	else if (error == REDMUTEX_EALREADY_LOCKED)
		puts("busy");
	else
		puts(error == 0 ? "ok" : redmutex_error_text(NULL));
}

static void ignore_loss(redmutex_t *, const struct redmutex_event *, void *)
{
}

static int acquire_and_release(redmutex_t *rm, int64_t wait_ms)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int error;

	options.wait_ms = wait_ms;
	error = redmutex_acquire(rm, name, &options, &lock);
	return error < 0 ? error : redmutex_release(rm, name, lock.lock);
}

static void *try_once(void *rm)
{
	report(acquire_and_release(rm, 0));
	return NULL;
}

static void obey(redmutex_t *rm, const char *token, const char *line)
{
	pthread_t other;

	if (strcmp(line, "check\n") == 0) {
		report(redmutex_check(rm, token, NULL));
	} else if (strcmp(line, "extend\n") == 0) {
		report(redmutex_extend(rm, name, token, 0, NULL));
	} else if (strcmp(line, "again\n") == 0) {
		report(acquire_and_release(rm, REDMUTEX_FOREVER));
	} else if (strcmp(line, "other\n") == 0) {
		pthread_create(&other, NULL, try_once, rm);
		pthread_join(other, NULL);
	} else {
		report(redmutex_ping(rm));
	}
}

/* Runs an event loop until the next line has come. */
static void dispatch(redmutex_t *rm)
{
	struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN},
			       {.fd = redmutex_fd(rm), .events = POLLIN}};

	while (poll(fds, 2, -1) > 0 && fds[0].revents == 0)
		redmutex_dispatch(rm);
}

static int work(redmutex_t *rm, const struct redmutex_lock *lock, void *is_listening)
{
	char line[16];

	puts("held");
	for (;;) {
		if (*(bool *)is_listening)
			dispatch(rm);
		if (fgets(line, sizeof(line), stdin) == NULL || strcmp(line, "end\n") == 0)
			return 0;
		obey(rm, lock->lock, line);
	}
}

static int hold(redmutex_t *rm, const char *form)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	bool is_listening = strstr(form, "listening") != NULL;
	int error;

	options.wait_ms = REDMUTEX_FOREVER;
	options.renew = REDMUTEX_RENEW_YES;
	options.once_ms = strcmp(form, "once") == 0 ? 3600 * 1000 : 0;
	if (is_listening)
		redmutex_on_lost(rm, ignore_loss, NULL);
	if (strstr(form, "plain") == NULL)
		return redmutex_synchronize(rm, name, &options, work, &is_listening, NULL);
	error = redmutex_acquire(rm, name, &options, &lock);
	if (error < 0)
		return error;
	work(rm, &lock, &is_listening);
	return redmutex_release(rm, name, lock.lock);
}

int main(int argc, char **argv)
{
	redmutex_t *rm;

	if (argc != 3)
		errx(2, "usage: keeper FORM NAME");
	name = argv[2];
	setlinebuf(stdout);
	if (redmutex_connect(&rm, NULL, NULL) < 0)
		errx(1, "%s", redmutex_error_text(NULL));
	do
		report(hold(rm, argv[1]));
	while (getchar() != EOF);
	redmutex_close(rm);
	return EXIT_SUCCESS;
}
