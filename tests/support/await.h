/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SUPPORT_AWAIT_H
#define REDMUTEXD_TESTS_SUPPORT_AWAIT_H
/* Polls for a condition that no event announces. */
#include <poll.h>
#include <time.h>

#include "tests/support/failure.h"

static inline long long now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static inline void nap_ms(int ms)
{
	poll(NULL, 0, ms);
}

/*
 * AWAIT_BY - evaluate @condition until it is true, and fail the test if now_ms() reaches @end_ms
 * @meanwhile: evaluated between two tries, such as nap_ms() or a turn of an event loop
 * @...: a format and its arguments, for the message of the failure
 */
#define AWAIT_BY(end_ms, condition, meanwhile, ...)                                                \
	for (const long long await_end_ms = (end_ms); !(condition); (meanwhile))                   \
	ck_assert_msg(now_ms() < await_end_ms, __VA_ARGS__)

/* As AWAIT_BY(), with a time limit from now. */
#define AWAIT(limit_ms, ...) AWAIT_BY(now_ms() + (limit_ms), __VA_ARGS__)

#endif
