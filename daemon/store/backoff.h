/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_BACKOFF_H
#define REDMUTEXD_STORE_BACKOFF_H
/* Random pauses between attempts to connect, and timers. */
#include <event2/event.h>
#include <stdint.h>

#include "core/data/clock.h"
#include "proto/basics.h"

/* Return: a random time from 0 to @max_ms. @max_ms must be less than a minute. */
static inline int64_t backoff_random_ms(struct entropy *entropy, int64_t max_ms)
{
	uint16_t chance;

	entropy->fill(entropy, &chance, sizeof(chance));
	return chance % (max_ms + 1);
}

/* Return: a random time from half of @pause_ms to all of it, to spread daemons' reconnects. */
static inline int64_t backoff_spread_ms(struct entropy *entropy, int64_t pause_ms)
{
	return pause_ms / 2 + backoff_random_ms(entropy, pause_ms / 2);
}

/* Sets a timer. With a negative time it is due at once. */
static inline void timer_in_us(struct event *timer, int64_t us)
{
	const int64_t left_us = max_i64(us, 0);

	event_add(timer, &(struct timeval){left_us / SECOND_US, left_us % SECOND_US});
}

#endif
