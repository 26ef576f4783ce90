/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_STAGGER_H
#define REDMUTEXD_CORE_DATA_STAGGER_H
/*
 * The order of hosts at a quorum, whenever a host has no entry in the queue of hosts. If
 * all waiting daemons tried at each release, they would block each other, and the same ones would
 * win. So each daemon counts the releases that it has waited for. Each release means that one more
 * host has been served. The hosts not yet served may have waited for longer, so the daemon delays
 * its attempt by one step for each of them.
 */
#include <stdint.h>

#include "core/data/clock.h"
#include "proto/basics.h"

/* A step is the duration of the last attempt, clamped to these limits. */
constexpr int64_t STAGGER_STEP_MIN_US = 5 * MS_US;
constexpr int64_t STAGGER_STEP_MAX_US = 20 * MS_US;
/* The delay is limited, since the subscribed daemons that it counts may no longer have waiters. */
constexpr int64_t STAGGER_MAX_US = 200 * MS_US;

struct stagger {
	int64_t n_others;   /* other daemons that listen to the mutex's channel */
	int64_t n_releases; /* releases by other daemons since this one had the mutex */
	int64_t attempt_us; /* how long the last attempt took */
	int64_t due_us;	    /* when to try after the last release; 0: that attempt was started */
};

/* How long to delay the attempt after a release. Two daemons alternate without any delay. */
static inline int64_t stagger_delay_us(const struct stagger *stagger)
{
	const int64_t step_us =
		min_i64(max_i64(stagger->attempt_us, STAGGER_STEP_MIN_US), STAGGER_STEP_MAX_US);

	if (stagger->n_others < 2 || stagger->n_releases >= stagger->n_others)
		return 0;
	return min_i64((stagger->n_others - stagger->n_releases) * step_us, STAGGER_MAX_US);
}

#endif
