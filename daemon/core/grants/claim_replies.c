/* SPDX-License-Identifier: MIT */
/* Replies to the commands that pass a claim on, or end it. */
#include "config.h"

#include "core/grants/claim_replies.h"

#include <string.h>

#include "core/grants/lock_end.h"
#include "core/slot/cleanup.h"
#include "core/slot/host_queue.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "proto/basics.h"

/* ------------------------------------------------------------------ replies to REPLACE */

/*
 * Forgets the value that a REPLACE left unused: the old one, or after a failure the new one. Starts
 * a cleanup if the store may still have it. @gone_us: the time by which the value expires
 */
static void forget_value(struct slot *slot, struct claim *claim, int64_t gone_us)
{
	struct mutex *mutex = slot->mutex;

	if (slot->main.op->leftover)
		cleanup_leftovers(mutex, claim, gone_us, false);
	else if (claim->unsettled)
		/* Clean up the value, since a late command may store it again. */
		cleanup_start(mutex, claim, mutex_now_us(mutex) + SECOND_US, CLOCK_NEVER);
	else
		mutex_journal_drop(mutex, &claim->journal_cell);
}

/* Gives the claim its new value, which the REPLACE has stored. */
static void take_next_value(struct slot *slot, bool may_follow)
{
	struct claim *claim = &slot->claim;

	forget_value(slot, claim, slot_gone_us(slot));
	mutex_note_removed(slot->mutex, claim);
	/* Refuse the waiting EXTENDs: the lock that they were for has ended. */
	slot_refuse_extensions(slot, OUTCOME_UNLOCK_FAIL);
	strcpy(claim->value, slot->next);
	claim->journal_cell = slot->next_journal_cell;
	claim->internal = slot->next_internal;
	claim->prolonged = false;
	claim->longer_gone_us = 0;
	claim->unsettled = may_follow;
	slot->next_journal_cell = 0;
	slot->next[0] = '\0';
}

/* Forgets the new value of a REPLACE that has failed. */
static void drop_next_value(struct slot *slot, bool may_follow)
{
	const int64_t gone_us =
		mutex_now_us(slot->mutex) + 2 * slot->main.op->ttl_ms * MS_US + SECOND_US;
	struct claim next = {.journal_cell = slot->next_journal_cell, .unsettled = may_follow};

	strcpy(next.value, slot->next);
	forget_value(slot, &next, gone_us);
	slot->next_journal_cell = 0;
	slot->next[0] = '\0';
}

static void replace_ok(struct slot *slot, bool may_follow)
{
	struct mutex *mutex = slot->mutex;
	const struct store_op *op = slot->main.op;
	struct claim *claim = &slot->claim;
	const int64_t now_us = mutex_now_us(mutex);

	/*
	 * A late EXTEND of the old value cannot change the expiry of the new one. Only a late copy
	 * of this REPLACE can.
	 */
	if (claim->late_ttl_ms)
		claim->late_ttl_ms = slot->main.repeated ? op->ttl_ms : 0;
	slot_note_answer(slot);
	take_next_value(slot, may_follow);
	slot->main.repeated = false;
	claim->lease = lease_answered(slot->main.sent_us, now_us, op->ttl_ms * MS_US);
	claim->confirmed_us = slot->main.sent_us;
	claim->hold_until_us = 0;
	slot_note_fence(slot, op->fence.value);
	host_queue_note_contenders(mutex, op);
	slot_answer_release(slot, OUTCOME_OK);
}

void claim_replies_replace_done(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct store_op *op = slot->main.op;
	/* A late ACQUIRE may store the old value again, and a late REPLACE the new one. */
	const bool may_follow = slot->claim.unsettled && slot->main.repeated;

	switch (op->status) {
	case STORE_OK:
		replace_ok(slot, may_follow);
		return;
	case STORE_HELD:
	case STORE_GONE:
		/* The claim was lost before the next client could get it. */
		slot_note_answer(slot);
		slot_answer_release(slot, OUTCOME_UNLOCK_FAIL);
		mutex_note_removed(mutex, &slot->claim);
		drop_next_value(slot, may_follow);
		slot_claim_is_gone(slot, op);
		slot_end(slot);
		return;
	case STORE_REFUSED:
	case STORE_UNKNOWN:
		queue_note_failure(mutex, op);
		slot_answer_release(slot, OUTCOME_UNAVAILABLE);
		queue_store_failed(mutex);
		if (op->status == STORE_UNKNOWN) {
			slot->main.repeated = slot->claim.prolonged = true;
			claim_note_late_command(&slot->claim, op->ttl_ms, mutex_now_us(mutex));
		}
		if (!slot->main.repeated) {
			/* The store keeps the old value: release it, even if clients wait. */
			drop_next_value(slot, false);
			slot->unwanted = true;
			return;
		}
		slot_retry_later(slot);
		return;
	}
}

/* ------------------------------------------------------------------ too few replicas */

void claim_replies_give_up_value(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct queue *queue = &mutex_pending(mutex)->queue;
	const struct store_op *op = slot->main.op;
	struct claim *claim = &slot->claim;
	const int64_t now_us = mutex_now_us(mutex);

	/* Other members of a quorum may have missed the command, or may still carry it out. */
	if (store_is_quorum(slot->key_set->store)) {
		claim->prolonged = true;
		claim_note_unsettled(claim, op->ttl_ms, now_us);
	}
	if (op->verb == STORE_REPLACE)
		take_next_value(slot, claim->unsettled);
	else
		queue->answered_round = queue->round;
	claim->lease = lease_make(now_us, op->ttl_ms * MS_US);
	claim->prolonged = slot->main.repeated;
	slot->unwanted = true;
	mutex_pending(mutex)->wait.given_up_us = now_us;

	/* This host has had its turn. Otherwise its old waiters would keep all later hosts out. */
	queue->served_queued_us = now_us;
	queue_note_failure(mutex, op);
	slot_answer_release(slot, OUTCOME_UNAVAILABLE);
	queue_store_failed(mutex);
}

/* ------------------------------------------------------------------ replies to RELEASE */

/* Delays the next attempt at a quorum, so that the other waiting daemons can try first. */
static void yield_to_older(struct mutex *mutex, const struct store_op *op)
{
	const int64_t delay_us = stagger_delay_us(&(struct stagger){.n_others = op->contenders});

	if (delay_us)
		mutex->fairness.yield_until_us =
			max_i64(mutex->fairness.yield_until_us, mutex_now_us(mutex) + delay_us);
}

/* Frees the slot after the store has removed the claim. */
static void released(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	const struct store_op *op = slot->main.op;
	const enum fair_choice choice = slot->choice;
	const bool is_cooling = op->verb == STORE_COOLDOWN && op->status == STORE_OK;
	const bool is_marked = is_cooling && slot->claim.is_done;
	const int64_t now_us = mutex_now_us(mutex);

	if (is_cooling) {
		mutex_pending(mutex)->wait.cooldown_until_us = slot->claim.hold_until_us;
		mutex_pending(mutex)->wait.cooldown_ended_us = now_us;
		cleanup_record_cooldown(mutex, &slot->claim, op->next);
	}
	slot->next[0] = '\0';
	mutex_note_removed(mutex, &slot->claim);
	slot_claim_is_gone(slot, op);
	if (op->queued.served_ms)
		fairness_note_others(&mutex->fairness);
	else
		fairness_note_freed(&mutex->fairness, choice, now_us);
	if (store_is_quorum(slot->key_set->store))
		yield_to_older(mutex, op);
	/* No host can take a marked mutex, so yielding would only delay the answer "done". */
	if (is_marked)
		mutex->fairness.yield_until_us = 0;
	slot_end(slot);
}

void claim_replies_release_done(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct store_op *op = slot->main.op;
	const int64_t now_us = mutex_now_us(mutex);

	switch (op->status) {
	case STORE_OK:
	case STORE_HELD:
	case STORE_GONE:
		slot_note_answer(slot);
		if (op->verb == STORE_RELEASE && op->status == STORE_OK && !op->queued.served_ms)
			host_queue_note_contenders(mutex, op);
		/* An earlier RELEASE without an answer may have removed the value: answer OK. */
		slot_answer_release(slot, op->status == STORE_OK || slot->main.repeated
						  ? OUTCOME_OK
						  : OUTCOME_UNLOCK_FAIL);
		released(slot);
		return;
	case STORE_REFUSED:
	case STORE_UNKNOWN:
		queue_note_failure(mutex, op);
		slot->main.repeated |= op->status == STORE_UNKNOWN;
		slot_answer_release(slot, OUTCOME_UNAVAILABLE);
		queue_store_failed(mutex);
		if (now_us >= claim_expiry_us(&slot->claim) && slot_expires_with_lease(slot)) {
			/* Stop retrying: the value has expired by now. */
			slot->next[0] = '\0';
			slot_drop_claim(slot, true);
			slot_end(slot);
			return;
		}
		slot_retry_later(slot);
		return;
	}
}
