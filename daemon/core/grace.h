/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRACE_H
#define REDMUTEXD_CORE_GRACE_H
/*
 * If the store has forgotten a lock, its holder gets a grace period to stop before the next grant.
 * A store seems to have forgotten a lock if an ACQUIRE finds neither the key nor its fence counter,
 * and either a daemon listens for the loss (listen.h), or the store was restarted during the wait.
 *
 * The ACQUIRE takes the key in any case, which keeps all other hosts out. It is sent again when the
 * period is over, so the lock gets its whole lease. A request that can get the lock then
 * waits for that, even if it is a try, since a refusal could leave its work undone. All this only
 * delays grants, so it cannot add a holder.
 */
#include "core/state.h"

/* Can the store tell that it has forgotten this claim? Only for exclusive locks on one server. */
static inline bool grace_applies(const struct slot *slot)
{
	const struct mutex_settings *settings = &slot->mutex->section->settings;
	const struct store *store = slot->key_set->store;

	return settings->listen_for_loss && settings->fence && !slot->claim.shared &&
	       slot->key_set->n_keys == 1 && !store->in_process && !store_is_quorum(store);
}

/* Has the open attempt got the key, so that only a grace period has kept it from a grant? */
static inline bool grace_has_begun(const struct mutex *mutex)
{
	return mutex->pending->wait.attempt && mutex->pending->wait.grace_until_us;
}

/* Must the slot's value stay in the store, to keep other hosts out until the period is over? */
static inline bool grace_needs_claim(const struct slot *slot)
{
	const struct wait_state *wait = &slot->mutex->pending->wait;

	return wait->attempt == slot && mutex_now_us(slot->mutex) < wait->grace_until_us;
}

/* Notes the answer to the slot's ACQUIRE. Return: true if the ACQUIRE will be repeated later. */
bool grace_delays(struct slot *slot);
/* After grace_has_begun(): may the request get a lock when the period is over? */
bool grace_keeps(const struct lock_request *request);
/* After grace_has_begun(): refuses the other tries, or ends the period if no request is left. */
void grace_update(struct mutex *mutex);

#endif
