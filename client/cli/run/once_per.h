/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_ONCE_PER_H
#define REDMUTEX_CLI_RUN_ONCE_PER_H
/*
 * run --once-per. The daemon knows a period only by a number and an end, and decides whether it is
 * done. This file chooses the period, and allows for clocks that differ between hosts.
 */
#include "client/cli/run/state.h"

/* once_per_init - choose a period of run->schedule, and set the options it implies. May exit. */
void once_per_init(struct run *run, const struct invocation *inv);

static inline bool once_per_is_used(const struct run *run)
{
	return run->options.acquire.period != 0;
}

/* once_per_await - like lock_wait_run(), but fails if it is too late to start the command */
bool once_per_await(struct run *run, struct lock_wait *wait, const struct signal_source *signals);

/* once_per_report - print why once_per_await() has failed. Return: the exit status. */
int once_per_report(struct run *run, const struct lock_wait *wait);

/* once_per_check_mark - warn once if @info shows a success that keeps blocking the call */
void once_per_check_mark(struct run *run, const struct redmutex_info *info);

/* once_per_is_over - true if the call has a period, and that has ended */
bool once_per_is_over(const struct run *run);

#endif
