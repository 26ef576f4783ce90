/* SPDX-License-Identifier: MIT */
/* The holder for C: `holder block|loop [URL]`. See url_case.py. */
#include "config.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

struct holder {
	const char *url;
	bool uses_loop; /* connects and acquires without blocking */
	redmutex_t *rm;
	char name[REDMUTEX_NAME_SIZE], queued_name[REDMUTEX_NAME_SIZE];
	struct redmutex_lock lock;
	bool is_answered, is_lost;
	int error;
	int n_open, n_granted; /* of a crowd */
	char reply[1024];
};

static void dispatch_until(const struct holder *holder, const bool *condition)
{
	while (redmutex_dispatch(holder->rm), !*condition)
		poll(&(struct pollfd){.fd = redmutex_fd(holder->rm), .events = POLLIN}, 1, -1);
}

static void on_lost(redmutex_t *, const struct redmutex_event *, void *arg)
{
	((struct holder *)arg)->is_lost = true;
}

static void on_answer(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct holder *holder = arg;

	holder->is_answered = true;
	holder->error = result->error;
	if (result->lock != NULL)
		holder->lock = *result->lock;
	else if (result->error < 0)
		fprintf(stderr, "%s\n", result->text);
}

static void print_warning(const char *text, void *)
{
	fprintf(stderr, "%s\n", text);
}

static void add_name(redmutex_t *, const struct redmutex_info *info, void *arg)
{
	struct holder *holder = arg;
	const size_t len = strlen(holder->reply);

	if (info->locked == REDMUTEX_LOCKED)
		snprintf(holder->reply + len, sizeof(holder->reply) - len, " %s", info->name);
}

static int open_connection(struct holder *holder, const char *line)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	const int wait_ms = strncmp(line, "lock ", 5) == 0 ? atoi(strrchr(line, ' ')) : 0;
	int error;

	options.url = holder->url;
	options.restart_wait_ms = 60000;
	options.login_wait_ms = holder->uses_loop ? 0 : wait_ms; /* a request knows its own wait */
	error = holder->uses_loop ? redmutex_connect_nowait(&holder->rm, NULL, &options)
				  : redmutex_connect(&holder->rm, NULL, &options);
	if (error == 0) {
		redmutex_on_lost(holder->rm, on_lost, holder);
		redmutex_fd(holder->rm);
	}
	return error;
}

static int acquire(struct holder *holder, int64_t wait_ms, int64_t hold_ms)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	int error;

	options.wait_ms = wait_ms;
	options.hold_ms = hold_ms;
	options.renew = REDMUTEX_RENEW_YES;
	holder->is_answered = holder->is_lost = false;
	if (!holder->uses_loop)
		return redmutex_acquire(holder->rm, holder->name, &options, &holder->lock);
	error = redmutex_acquire_async(holder->rm, holder->name, &options, on_answer, holder, NULL);
	if (error < 0)
		return error;
	dispatch_until(holder, &holder->is_answered);
	return holder->error;
}

static void on_crowd_answer(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct holder *holder = arg;

	holder->n_granted += result->lock != NULL;
	holder->is_answered = --holder->n_open == 0;
}

static int acquire_crowd(struct holder *holder, int n_locks)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	holder->is_answered = false;
	holder->n_open = n_locks;
	holder->n_granted = 0;
	for (int i = 0; i < n_locks; i++) {
		char name[16];
		int error;

		snprintf(name, sizeof(name), "n%d", i);
		error = redmutex_acquire_async(holder->rm, name, &options, on_crowd_answer, holder,
					       NULL);
		if (error < 0)
			return error;
	}
	dispatch_until(holder, &holder->is_answered);
	snprintf(holder->reply, sizeof(holder->reply), "ok %d", holder->n_granted);
	return 0;
}

static void *wait_in_queue(void *arg)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct holder *holder = arg;

	options.wait_ms = REDMUTEX_FOREVER;
	fprintf(stderr, "the wait has ended with %d\n",
		redmutex_acquire(holder->rm, holder->queued_name, &options, &holder->lock));
	return NULL;
}

/* stdio calls this when exit(3) flushes its streams, after all destructors. */
static ssize_t linger(void *, const char *bytes, size_t len)
{
	const ssize_t n_written = write(STDOUT_FILENO, bytes, len);
	char byte;

	while (read(STDIN_FILENO, &byte, 1) > 0)
		continue;
	return n_written;
}

static int obey(struct holder *holder, const char *line)
{
	int n_locks, wait_ms, hold_ms = 0, error = 0;
	pthread_t thread;

	if (sscanf(line, "lock %255s %d %d", holder->name, &wait_ms, &hold_ms) >= 2) {
		error = acquire(holder, wait_ms, hold_ms);
		snprintf(holder->reply, sizeof(holder->reply), "ok %s", holder->lock.lock);
	} else if (strcmp(line, "release\n") == 0) {
		error = redmutex_release(holder->rm, holder->name, holder->lock.lock);
	} else if (sscanf(line, "crowd %d", &n_locks) == 1) {
		error = acquire_crowd(holder, n_locks);
	} else if (strcmp(line, "lost\n") == 0) {
		dispatch_until(holder, &holder->is_lost);
		strcpy(holder->reply, "lost");
	} else if (strcmp(line, "check\n") == 0) {
		error = redmutex_check(holder->rm, holder->lock.lock, NULL);
	} else if (strcmp(line, "list\n") == 0) {
		error = redmutex_list_all_hosts(holder->rm, NULL, add_name, holder);
	} else if (strcmp(line, "close\n") == 0) {
		redmutex_close(holder->rm);
		holder->rm = NULL;
	} else if (sscanf(line, "queue %255s", holder->queued_name) == 1) {
		pthread_create(&thread, NULL, wait_in_queue, holder);
	} else if (strcmp(line, "fork\n") == 0) {
		if (fork() == 0)
			exit(EXIT_SUCCESS);
		wait(NULL);
	} else if (strcmp(line, "worker\n") == 0) {
		if (fork() == 0)
			_exit(pause());
	} else if (strcmp(line, "daemonize\n") == 0) {
		if (fork() != 0)
			exit(EXIT_SUCCESS);
		redmutex_take_over(holder->rm);
	} else if (strcmp(line, "exit\n") == 0) {
		exit(EXIT_SUCCESS);
	} else if (strcmp(line, "linger\n") == 0) {
		fputs("exiting\n",
		      fopencookie(NULL, "w", (cookie_io_functions_t){.write = linger}));
		exit(EXIT_SUCCESS);
	} else {
		error = redmutex_ping(holder->rm);
	}
	return error;
}

int main(int argc, char **argv)
{
	static struct holder holder = {.lock = REDMUTEX_LOCK_INIT};
	char line[512];

	signal(SIGTERM, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	holder.uses_loop = strcmp(argv[1], "loop") == 0;
	holder.url = argc > 2 ? argv[2] : NULL;
	while (fgets(line, sizeof(line), stdin) != NULL) {
		int error = holder.rm == NULL ? open_connection(&holder, line) : 0;

		strcpy(holder.reply, "ok");
		if (error == 0)
			error = obey(&holder, line);
		if (error < 0) {
			fprintf(stderr, "%s\n", redmutex_error_text(NULL));
			printf("error %d\n", redmutex_exit_status(error));
		} else {
			redmutex_warnings(holder.rm, print_warning, NULL);
			puts(holder.reply);
		}
		fflush(stdout);
	}
	return EXIT_SUCCESS;
}
