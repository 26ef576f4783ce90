/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_GAUGES_H
#define REDMUTEXD_SERVE_REPORT_GAUGES_H
/*
 * The numbers of mutexes, locks and waiters, for STATS, LIST and the metrics.
 *
 * Up to GAUGES_AT_ONCE mutexes are counted when a client asks for the numbers. Counting more would
 * keep other clients waiting. So a larger table is counted in the background, a batch in each
 * tick of the event loop, and the numbers are up to a second old. Counting takes 0.25 us per mutex,
 * and may use 1 % of the time. So above 40,000 mutexes, counts are over a second apart.
 */
#include "serve/state.h"

constexpr int GAUGES_AT_ONCE = 1000;
constexpr int GAUGES_BATCH = 500;
constexpr int GAUGES_US_PER_MUTEX = 25;

/* Brings the gauges up to date if there are few mutexes. To be called before they are read. */
void gauges_update(struct server *server);
/*
 * Continues the background count, or begins one that is due.
 * Return: true if it has to be called again soon.
 */
bool gauges_continue(struct server *server);
/* Stops an unfinished count. To be called before the sections change or the table is freed. */
void gauges_stop(struct server *server);
/* When gauges_continue() has to be called next, or CLOCK_NEVER. */
int64_t gauges_due_us(const struct server *server);

/* Adds the kept positions of one mutex to gauges->kept_locks and ->kept_waiters. */
void gauges_count_kept(struct gauges *gauges, const struct mutex *mutex);

#endif
