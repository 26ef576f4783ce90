/* SPDX-License-Identifier: MIT */
/* Renewals, and comparisons with the store. */
#include "config.h"

#include "core/grants/renew.h"

#include <stdio.h>

#include "core/grants/forgotten.h"
#include "core/grants/grant.h"
#include "core/grants/lock_end.h"
#include "core/grants/nest.h"
#include "core/slot/grace.h"
#include "core/slot/host_queue.h"
#include "core/slot/listen.h"
#include "core/slot/lock.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "proto/basics.h"

/* A held claim is compared with the store at least this often. */
constexpr int64_t CHECK_US = 10 * SECOND_US;
/* While clients join a shared lock, ask the store this often for writers on other hosts. */
constexpr int64_t WRITER_CHECK_US = SECOND_US;
/* After a message that a slot was released, held claims are compared with the store this soon. */
constexpr int64_t SOON_US = 100 * MS_US;
/* Refusing a client triggers a comparison of the claims whose last confirmation is this old. */
constexpr int64_t OLD_US = SECOND_US;
/* Renewals are due at multiples of this time, so that many are sent in one write. */
constexpr int64_t GRID_US = 50 * MS_US;
/*
 * Comparisons every CHECK_US are due at multiples of this longer time, so that an idle daemon wakes
 * up less often. The time is halved while over CHECKS_AT_ONCE comparisons would be due together.
 */
constexpr int64_t CHECK_GRID_US = 16 * GRID_US;
constexpr int CHECKS_AT_ONCE = 512;
/* The shortest pause before a renewal is tried again. */
constexpr int64_t RETRY_MIN_US = 10 * MS_US;

/* ------------------------------------------------------------------ when to renew */

/* Must the shared claim's lease be extended before the first waiter can join the lock? */
static bool is_to_be_prolonged(const struct slot *slot)
{
	const struct lock_request *first = order_first(&slot->mutex->pending->queue);

	return slot->claim.shared && !grant_awaits_writer(slot) && first && first->options.shared &&
	       grant_lacks_time(slot, first);
}

/*
 * Does a client of this daemon wait for exclusive mode, while the daemon shares the lock? Then no
 * ACQUIRE announces the client to other hosts, and renewals have to do it (store_op.writer_ms).
 */
static bool has_writer_waiting(const struct slot *slot)
{
	const struct lock_request *first = order_first(&slot->mutex->pending->queue);

	return slot->claim.shared && first && !first->options.shared && !request_is_try(first) &&
	       !slot->key_set->store->in_process;
}

/*
 * The deadline of a renewal: the end of the slot's lock. A shared claim has many locks, so its
 * deadline is the end of the claim's lease.
 */
static int64_t renewal_end_us(const struct slot *slot)
{
	return slot->claim.shared ? slot->claim.lease.end_us
				  : view_lock_end_us(TAILQ_FIRST(&slot->locks));
}

/* Does a holder or waiter need the claim for longer than its lease? */
static bool wants_extension(const struct slot *slot)
{
	const struct claim *claim = &slot->claim;
	const struct lock *lock;

	/* The next waiter may get a lock under this claim, so keep its lease long enough. */
	if (claim->internal && !claim->shared && slot->mutex->pending->queue.n > 0)
		return true;
	if (claim->shared)
		return slot->n_renewed > 0 || slot->needed_until_us > claim->lease.end_us;
	lock = TAILQ_FIRST(&slot->locks);
	return lock->renew || (claim->internal && lock->lease.end_us > claim->lease.end_us);
}

/* Rounds the time down to a multiple of GRID_US, unless the interval is short. */
static int64_t align_us(int64_t due_us, int64_t interval_us)
{
	return interval_us >= 20 * GRID_US ? due_us - due_us % GRID_US : due_us;
}

static int64_t renewal_due_us(const struct lease *lease)
{
	return align_us(lease->from_us + lease->ttl_us / 3, lease->ttl_us / 3);
}

/* True if other hosts take missing renewals of this claim as a sign that this host has died. */
static bool is_announced(const struct slot *slot)
{
	return slot->mutex->section->settings.announce && !slot->key_set->store->in_process;
}

/*
 * True if a renewed lock is limited by the host timeout, or announced. Renewals then replace the
 * comparisons, so that most of the lease is left when an outage begins.
 */
static bool is_renewed_often(const struct slot *slot)
{
	const int64_t timeout_us = slot->mutex->section->settings.host_timeout_ms * MS_US;
	const int64_t ttl_us =
		slot->claim.shared ? slot->min_ttl_us : TAILQ_FIRST(&slot->locks)->lease.ttl_us;

	return slot->n_renewed > 0 && (ttl_us <= timeout_us || is_announced(slot));
}

/* The ttl that an exclusive claim needs from now on. */
static int64_t exclusive_ttl_ms(const struct slot *slot)
{
	const struct claim *claim = &slot->claim;
	const int64_t hold_us = claim_hold_left_us(claim, mutex_now_us(slot->mutex));
	int64_t ttl_ms = nest_renewal_ttl_us(TAILQ_FIRST(&slot->locks)) / MS_US;

	/* A restored key gets only the rest of a fixed lease. */
	if (claim->missing_us && !slot->n_renewed)
		return lease_remaining_ttl_ms(&TAILQ_FIRST(&slot->locks)->lease,
					      mutex_now_us(slot->mutex));
	if (hold_us > 0)
		ttl_ms = max_i64(ttl_ms, lease_covering_ms(hold_us));
	/* A long lease lets an internal claim pass to any next client without a command. */
	if (claim->internal && !is_renewed_often(slot) && !slot->mutex->table->has_no_successor)
		ttl_ms = max_i64(ttl_ms, claim->lease.ttl_us / MS_US);
	return ttl_ms;
}

/* The ttl that a shared claim needs from now on, for its holders and for the first waiter. */
static int64_t shared_ttl_ms(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const struct lease *lease = &slot->claim.lease;
	const struct lock *lock;
	int64_t ttl_ms = 0;

	/* The waiter's lease begins at the answer, so add the last round trip. */
	if (is_to_be_prolonged(slot))
		ttl_ms = SHARED_TTL_MS(request_ttl_ms(mutex, order_first(&mutex->pending->queue))) +
			 (lease->by_us - lease->from_us) / MS_US;
	/* A former holder may still be stopping. */
	if (slot->blocked_us > mutex_now_us(mutex))
		ttl_ms = max_i64(ttl_ms, lease_covering_ms(slot->blocked_us - mutex_now_us(mutex)));
	TAILQ_FOREACH (lock, &slot->locks, slot_entry)
		ttl_ms = max_i64(ttl_ms, lock->renew ? lock->lease.ttl_us / MS_US
						     : lease_remaining_ttl_ms(&lock->lease,
									      mutex_now_us(mutex)));
	return ttl_ms;
}

/* The ttl of the next renewal. It must not undo an open EXTEND of a lock under this claim. */
static int64_t renewal_ttl_ms(const struct slot *slot)
{
	const int64_t ttl_ms = slot->claim.shared ? shared_ttl_ms(slot) : exclusive_ttl_ms(slot);

	return slot->claim.internal && slot->extension ? max_i64(ttl_ms, slot->extension->op.ttl_ms)
						       : ttl_ms;
}

/* True if the claim lasts much longer than @ttl_ms, as after a lock with a longer lease. */
static bool is_too_long(const struct slot *slot, int64_t ttl_ms)
{
	return !slot->key_set->store->in_process &&
	       lease_remaining_ttl_ms(&slot->claim.lease, mutex_now_us(slot->mutex)) >
		       ttl_ms + 2 * SHARED_SLACK_MS;
}

/* When the claim is to be extended for the first waiter; CLOCK_NEVER: not at all. */
static int64_t prolongation_due_us(const struct slot *slot)
{
	const struct claim *claim = &slot->claim;

	if (!is_to_be_prolonged(slot))
		return CLOCK_NEVER;
	/* No EXTEND is of use while a shorter one may still arrive, so don't repeat it at once. */
	if (grant_cannot_promise(slot, order_first(&slot->mutex->pending->queue)))
		return claim->confirmed_us + SOON_US;
	return 0;
}

/* When the claim is to be extended for its holders; CLOCK_NEVER: not at all. */
static int64_t holders_extension_due_us(const struct slot *slot)
{
	const struct lock *lock = TAILQ_FIRST(&slot->locks);
	int64_t due_us = renewal_due_us(&slot->claim.lease);

	if (!wants_extension(slot))
		return CLOCK_NEVER;
	if (slot->claim.is_margin_due)
		return 0;
	if (is_renewed_often(slot)) {
		if (!slot->claim.shared && is_too_long(slot, renewal_ttl_ms(slot)))
			return 0;
		due_us = min_i64(due_us, align_us(slot->claim.lease.from_us + CHECK_US, CHECK_US));
	}
	if (slot->claim.internal)
		return due_us;
	return min_i64(due_us, renewal_due_us(&lock->lease));
}

/* When to send the next EXTEND; CLOCK_NEVER: not at all. */
static int64_t extension_due_us(const struct slot *slot)
{
	return min_i64(prolongation_due_us(slot), holders_extension_due_us(slot));
}

/* While the store fails, a lock counts as held, so that a try is still refused at once. */
static bool is_unchecked(const struct slot *slot, int64_t since_us)
{
	const struct lock *lock = TAILQ_FIRST(&slot->locks);

	if (!lock || lock->placeholder || lock->ended)
		return false;
	/* Each slot takes a command, so compare only those that another host may have released. */
	if (lock->owner->kind != HOLDER_NOBODY && mutex_has_slots(slot->mutex))
		return false;
	return !slot->claim.internal && !slot->key_set->store->in_process &&
	       !slot->renewal_backoff_us && slot->claim.confirmed_us < since_us;
}

bool renew_has_unchecked_lock(const struct mutex *mutex, int64_t since_us)
{
	const struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (is_unchecked(slot, since_us))
			return true;
	return false;
}

static int64_t check_interval_us(const struct slot *slot)
{
	const struct lock_request *first_try = TAILQ_FIRST(&slot->mutex->pending->queue.tries);
	int64_t interval_us =
		min_i64(slot->claim.lease.ttl_us / 3, slot->check_soon ? SOON_US : CHECK_US);

	if (first_try && is_unchecked(slot, first_try->arrived_us))
		return 0;
	if (slot->claim.shared) {
		interval_us = min_i64(interval_us, slot->min_ttl_us / 3);
		if (has_writer_waiting(slot) && !slot->writer_announced)
			return 0;
		return slot->admitted || slot->writer_elsewhere || slot->writer_announced
			       ? min_i64(interval_us, WRITER_CHECK_US)
			       : interval_us;
	}
	return min_i64(interval_us, TAILQ_FIRST(&slot->locks)->lease.ttl_us / 3);
}

/*
 * Shortens a long interval by up to a quarter, differently for each claim. Claims that were
 * compared at the same time, as after a stall, are compared at different times from then on.
 */
static int64_t spread_us(const struct slot *slot, int64_t interval_us)
{
	const unsigned char byte = (unsigned char)slot->claim.value[0];

	return interval_us < CHECK_US ? interval_us
				      : interval_us - interval_us / 4 * (byte % 64) / 64;
}

static int64_t check_due_us(const struct slot *slot)
{
	const int64_t interval_us = check_interval_us(slot);
	const int64_t due_us = slot->claim.confirmed_us + spread_us(slot, interval_us);
	const int64_t n_mutexes = HASH_COUNT(slot->mutex->table->by_name);
	int64_t grid_us = CHECK_GRID_US;

	if (interval_us < CHECK_US)
		return align_us(due_us, interval_us);
	while (grid_us > GRID_US && n_mutexes * grid_us > CHECKS_AT_ONCE * CHECK_US)
		grid_us /= 2;
	return due_us - due_us % grid_us;
}

int64_t renew_due_us(const struct slot *slot)
{
	if (slot->n_locks == 0)
		return CLOCK_NEVER;
	/* An open comparison does not delay an EXTEND. An open EXTEND delays both. */
	if (slot->renewal)
		return slot->renewal->op.verb == STORE_CHECK ? extension_due_us(slot) : CLOCK_NEVER;
	if (slot->renewal_retry_us != CLOCK_NEVER)
		return slot->renewal_retry_us;
	return min_i64(check_due_us(slot), extension_due_us(slot));
}

/* Adapts all locks to the new lease of their claim. */
static void claim_lease_changed(struct slot *slot, const struct lease *old)
{
	struct lock *lock;

	TAILQ_FOREACH (lock, &slot->locks, slot_entry) {
		if (view_lock_end_us(lock) != min_i64(lock->lease.end_us, old->end_us))
			lock->expiring_sent = false;
		lock_journal(lock);
		lock_rearm_timer(lock);
	}
}

/* Shortens the claim's lease before a renewal with this ttl, so that no later lock relies on it. */
static void cap_by_renewal(struct slot *slot, int64_t ttl_ms)
{
	const struct lease old = slot->claim.lease;

	claim_cap(&slot->claim, mutex_now_us(slot->mutex), ttl_ms);
	if (slot->claim.lease.end_us != old.end_us)
		claim_lease_changed(slot, &old);
}

/* Finds what the locks of a shared claim need, since some may have ended. */
static void recount_needs(struct slot *slot)
{
	const struct lock *lock;

	slot->min_ttl_us = slot->needed_until_us = 0;
	TAILQ_FOREACH (lock, &slot->locks, slot_entry)
		lock_note_need(slot, lock);
}

static void renewal_start(struct slot *slot, bool extend)
{
	struct mutex *mutex = slot->mutex;
	const bool announces = has_writer_waiting(slot);
	const int64_t ttl_ms = renewal_ttl_ms(slot);

	if (slot->claim.shared) {
		recount_needs(slot);
		extend |= is_too_long(slot, ttl_ms) || is_announced(slot);
	}
	/* Comparisons come a little early, see spread_us(). A renewal replaces them. */
	extend |= is_renewed_often(slot) &&
		  mutex_now_us(mutex) >= slot->claim.lease.from_us + CHECK_US / 2;
	extend |= slot->claim.missing_us != 0;
	if (extend)
		cap_by_renewal(slot, ttl_ms);
	slot->renewal_retry_us = CLOCK_NEVER;
	slot->admitted = slot->check_soon = false;
	slot->writer_announced |= announces;
	mutex->table->stats.renewals += extend;
	mutex->table->stats.checks += !extend;
	slot->renewal =
		task_new_for_slot(slot, TASK_RENEW, extend ? STORE_EXTEND : STORE_CHECK, ttl_ms);
	if (!extend)
		slot->renewal->op.ttl_ms =
			lease_remaining_ttl_ms(&slot->claim.lease, mutex_now_us(mutex)) - 1;
	slot->renewal->op.writer_ms = announces ? WRITER_MS : 0;
	slot->renewal->op.fence.keep =
		mutex->listener && grace_uses_counter(slot) && !slot->claim.shared;
	slot->renewal->op.fence.arms = !extend && grace_must_arm(slot);
	if (slot->claim.missing_us)
		forgotten_fill_renewal(slot, slot->renewal);
	task_submit(slot->renewal);
	if (extend)
		slot_journal_late_ttl(slot);
}

void renew_run(struct slot *slot, int64_t now_us)
{
	struct lock *lock = TAILQ_FIRST(&slot->locks);

	if (now_us >= renewal_end_us(slot))
		/* The lock ends now, whatever the store would answer. */
		lock_end_run_due(lock);
	else if (now_us >= renew_due_us(slot))
		renewal_start(slot, now_us >= extension_due_us(slot));
}

void renew_trim_claim(struct slot *slot)
{
	if (slot_may_outlast_lease(slot) || is_too_long(slot, renewal_ttl_ms(slot)))
		renewal_start(slot, true);
}

void renew_check_now(struct slot *slot)
{
	if (slot->state != MUTEX_HELD)
		return;
	/* Ignore the open comparison: the store may have carried it out before this event. */
	slot->renewal = NULL;
	slot->renewal_retry_us = mutex_now_us(slot->mutex);
}

void renew_check_by(struct mutex *mutex, int64_t by_us)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		renew_check_now(slot);
		if (slot->state == MUTEX_HELD && by_us > mutex_now_us(mutex))
			slot->renewal_retry_us = min_i64(by_us, extension_due_us(slot));
	}
}

void renew_check_old(struct mutex *mutex)
{
	const int64_t now_us = mutex_now_us(mutex);
	struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (slot->state == MUTEX_HELD && !slot->renewal &&
		    slot->renewal_retry_us == CLOCK_NEVER &&
		    now_us >= slot->claim.confirmed_us + OLD_US)
			slot->renewal_retry_us = now_us;
}

void renew_check_soon(struct mutex *mutex)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		slot->check_soon = slot->state == MUTEX_HELD;
}

/* ------------------------------------------------------------------ answers to renewals */

/* Shortens the claim's lease if an EXTEND that is still open may set an earlier expiry. */
static void cap_by_pending(struct slot *slot)
{
	const struct task *task;

	TAILQ_FOREACH (task, &slot->mutex->pending->renewals, entry)
		if (task_is_extension_of(task, slot))
			claim_cap(&slot->claim, task->command.sent_us, task->op.ttl_ms);
}

/* Extends the holder's lease. @old_end_us: end of the lock before the claim's lease changed */
static void prolong_holder(struct slot *slot, struct lock *lock, int64_t sent_us,
			   int64_t holder_ttl_us, int64_t old_end_us)
{
	const struct claim *claim = &slot->claim;

	if (holder_ttl_us) {
		/*
		 * The daemon grants some EXTENDs by itself, see is_covered(). If it has done so
		 * after it sent this command, the holder's lease may be longer now: keep it.
		 */
		const struct lease lease = lease_make(sent_us, holder_ttl_us);

		if (lease.end_us > lock->lease.end_us ||
		    (!claim->internal && holder_ttl_us != lock->lease.ttl_us))
			lock->lease = lease;
		/* Only under an internal claim may the lock's lease end after the claim's. */
		if (!claim->internal)
			lock->lease.end_us = min_i64(lock->lease.end_us, claim->lease.end_us);
		lock_note_need(slot, lock);
	}
	if (view_lock_end_us(lock) != old_end_us)
		lock->expiring_sent = false;
}

/* Handles an EXTEND that the store has carried out. Parameters: see renew_note_extension(). */
static void prolong_claim(struct slot *slot, const struct task *task, struct lock *lock,
			  int64_t holder_ttl_us)
{
	const int64_t sent_us = task->command.sent_us;
	struct claim *claim = &slot->claim;
	const struct lease old = claim->lease;
	int64_t old_end_us = lock ? view_lock_end_us(lock) : 0;

	claim->confirmed_us = max_i64(claim->confirmed_us, sent_us);
	claim->is_margin_due &= !task->op.margin_ms;
	if (sent_us < claim->lease.from_us) {
		slot_journal_late_ttl(slot);
		return;
	}
	claim->prolonged = false;
	claim->lease = lease_answered(sent_us, mutex_now_us(slot->mutex), task->op.ttl_ms * MS_US);
	cap_by_pending(slot);
	if (claim->late_ttl_ms)
		claim_cap(claim, sent_us, claim->late_ttl_ms);
	if (task->op.extend.cut_ms)
		claim_cap(claim, sent_us, task->op.extend.cut_ms);
	/* Keep the old lease if it ends later: holders already rely on it. */
	if (claim->lease.end_us < old.end_us)
		claim->lease = old;
	if (lock)
		prolong_holder(slot, lock, sent_us, holder_ttl_us, old_end_us);
	claim_lease_changed(slot, &old);
	/* The retry after a failed renewal may be too late for the new lease: bring it forward. */
	if (slot->renewal_retry_us != CLOCK_NEVER)
		slot->renewal_retry_us = min_i64(slot->renewal_retry_us, extension_due_us(slot));
}

void renew_note_extension(struct slot *slot, const struct task *task, struct lock *lock,
			  int64_t holder_ttl_us)
{
	const struct store_op *op = &task->op;

	if (op->status == STORE_UNKNOWN)
		claim_note_late_command(&slot->claim, op->ttl_ms, mutex_now_us(slot->mutex));
	if (op->status == STORE_UNKNOWN || (op->status == STORE_OK && !slot->n_locks))
		slot->claim.prolonged = true;
	else if (op->status == STORE_OK)
		prolong_claim(slot, task, lock, holder_ttl_us);
	else if (op->status == STORE_REFUSED)
		slot_journal_late_ttl(slot);
}

/* The pause before a failed renewal is retried: backs off, up to a quarter of the lease left. */
static int64_t renewal_pause_us(struct slot *slot)
{
	const int64_t left_us = renewal_end_us(slot) - mutex_now_us(slot->mutex);
	const int64_t pause_us = store_command_back_off_us(slot->mutex->table->env.entropy,
							   &slot->renewal_backoff_us);

	return min_i64(pause_us, max_i64(left_us / 4, RETRY_MIN_US));
}

/* A hold that is longer than the lease keeps the value in the store, so it can renew the lock. */
static void renew_from_hold(struct slot *slot)
{
	const struct claim *claim = &slot->claim;
	struct lock *lock = TAILQ_FIRST(&slot->locks);
	const struct lease lease = lease_make(mutex_now_us(slot->mutex), lock->lease.ttl_us);
	const bool is_renewable = lock->renew && view_lock_left_us(lock) > 0;

	if (is_renewable && !claim->internal && lease.end_us > lock->lease.end_us &&
	    lease.end_us <= min_i64(claim->hold_until_us, claim->lease.end_us))
		lock_set_lease(lock, &lease);
}

static void renewal_failed(struct slot *slot, const struct store_op *op)
{
	struct mutex *mutex = slot->mutex;
	struct section *section = slot->key_set->section;
	const int64_t pause_us = renewal_pause_us(slot);

	snprintf(section->renewal_failure, sizeof(section->renewal_failure), "%s",
		 op->text ? op->text : section->store->name);
	slot->renewal_retry_us = mutex_now_us(mutex) + pause_us;
	/* In an outage all renewals are retried: align them, so that they share few writes. */
	if (pause_us >= 4 * GRID_US)
		slot->renewal_retry_us -= slot->renewal_retry_us % GRID_US;
	if (is_to_be_prolonged(slot)) {
		queue_note_failure(mutex, op);
		queue_store_failed(mutex);
	}
}

void renew_lose_key(struct slot *slot, const struct store_op *op)
{
	slot->key_is_gone = op->status == STORE_GONE;
	if (forgotten_keep(slot, op))
		return;
	listen_note_loss(slot);
	lock_end_by_loss(slot, LOST_REPLACED);
}

static void note_reply(struct slot *slot, struct task *task)
{
	struct mutex *mutex = slot->mutex;
	const struct store_op *op = &task->op;
	struct lock *lock = slot->claim.shared ? NULL : TAILQ_FIRST(&slot->locks);

	if (op->verb == STORE_EXTEND)
		renew_note_extension(slot, task, lock,
				     lock && lock->renew ? nest_renewal_ttl_us(lock) : 0);
	if (!slot->n_locks)
		return;
	switch (op->status) {
	case STORE_OK:
		slot->renewal_backoff_us = 0;
		slot->claim.confirmed_us = max_i64(slot->claim.confirmed_us, task->command.sent_us);
		/*
		 * If this command announced a local writer (writer_ms), writer_waits may mean that
		 * writer, and does not show that a writer waits on another host.
		 */
		slot->writer_elsewhere = op->writer_waits && !op->writer_ms;
		slot->writer_announced = op->writer_ms > 0;
		if (slot->claim.shared && (op->verb == STORE_EXTEND || slot->claim.is_guess))
			queue_note_success(mutex);
		slot->claim.is_guess = false;
		slot->claim.is_armed |= op->fence.arms;
		forgotten_note_success(slot, op);
		if (op->verb == STORE_EXTEND && grace_must_arm(slot))
			renew_check_now(slot);
		host_queue_note_contenders(mutex, op);
		break;
	case STORE_HELD:
	case STORE_GONE:
		renew_lose_key(slot, op);
		break;
	case STORE_REFUSED:
	case STORE_UNKNOWN:
		forgotten_note_failure(slot);
		renew_from_hold(slot);
		renewal_failed(slot, op);
		break;
	}
}

void renew_done(struct task *task)
{
	struct slot *slot = task_find_slot(task);

	if (slot)
		note_reply(slot, task);
	task_free(task);
}
