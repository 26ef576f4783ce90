/* SPDX-License-Identifier: MIT */
/* Gives the holder of a renewed lock time to stop after its lease. */
#include "config.h"

#include "core/slot/margin.h"

#include "proto/basics.h"

static bool needs_margin(bool is_renewed, bool is_job)
{
	return is_renewed && !is_job;
}

/* In the daemon's own memory, no outage can end a renewed lease. */
static bool has_margins(const struct store *store)
{
	return !store->in_process;
}

bool margin_is_needed_by_request(const struct lock_request *request, const struct store *store)
{
	const bool has_owner = !request->owner || request->owner->kind != HOLDER_NOBODY;

	return has_margins(store) && !request->is_exiting &&
	       needs_margin(request->options.renew && has_owner, request->options.job);
}

bool margin_is_needed(const struct lock *lock, const struct store *store)
{
	return has_margins(store) && needs_margin(lock->renew, lock->job);
}

void margin_note_grant(struct slot *slot, const struct lock_request *request)
{
	struct claim *claim = &slot->claim;
	const bool is_needed = margin_is_needed_by_request(request, slot->key_set->store);

	if (is_needed && !claim->has_margin) {
		claim->has_margin = claim->is_margin_due = true;
	} else if (!is_needed && claim->has_margin && !claim->internal) {
		claim->has_margin = false;
		claim->prolonged = true;
	}
}

int64_t margin_length_us(const struct lock *lock)
{
	const struct slot *slot = lock->slot;

	if (lock->parent || !slot->claim.has_margin ||
	    !margin_is_needed(lock, slot->key_set->store))
		return 0;
	return lease_notice_us(&lock->lease);
}

void margin_keep_until(struct lock *lock, int64_t until_us)
{
	struct slot *slot = lock->slot;

	slot->blocked_us = max_i64(slot->blocked_us, until_us);
	if (margin_length_us(lock))
		lock->hold_until_us = max_i64(lock->hold_until_us, until_us);
}

void margin_start(struct lock *lock)
{
	struct claim *claim = &lock->slot->claim;
	const int64_t margin_us = margin_length_us(lock);
	const int64_t until_us = mutex_now_us(lock->mutex) + margin_us;

	if (!margin_us)
		return;
	/* An internal claim can wait without a holder. Any other becomes a cooldown. */
	if (claim->internal) {
		margin_keep_until(lock, until_us);
	} else {
		claim->hold_until_us = max_i64(claim->hold_until_us, until_us);
		lock->hold_until_us = claim->hold_until_us;
	}
}

int64_t margin_end_after_crash_us(const struct lock *lock, const struct lease *claim_lease,
				  int64_t now_us)
{
	const int64_t end_us = min_i64(lock->lease.end_us, claim_lease->end_us);
	const int64_t margin_us = lease_notice_us(&lock->lease);
	/* A library counts from its request, so it may have given up shortly before end_us. */
	const bool may_have_given_up = now_us >= end_us - margin_us;

	if (!needs_margin(lock->renew, lock->job) || !may_have_given_up)
		return 0;
	return end_us + margin_us;
}
