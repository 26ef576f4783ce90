/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_BASICS_H
#define REDMUTEX_PROTO_BASICS_H
/* Small helpers. They are in the lowest layer so that the whole tree can use them. */
#include <stdint.h>

#define ARRAY_SIZE(array) (sizeof(array) / sizeof(*(array)))

/* Don't pass these two an unsigned value that may exceed INT64_MAX, such as SIZE_MAX. */
static inline int64_t min_i64(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static inline int64_t max_i64(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

#endif
