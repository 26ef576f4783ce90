/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_TIMER_H
#define REDMUTEXD_CORE_DATA_TIMER_H
/*
 * Timers in a binary heap, embedded in the objects that they belong to. Setting and stopping a
 * timer takes O(log n), reading the next time O(1).
 */
#include <stddef.h>
#include <stdint.h>

#include "core/data/clock.h"

struct timer;
typedef void timer_fn(struct timer *timer);

struct timer {
	timer_fn *fire;
	int64_t due_us;	 /* CLOCK_NEVER: not set */
	size_t position; /* in the heap, from 1 on; 0: not set */
};

struct timers {
	struct timer **heap; /* [1..n] */
	size_t n, size;
};

void timers_init(struct timers *timers);
void timers_deinit(struct timers *timers); /* no timer may be set */

void timer_init(struct timer *timer, timer_fn *fire);
/* Sets or moves a timer. CLOCK_NEVER stops it. Ends the process if memory runs out. */
void timer_set(struct timers *timers, struct timer *timer, int64_t due_us);
void timer_stop(struct timers *timers, struct timer *timer);

/* When the first timer is due, or CLOCK_NEVER. */
int64_t timers_next_us(const struct timers *timers);

/*
 * timers_run - call fire() of timers that are due, the earliest first
 * @max: the maximum number of calls
 *
 * A timer is stopped before its call. fire() may set, stop or free any timer.
 */
void timers_run(struct timers *timers, int64_t now_us, size_t max);

#endif
