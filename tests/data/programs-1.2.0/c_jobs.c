/* SPDX-License-Identifier: MIT */
/* libredmutex(3): several slots, nesting, the history, and a restart of the daemon. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)

static int print_entry(redmutex_t *rm, const struct redmutex_log_entry *entry, void *arg)
{
	printf("%s %s, status %d, in %s\n", entry->name, entry->result, (int)entry->status,
	       entry->directory);
	return 0;
}

/* Runs under `redmutex run build`. */
static int inner(redmutex_t *rm)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	SHOW(redmutex_acquire(rm, "build", &options, &lock));
	options.nest = REDMUTEX_NEST_YES;
	SHOW(redmutex_acquire(rm, "build", &options, &lock));
	printf("depth %d\n", (int)lock.depth);
	SHOW(redmutex_release(rm, "build", lock.lock));
	return 3;
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connect = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	char command[512];
	redmutex_t *rm;
	int exists = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	connect.reconnect_ms = 60000;
	if (redmutex_connect(&rm, NULL, &connect) != 0)
		return 1;
	if (argc > 1)
		return inner(rm);

	snprintf(command, sizeof(command), "redmutex run build %s inner; test $? = 3", argv[0]);
	options.take = REDMUTEX_TAKE_ALL;
	SHOW(redmutex_acquire(rm, "pool", &options, &lock));
	printf("slots %#x\n", (unsigned)lock.slot_mask);
	SHOW(redmutex_can_resume(rm));
	if (system(command) != 0 || system("machine upgrade") != 0)
		return 1;
	SHOW(redmutex_dequeue(rm, "pool", 1, NULL));
	SHOW(redmutex_log(rm, "build", print_entry, NULL));
	if (system("machine crash && machine start") != 0)
		return 1;
	while (redmutex_exists(rm, "pool", &exists) == REDMUTEX_ECLOSED)
		continue;
	printf("exists %d\n", exists);
	SHOW(redmutex_check(rm, lock.lock, NULL));
	SHOW(redmutex_release(rm, "pool", lock.lock));
	redmutex_close(rm);
	return 0;
}
