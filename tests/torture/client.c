/* SPDX-License-Identifier: MIT */
/*
 * A client for the C library. It acquires, holds and releases locks at random, and records what it
 * sees for history.py. Arguments: FILE DAEMON SEED NAMES
 */
#include "config.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

#define ONE_OF(...)                                                                                \
	((const int64_t[]){__VA_ARGS__}[(size_t)rand() % (sizeof((const int64_t[]){__VA_ARGS__}) / \
							  sizeof(int64_t))])

enum { MS_NS = 1000000, NAMES_MAX = 16, LEASE_MS = 600000 };

struct client {
	redmutex_t *rm;
	FILE *file;
	char over[4096]; /* the test creates this file at its end */
	const char *who, *daemon;
	char *names[NAMES_MAX];
	int n_names, n;
	int64_t longest_ms; /* the limit for leases and waits; 0: none */
};

static long long now_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (long long)now.tv_sec * 1000000000 + now.tv_nsec;
}

static void work(int64_t ms)
{
	const struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * MS_NS};

	nanosleep(&time, NULL);
}

/* A process that can own a lock. */
static pid_t helper_start(void)
{
	pid_t pid = fork();

	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		for (;;)
			pause();
	}
	return pid;
}

static void helper_end(pid_t pid)
{
	if (pid > 0) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
}

static void choose(struct redmutex_acquire_options *options, const char *name, pid_t *helper)
{
	const bool may_share = !strncmp(name, "share", 5) || !strncmp(name, "local", 5);

	options->wait_ms = ONE_OF(0, 0, 50, 1000, 5000, 60000);
	options->ttl_ms = ONE_OF(0, 1000, 3000, 300000);
	options->renew =
		(int)ONE_OF(REDMUTEX_RENEW_CONFIGURED, REDMUTEX_RENEW_YES, REDMUTEX_RENEW_NO);
	options->mode = may_share ? (int)ONE_OF(REDMUTEX_MODE_EXCLUSIVE, REDMUTEX_MODE_SHARED) : 0;
	if (!strncmp(name, "hold", 4)) {
		options->hold_ms = ONE_OF(50, 300, 900);
		options->ttl_ms = ONE_OF(1000, 3000); /* see clients.py */
	}
	options->owner =
		rand() % 10 == 0 ? (int)ONE_OF(REDMUTEX_OWNER_NONE, REDMUTEX_OWNER_PID) : 0;
	if (options->owner == REDMUTEX_OWNER_PID)
		options->owner_pid = *helper = helper_start();
	if (options->owner == REDMUTEX_OWNER_NONE) {
		/* After a kill, only the lease ends the lock. */
		options->ttl_ms = 1000;
		options->renew = REDMUTEX_RENEW_CONFIGURED;
	}
}

static void shorten(struct redmutex_acquire_options *options, int64_t longest_ms)
{
	if (options->wait_ms > longest_ms)
		options->wait_ms = longest_ms;
	if (options->ttl_ms > longest_ms)
		options->ttl_ms = longest_ms;
}

static void write_refusal(struct client *client, const char *name, long long asked,
			  const struct redmutex_acquire_options *options, int error)
{
	fprintf(client->file,
		"{\"who\":\"%s\",\"daemon\":%s,\"name\":\"%s\",\"asked\":%lld,\"answered\":%lld,"
		"\"wait\":%lld,\"mode\":\"%s\",\"queued\":%s,\"refused\":\"%s\"}\n",
		client->who, client->daemon, name, asked, now_ns(),
		(long long)options->wait_ms * MS_NS, options->mode ? "shared" : "exclusive",
		options->wait_ms ? "true" : "false", redmutex_error_name(error));
}

static void write_grant(struct client *client, const char *name, long long asked, long long begun,
			const struct redmutex_acquire_options *options,
			const struct redmutex_lock *lock)
{
	char slot[24] = "null";

	if (lock->slot)
		snprintf(slot, sizeof(slot), "%lld", (long long)lock->slot);
	fprintf(client->file,
		"{\"who\":\"%s\",\"n\":%d,\"daemon\":%s,\"name\":\"%s\",\"asked\":%lld,\"begun\":%"
		"lld,"
		"\"mode\":\"%s\",\"hold\":%lld,\"spent\":%lld,\"bound\":%s,\"queued\":true,"
		"\"lock\":\"%s\","
		"\"fence\":%lld,\"slot\":%s,\"ttl\":%lld}\n",
		client->who, client->n, client->daemon, name, asked, begun,
		options->mode ? "shared" : "exclusive", (long long)options->hold_ms * MS_NS,
		options->hold_ms ? (long long)(options->ttl_ms - lock->ttl_ms) * MS_NS : 0,
		options->owner ? "false" : "true", lock->lock, (long long)lock->fence, slot,
		(long long)lock->ttl_ms * MS_NS);
}

/* Return: the outcome for history.py, valid until the next call of the library. */
static const char *let_go(struct client *client, const char *name, const struct redmutex_lock *lock)
{
	static const char lost[] = "the lock was lost: ";
	static thread_local char reason[16];
	int error = redmutex_check(client->rm, lock->lock, NULL);
	const char *text;

	if (error == 0)
		error = redmutex_release(client->rm, name, lock->lock);
	if (error != REDMUTEX_EUNLOCK_FAIL)
		return error == 0 ? "released" : redmutex_error_name(error);
	/* The library knows the reason even if the loss has crossed the release. */
	redmutex_check(client->rm, lock->lock, NULL);
	text = strstr(redmutex_error_text(client->rm), lost);
	if (text && sscanf(text + strlen(lost), "%15[a-z]", reason) == 1)
		return reason;
	return redmutex_error_name(error);
}

static void hold(struct client *client, const char *name, const struct redmutex_lock *lock)
{
	const char *outcome;
	long long ended;

	if (rand() % 20 == 0)
		redmutex_extend(client->rm, name, lock->lock, 0, NULL);
	work(ONE_OF(0, 0, 1, 20, 20, 100));
	ended = now_ns();
	outcome = let_go(client, name, lock);
	fprintf(client->file, "{\"n\":%d,\"ended\":%lld,\"let_go\":%lld,\"outcome\":\"%s\"}\n",
		client->n, ended, now_ns(), outcome);
}

static void once(struct client *client)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	const char *name = client->names[rand() % client->n_names];
	pid_t helper = 0;
	long long asked;
	int error;

	choose(&options, name, &helper);
	if (client->longest_ms > 0)
		shorten(&options, client->longest_ms);
	/* Not automatically: the library would queue the same request again. */
	while (redmutex_reconnect(client->rm) < 0 && access(client->over, F_OK) != 0)
		work(5);
	asked = now_ns();
	error = redmutex_acquire(client->rm, name, &options, &lock);
	if (error < 0) {
		write_refusal(client, name, asked, &options, error);
		work(error == REDMUTEX_EALREADY_LOCKED ? 2 : 20);
	} else {
		client->n++;
		write_grant(client, name, asked, now_ns(), &options, &lock);
		hold(client, name, &lock);
	}
	helper_end(helper);
}

int main(int argc, char **argv)
{
	const char *longest_s = getenv("TORTURE_LONGEST_S");
	struct client client = {.longest_ms = longest_s ? strtol(longest_s, NULL, 10) * 1000 : 0};
	char *slash, *name;

	if (argc != 5) {
		fputs("usage: client FILE DAEMON SEED NAMES\n", stderr);
		return 64;
	}
	slash = strrchr(argv[1], '/');
	client.who = slash + 1;
	client.daemon = argv[2];
	srand((unsigned)strtoul(argv[3], NULL, 10));
	while ((name = strsep(&argv[4], ",")) && client.n_names < NAMES_MAX)
		client.names[client.n_names++] = name;
	snprintf(client.over, sizeof(client.over), "%.*s/over", (int)(slash - argv[1]), argv[1]);
	client.file = fopen(argv[1], "ae");
	if (!client.file) {
		perror(argv[1]);
		return 1;
	}
	while (redmutex_connect(&client.rm, NULL, NULL) < 0)
		work(5);
	setvbuf(client.file, NULL, _IOLBF, 0);
	while (access(client.over, F_OK) != 0)
		once(&client);
	redmutex_close(client.rm);
	fclose(client.file);
	return 0;
}
