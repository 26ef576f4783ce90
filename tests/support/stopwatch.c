/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "tests/support/stopwatch.h"

#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { PREEMPTED_US = 1000 };

/* The time in which the hypervisor has run other machines; see proc(5). */
static long long read_stolen_us(const struct stopwatch *watch)
{
	char text[256] = "";
	long long ticks = 0;

	if (pread(watch->stat_fd, text, sizeof(text) - 1, 0) > 0)
		sscanf(text, "cpu %*s %*s %*s %*s %*s %*s %*s %lld", &ticks);
	return ticks * 1000000 / sysconf(_SC_CLK_TCK);
}

/* The second number in schedstat is the time on a run queue. */
static long long read_queued_us(struct stopwatch *watch)
{
	for (int i = 0; i < 2; i++) {
		const int fd = watch->schedstat_fds[i];
		char text[128] = "";

		if (fd >= 0 && pread(fd, text, sizeof(text) - 1, 0) > 0)
			sscanf(text, "%*s %lld", &watch->queued_ns[i]);
	}
	return (watch->queued_ns[0] + watch->queued_ns[1]) / 1000 + read_stolen_us(watch);
}

static long long read_now_us(struct stopwatch *watch)
{
	long long queued_us = read_queued_us(watch), before_us;
	struct timespec now;

	/* If this thread is preempted between the two readings, they do not belong together. */
	do {
		before_us = queued_us;
		clock_gettime(CLOCK_MONOTONIC, &now);
		queued_us = read_queued_us(watch);
	} while (queued_us - before_us > PREEMPTED_US);
	return now.tv_sec * 1000000LL + now.tv_nsec / 1000 - queued_us;
}

void stopwatch_start(struct stopwatch *watch, pid_t peer)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/schedstat", (int)peer);
	*watch = (struct stopwatch){0};
	watch->schedstat_fds[0] = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
	watch->schedstat_fds[1] = peer ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	watch->stat_fd = open("/proc/stat", O_RDONLY | O_CLOEXEC);
	watch->lap_from_us = read_now_us(watch);
}

long long stopwatch_lap_us(struct stopwatch *watch)
{
	const long long from_us = watch->lap_from_us;

	watch->lap_from_us = read_now_us(watch);
	return watch->lap_from_us - from_us;
}

long long stopwatch_stop_us(struct stopwatch *watch)
{
	const long long lap_us = stopwatch_lap_us(watch);

	for (int i = 0; i < 2; i++) {
		if (watch->schedstat_fds[i] >= 0)
			close(watch->schedstat_fds[i]);
	}
	close(watch->stat_fd);
	return lap_us;
}
