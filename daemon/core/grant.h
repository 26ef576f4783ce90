/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANT_H
#define REDMUTEXD_CORE_GRANT_H
/*
 * Locks are granted, released and lost here. next_action() decides what happens to a claim without
 * a holder (promise 6).
 */
#include "core/state.h"

/*
 * A shared lock closes to new clients for a while, so that other hosts can get the mutex.
 * Return: when it opens again, or CLOCK_NEVER if it is not closed, or no client waits to join it.
 */
int64_t slot_reopens_us(const struct slot *slot);
/* Would the lease that the request asks for end later than the lease of the shared claim? */
bool slot_lacks_time(const struct slot *slot, const struct lock_request *request);
/* Is the shared lock closed to new clients because a writer may be waiting on another host? */
bool slot_awaits_writer(const struct slot *slot);
/* Grants the shared lock to all clients that can join it now. */
void slot_share_out(struct slot *slot);

/* What happens next to a claim that no client holds. */
enum next_action {
	NEXT_GRANT,   /* the first request in the queue gets a lock under the claim */
	NEXT_REPLACE, /* the claim gets a new value, for the first request in the queue */
	NEXT_KEEP,    /* the claim is kept for a client that may come soon */
	NEXT_RELEASE, /* the claim is removed from the store */
	NEXT_WAIT,    /* nothing happens yet: the last holder may still use the lock */
};

/* Decides what happens to a claim without a holder, and changes nothing. Rules: see grant.c. */
enum next_action next_action(const struct slot *slot);
/* Carries out next_action() for each claim without a holder. */
void mutex_proceed(struct mutex *mutex);
/* Lets a claim without a holder linger until slot->blocked_us. */
void slot_keep_while_blocked(struct slot *slot);
/* Makes the next mutex_proceed() release the kept claims for which no client waits. */
void mutex_stop_keeping(struct mutex *mutex, bool only_shared);
/* May another local client get the claim? Not if a reload changed its keys or the daemon stops. */
bool slot_stays_here(const struct slot *slot);

#endif
