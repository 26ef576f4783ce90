/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_LOCK_OPTIONS_H
#define REDMUTEX_PROTO_LOCK_OPTIONS_H
/*
 * The options of ACQUIRE that are plain values. The parser fills this struct, and the daemon hands
 * it to its core as a whole. So a new option needs no code between the two.
 */
#include <stdint.h>

constexpr int LOCK_PRIORITY_MAX = 100;
constexpr int LOCK_KEEP_MAX_MS = 86400000; /* a day */
constexpr int LOCK_TAKE_ALL = -1;

struct lock_options {
	int64_t ttl_ms; /* the lease, also of EXTEND; 0: the default of the mutex */
	/* The minimum time for which others are kept out. In the core, -1 means: as configured. */
	int64_t hold_ms;
	int64_t once_ms; /* how long the work counts as done after a success; 0: not at all */
	int64_t period;	 /* identifies a period that ends once_ms after the request; 0: none */
	/* With period: no period of the same schedule is longer, see core/grants/once.h; 0: not
	 * known. */
	int64_t longest_ms;
	int64_t newest;	  /* only the waiter with the highest number keeps waiting; 0: not used */
	int64_t priority; /* 0 to LOCK_PRIORITY_MAX: the highest is served first */
	int64_t keep_ms;  /* how long the place in the queue is kept after a wait without a lock */
	int64_t ticket;	  /* identifies a kept place among those of the same user */
	/* When the client first asked an earlier daemon, on CLOCK_BOOTTIME; 0: it has not. */
	int64_t since_us;
	int64_t id;	/* random, and the same when the client repeats the request; 0: none */
	int64_t take;	/* the number of slots to hold, or LOCK_TAKE_ALL; 0: one */
	bool shared;	/* mode=shared */
	bool reclaim;	/* the owner is the client, and gets the lock back after execve(2) */
	bool renew;	/* the lease is extended while the owner lives */
	bool stoppable; /* the holder stops its work if the lock is lost */
	bool job;	/* the lock is held until the processes below its holder have ended */
	/* The holder ends even a lost lock, so that others can be kept out until then. */
	bool outlasts_loss;
};

#endif
