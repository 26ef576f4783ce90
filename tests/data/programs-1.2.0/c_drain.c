/* SPDX-License-Identifier: MIT */
/* libredmutex(3): beginning a drain, waiting for its holders, and ending it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)

static void shell(const char *command)
{
	if (system(command) != 0)
		exit(1);
}

static void print_name(redmutex_t *rm, const struct redmutex_info *lock, void *arg)
{
	(void)rm;
	(void)arg;
	printf("remaining: %s\n", lock->name);
}

int main(void)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_drain drain = REDMUTEX_DRAIN_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *admin, *holder;

	setvbuf(stdout, NULL, _IOLBF, 0);
	shell("sh start-redis 6379");
	if (redmutex_connect(&admin, NULL, NULL) < 0 || redmutex_connect(&holder, NULL, NULL) < 0)
		return 1;
	options.wait_ms = 30000;
	SHOW(redmutex_acquire(holder, "nightly", &options, &lock));
	SHOW(redmutex_drain_start(admin, 600000));
	shell("machine upgrade");
	SHOW(redmutex_drain_status(admin, &drain, print_name, NULL));
	printf("ten minutes %d, survives a restart %d\n",
	       drain.left_ms > 500000 && drain.left_ms <= 600000, (int)drain.survives_restart);

	SHOW(redmutex_release(holder, "nightly", lock.lock));
	while (redmutex_drain_status(admin, &drain, NULL, NULL) == 0 && drain.locks + drain.pending > 0)
		usleep(50000);
	printf("done %d\n", drain.left_ms > 0 && drain.locks == 0 && drain.pending == 0);

	SHOW(redmutex_drain_stop(admin));
	SHOW(redmutex_drain_status(admin, &drain, NULL, NULL));
	printf("left %d\n", (int)drain.left_ms);
	redmutex_close(holder);
	redmutex_close(admin);
	return 0;
}
