/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_COUNTERS_H
#define REDMUTEXD_STORE_REDIS_LINK_COUNTERS_H
/*
 * How long a server keeps the fence counters of this daemon.
 *
 * A counter outlives its lock, and each new mutex name creates a counter. After a counter has
 * expired, the next fence is taken from the server's clock. That fence is large enough unless the
 * clock is wrong by more than the counter's ttl. So a long ttl is safer, but a stream of new names
 * must not fill the server. Therefore each ttl has a rate limit of COUNTERS_MAX new counters per
 * ttl. Counters beyond the limit get the next shorter ttl.
 *
 * A fleet has a URL daemon in each container, so those get a lower limit for the long ttls.
 */
#include <stdint.h>

#include "core/data/clock.h"
#include "proto/basics.h"

constexpr int COUNTERS_MAX = 2500;
constexpr int URL_LONG_COUNTERS_MAX = 100;
constexpr int COUNTER_N_TTLS = 5;
constexpr int COUNTER_N_LONG_TTLS = 2;

struct counters {
	bool is_for_url;
	/*
	 * The rate limit of each ttl. A new counter moves this time ahead by ttl / limit.
	 * The ttl is used up while the time is a whole ttl in the future.
	 */
	int64_t booked_until_us[COUNTER_N_TTLS];
};

/* The longest ttl is an hour, plus the ten minutes that may pass until a script renews it. */
static const int64_t counter_ttls_ms[COUNTER_N_TTLS] = {70 * 60000, 5 * 60000, 20000, 1000, 100};

/* Return: the index of the longest ttl that is not used up. The shortest is always available. */
static inline unsigned char counters_choose(const struct counters *counters, int64_t now_us)
{
	unsigned char i = 0;

	while (i < COUNTER_N_TTLS - 1 &&
	       counters->booked_until_us[i] >= now_us + counter_ttls_ms[i] * MS_US)
		i++;
	return i;
}

/* Notes that a command has created a counter. @i: the command's result of counters_choose() */
static inline void counters_note_new(struct counters *counters, unsigned i, int64_t now_us)
{
	const int limit = counters->is_for_url && i < COUNTER_N_LONG_TTLS ? URL_LONG_COUNTERS_MAX
									  : COUNTERS_MAX;

	counters->booked_until_us[i] =
		max_i64(counters->booked_until_us[i], now_us) + counter_ttls_ms[i] * MS_US / limit;
}

#endif
