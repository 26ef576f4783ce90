/* SPDX-License-Identifier: MIT */
/* BREAK. */
#include "config.h"

#include "core/verbs/break.h"

#include <string.h>

#include "core/grants/lock_end.h"
#include "core/grants/renew.h"
#include "core/slot/cleanup.h"
#include "core/slot/listen.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "core/verbs/acquire.h"

/*
 * BREAK may leave the deleted value on some servers of a quorum, for a time that is not known.
 * After this time, the value counts as expired.
 */
constexpr int64_t BROKEN_US = 3600 * SECOND_US;

void break_start(struct mutex *mutex, struct lock_request *request)
{
	struct task *task;
	struct store_op *op;

	if (request->slot_no > mutex->key_set->n_keys) {
		request_answer(request, OUTCOME_UNLOCK_FAIL);
		return;
	}
	if (request_exceeds_limit(mutex, request))
		return;
	task = task_new(mutex, TASK_BREAK, STORE_BREAK);
	op = &task->op;
	op->forced = request->is_forced;
	if (op->slots.n && request->slot_no)
		op->slots.selected &= UINT64_C(1) << (request->slot_no - 1);
	TAILQ_INSERT_TAIL(&task->requests, request, entry);
	task_submit(task);
}

/* Ends the locks of a slot after a BREAK, if the BREAK has removed them from the store. */
static void break_slot(struct slot *slot, enum store_status status)
{
	if (slot->state == MUTEX_HELD && status != STORE_OK) {
		/*
		 * The BREAK found no lock, but it may have removed this one from some servers of a
		 * quorum. A comparison tells whether the lock is still valid.
		 */
		renew_check_now(slot);
	} else if (slot->state == MUTEX_HELD) {
		listen_note_loss(slot);
		lock_end_by_loss(slot, LOST_BROKEN);
	} else if (slot->state == MUTEX_LINGERING) {
		slot->claim.hold_until_us = 0;
		slot_remove_claim(slot);
		slot_end(slot);
	}
}

/* If some servers of a quorum did not answer the BREAK, removes the deleted value there, too. */
static void cleanup_broken(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const char *broken = task->op.broken;
	struct claim claim = {0};

	if (!task->op.leftover || !broken || strlen(broken) != TOKEN_LEN ||
	    !task_is_at_current_keys(task) || view_find_slot(mutex, broken))
		return;
	/* BREAK does not report the values of a shared lock: the holders' daemons remove them. */
	if (store_kind(broken) == STORE_KIND_SHARED)
		return;
	strcpy(claim.value, broken);
	claim.journal_cell = mutex_journal_claim(mutex, broken, false);
	cleanup_leftovers(mutex, &claim, mutex_now_us(mutex) + BROKEN_US, false);
}

/* Does the BREAK cover the key of this slot, and is the slot held or lingering? */
static bool is_about_slot(const struct task *task, const struct slot *slot)
{
	const struct store_op *op = &task->op;
	const bool is_in_use = slot->state == MUTEX_HELD || slot->state == MUTEX_LINGERING;
	const bool is_any_slot = !op->slots.n || !slot->claim.slot_no;

	if (!is_in_use || op->only_period || !key_set_equal(task->key_set, slot->key_set))
		return false;
	return is_any_slot || (op->slots.selected & claim_slot_mask(&slot->claim));
}

/* Did the BREAK remove a lock whose client still waits for the answer to its ACQUIRE? */
static bool has_unreported_lock(const struct task *task)
{
	for (const struct lock *lock = NULL; (lock = view_next_any_lock(task->mutex, lock));)
		if (lock->unreported && is_about_slot(task, lock->slot))
			return true;
	return false;
}

void break_finish(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const enum store_status status = task->op.status;
	bool any = false;
	struct slot *slot;

	task_answer(task, status == STORE_OK ? OUTCOME_OK : OUTCOME_UNLOCK_FAIL);
	cleanup_check_cooldowns(mutex);
	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (!is_about_slot(task, slot))
			continue;
		any = true;
		break_slot(slot, status);
	}
	if (!any && task_is_at_current_keys(task)) {
		mutex_pending(mutex)->wait.cooldown_until_us = 0;
		acquire_note_free(mutex);
	}
	task_free(task);
}

void break_done(struct task *task)
{
	const struct store_op *op = &task->op;

	if (!op_is_answered(op)) {
		task_answer(task, OUTCOME_UNAVAILABLE);
		task_free(task);
		return;
	}
	task_report_data(task);
	cleanup_broken(task);
	if (has_unreported_lock(task))
		/* Deliver the answer to the ACQUIRE first, and report the loss after it. */
		task_set_timer(task, 0);
	else
		break_finish(task);
}
