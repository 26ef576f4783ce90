/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_MONOTONIC_H
#define REDMUTEXD_UTIL_MONOTONIC_H
/* CLOCK_MONOTONIC, for waits outside the event loop. Leases use the clock of core/data/clock.h. */
#include <stdint.h>
#include <time.h>

static inline int64_t monotonic_now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

#endif
