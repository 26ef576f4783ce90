/* SPDX-License-Identifier: MIT */
/* EXTEND. */
#include "config.h"

#include "core/verbs/extend.h"

#include "core/grants/nest.h"
#include "core/grants/renew.h"
#include "core/slot/lock.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "proto/basics.h"

static int64_t requested_ttl_ms(const struct lock *lock, const struct lock_request *request)
{
	const int64_t ttl_ms = lock->lease.ttl_us / MS_US;

	if (lock->renew && lease_is_lasting(&lock->lease) && lock->slot->key_set->store->in_process)
		return LEASE_LASTING_MS;
	if (!request->options.ttl_ms)
		return ttl_ms;
	if (!lock_has_children(lock))
		return request->options.ttl_ms;
	/* Children were promised the present lease, so it can't become shorter. */
	return max_i64(request->options.ttl_ms,
		       lease_remaining_ttl_ms(&lock->lease, mutex_now_us(lock->mutex)));
}

/* Shortens the lease at once, since the store may carry out the shorter EXTEND at any moment. */
static void shorten(struct lock *lock, int64_t ttl_ms)
{
	struct claim *claim = &lock->slot->claim;
	const struct lease lease = lease_make(mutex_now_us(lock->mutex), ttl_ms * MS_US);

	if (claim->internal || lease.end_us >= claim->lease.end_us)
		return;
	claim_shorten(claim, &lease);
	lock->lease = lease;
	lock->expiring_sent = false;
	lock_journal(lock);
	lock_rearm_timer(lock);
}

/*
 * True if the lock can get this lease without a command: its internal claim lasts long enough, or
 * its value stays in the store for a longer hold, which a command would cut short.
 */
static bool is_covered(const struct lock *lock, const struct lease *lease)
{
	const struct claim *claim = &lock->slot->claim;

	if (claim->lease.end_us < lease->end_us)
		return false;
	if (claim->internal)
		return true;
	return lease->ttl_us == lock->lease.ttl_us &&
	       claim->hold_until_us > lease->from_us + lease->ttl_us;
}

static void extend_start(struct lock *lock, struct lock_request *request, int64_t ttl_ms)
{
	struct slot *slot = lock->slot;
	struct claim *claim = &slot->claim;
	const int64_t now_us = mutex_now_us(slot->mutex);
	const struct lease lease = lease_make(now_us, ttl_ms * MS_US);

	/* This prolongs all renewed locks of the holder, and a fixed lease does not need it. */
	if (lock->renew)
		holder_restart_unseen(lock->owner, now_us);
	if (lock->parent || is_covered(lock, &lease)) {
		lock_set_lease(lock, &lease);
		lock->expiring_sent = false;
		lock_rearm_timer(lock);
		request->ttl_left_ms = view_lock_left_us(lock) / MS_US;
		request_answer(request, OUTCOME_OK);
		return;
	}
	shorten(lock, ttl_ms);
	if (slot->extension) {
		/* One more command is sent for all EXTENDs that arrive while one is open. */
		TAILQ_INSERT_TAIL(&slot->extend_next, request, entry);
		return;
	}
	if (claim->shared)
		ttl_ms = max_i64(SHARED_TTL_MS(ttl_ms),
				 lease_remaining_ttl_ms(&claim->lease, now_us));
	slot->extension = task_new_for_slot(slot, TASK_EXTEND, STORE_EXTEND, ttl_ms);
	TAILQ_INSERT_TAIL(&slot->extension->requests, request, entry);
	task_submit(slot->extension);
	slot_journal_late_ttl(slot);
}

void extend_lock(struct mutex *mutex, struct lock_request *request)
{
	struct lock *lock = view_find_any_lock(mutex, request->token);

	if (!lock || lock_is_reported_lost(lock) || lock->ended || view_lock_left_us(lock) == 0)
		request_answer(request, OUTCOME_UNLOCK_FAIL);
	else
		extend_start(lock, request, requested_ttl_ms(lock, request));
}

/* The lock that an EXTEND names; NULL: it has ended, even if the slot has a new lock by now. */
static struct lock *lock_in(const struct slot *slot, const struct lock_request *request)
{
	struct lock *lock = view_find_any_lock(slot->mutex, request->token);

	return lock && lock->slot == slot && !lock->ended && !lock->is_forgotten ? lock : NULL;
}

/*
 * Handles the requests that arrived while an EXTEND was open. They share one command with the ttl
 * of the latest request. Under an internal claim, each lock has its own ttl.
 */
static void extend_next(struct slot *slot)
{
	struct request_list requests = TAILQ_HEAD_INITIALIZER(requests);
	struct lock_request *request;
	int64_t ttl_ms = 0;

	if (TAILQ_EMPTY(&slot->extend_next))
		return;
	TAILQ_CONCAT(&requests, &slot->extend_next, entry);
	if (!slot->claim.internal && slot->n_locks > 0)
		ttl_ms = requested_ttl_ms(TAILQ_FIRST(&slot->locks),
					  TAILQ_LAST(&requests, request_list));
	while ((request = TAILQ_FIRST(&requests))) {
		struct lock *lock = lock_in(slot, request);

		TAILQ_REMOVE(&requests, request, entry);
		if (!lock)
			request_answer(request, OUTCOME_UNLOCK_FAIL);
		else if (slot->claim.internal || !slot->extension)
			extend_start(lock, request,
				     ttl_ms ? ttl_ms : requested_ttl_ms(lock, request));
		else
			TAILQ_INSERT_TAIL(&slot->extension->requests, request, entry);
	}
}

static void answer_extensions(struct task *task, struct slot *slot)
{
	const struct store_op *op = &task->op;
	struct lock_request *request;

	while ((request = TAILQ_FIRST(&task->requests))) {
		struct lock *lock = lock_in(slot, request);

		TAILQ_REMOVE(&task->requests, request, entry);
		if (!lock || (op_is_answered(op) && op->status != STORE_OK)) {
			request_answer(request, OUTCOME_UNLOCK_FAIL);
		} else if (op->status == STORE_OK) {
			if (slot->claim.internal) {
				const struct lease lease =
					lease_make(task->command.sent_us,
						   requested_ttl_ms(lock, request) * MS_US);

				if (lease.end_us > lock->lease.end_us)
					lock_set_lease(lock, &lease);
			}
			request->ttl_left_ms = view_lock_left_us(lock) / MS_US;
			request_answer(request, OUTCOME_OK);
		} else {
			request_answer_text(request, OUTCOME_UNAVAILABLE, "%s",
					    op->text ? op->text : task->key_set->store->name);
		}
	}
}

/* Applies the answer to an EXTEND to the claim, and answers the requests. */
static void note_extend_reply(struct slot *slot, struct task *task)
{
	const struct store_op *op = &task->op;
	const struct lock_request *next = TAILQ_LAST(&slot->extend_next, request_list);
	struct lock *lock = lock_in(slot, TAILQ_FIRST(&task->requests));

	if (slot->extension == task)
		slot->extension = NULL;
	renew_note_extension(slot, task, slot->claim.internal ? NULL : lock, op->ttl_ms * MS_US);
	if (lock && next)
		shorten(lock, requested_ttl_ms(lock, next));
	/* The store does not answer, so the EXTENDs that wait for the next command fail, too. */
	if (!op_is_answered(op))
		TAILQ_CONCAT(&task->requests, &slot->extend_next, entry);
	answer_extensions(task, slot);
	if (lock && op_is_answered(op) && op->status != STORE_OK)
		renew_lose_key(slot, op);
	else
		extend_next(slot);
}

void extend_done(struct task *task)
{
	struct slot *slot = task_find_slot(task);

	if (slot)
		note_extend_reply(slot, task);
	else
		task_answer(task, OUTCOME_UNLOCK_FAIL);
	task_free(task);
}
