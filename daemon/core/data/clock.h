/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_CLOCK_H
#define REDMUTEXD_CORE_DATA_CLOCK_H
/*
 * Time and random numbers for the core. The daemon uses CLOCK_BOOTTIME and getrandom(2); tests use
 * a simulated clock and a seeded generator.
 */
#include <stddef.h>
#include <stdint.h>

constexpr int64_t MS_US = 1000;
constexpr int64_t SECOND_US = 1000 * MS_US;

/* A time that never comes. */
constexpr int64_t CLOCK_NEVER = INT64_MAX;

struct clock {
	/* Microseconds since an arbitrary moment. Never goes back, and includes time in suspend. */
	int64_t (*now_us)(struct clock *clock);
	int64_t stopped_us; /* the frozen time after clock_stop(); 0: the clock runs */
};

struct entropy {
	/* Fills buf with unpredictable bytes. Cannot fail. */
	void (*fill)(struct entropy *entropy, void *buf, size_t size);
};

static inline int64_t clock_now_us(struct clock *clock)
{
	return clock->stopped_us ? clock->stopped_us : clock->now_us(clock);
}

/*
 * Stops the clock while one event is handled: a request line, an answer or a timer. So all
 * functions agree on whether a lease is over, and reading the clock costs little.
 * Return: true if the caller has to call clock_continue(), or false if the clock was already
 * stopped.
 */
static inline bool clock_stop(struct clock *clock)
{
	if (clock->stopped_us)
		return false;
	clock->stopped_us = clock->now_us(clock);
	return true;
}

static inline void clock_continue(struct clock *clock)
{
	clock->stopped_us = 0;
}

#endif
