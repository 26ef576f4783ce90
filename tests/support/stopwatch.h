/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_STOPWATCH_H
#define REDMUTEXD_TESTS_STOPWATCH_H
/*
 * Measures real time, less the time in which this thread, one other process or the whole virtual
 * machine has waited for a processor. An upper bound on that holds on a busy machine too, so a test
 * needs only one try.
 * Prefer test_clock.h where the time comes from a timer of the daemon.
 */
#include <sys/types.h>

struct stopwatch {
	/* Of this thread and of the peer. They stay open, since open(2) can block. */
	int schedstat_fds[2];
	long long queued_ns[2]; /* the latest readings, which outlast the peer */
	int stat_fd;
	long long lap_from_us;
};

/* @peer: the process that does the work; 0: none */
void stopwatch_start(struct stopwatch *watch, pid_t peer);
/* Return: the time since the start, or since the previous call. */
long long stopwatch_lap_us(struct stopwatch *watch);
/* Return: the last lap. */
long long stopwatch_stop_us(struct stopwatch *watch);

#endif
