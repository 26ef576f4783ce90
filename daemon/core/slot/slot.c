/* SPDX-License-Identifier: MIT */
/* The claim of a slot, and its command. */
#include "config.h"

#include "core/slot/slot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "core/slot/cleanup.h"
#include "core/slot/drain_locks.h"
#include "core/slot/grace.h"
#include "core/slot/host_queue.h"
#include "core/slot/lock.h"
#include "core/slot/margin.h"
#include "core/slot/queue.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* ------------------------------------------------------------------ slots */

static void slot_due(struct timer *timer)
{
	struct slot *slot = container_of(timer, struct slot, timer);

	mutex_report(slot->mutex, (struct mutex_event){EVENT_SLOT_DUE, .slot = slot});
}

void slot_init(struct slot *slot, struct mutex *mutex)
{
	slot->mutex = mutex;
	TAILQ_INIT(&slot->locks);
	TAILQ_INIT(&slot->extend_next);
	timer_init(&slot->timer, slot_due);
	slot->main.retry_us = slot->renewal_retry_us = CLOCK_NEVER;
	TAILQ_INSERT_TAIL(&mutex->slots, slot, entry);
}

void slot_deinit(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;

	assert(!slot->n_locks && !slot->main.busy && !slot->release_request);
	timer_stop(&mutex->table->timers, &slot->timer);
	TAILQ_REMOVE(&mutex->slots, slot, entry);
	key_set_unref(slot->key_set);
	free(slot->announce);
	free(slot->main.op);
	if (slot != &mutex->first_slot)
		free(slot);
}

struct slot *slot_add(struct mutex *mutex)
{
	struct slot *slot = xcalloc(1, sizeof(*slot));

	slot_init(slot, mutex);
	return slot;
}

struct slot *slot_find_free(struct mutex *mutex)
{
	struct slot *slot;

	if (mutex->n_used_slots >= view_slot_limit(mutex))
		return NULL;
	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (slot->state == MUTEX_FREE)
			return slot;
	return slot_add(mutex);
}

static void trace(const struct mutex *mutex, enum mutex_state from)
{
	const enum mutex_state to = view_state(mutex);

	if (to != from && mutex->table->env.trace)
		mutex->table->env.trace(mutex, from, to);
}

void slot_set_state(struct slot *slot, enum mutex_state state)
{
	struct mutex *mutex = slot->mutex;
	enum mutex_state from;

	if (slot->state == state)
		return;
	from = view_state(mutex);
	if (slot->is_charged && state != MUTEX_LINGERING) {
		slot->is_charged = false;
		mutex->table->env.ledger->class->give_back(mutex->table->env.ledger,
							   &slot->last_holder, CHARGE_LOCK);
	}
	mutex->n_used_slots += slot->state == MUTEX_FREE;
	mutex->n_used_slots -= state == MUTEX_FREE;
	slot->state = state;
	trace(mutex, from);
}

void mutex_set_waiting(struct mutex *mutex, enum mutex_state state)
{
	enum mutex_state from;

	if (mutex->pending->wait.state == state)
		return;
	from = view_state(mutex);
	mutex_pending(mutex)->wait.state = state;
	trace(mutex, from);
}

void mutex_reset_wait(struct mutex *mutex)
{
	struct pending *pending;

	if (!mutex_has_pending(mutex))
		return;
	pending = mutex_pending(mutex);
	pending->wait.retry_until_us = 0;
	mutex_set_waiting(mutex, MUTEX_FREE);
	if (pending->queue.n == 0 && pending->n_wait_requests == 0) {
		pending->wait.retry_at_once = false;
		pending->wait.holder_seen_us = 0;
		pending->wait.outdated_seen_us = 0;
		pending->failure.any = false;
	}
}

void mutex_wake_waits(struct mutex *mutex)
{
	if (mutex->pending->n_wait_requests > 0)
		mutex_pending(mutex)->wait_check_us = 0;
}

void slot_vacate(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;

	assert(!slot->main.busy && !claim_stands(&slot->claim) && !slot->n_locks);
	if (mutex->pending->wait.attempt == slot)
		mutex_pending(mutex)->wait.attempt = NULL;
	if (slot->is_charged && slot->state == MUTEX_RELEASING)
		slot->key_set->store->n_unreleased--;
	key_set_unref(slot->key_set);
	slot->key_set = NULL;
	slot->unwanted = slot->writer_elsewhere = slot->admitted = slot->writer_announced =
		slot->check_soon = false;
	slot->choice = FAIR_LOCAL;
	slot->blocked_us = slot->needed_until_us = 0;
	slot->min_ttl_us = 0;
	slot_set_state(slot, MUTEX_FREE);
}

void slot_end(struct slot *slot)
{
	slot_vacate(slot);
	mutex_reset_wait(slot->mutex);
	mutex_wake_waits(slot->mutex);
}

/* ------------------------------------------------------------------ the claim */

bool slot_may_outlast_lease(const struct slot *slot)
{
	const struct task *task;

	if (slot->claim.prolonged)
		return true;
	TAILQ_FOREACH (task, &slot->mutex->pending->renewals, entry)
		if (task_is_extension_of(task, slot))
			return true;
	return false;
}

int64_t slot_gone_us(const struct slot *slot)
{
	return slot_may_outlast_lease(slot) ? CLOCK_NEVER : claim_gone_us(&slot->claim);
}

void slot_refuse_extensions(struct slot *slot, enum outcome outcome)
{
	struct lock_request *request;

	while ((request = TAILQ_FIRST(&slot->extend_next))) {
		TAILQ_REMOVE(&slot->extend_next, request, entry);
		request_answer(request, outcome);
	}
	slot->extension = NULL;
}

static void forget_claim(struct slot *slot)
{
	claim_forget(&slot->claim);
	slot_refuse_extensions(slot, OUTCOME_UNLOCK_FAIL);
	slot->main.repeated = false;
	slot->renewal = NULL;
}

void slot_remove_claim(struct slot *slot)
{
	cleanup_start(slot->mutex, &slot->claim, 0, slot_gone_us(slot));
	forget_claim(slot);
}

void slot_leave_behind(struct slot *slot)
{
	if (slot->main.busy || slot->main.retry_us == CLOCK_NEVER || slot->release_request)
		return;
	slot->main.retry_us = CLOCK_NEVER;
	/* In the state RELEASING, `next` needs no cleanup: a cooldown expires by itself. */
	if (*slot->next && slot->state != MUTEX_RELEASING)
		slot_remove_next(slot);
	slot->next[0] = '\0';
	slot_remove_claim(slot);
	slot_vacate(slot);
}

void slot_drop_claim(struct slot *slot, bool gone)
{
	struct mutex *mutex = slot->mutex;
	struct claim *claim = &slot->claim;

	if (!claim_stands(claim))
		return;
	if (!gone) {
		/* Delay the removal: a holder may have a slow clock, or still be stopping. */
		cleanup_start(mutex, claim, claim_expiry_us(claim), slot_gone_us(slot));
	} else if (claim->unsettled) {
		claim->hold_until_us = 0;
		cleanup_start(mutex, claim, mutex_now_us(mutex) + SECOND_US, CLOCK_NEVER);
	} else {
		mutex_journal_drop(mutex, &claim->journal_cell);
	}
	forget_claim(slot);
}

void slot_claim_is_gone(struct slot *slot, const struct store_op *op)
{
	if (!op->leftover) {
		slot_drop_claim(slot, true);
		return;
	}
	slot->claim.hold_until_us = 0;
	cleanup_leftovers(slot->mutex, &slot->claim, slot_gone_us(slot),
			  op->verb == STORE_ACQUIRE && !slot->main.repeated);
	forget_claim(slot);
}

void slot_note_settled(struct slot *slot, const struct store_op *op, int64_t sent_us)
{
	struct claim *claim = &slot->claim;
	const bool covers_all_slots =
		op->slots.n && op_is_answered(op) && token_equal(op->value, claim->value);
	/* May a lost ACQUIRE have taken another slot? Only an answer about all slots can tell. */
	const bool is_elsewhere = claim->unsettled && !claim->shared && slot->key_set->n_keys > 1 &&
				  !covers_all_slots;

	if (!claim->late_ttl_ms && !claim->unsettled)
		return;
	if (op->settled && table_trusts_settled(slot->mutex->table)) {
		const int64_t late_ttl_ms = claim->late_ttl_ms;

		claim_note_settled(claim, sent_us);
		claim->unsettled |= is_elsewhere;
		if (claim->late_ttl_ms != late_ttl_ms)
			slot_journal_late_ttl(slot);
	}
}

/* Only then does a lock get the rest of a longer lease that the next daemon has had to cut. */
static bool is_extended_by_daemon(const struct slot *slot)
{
	return (slot->n_renewed > 0 || slot->claim.internal) && !slot->key_set->store->in_process;
}

int64_t slot_late_ttl_ms(const struct slot *slot)
{
	int64_t ttl_ms = slot->claim.late_ttl_ms;
	const struct task *task;

	if (!is_extended_by_daemon(slot))
		return 0;
	TAILQ_FOREACH (task, &slot->mutex->pending->renewals, entry)
		if (task_is_extension_of(task, slot) && (!ttl_ms || task->op.ttl_ms < ttl_ms))
			ttl_ms = task->op.ttl_ms;
	return ttl_ms;
}

void slot_journal_late_ttl(struct slot *slot)
{
	struct lock *lock;

	if (slot->n_locks == 0 || !is_extended_by_daemon(slot))
		return;
	TAILQ_FOREACH (lock, &slot->locks, slot_entry)
		lock_journal(lock);
}

void slot_note_fence(struct slot *slot, int64_t fence)
{
	slot->claim.fence = fence;
	slot->claim.passes_in_lease = 0;
	slot->claim.is_armed = false;
	if (fence > slot->mutex->fence_seen)
		slot->mutex->fence_seen = fence;
}

/* ------------------------------------------------------------------ the main command */

/* The command is allocated only while needed, since it would make each slot 50% larger. */
struct main_op {
	struct store_op op; /* must be first: freeing it frees the struct */
	struct slot *slot;
};

struct store_op *slot_new_op(struct slot *slot, enum store_verb verb)
{
	struct table *table = slot->mutex->table;
	struct main_op *mine = (struct main_op *)slot->main.op;

	assert(!slot->main.busy);
	if (mine)
		memset(mine, 0, sizeof(*mine));
	else
		mine = spares_get(&table->spare_ops, sizeof(*mine));
	mine->op.verb = verb;
	mine->slot = slot;
	slot->main.op = &mine->op;
	return &mine->op;
}

void slot_drop_op(struct slot *slot)
{
	struct table *table = slot->mutex->table;

	if (!slot->main.op || slot->main.busy || slot->main.retry_us != CLOCK_NEVER ||
	    slot_has_command(slot->state))
		return;
	spares_put(&table->spare_ops, slot->main.op, sizeof(struct main_op), TABLE_SPARE_OPS);
	slot->main.op = NULL;
}

static void replied(struct store_op *op)
{
	struct slot *slot = container_of(op, struct main_op, op)->slot;

	assert(slot->main.busy);
	slot->main.busy = false;
	slot->mutex->table->n_commands--;
	if (!slot->mutex->table->abandoned)
		mutex_report(slot->mutex, (struct mutex_event){EVENT_REPLIED, .slot = slot});
}

void slot_submit(struct slot *slot)
{
	struct store_op *op = slot->main.op;

	op->done = replied;
	if (op->verb == STORE_ACQUIRE || op->verb == STORE_REPLACE)
		op->margin_ms = claim_margin_ms(&slot->claim, op->ttl_ms);
	if (op->fence.wanted) {
		op->fence.floor = slot->mutex->fence_seen;
		op->fence.origin = slot->mutex->fence_origin;
	}
	switch (op->verb) {
	case STORE_ACQUIRE:
		/* The last ACQUIRE of a grace period removes the counter's flag. */
		op->acquire.seeks_listener =
			op->fence.wanted && grace_uses_counter(slot) && !grace_is_over(slot->mutex);
		key_set_address(slot->key_set, op, 0);
		if (op->slots.n) {
			op->slots.limit = mutex_n_slots(slot->mutex);
			op->slots.selected &= UINT64_MAX >> (64 - op->slots.limit);
		}
		break;
	case STORE_RELEASE:
		/* If a lost ACQUIRE may have taken another slot, release the value in all slots. */
		key_set_address(slot->key_set, op, slot->claim.unsettled ? 0 : slot->claim.slot_no);
		break;
	case STORE_LOOK:
		key_set_address(slot->key_set, op, 0);
		op->slots.limit = 1;
		op->slots.selected &= ~UINT64_C(1);
		break;
	default:
		key_set_address(slot->key_set, op, slot->claim.slot_no ? slot->claim.slot_no : 1);
		break;
	}
	host_queue_prepare(slot, op);
	slot->mutex->table->n_commands++;
	store_command_submit(&slot->main, slot->key_set->store, mutex_now_us(slot->mutex));
}

void slot_prepare_command(struct slot *slot, enum store_verb verb)
{
	struct mutex *mutex = slot->mutex;
	const struct mutex_settings *settings = &mutex->section->settings;
	struct lock_request *request = queue_first_waiter(mutex);
	struct store_op *op;

	free(slot->announce);
	slot->announce = settings->announce && request && request->announce
				 ? xstrdup(request->announce)
				 : NULL;
	slot->requester = request;
	if (request)
		slot->claim.ttl_ms = request_claim_ttl_ms(mutex, request);
	if (request)
		slot->claim.has_margin = margin_is_needed_by_request(request, slot->key_set->store);
	slot->claim.is_margin_due = false;
	if (request && verb == STORE_ACQUIRE)
		slot->last_holder = request->credentials;
	slot->main.repeated = false;
	op = slot_new_op(slot, verb);
	op->ttl_ms = slot->claim.ttl_ms;
	op->fence.wanted = settings->fence;
	op->announce = slot->announce;
	op->shared = slot->claim.shared;
	strcpy(op->value, slot->claim.value);
}

void slot_retry_later(struct slot *slot)
{
	slot->main.retry_us =
		mutex_now_us(slot->mutex) +
		store_command_back_off_us(slot->mutex->table->env.entropy, &slot->main.backoff_us);
}

void slot_note_answer(struct slot *slot)
{
	if (slot->main.repeated)
		slot->mutex->table->stats.settled++;
	slot->main.backoff_us = 0;
	/* A release does not wait for the replicas, so it does not show that they are back. */
	if (slot->state != MUTEX_RELEASING || !queue_lacks_replicas(slot->mutex))
		queue_note_success(slot->mutex);
}

void slot_start_replace(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;

	assert(claim_stands(&slot->claim) && !slot->n_locks);
	token_make(mutex->table->env.entropy, slot->next);
	slot->next_journal_cell = mutex_journal_claim(mutex, slot->next, false);
	slot->next_internal = settings_want_internal(&mutex->section->settings);
	slot->reacquired_soon = false;
	slot_prepare_command(slot, STORE_REPLACE);
	strcpy(slot->main.op->next, slot->next);
	slot_set_state(slot, MUTEX_HANDING_ON);
	slot_submit(slot);
}

void slot_remove_next(struct slot *slot)
{
	struct claim next = {.journal_cell = slot->next_journal_cell, .unsettled = true};

	strcpy(next.value, slot->next);
	cleanup_start(slot->mutex, &next, 0, CLOCK_NEVER);
	slot->next_journal_cell = 0;
	slot->next[0] = '\0';
}

void slot_answer_release(struct slot *slot, enum outcome outcome)
{
	struct lock_request *request = slot->release_request;

	if (!request)
		return;
	slot->release_request = NULL;
	if (slot->mutex->table->drain.until_us)
		drain_locks_note_release_answered(slot->mutex->table);
	request_refuse(request, outcome);
}

bool slot_charge_lingering(struct slot *slot)
{
	struct ledger *ledger = slot->mutex->table->env.ledger;
	char why[REQUEST_TEXT_SIZE];

	slot->is_charged = ledger->class->charge(ledger, &slot->last_holder, CHARGE_LOCK, why);
	return slot->is_charged;
}

void slot_charge_release(struct slot *slot)
{
	struct ledger *ledger = slot->mutex->table->env.ledger;

	if (slot->is_charged)
		return;
	slot->is_charged = ledger->class->charge(ledger, &slot->last_holder, CHARGE_LOCK, NULL);
	slot->key_set->store->n_unreleased += slot->is_charged;
}

void slot_fill_release(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	const int64_t now_us = mutex_now_us(mutex);
	struct store_op *op = slot_new_op(slot, STORE_RELEASE);
	int64_t left_us;

	/* Child locks or an outage may have delayed the mark. Waiters must still get to see it. */
	if (slot->claim.is_done && !slot->claim.period)
		slot->claim.hold_until_us =
			max_i64(slot->claim.hold_until_us, now_us + MARK_MIN_US);
	left_us = claim_hold_left_us(&slot->claim, now_us);
	op->ttl_ms = slot->claim.ttl_ms;
	/* Other daemons go first after the release, so tell them now that clients wait here. */
	op->want = slot->choice != FAIR_LOCAL && (!slot->key_set->store->has_queue ||
						  fairness_has_outsider(&mutex->fairness, now_us));
	op->unannounced = !mutex->section->settings.announce;
	op->shared = slot->claim.shared;
	strcpy(op->value, slot->claim.value);
	/* A listener beside a missing or armed counter would delay the next holder: see grace.h. */
	if ((mutex->listener || slot->claim.is_armed) && grace_owns_counter(slot))
		op->release.fence = slot->claim.fence;
	if (left_us == 0)
		return;
	if (!*slot->next)
		claim_make_cooldown(&slot->claim, mutex->table->env.entropy, slot->next);
	op->verb = STORE_COOLDOWN;
	strcpy(op->next, slot->next);
	op->ttl_ms = claim_cooldown_ttl_ms(op->next, left_us);
}

void slot_start_release(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;

	assert(!slot->n_locks);
	if (mutex->pending->wait.attempt == slot)
		mutex_pending(mutex)->wait.attempt = NULL;
	slot->main.repeated = false;
	slot_fill_release(slot);
	/* Keep the token, so that a second RELEASE of it fails while the first one is open. */
	if (slot->release_request && slot->claim.internal && slot->main.op->verb == STORE_RELEASE)
		strcpy(slot->next, slot->release_request->token);
	slot_set_state(slot, MUTEX_RELEASING);
	slot_submit(slot);
}
