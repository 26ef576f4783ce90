/* SPDX-License-Identifier: MIT */
/* libredmutex(3): jobs that run once. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)

static int work(redmutex_t *rm, const struct redmutex_lock *lock, void *status)
{
	puts("working");
	return *(int *)status;
}

static void store_error(redmutex_t *rm, const struct redmutex_result *result, void *error)
{
	*(int *)error = result->error;
}

static int print_entry(redmutex_t *rm, const struct redmutex_log_entry *entry, void *arg)
{
	printf("%s %s, failed %d, depth %d\n", entry->name, entry->result, (int)entry->failed,
	       (int)entry->depth);
	return 0;
}

int main(void)
{
	struct redmutex_acquire_options once = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_release_options done = REDMUTEX_RELEASE_OPTIONS_INIT;
	struct redmutex_release_options unused = REDMUTEX_RELEASE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	int64_t age_ms, covered_ms, dropped_ms;
	int result, error = 1;
	redmutex_t *rm;

	setvbuf(stdout, NULL, _IOLBF, 0);
	once.once_ms = 3600000;
	done.done = 1;
	unused.unused = 1;
	if (system("redmutex run nightly -- redmutex run --nested nightly true") != 0 ||
	    redmutex_connect(&rm, NULL, NULL) != 0)
		return 1;
	SHOW(redmutex_synchronize(rm, "event", &once, work, &(int){3}, &result));
	SHOW(redmutex_synchronize(rm, "event", &once, work, &(int){0}, &result));
	SHOW(redmutex_synchronize(rm, "event", &once, work, &(int){0}, &result));
	SHOW(redmutex_break_force(rm, "event", 0));

	SHOW(redmutex_acquire(rm, "event", &once, &lock));
	SHOW(redmutex_release_with(rm, "event", lock.lock, &unused));
	SHOW(redmutex_acquire(rm, "event", &once, &lock));
	if (system("machine upgrade") != 0)
		return 1;
	SHOW(redmutex_release_with_async(rm, "event", lock.lock, &done, store_error, &error, NULL));
	while (redmutex_dispatch(rm) >= 0 && error == 1)
		poll(&(struct pollfd){.fd = redmutex_fd(rm), .events = POLLIN}, 1, 100);
	SHOW(redmutex_info(rm, "event", &info));
	printf("error %d, done %d\n", error, (int)info.done);
	SHOW(redmutex_acquire(rm, "event", &once, &lock));

	SHOW(redmutex_log_with_gaps(rm, "nightly", 0, print_entry, NULL, &dropped_ms));
	SHOW(redmutex_last_success(rm, "nightly", &age_ms, &covered_ms));
	printf("no gap %d, recent %d\n", dropped_ms == 0, age_ms < 3600000);
	SHOW(redmutex_last_success(rm, "never", &age_ms, &covered_ms));
	printf("none %d, all covered %d\n", age_ms == INT64_MAX, covered_ms == INT64_MAX);
	redmutex_close(rm);
	return 0;
}
