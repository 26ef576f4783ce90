/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/verbs/goodbye.h"

#include <string.h>

#include "core/grants/nest.h"
#include "core/grants/renew.h"
#include "core/slot/lock.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "proto/basics.h"

/* ------------------------------------------------------------------ locks */

void goodbye_give_up_lock(struct lock *lock)
{
	mutex_report(lock->mutex, (struct mutex_event){EVENT_OWNER_GONE, .lock = lock});
}

static bool may_cut(const struct lock *lock, int64_t ttl_ms)
{
	const int64_t left_us = view_lock_left_us(lock);

	if (lock->shutdown_sent || left_us == 0)
		return false;
	return (lock->renew ? lock->lease.ttl_us : left_us) > ttl_ms * MS_US;
}

static void cut_lease(struct lock *lock, int64_t ttl_ms)
{
	struct lease lease = lease_make(mutex_now_us(lock->mutex), ttl_ms * MS_US);

	if (!may_cut(lock, ttl_ms))
		return;
	lease.end_us = min_i64(lease.end_us, lock->lease.end_us);
	lock->slot->n_renewed += !lock->renew;
	lock->renew = true;
	/* A holder that is exiting needs no time to stop. */
	if (lock->slot->n_locks == 1)
		lock->slot->claim.has_margin = lock->slot->claim.is_margin_due = false;
	holder_restart_unseen(lock->owner, lease.from_us);
	lock_set_lease(lock, &lease);
	renew_trim_claim(lock->slot);
	mutex_report(lock->mutex, (struct mutex_event){.kind = EVENT_CHANGED});
}

void goodbye_cut_lease(struct lock *lock)
{
	if (!lock->parent && !lock_has_children(lock))
		cut_lease(lock, GOODBYE_TTL_MS);
}

void goodbye_expect_shutdown(struct mutex *mutex)
{
	for (struct lock *lock = NULL; (lock = view_next_any_lock(mutex, lock));) {
		const struct claim *claim = &lock->slot->claim;
		const int64_t ttl_ms = max_i64(SHUTDOWN_TTL_MS, nest_detached_ttl_ms(lock));

		if (nest_is_detached(lock))
			continue;
		cut_lease(lock, ttl_ms);
		/* An internal claim may still have the long lease of an earlier lock. */
		if (claim->internal && !claim->shared && claim->lease.ttl_us > ttl_ms * MS_US)
			renew_trim_claim(lock->slot);
	}
}

void goodbye_cut_request(const struct mutex *mutex, struct lock_request *request)
{
	const int64_t ttl_ms = max_i64(GOODBYE_TTL_MS, request_hold_ms(mutex, request));

	if (request_ttl_ms(mutex, request) <= ttl_ms)
		return;
	request->options.ttl_ms = ttl_ms;
	request->options.renew = request->is_exiting = true;
}

/* ------------------------------------------------------------------ values in the store */

static int64_t stays_until_us(const struct slot *slot)
{
	const struct claim *claim = &slot->claim;
	const int64_t margin_us = claim_margin_ms(claim, claim->ttl_ms) * MS_US;
	const int64_t if_written_us = mutex_now_us(slot->mutex) + claim->ttl_ms * MS_US + margin_us;
	const int64_t known_us = max_i64(claim->lease.by_us + claim->lease.ttl_us + margin_us,
					 claim->longer_gone_us);

	if (slot->state == MUTEX_ACQUIRING)
		return if_written_us;
	if (slot->state == MUTEX_HANDING_ON || claim->unsettled || slot_may_outlast_lease(slot))
		return max_i64(known_us, if_written_us);
	return known_us;
}

int64_t goodbye_stays_until_us(const struct lock *lock)
{
	return stays_until_us(lock->slot);
}

static bool has_unconfirmed_claim(const struct slot *slot)
{
	return slot->n_locks == 0 && claim_stands(&slot->claim);
}

/* An answer does not confirm a cleanup while a lost command may still store the value again. */
static bool is_open_cleanup(const struct task *task)
{
	const bool is_settled = (op_is_answered(&task->op) && task->op.settled) ||
				mutex_now_us(task->mutex) >= task->unsettled_until_us;

	return task->kind == TASK_CLEANUP && !(task->answered && is_settled);
}

void goodbye_list_unconfirmed(const struct mutex *mutex, unconfirmed_fn *fn, void *arg)
{
	const struct slot *slot;
	const struct task *task;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (!has_unconfirmed_claim(slot))
			continue;
		fn(arg, mutex, slot->claim.value, stays_until_us(slot));
		if (*slot->next && slot->state != MUTEX_RELEASING)
			fn(arg, mutex, slot->next, stays_until_us(slot));
	}
	TAILQ_FOREACH (task, &mutex->pending->tasks, entry) {
		if (is_open_cleanup(task))
			fn(arg, mutex, task->op.value,
			   min_i64(task->until_us, mutex_now_us(mutex) + task->op.ttl_ms * MS_US));
	}
}

bool goodbye_has_unconfirmed(const struct mutex *mutex)
{
	const struct slot *slot;
	const struct task *task;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (has_unconfirmed_claim(slot))
			return true;
	}
	TAILQ_FOREACH (task, &mutex->pending->tasks, entry) {
		if (is_open_cleanup(task))
			return true;
	}
	return false;
}

bool goodbye_is_unconfirmed(const struct mutex *mutex, const char *value)
{
	const struct slot *slot = view_find_slot(mutex, value);
	const struct task *task;

	if (slot)
		return slot->n_locks == 0 || slot->claim.prolonged;
	TAILQ_FOREACH (task, &mutex->pending->tasks, entry) {
		if (is_open_cleanup(task) && strcmp(task->op.value, value) == 0)
			return true;
	}
	return false;
}
