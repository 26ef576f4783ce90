/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_UTIL_H
#define REDMUTEX_CLI_UTIL_H
/* Attributes of functions, and helpers for deadlines. */
#include <stdint.h>

#include "client/lib/redmutex.h"
#include "proto/basics.h"

#define PRINTF(n) __attribute__((format(printf, n, n + 1)))

/* after_ms - the time @ms from now, on the clock of redmutex_now_us() */
static inline int64_t after_ms(int64_t ms)
{
	return redmutex_now_us() + ms * 1000;
}

/* poll_timeout - the milliseconds left until @until_us, for poll(2); at most an hour */
static inline int poll_timeout(int64_t until_us)
{
	const int64_t left_us = until_us - redmutex_now_us();

	return left_us > 0 ? (int)min_i64((left_us - 1) / 1000 + 1, 3600000) : 0;
}

#endif
