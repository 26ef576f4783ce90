/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_STATE_STATS_H
#define REDMUTEXD_CORE_STATE_STATS_H
/* Counters for STATS and the metrics. */
#include "core/data/lock_request.h"

/* All times are in microseconds. */
struct table_stats {
	/* `passes`: grants that hand the mutex from one client of this daemon to the next. */
	uint64_t grants, passes;
	uint64_t releases;
	uint64_t refused[N_OUTCOMES]; /* refused ACQUIREs, by outcome */
	uint64_t lost[N_LOST_REASONS];
	uint64_t renewals, checks;
	uint64_t settled; /* commands that were repeated after a lost answer, and then answered */
	/* Bucket i counts times up to 2^i * 64 us, without lower buckets. The last has no limit. */
	uint64_t wait_buckets[24], hold_buckets[24];
	uint64_t wait_us_sum, hold_us_sum;
};

#endif
