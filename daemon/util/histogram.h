/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_HISTOGRAM_H
#define REDMUTEXD_UTIL_HISTOGRAM_H
/*
 * Durations in buckets, each twice as wide as the one before: bucket i is for durations up to
 * 2^i * 64 us that fit no earlier bucket, and the last one for all longer ones.
 */
#include <stddef.h>
#include <stdint.h>

#include "proto/basics.h"

/* Return: the longest duration of a bucket. */
static inline uint64_t histogram_limit_us(size_t bucket)
{
	return UINT64_C(64) << bucket;
}

/* Return: the bucket of a duration. */
static inline size_t histogram_bucket(int64_t us, size_t n_buckets)
{
	size_t bucket = 0;

	while (bucket + 1 < n_buckets && us > (int64_t)histogram_limit_us(bucket))
		bucket++;
	return bucket;
}

/* Counts a duration in an array of buckets, and adds the duration to sum_us. */
#define HISTOGRAM_COUNT(buckets, sum_us, us)                                                       \
	((buckets)[histogram_bucket(us, ARRAY_SIZE(buckets))]++, (sum_us) += (uint64_t)(us))

#endif
