/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_GRANT_H
#define REDMUTEXD_CORE_GRANTS_GRANT_H
/* Granting: gives a client a lock under a claim, and lets further clients join a shared lock. */
#include "core/state/state.h"

/* Gives the request a lock under the slot's claim, and answers it. */
void grant_lock(struct slot *slot, struct lock_request *request, const struct lease *lease);
/* The lease that the request would get if it began now. */
struct lease grant_lease_from_now(const struct mutex *mutex, const struct lock_request *request);
/* The next holder after the present local ones: a local client, other hosts, or nobody. */
enum fair_choice grant_next_choice(const struct slot *slot);
/*
 * A shared lock closes to new clients for a while, so that other hosts can get the mutex.
 * Return: when it opens again, or CLOCK_NEVER if it is not closed, or no client waits to join it.
 */
int64_t grant_reopens_us(const struct slot *slot);
/* May a lost command still give the shared claim a shorter lease than the request needs? */
bool grant_cannot_promise(const struct slot *slot, const struct lock_request *request);
/* Would the request's lease end later than the store has promised to keep the shared claim? */
bool grant_lacks_time(const struct slot *slot, const struct lock_request *request);
/* Is the shared lock closed to new clients because a writer may be waiting on another host? */
bool grant_awaits_writer(const struct slot *slot);
/* Grants the shared lock to all clients that can join it now. */
void grant_share_out(struct slot *slot);

#endif
