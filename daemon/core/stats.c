/* SPDX-License-Identifier: MIT */
/* Counters for STATS and the metrics. */
#include "config.h"

#include "core/stats.h"

#include "util/histogram.h"

void stats_count_wait(struct table_stats *stats, int64_t us)
{
	stats->grants++;
	HISTOGRAM_COUNT(stats->wait_buckets, stats->wait_us_sum, us);
}

void stats_count_hold(struct table_stats *stats, int64_t us)
{
	HISTOGRAM_COUNT(stats->hold_buckets, stats->hold_us_sum, us);
}
