/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_GRACE_H
#define REDMUTEXD_CORE_SLOT_GRACE_H
/*
 * If a key is free although its last holder may still be at work, that holder gets a grace period
 * to stop before the next grant. The answer to an ACQUIRE gives four reasons to think so:
 *
 *  - The store shows that the lock was flushed, broken or deleted, and a daemon listens for its
 *    loss: see store_acquire.seeks_listener and listen.h.
 *  - The server may have lost the lock in a restart or failover, which ends all subscriptions: see
 *    store_acquire.doubt_until_us.
 *  - A client of this daemon has just lost the lock.
 *  - This daemon has waited for a holder, and then the store has changed and lacks the counter.
 *
 * A deleted or evicted key leaves no sign by itself. So the holder's daemon arms the fence counter
 * once it listens (store_fence.arms), and disarms it with the release.
 *
 * The ACQUIRE takes the key in any case, which keeps all other hosts out. It is sent again when the
 * period is over, so the lock gets its whole lease. A request that can get the lock then waits for
 * that, even if it is a try, since a refusal could leave its work undone. All this only delays
 * grants, so it cannot add a holder.
 */
#include "core/state/state.h"

/* Do ACQUIREs at the slot's keys look for a former holder? That takes the fence counter. */
static inline bool grace_uses_counter(const struct slot *slot)
{
	const struct mutex_settings *settings = &slot->mutex->section->settings;

	return settings->listen_for_loss && settings->fence && !slot->key_set->store->in_process;
}

/*
 * Does the counter tell about this key alone? Slots have several keys. At a quorum, a counter from
 * an old grant could be too low, and would look valid.
 */
static inline bool grace_has_key_counter(const struct slot *slot)
{
	return grace_uses_counter(slot) && slot->key_set->n_keys == 1 &&
	       !store_is_quorum(slot->key_set->store);
}

/* Does the counter tell about this claim alone? A shared lock has several holders. */
static inline bool grace_owns_counter(const struct slot *slot)
{
	return grace_has_key_counter(slot) && !slot->claim.shared;
}

/* Has the open attempt got the key, so that only a grace period has kept it from a grant? */
static inline bool grace_has_begun(const struct mutex *mutex)
{
	return mutex->pending->wait.attempt && mutex->pending->wait.grace_until_us;
}

/* Has the open attempt got the key, and waited long enough? */
static inline bool grace_is_over(const struct mutex *mutex)
{
	return grace_has_begun(mutex) && mutex_now_us(mutex) >= mutex->pending->wait.grace_until_us;
}

/* Must the slot's value stay in the store, to keep other hosts out until the period is over? */
static inline bool grace_needs_claim(const struct slot *slot)
{
	const struct wait_state *wait = &slot->mutex->pending->wait;

	return wait->attempt == slot && mutex_now_us(slot->mutex) < wait->grace_until_us;
}

/* Must the next comparison of this held claim arm the counter? */
bool grace_must_arm(const struct slot *slot);
/* Notes the answer to the slot's ACQUIRE. Return: true if the ACQUIRE will be repeated later. */
bool grace_delays(struct slot *slot);
/* After grace_has_begun(): may the request get a lock when the period is over? */
bool grace_keeps(const struct lock_request *request);
/* After grace_has_begun(): tells the client why its ACQUIRE waits, if only the period delays it. */
void grace_tell(const struct lock_request *request);
/* After grace_has_begun(): refuses the other tries, or ends the period if no request is left. */
void grace_update(struct mutex *mutex);

#endif
