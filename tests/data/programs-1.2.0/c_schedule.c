/* SPDX-License-Identifier: MIT */
/* libredmutex(3): a job's schedule, its refusals in the log, and the phase of a drain. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)
#define HOUR_MS INT64_C(3600000)

static int print_entry(redmutex_t *rm, const struct redmutex_log_entry *entry, void *arg)
{
	(void)rm;
	(void)arg;
	printf("%s, %d tries, a cause %d, in order %d\n", entry->result, (int)entry->tries,
	       entry->cause[0] != '\0', entry->first_ms > 0 && entry->first_ms <= entry->start_ms);
	return 0;
}

int main(void)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_drain drain = REDMUTEX_DRAIN_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	const int64_t now_ms = (int64_t)time(NULL) * 1000;
	int64_t dropped_ms;
	redmutex_t *rm;

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (system("sh start-redis 6379; redmutex run nightly true") != 0 ||
	    redmutex_connect(&rm, NULL, NULL) < 0)
		return 1;
	SHOW(redmutex_forget_job(rm, "unknown"));
	SHOW(redmutex_set_job_schedule(rm, "nightly", now_ms, now_ms + HOUR_MS, now_ms + 2 * HOUR_MS));
	options.wait_ms = 30000;
	SHOW(redmutex_acquire(rm, "nightly", &options, &lock));
	if (system("redmutex run -n nightly true; redmutex run -n nightly true; machine upgrade") != 0)
		return 1;
	SHOW(redmutex_log_with_refusals(rm, "nightly", 0, print_entry, NULL, &dropped_ms));
	SHOW(redmutex_log_with_gaps(rm, "nightly", 0, print_entry, NULL, &dropped_ms));
	SHOW(redmutex_forget_job(rm, "nightly"));

	SHOW(redmutex_drain_start(rm, 600000));
	SHOW(redmutex_drain_status(rm, &drain, NULL, NULL));
	printf("waiting %d\n", (int)drain.is_waiting);
	SHOW(redmutex_release(rm, "nightly", lock.lock));
	while (redmutex_drain_status(rm, &drain, NULL, NULL) == 0 && drain.locks + drain.pending > 0)
		usleep(50000);
	printf("waiting %d\n", (int)drain.is_waiting);
	options.wait_ms = 0;
	printf("a try meets a limit %d\n", redmutex_acquire(rm, "nightly", &options, &lock) == REDMUTEX_ELIMIT);
	redmutex_close(rm);
	return 0;
}
