/* SPDX-License-Identifier: MIT */
/* Ends locks that are released, have expired, or are lost. */
#include "config.h"

#include "core/grants/lock_end.h"

#include <string.h>

#include "core/grants/job.h"
#include "core/grants/nest.h"
#include "core/grants/next_action.h"
#include "core/grants/once.h"
#include "core/slot/cleanup.h"
#include "core/slot/lock.h"
#include "core/slot/margin.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "proto/basics.h"

void lock_end_now(struct lock *lock, struct lock_request *request)
{
	struct slot *slot = lock->slot;

	slot->mutex->table->stats.releases++;
	if (request && request->is_lost)
		lock_notify_lost_at_release(lock, lock_expiry_reason(lock), request);
	else
		lock_report_end(lock, NULL, request);
	if (request && request->no_cooldown && !lock->parent)
		slot->claim.hold_until_us = 0;
	if (request && request->is_lost)
		margin_start(lock);
	if (lock->once_ms)
		once_note_end(lock, request);
	if (lock_has_children(lock))
		nest_retire(lock, 0);
	else
		nest_end_lock(lock);
	if (slot->n_locks == 0)
		slot->release_request = request;
	else if (request)
		request_answer(request, OUTCOME_OK); /* others share it, or are nested in it */
}

/* Tells the lock's acquirer if another client has released the lock. */
static void notify_released(struct lock *lock, const struct lock_request *request)
{
	if (request->from && lock->acquirer && request->from != lock->acquirer && !request->is_lost)
		lock_notify_lost(lock, LOST_RELEASED);
}

bool slot_expires_with_lease(const struct slot *slot)
{
	const struct claim *claim = &slot->claim;
	/* A member of a quorum may have missed the command that shortened the lease. */
	const bool may_have_longer_lease = store_is_quorum(slot->key_set->store) &&
					   claim->longer_gone_us > claim_expiry_us(claim);

	return !claim->unsettled && !may_have_longer_lease && !slot_may_outlast_lease(slot);
}

/* Ends the claim after its last lock has expired. */
static void outlive_holder(struct slot *slot)
{
	struct claim *claim = &slot->claim;
	struct mutex *mutex = slot->mutex;

	if (claim->internal && slot->blocked_us &&
	    lease_left_us(&claim->lease, slot->blocked_us) > 0) {
		/* Keep the claim until the holder's lease is over even on the slowest clock. */
		next_action_keep_while_blocked(slot);
		return;
	}
	if (!claim->internal)
		cleanup_note_revoked(mutex, claim->value, claim_expiry_us(claim));
	slot_drop_claim(slot, slot_expires_with_lease(slot));
	slot_end(slot);
}

/* Ends one lock whose time is over. */
static void lock_lose(struct lock *lock, enum lost_reason reason)
{
	struct slot *slot = lock->slot;
	struct claim *claim = &slot->claim;
	const int64_t free_us = lock->lease.from_us + lock->lease.ttl_us;
	const int64_t claim_free_us = claim->lease.from_us + claim->lease.ttl_us;
	const int64_t stopped_us = min_i64(free_us, claim_free_us) + margin_length_us(lock);

	nest_lose_children(lock, reason);
	if (lock->parent) {
		lock_notify_lost(lock, reason);
		nest_end_lock(lock);
		return;
	}
	if (!claim->internal && lease_left_us(&claim->lease, free_us) > 0) {
		/* The key would outlast this lock: have a cleanup remove it when the lock ends. */
		claim->lease = lock->lease;
		claim->prolonged = true;
	}
	lock_notify_lost(lock, reason);
	margin_keep_until(lock, stopped_us);
	lock_free(lock);
	if (slot->n_locks == 0)
		outlive_holder(slot);
}

void lock_end_by_loss(struct slot *slot, enum lost_reason reason)
{
	struct lock *lock;

	slot->claim.hold_until_us = 0;
	mutex_note_removed(slot->mutex, &slot->claim);
	while ((lock = TAILQ_FIRST(&slot->locks))) {
		lock_notify_lost(lock, reason);
		nest_lose_children(lock, reason);
		lock_free(lock);
	}
	/* Start a cleanup if some servers of a quorum may still have the value. */
	if (reason == LOST_BROKEN || store_is_quorum(slot->key_set->store))
		slot_remove_claim(slot);
	else
		slot_drop_claim(slot, true);
	/* A server that lost a lock may have lost fences, too: check the counter next time. */
	slot->mutex->fence_origin = 0;
	fairness_note_others(&slot->mutex->fairness);
	slot_end(slot);
}

void lock_end_run_due(struct lock *lock)
{
	const int64_t now_us = mutex_now_us(lock->mutex);

	/* A child that is over because of its parent is lost with the parent, for that reason. */
	while (lock->parent && now_us >= view_lock_end_us(lock->parent))
		lock = lock->parent;
	if (now_us >= view_lock_end_us(lock)) {
		/* The lease of the lock is over, or the claim could not be extended in time. */
		lock_lose(lock, !lock->renew && now_us >= lock->lease.end_us ? LOST_EXPIRED
									     : LOST_UNAVAILABLE);
		return;
	}
	if (now_us >= lock_spent_us(lock)) {
		nest_end_lock(lock);
		return;
	}
	if (lock_is_to_stop(lock)) {
		lock_stop(lock);
		return;
	}
	if (now_us >= lock_renewal_due_us(lock)) {
		const struct lease lease = lease_make(now_us, nest_renewal_ttl_us(lock));

		lock_set_lease(lock, &lease);
	}
	if (now_us >= lock_notice_due_us(lock)) {
		lock->expiring_sent = true;
		if (lock->acquirer)
			lock->acquirer->class->expiring(lock->acquirer, lock,
							(view_lock_end_us(lock) - now_us) / MS_US);
	}
	lock_rearm_timer(lock);
}

void lock_end_by_release(struct mutex *mutex, struct lock_request *request)
{
	struct lock *lock = view_find_any_lock(mutex, request->token);

	if (lock && lock->ended) {
		/* Don't ask the store, where the token may still be the value of the key. */
		request_answer(request, OUTCOME_UNLOCK_FAIL);
	} else if (lock && lock->is_forgotten) {
		request_answer(request, OUTCOME_UNLOCK_FAIL);
		lock_end_now(lock, NULL);
	} else if (lock) {
		if (view_lock_left_us(lock) == 0 && !lock->shutdown_sent) {
			lock_end_run_due(lock);
			request_answer(request, OUTCOME_UNLOCK_FAIL);
		} else {
			notify_released(lock, request);
			lock_end_now(lock, request);
		}
	} else if (strlen(request->token) != TOKEN_LEN ||
		   settings_want_internal(&mutex->section->settings) ||
		   view_find_slot(mutex, request->token) ||
		   cleanup_knows_revoked(mutex, request->token)) {
		/*
		 * No command can release this lock. Its token is malformed, it is lost or being
		 * released, or only the daemon that granted it can release it (internal claim).
		 */
		request_answer(request, OUTCOME_UNLOCK_FAIL);
	} else if (!request_exceeds_limit(mutex, request)) {
		cleanup_release_foreign(mutex, request);
	}
}
