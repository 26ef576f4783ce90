/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/slot/lock.h"

#include <assert.h>
#include <stdlib.h>

#include "core/slot/drain_locks.h"
#include "core/slot/placeholder.h"
#include "core/slot/queue.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"
#include "util/histogram.h"

int64_t lock_spent_us(const struct lock *lock)
{
	if (!lock->ended || !lock->nest || lock_has_children(lock))
		return CLOCK_NEVER;
	return lock->nest->keep_until_us;
}

int64_t lock_renewal_due_us(const struct lock *lock)
{
	const bool has_own_lease = lock->parent ? !lock->ended : lock->slot->claim.internal;

	if (!lock->renew || !has_own_lease)
		return CLOCK_NEVER;
	return lock->lease.from_us + lock->lease.ttl_us / 3;
}

int64_t lock_notice_due_us(const struct lock *lock)
{
	int64_t notice_us = lease_notice_us(&lock->lease);

	if (lock->expiring_sent || lock_is_reported_lost(lock) || lock->ended || lock->unreported)
		return CLOCK_NEVER;
	/* A longer notice than the parent's would come before each of the parent's renewals. */
	for (const struct lock *parent = lock->parent; parent; parent = parent->parent)
		notice_us = min_i64(notice_us, lease_notice_us(&parent->lease));
	return view_lock_end_us(lock) - notice_us;
}

bool lock_is_to_stop(const struct lock *lock)
{
	const struct holder *owner = lock->owner;

	if (!lock->mutex->table->stopping || lock_is_reported_lost(lock) || lock->unreported)
		return false;
	if (owner->kind != HOLDER_CONNECTION || owner->is_absent)
		return false;
	if (lock->mutex->table->has_no_successor)
		return true;
	/* A job is told although it could resume, since `redmutex run` then stops it. */
	return lock->job || (!lock->proof && !owner->resumes_by_token);
}

/* Makes the children follow the end of their parent, which has moved from nest->end_us. */
static void rearm_children(struct lock *parent)
{
	const int64_t old_end_us = parent->nest->end_us;
	struct lock *child;

	parent->nest->end_us = view_lock_end_us(parent);
	TAILQ_FOREACH (child, &parent->nest->children, slot_entry) {
		if (view_lock_end_us(child) > min_i64(child->lease.end_us, old_end_us))
			child->expiring_sent = false;
		lock_rearm_timer(child);
	}
}

void lock_rearm_timer(struct lock *lock)
{
	int64_t due_us = min_i64(lock_notice_due_us(lock), lock_renewal_due_us(lock));

	if (lock->nest && lock->nest->end_us != view_lock_end_us(lock))
		rearm_children(lock);
	due_us = min_i64(due_us, lock_spent_us(lock));
	if (lock_is_to_stop(lock))
		due_us = 0;
	timer_set(&lock->mutex->table->timers, &lock->timer,
		  min_i64(due_us, view_lock_end_us(lock)));
}

static void tell_loss(struct lock *lock, enum lost_reason reason)
{
	lock->mutex->table->stats.lost[reason]++;
	if (lock->placeholder && reason == LOST_BROKEN)
		placeholder_broken(lock);
	if (lock->acquirer && !lock->unreported)
		lock->acquirer->class->lost(lock->acquirer, lock, reason);
}

void lock_stop(struct lock *lock)
{
	if (!lock->is_forgotten)
		tell_loss(lock, LOST_SHUTDOWN);
	lock->shutdown_sent = true;
	lock_rearm_timer(lock);
}

void lock_note_need(struct slot *slot, const struct lock *lock)
{
	slot->needed_until_us = max_i64(slot->needed_until_us, lock->lease.end_us);
	if (!slot->min_ttl_us || lock->lease.ttl_us < slot->min_ttl_us)
		slot->min_ttl_us = lock->lease.ttl_us;
}

void lock_take_proof(struct lock *lock, const struct lock_request *request)
{
	lock->reclaim = request->options.reclaim;
	if (request->acquirer && (request->acquirer == request->owner || lock->reclaim))
		lock->proof = request->acquirer->proof;
}

static bool is_reservation(const struct lock *lock)
{
	return lock->placeholder || (lock->unreported && lock->unreported->is_placeholder);
}

bool lock_journal(struct lock *lock)
{
	struct journal *journal = lock->mutex->table->env.journal;
	uint32_t *cell = lock->shared || lock->parent ? &lock->journal_cell
						      : &lock->slot->claim.journal_cell;

	/* Kept places end with the daemon, so the next one must not adopt their reservations. */
	if (is_reservation(lock))
		return false;
	if (!*cell && lock->parent)
		*cell = mutex_journal_claim(lock->mutex, lock->token, false);
	if (!*cell && lock->parent)
		return false;
	if (!*cell)
		*cell = mutex_journal_claim(lock->mutex, lock->slot->claim.value, lock->shared);
	return *cell && journal->class->grant(journal, *cell, lock);
}

void lock_set_lease(struct lock *lock, const struct lease *lease)
{
	const int64_t old_end_us = view_lock_end_us(lock);

	lock->lease = *lease;
	if (view_lock_end_us(lock) > old_end_us)
		lock->expiring_sent = false;
	if (!lock->parent)
		lock_note_need(lock->slot, lock);
	lock_journal(lock);
	lock_rearm_timer(lock);
}

void lock_report_end(const struct lock *lock, const enum lost_reason *lost,
		     struct lock_request *release)
{
	static const enum lost_reason shutdown = LOST_SHUTDOWN;
	const struct table_env *env = &lock->mutex->table->env;

	if (!env->lock_ended || lock->ended || lock->unreported || lock->placeholder)
		return;
	if (lock->is_forgotten)
		return; /* its loss was its end */
	if (!lock->shutdown_sent)
		env->lock_ended(env->arg, lock, lost, release);
	else
		env->lock_ended(env->arg, lock, &shutdown, NULL);
}

void lock_notify_lost_at_release(struct lock *lock, enum lost_reason reason,
				 struct lock_request *release)
{
	if (reason != LOST_RELEASED) /* lock_end_now() follows */
		lock_report_end(lock, &reason, release);
	if (!lock_is_reported_lost(lock) && !lock->ended)
		tell_loss(lock, reason);
}

void lock_notify_lost(struct lock *lock, enum lost_reason reason)
{
	lock_notify_lost_at_release(lock, reason, NULL);
}

static void lock_due(struct timer *timer)
{
	struct lock *lock = container_of(timer, struct lock, timer);

	mutex_report(lock->mutex, (struct mutex_event){EVENT_LOCK_DUE, .lock = lock});
}

struct lock *lock_new(struct lock_request *request)
{
	/* A kept position, or a wait before a restart, is older than the request. */
	const int64_t asked_us = request->queued_us ? request->queued_us : request->arrived_us;
	struct lock *lock = xcalloc(1, sizeof(*lock));

	lock->renew = request->options.renew && request->owner->kind != HOLDER_NOBODY;
	lock->job = request->options.job;
	lock->outlasts_loss = request->options.outlasts_loss;
	lock->job_pid = request->job_pid;
	lock->request_id = request->options.id;
	lock->once_ms = request_once_ms(request);
	lock->period = request->options.period;
	lock->granted_us = mutex_now_us(request->mutex);
	lock->waited_ms = max_i64(lock->granted_us - asked_us, 0) / MS_US;
	lock->credentials = request->credentials;
	lock->note = request->note && *request->note ? xstrdup(request->note) : NULL;
	lock->unreported = request;
	lock_take_proof(lock, request);
	return lock;
}

void lock_add_to_slot(struct slot *slot, struct lock *lock, struct holder *owner,
		      struct holder *acquirer)
{
	struct mutex *mutex = slot->mutex;

	/* A claim from before the mutex had slots is at the first key, which is now slot 1. */
	if (!slot->claim.slot_no && mutex_has_slots(mutex))
		slot->claim.slot_no = 1;
	lock->mutex = mutex;
	lock->slot = slot;
	lock->slot_no = slot->claim.slot_no;
	timer_init(&lock->timer, lock_due);
	if (!lock->parent) {
		lock->shared = slot->claim.shared;
		TAILQ_INSERT_TAIL(&slot->locks, lock, slot_entry);
		slot->n_locks++;
		slot->n_renewed += lock->renew;
		mutex->n_locks++;
		lock_note_need(slot, lock);
	}
	mutex->n_jobs += lock->job;
	if (lock->shared || lock->parent) {
		lock->index = xcalloc(1, sizeof(*lock->index));
		lock->index->lock = lock;
		HASH_ADD_KEYPTR(hh, mutex->shared_locks, lock->token, TOKEN_LEN, lock->index);
	}
	holder_tie_lock(lock, owner, acquirer);
	if (mutex->table->drain.until_us)
		drain_locks_add(lock);
	table_charge_lock(mutex->table, &lock->credentials, owner);
}

void lock_leave_entry(struct slot *slot, uint32_t journal_cell)
{
	struct journal *journal = slot->mutex->table->env.journal;

	journal->class->revoke(journal, journal_cell);
	mutex_journal_drop(slot->mutex, &slot->claim.journal_cell);
	slot->claim.journal_cell = journal_cell;
}

/* Notes in the journal that the lock has ended, and until when others have to stay out. */
static void journal_end(struct lock *lock)
{
	struct slot *slot = lock->slot;
	struct journal *journal = slot->mutex->table->env.journal;
	const bool keeps_others_out = lock->hold_until_us > mutex_now_us(slot->mutex);

	/* This entry replaces any earlier sharer's entry, whose margin may end later. */
	if (lock->shared && keeps_others_out)
		lock->hold_until_us = max_i64(lock->hold_until_us, slot->blocked_us);
	if (keeps_others_out)
		lock_journal(lock);
	if (!lock->shared && slot->claim.journal_cell) {
		journal->class->revoke(journal, slot->claim.journal_cell);
	} else if (keeps_others_out && lock->journal_cell) {
		lock_leave_entry(slot, lock->journal_cell);
		lock->journal_cell = 0;
	}
}

static void remove_from_slot(struct lock *lock)
{
	struct slot *slot = lock->slot;

	TAILQ_REMOVE(&slot->locks, lock, slot_entry);
	slot->n_locks--;
	slot->n_renewed -= lock->renew;
	slot->mutex->n_locks--;
	slot->last_holder = lock->credentials;
	/* The store may lack the value. */
	slot->unwanted |= lock->is_forgotten && slot->n_locks == 0;
	if (!slot->mutex->table->abandoned)
		journal_end(lock);
	if (lock->unreported)
		slot->claim.hold_until_us = 0; /* no hold: the client never got the lock */
}

static void count_cooldown(const struct lock *lock)
{
	const struct slot *slot = lock->slot;
	struct mutex *mutex = slot->mutex;
	struct ledger *ledger = mutex->table->env.ledger;
	const int64_t until_us = slot->claim.hold_until_us;

	if (until_us <= mutex_now_us(mutex))
		return;
	mutex->forgets_cooldown = !ledger->class->add_cooldown(
		ledger, &lock->credentials, mutex->key_set->store->in_process, until_us);
}

void lock_free(struct lock *lock)
{
	struct slot *slot = lock->slot;
	struct mutex *mutex = slot->mutex;
	struct table *table = mutex->table;
	const int64_t held_us = mutex_now_us(mutex) - lock->granted_us;

	assert(!lock->nest);
	if (!lock->parent)
		remove_from_slot(lock);
	mutex->n_jobs -= lock->job;
	if (lock->shared || lock->parent) {
		HASH_DELETE(hh, mutex->shared_locks, lock->index);
		free(lock->index);
	}
	timer_stop(&table->timers, &lock->timer);
	mutex_journal_drop(mutex, &lock->journal_cell);
	if (lock->unreported)
		lock->unreported->lock = NULL;
	HISTOGRAM_COUNT(table->stats.hold_buckets, table->stats.hold_us_sum, held_us);
	drain_locks_note_end(lock);
	if (lock->placeholder)
		placeholder_reservation_ended(lock);
	if (!lock->parent)
		count_cooldown(lock);
	table_credit_lock(table, &lock->credentials, lock->owner);
	if (table->drain.until_us)
		drain_locks_remove(lock);
	holder_untie_lock(lock);
	free(lock->note);
	free(lock);
}
