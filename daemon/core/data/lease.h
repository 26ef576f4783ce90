/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_LEASE_H
#define REDMUTEXD_CORE_DATA_LEASE_H
/*
 * A lease is the time for which the store has promised a lock. It starts before the command is
 * written, and is shortened by the possible clock drift. Promise 1 depends on it.
 */

#include "core/data/clock.h"
#include "proto/basics.h"

/*
 * The lease of a renewed lock in the daemon's own memory. No other host can get such a lock, so it
 * must not end because the machine has slept through its renewals. 24 days still fit into the 31
 * bits of milliseconds that poll(2) takes, so clients can use the lease as a timeout. The odd
 * millisecond tells it from a lease of 24 days that a client has requested.
 */
constexpr int64_t LEASE_LASTING_MS = 24 * INT64_C(86400000) + 1;
/* The same lease in the state files of release 0.4.0. */
constexpr int64_t LEASE_LASTING_0_4_MS = 100000000000;

/* The longest lease that the state file and upgrade records can describe: ten years. */
constexpr int64_t LEASE_MAX_MS = 315360000000;

struct lease {
	int64_t ttl_us;	 /* as requested */
	int64_t from_us; /* when the command was submitted */
	/* from_us + ttl_us - drift: from then on, the holder must not rely on the lock. */
	int64_t end_us;
	int64_t by_us; /* when the answer came: the store started the lease no later */
};

/*
 * lease_drift_us - the time by which a lease is shortened
 *
 * The drift is 2 ms and, for a lease
 *
 *	up to 200 s	1 %, as on the Redlock page
 *			(https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/)
 *	up to 4000 s	2 s, since 1 % of a day would be a quarter of an hour
 *	above that	0.05 % (500 ppm), the worst drift of a disciplined quartz clock
 */
static inline int64_t lease_drift_us(int64_t ttl_us)
{
	return 2 * MS_US + max_i64(min_i64(ttl_us / 100, 2 * SECOND_US), ttl_us / 2000);
}

/* The ttl of a value that must stay for @us, even if the store's clock is fast. */
static inline int64_t lease_covering_ms(int64_t us)
{
	return min_i64((us + lease_drift_us(us)) / MS_US + 1, LEASE_MAX_MS);
}

/* A lease that was requested at from_us and not answered yet. */
static inline struct lease lease_make(int64_t from_us, int64_t ttl_us)
{
	return (struct lease){
		.ttl_us = ttl_us,
		.from_us = from_us,
		.end_us = from_us + ttl_us - lease_drift_us(ttl_us),
		.by_us = from_us,
	};
}

/* A lease that was requested at from_us and answered at by_us. */
static inline struct lease lease_answered(int64_t from_us, int64_t by_us, int64_t ttl_us)
{
	struct lease lease = lease_make(from_us, ttl_us);

	lease.by_us = by_us;
	return lease;
}

/* True if the daemon chose this lease for a renewed lock in its own memory. */
static inline bool lease_is_lasting(const struct lease *lease)
{
	return lease->ttl_us == LEASE_LASTING_MS * MS_US ||
	       lease->ttl_us == LEASE_LASTING_0_4_MS * MS_US;
}

/* Time left of the lease; 0: it is over. */
static inline int64_t lease_left_us(const struct lease *lease, int64_t now_us)
{
	return max_i64(0, lease->end_us - now_us);
}

/* The ttl that would make a value expire with this lease. */
static inline int64_t lease_remaining_ttl_ms(const struct lease *lease, int64_t now_us)
{
	return max_i64(lease->from_us + lease->ttl_us - now_us, 0) / MS_US + 1;
}

/*
 * lease_gone_us - when the lease is over by every clock
 *
 * The store has started the lease at by_us at the latest, and its clock may be slow by the drift.
 * A value with a margin stays longer: see claim_expiry_us().
 */
static inline int64_t lease_gone_us(const struct lease *lease)
{
	return lease->by_us + lease->ttl_us + lease_drift_us(lease->ttl_us);
}

/* How long before the end of a lease its holder is notified: a third of the lease, at most 5 s. */
static inline int64_t lease_notice_us(const struct lease *lease)
{
	return min_i64(lease->ttl_us / 3, 5 * SECOND_US);
}

#endif
