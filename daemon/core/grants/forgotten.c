/* SPDX-License-Identifier: MIT */
/* Keeps others out while the holder of a forgotten lock is still at work. */
#include "config.h"

#include "core/grants/forgotten.h"

#include "core/grants/nest.h"
#include "core/slot/grace.h"
#include "core/slot/listen.h"
#include "core/slot/lock.h"
#include "core/slot/slot.h"
#include "core/slot/task.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"

/*
 * The key may have a turn, a value whose offer is on its way, or a released value from a snapshot.
 * So a taken key is tried again, for as long as the next holder's grace period can last.
 */
constexpr int64_t RETRY_US = 100 * MS_US;
constexpr int64_t RETRY_FOR_US = 3 * SECOND_US;

/* Will the daemon see the end of the work under this lock? */
static bool has_lasting_holder(const struct lock *lock)
{
	/* A library that holds a lock for another process is told, and may never release it. */
	const bool may_be_dropped = lock->acquirer && view_lock_is_for_other_process(lock);

	return lock->outlasts_loss && !lock->ended && !lock->unreported && !may_be_dropped;
}

/* Can a restart or failover explain why the key is gone? */
static bool may_be_forgotten(const struct slot *slot, const struct store_op *op)
{
	const int64_t changed_us = max_i64(slot->key_set->store->changed_us, op->started_us);

	return changed_us > slot->claim.confirmed_us && !listen_heard_removal(slot);
}

static bool may_restore(const struct slot *slot, const struct store_op *op)
{
	const struct lock *lock;

	if (!grace_has_key_counter(slot) || !slot->claim.fence || slot->claim.is_guess)
		return false;
	TAILQ_FOREACH (lock, &slot->locks, slot_entry)
		if (has_lasting_holder(lock))
			return may_be_forgotten(slot, op);
	return false;
}

/* Plans the next attempt to restore the key. Return: false if there is none. */
static bool retry(struct slot *slot, const struct store_op *op)
{
	const int64_t now_us = mutex_now_us(slot->mutex);
	const int64_t since_us = max_i64(slot->claim.missing_us, slot->key_set->store->changed_us);

	if (!op->extend.restores)
		return true; /* this command is older than the first attempt */
	if (op->status == STORE_GONE || now_us >= since_us + RETRY_FOR_US)
		return false;
	slot->renewal_retry_us = now_us + RETRY_US;
	return true;
}

static void report_loss(struct lock *lock)
{
	lock_notify_lost(lock, LOST_REPLACED);
	nest_lose_children(lock, LOST_REPLACED);
	if (!has_lasting_holder(lock)) {
		lock_free(lock); /* other readers keep the claim */
		return;
	}
	lock->is_forgotten = true;
	/* Like any lost lock, it leaves neither a cooldown nor a mark. */
	lock->once_ms = lock->hold_until_us = lock->slot->claim.hold_until_us = 0;
	lock_journal(lock);
	lock_rearm_timer(lock);
}

bool forgotten_keep(struct slot *slot, const struct store_op *op)
{
	if (!may_restore(slot, op))
		return false;
	if (slot->claim.missing_us)
		return retry(slot, op);
	slot->claim.missing_us = slot->renewal_retry_us = mutex_now_us(slot->mutex);
	/* The server may have lost fences, too: check the counter next time. */
	slot->mutex->fence_origin = 0;
	listen_note_loss(slot);
	slot_refuse_extensions(slot, OUTCOME_UNLOCK_FAIL);
	for (struct lock *lock = TAILQ_FIRST(&slot->locks), *next; lock; lock = next) {
		next = TAILQ_NEXT(lock, slot_entry);
		report_loss(lock);
	}
	return true;
}

void forgotten_note_success(struct slot *slot, const struct store_op *op)
{
	struct lock *lock;

	slot->claim.missing_us = 0;
	if (!op->extend.restores)
		return;
	slot->claim.is_armed = !op->shared;
	if (!op->shared)
		return;
	/* A writer may have come and gone, so readers that join need a new fence. */
	slot_note_fence(slot, op->fence.value);
	/* The next daemon takes the claim's fence from any of its locks. */
	TAILQ_FOREACH (lock, &slot->locks, slot_entry) {
		lock->fence = op->fence.value * FENCE_STEP;
		lock_journal(lock);
	}
}

void forgotten_note_failure(struct slot *slot)
{
	/* No grace period can begin while the store fails, so that time does not count. */
	if (slot->claim.missing_us)
		slot->claim.missing_us = mutex_now_us(slot->mutex);
}

void forgotten_fill_renewal(struct slot *slot, struct task *task)
{
	/* An attempt whose answer was lost may have restored the key that was then removed. */
	if (listen_heard_removal(slot))
		return;
	task->op.extend.restores = true;
	task->op.fence.floor = slot->claim.fence;
	task->announce = slot->announce ? xasprintf("lost=yes %s", slot->announce) : NULL;
	task->op.announce = task->announce;
	/* Unlike other renewals, this one can store the value again if it arrives late. */
	slot->claim.unsettled = true;
	slot->claim.unsettled_since_us = mutex_now_us(slot->mutex);
}
