/* SPDX-License-Identifier: MIT */
/*
 * Attempts to get a mutex, and how clients wait for it.
 *
 * An attempt is made for the mutex, not for a request: the lock goes to the request that is first
 * in the queue when the answer comes. So if a client gives up meanwhile, the next one gets the
 * lock.
 */
#include "config.h"

#include "core/verbs/acquire.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "core/grants/grant.h"
#include "core/grants/lock_end.h"
#include "core/grants/next_action.h"
#include "core/grants/once.h"
#include "core/grants/renew.h"
#include "core/slot/grace.h"
#include "core/slot/host_queue.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/slot/take.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* A lock of another host is checked once a second, and when it is about to expire. */
constexpr int64_t LOOK_US = SECOND_US;
constexpr int64_t LOOK_MIN_US = 10 * MS_US;
/*
 * Other libraries don't announce a release, and their waiters poll, redis-py's ten times a second.
 * To get its share, a waiter behind such a lock does the same for the start of its wait.
 */
constexpr int64_t POLL_EVERY_US = 100 * MS_US;
constexpr int64_t POLL_FOR_US = 10 * SECOND_US;
/* How often an attempt at a quorum is repeated after a `contested` answer. */
#define CONTESTED_TRIES 5
/* The longest pause before an attempt is repeated after a `contested` answer. */
constexpr int64_t CONTESTED_US = 40 * MS_US;
/* How long an unneeded subscription is kept, since it may be needed again. */
constexpr int64_t UNWATCH_US = SECOND_US;
/* Replaces UNWATCH_US once the queue of hosts was used: a subscribed daemon enters it faster. */
constexpr int64_t UNWATCH_QUEUED_US = 5 * SECOND_US;

/* ------------------------------------------------------------------ messages of other daemons */

static void ready(struct store_watch *watch)
{
	struct mutex *mutex = container_of(watch, struct subscription, watch)->mutex;

	mutex_report(mutex, (struct mutex_event){.kind = EVENT_SUBSCRIBED});
}

static void heard(struct store_watch *watch, enum store_message message)
{
	struct mutex *mutex = container_of(watch, struct subscription, watch)->mutex;

	mutex_report(mutex, (struct mutex_event){EVENT_MESSAGE, .message = message});
}

static void watch_start(struct mutex *mutex)
{
	struct subscription *subscription;

	if (mutex->subscription)
		return;
	subscription = xcalloc(1, sizeof(*subscription));
	subscription->mutex = mutex;
	subscription->watch = (struct store_watch){
		.key = &mutex->key_set->keys[0],
		.queues = mutex->key_set->store->has_queue,
		.ready = ready,
		.message = heard,
	};
	subscription->unwatch_us = CLOCK_NEVER;
	mutex->subscription = subscription;
	store_watch(mutex->key_set->store, &subscription->watch);
}

void watch_stop(struct mutex *mutex)
{
	struct subscription *subscription = mutex->subscription;

	if (!subscription)
		return;
	mutex->subscription = NULL;
	mutex->fairness.queued_us = 0;
	store_unwatch(mutex->key_set->store, &subscription->watch);
	free(subscription);
}

static bool watch_is_needed(const struct mutex *mutex)
{
	const struct mutex_settings *settings = &mutex->section->settings;
	const struct slot *slot;

	if (mutex->table->stopping)
		return false;
	if (mutex->pending->n_wait_requests > 0)
		return true;
	if (mutex->pending->wait.state != MUTEX_FREE)
		return queue_n_waiting(&mutex->pending->queue) > 0;
	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (slot->state != MUTEX_HELD && slot->state != MUTEX_LINGERING)
			continue;
		/* Subscribe, to hear when other daemons want or release the mutex. */
		if (settings->linger_ms > 0 || queue_n_waiting(&mutex->pending->queue) > 0 ||
		    mutex->fairness.queued_us ||
		    (settings->handoff == HANDOFF_LOCAL && slot->claim.passes_in_lease > 0))
			return true;
	}
	return mutex->subscription && mutex->pending->queue.n > 0;
}

void watch_update(struct mutex *mutex)
{
	if (watch_is_needed(mutex)) {
		watch_start(mutex);
		mutex->subscription->unwatch_us = CLOCK_NEVER;
	} else if (mutex->leaving && mutex_state(mutex) == MUTEX_FREE) {
		watch_stop(mutex);
	} else if (mutex->subscription && mutex->subscription->unwatch_us == CLOCK_NEVER) {
		mutex->subscription->unwatch_us =
			mutex_now_us(mutex) +
			(mutex->subscription->entry.was_used ? UNWATCH_QUEUED_US : UNWATCH_US);
	}
}

int64_t watch_due_us(const struct mutex *mutex)
{
	return mutex->subscription ? mutex->subscription->unwatch_us : CLOCK_NEVER;
}

void watch_run(struct mutex *mutex, int64_t now_us)
{
	if (now_us < watch_due_us(mutex))
		return;
	mutex->subscription->unwatch_us = CLOCK_NEVER;
	if (!watch_is_needed(mutex))
		watch_stop(mutex);
}

/* ------------------------------------------------------------------ attempts */

/*
 * Shared locks are stored at the key of the first slot. After a reload from several slots to one,
 * exclusive locks may still exist at the other keys, so check those keys before a shared ACQUIRE.
 */
static void look_at_slots(struct slot *slot)
{
	/* Marks the attempt as shared, so that the answer counts for requests of shared mode. */
	slot->claim.shared = true;
	slot_new_op(slot, STORE_LOOK)->want = true;
	slot_submit(slot);
}

/* Can a bare INCR give the next fence? At a quorum, it would create counters that were lost. */
static bool may_count_plainly(const struct mutex *mutex)
{
	return mutex->fence_origin && !store_is_quorum(mutex->key_set->store);
}

/* Starts an attempt. @looked: look_at_slots() has found the other slots free */
static void start_attempt(struct mutex *mutex, bool looked)
{
	const struct mutex_settings *settings = &mutex->section->settings;
	/* The first attempt is cheaper: it does not tell other daemons that clients wait. */
	const bool first = mutex->pending->wait.state == MUTEX_FREE && !looked &&
			   !host_queue_position(mutex) &&
			   !(mutex->fairness.queued_us && host_queue_may_enter(mutex));
	const struct lock_request *request = mutex_first_waiter(mutex);
	struct slot *slot = mutex_free_slot(mutex);
	struct pending *pending = mutex_pending(mutex);
	struct store_op *op;

	assert(!mutex->pending->wait.attempt);
	if (!request || !slot) {
		mutex_reset_wait(mutex);
		return;
	}
	if (mutex_is_gathering(mutex)) {
		mutex->fairness.yield_until_us =
			max_i64(mutex->fairness.yield_until_us, mutex->table->gather_until_us);
		mutex_set_waiting(mutex, MUTEX_YIELDING);
		return;
	}
	assert(!claim_stands(&slot->claim) && !slot->n_locks);
	slot->key_set = key_set_ref(mutex->key_set);
	token_make(mutex->table->env.entropy, slot->claim.value);
	slot->claim.shared = request->options.shared;
	slot->claim.internal = request->options.shared || settings_want_internal(settings);
	if (mutex->pending->wait.state == MUTEX_YIELDING)
		mutex_note_wait_for_holders(mutex);
	if (mutex->subscription)
		mutex->subscription->stagger.due_us = 0;
	pending->wait.retry_at_once = false;
	pending->wait.grace_until_us = 0;
	pending->wait.attempt = slot;
	pending->queue.round++;
	slot_set_state(slot, MUTEX_ACQUIRING);
	mutex_set_waiting(mutex, MUTEX_FREE);
	if (request->options.shared && mutex_has_slots(mutex) && !looked) {
		look_at_slots(slot);
		return;
	}
	slot->claim.journal_cell =
		mutex_journal_claim(mutex, slot->claim.value, slot->claim.shared);
	slot_prepare_command(slot, STORE_ACQUIRE);
	op = slot->main.op;
	if (request->options.shared)
		op->ttl_ms = slot->claim.ttl_ms = SHARED_TTL_MS(op->ttl_ms);
	op->acquire.n_slots = take_n_to_acquire(request);
	op->want = !first || settings->linger_ms > 0;
	op->acquire.plain = (!settings->fence || may_count_plainly(mutex)) && !op->want &&
			    !slot->announce && !request->options.shared && !mutex_has_slots(mutex);
	if (!request->options.shared && !request_is_try(request))
		op->writer_ms = WRITER_MS;
	slot_submit(slot);
}

void mutex_start_attempt(struct mutex *mutex)
{
	start_attempt(mutex, false);
}

/* Has a reload added slots since this ACQUIRE was sent? One of them may be free. */
static bool has_more_slots(const struct mutex *mutex, const struct store_op *op)
{
	const unsigned n_asked = op->slots.n ? op->slots.n : 1;

	return !op->shared && mutex_n_slots(mutex) > n_asked && mutex->key_set->n_keys > n_asked;
}

/* Has a reload brought back slots that were out of use when this ACQUIRE was sent? */
static bool has_regained_slots(const struct mutex *mutex, const struct store_op *op)
{
	return !op->shared && op->slots.limit < op->slots.n &&
	       op->slots.limit < mutex_n_slots(mutex);
}

static void note_denied(struct queue *queue, bool shared, bool any_mode)
{
	if (shared || any_mode)
		queue->denied_shared_round = queue->round;
	if (!shared || any_mode)
		queue->denied_round = queue->round;
}

static bool must_poll(const struct mutex *mutex, const struct store_op *op)
{
	const struct lock_request *newest =
		TAILQ_LAST(&mutex->pending->queue.members, request_list);
	/* The locks of Redisson and Symfony are not strings. */
	const bool is_foreign =
		op->acquire.is_foreign || (op->kind == STORE_KIND_OTHER && op->pttl_ms >= 0);

	if (op->verb != STORE_ACQUIRE || !newest)
		return false;
	return is_foreign && mutex_now_us(mutex) < newest->arrived_us + POLL_FOR_US;
}

int64_t next_look_us(struct mutex *mutex, const struct store_op *op)
{
	struct entropy *entropy = mutex->table->env.entropy;
	const int64_t left_us = op->pttl_ms >= 0 ? op->pttl_ms * MS_US : INT64_MAX / 2;

	if (left_us >= POLL_EVERY_US && must_poll(mutex, op))
		return POLL_EVERY_US;
	if (left_us >= LOOK_US)
		return LOOK_US + store_command_jitter_us(entropy, LOOK_US / 4);
	/* A resting mutex has no holder who could release it: look again when the rest ends. */
	if (store_kind_is_cooldown(op->kind))
		return left_us + MS_US;
	return max_i64(left_us + MS_US + store_command_jitter_us(entropy, LOOK_MIN_US),
		       LOOK_MIN_US);
}

/* Makes the waiters wait for another daemon's message. Without one, tries again at look_us. */
static void wait_elsewhere(struct mutex *mutex, int64_t look_us)
{
	if (mutex->pending->queue.n == 0) {
		mutex_reset_wait(mutex);
		return;
	}
	mutex_set_waiting(mutex, MUTEX_ELSEWHERE);
	mutex_pending(mutex)->wait.look_us = look_us;
	/* Tries that arrived after the last attempt was sent need a new attempt. */
	if (!mutex->pending->failure.any && !mutex->pending->wait.retry_until_us &&
	    (mutex->pending->wait.retry_at_once || mutex->pending->queue.n_tries > 0))
		mutex_start_attempt(mutex);
}

/* Makes the waiters pause after a failure of the store. The pause doubles each time. */
static void back_off(struct mutex *mutex)
{
	const int64_t pause_us = store_command_back_off_us(mutex->table->env.entropy,
							   &mutex_pending(mutex)->wait.backoff_us);

	wait_elsewhere(mutex, mutex_now_us(mutex) + pause_us);
}

/* May the value that refused the attempt be a lingering claim, whose daemon has been told? */
static bool may_linger_elsewhere(const struct mutex *mutex, const struct store_op *op)
{
	const bool is_claim =
		op->kind == STORE_KIND_LOCK || (op->kind == STORE_KIND_SHARED && !op->shared);

	return is_claim && mutex->section->settings.linger_ms > 0 && op->receivers != 0;
}

/* A second attempt tells the holder's daemon that clients wait here, if the first one did not. */
static bool needs_second_attempt(const struct mutex *mutex, const struct store_op *op)
{
	const bool is_listening = mutex->subscription && mutex->subscription->watch.is_ready;

	if (op->queuing.on || !is_listening)
		return false;
	return !op->want || (op->verb == STORE_ACQUIRE && host_queue_may_enter(mutex));
}

/* A waiting writer blocks only shared requests, and a shared lock only exclusive ones. */
static bool blocks_any_mode(const struct store_op *op)
{
	return !op->writer_waits && op->kind != STORE_KIND_SHARED;
}

/* Records that the store has denied an attempt, for the waiters' timeouts and for fairness. */
static void note_denied_attempt(struct mutex *mutex, const struct store_op *op)
{
	struct queue *queue = &mutex_pending(mutex)->queue;

	/* A `contested` mutex may be free: count it as locked only after CONTESTED_TRIES. */
	if (!op->acquire.contested || mutex->pending->wait.n_contested >= CONTESTED_TRIES)
		note_denied(queue, op->shared, blocks_any_mode(op));
	queue->denied_n_slots = op->acquire.n_slots;
	queue->n_contested += op->acquire.contested;
	if (mutex->n_used_slots == 0)
		fairness_note_others(&mutex->fairness);
}

/* Records whether the store has found a cooldown, and when that ends. */
static void note_cooldown(struct wait_state *wait, const struct store_op *op, int64_t now_us)
{
	const bool cooling = store_kind_is_cooldown(op->kind);

	if (!cooling || now_us >= wait->cooldown_until_us)
		wait->cooldown_ended_us = 0; /* the mutex is no longer in cooldown */
	wait->cooldown_until_us = cooling && op->pttl_ms >= 0 ? now_us + op->pttl_ms * MS_US : 0;
}

/*
 * Another daemon may release a lingering claim now, so tries get more attempts for GIVE_UP_US.
 * Return: true if another attempt was scheduled.
 */
static bool retry_if_lingering(struct mutex *mutex, const struct store_op *op, int64_t now_us)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	int64_t waited_us;

	if (!may_linger_elsewhere(mutex, op) || mutex->pending->queue.n_tries == 0)
		return false;
	if (!wait->retry_until_us)
		wait->retry_until_us = now_us + GIVE_UP_US;
	if (now_us >= wait->retry_until_us)
		return false;
	waited_us = GIVE_UP_US - (wait->retry_until_us - now_us);
	wait_elsewhere(mutex, min_i64(now_us + waited_us + GIVE_UP_US / 8, wait->retry_until_us));
	return true;
}

/*
 * Daemons that have blocked each other retry at a random time, so that they don't meet again.
 * Return: true if another attempt was scheduled.
 */
static bool retry_if_contested(struct mutex *mutex, const struct store_op *op, int64_t now_us)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	struct entropy *entropy = mutex->table->env.entropy;

	if (!op->acquire.contested || wait->n_contested >= CONTESTED_TRIES)
		return false;
	wait->n_contested++;
	wait->retry_until_us = now_us + CONTESTED_US;
	wait_elsewhere(mutex, now_us + store_command_jitter_us(entropy, CONTESTED_US));
	return true;
}

/* Takes the store's answer as final: refuses the tries, and schedules the waiters' next attempt. */
static void accept_denial(struct mutex *mutex, const struct store_op *op, int64_t now_us)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	int64_t look_us;

	wait->n_contested = 0;
	wait->retry_until_us = 0;
	mutex_refuse_tries_of(mutex, op, blocks_any_mode(op));
	if (needs_second_attempt(mutex, op) || has_regained_slots(mutex, op))
		wait->retry_at_once = true;
	look_us = now_us + host_queue_look_us(mutex, op, next_look_us(mutex, op));
	if (wait->outdated_seen_us) /* the hosts ahead in the queue may not remove that mark */
		look_us = min_i64(look_us, now_us + LOOK_US);
	if (mutex->subscription && mutex->subscription->stagger.due_us)
		look_us = min_i64(look_us, mutex->subscription->stagger.due_us);
	wait_elsewhere(mutex, look_us);
}

static void held_elsewhere(struct mutex *mutex, const struct store_op *op)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	const int64_t now_us = mutex_now_us(mutex);

	if (has_more_slots(mutex, op)) {
		wait_elsewhere(mutex, now_us);
		return;
	}
	note_denied_attempt(mutex, op);
	note_cooldown(wait, op, now_us);
	if (op->kind == STORE_KIND_LOCK)
		once_note_holder(mutex);
	if (op->kind == STORE_KIND_DONE)
		once_refuse_waiters(mutex, op->period);
	once_remove_outdated_mark(mutex, op);
	if (retry_if_lingering(mutex, op, now_us))
		return;
	if (retry_if_contested(mutex, op, now_us))
		return;
	accept_denial(mutex, op, now_us);
}

/* Did a reload change the slots or the key after this ACQUIRE was sent? */
static bool is_one_too_many(const struct slot *slot)
{
	const struct store_op *op = slot->main.op;

	return slot->mutex->next_key_set || (slot->main.repeated && !slot_stays_here(slot)) ||
	       (op->slots.n > 0 && op->slots.limit > mutex_n_slots(slot->mutex));
}

static void attempt_granted(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	const struct store_op *op = slot->main.op;
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	struct claim *claim = &slot->claim;
	const int64_t now_us = mutex_now_us(mutex);
	const int64_t sent_us = slot->main.sent_us;

	wait->attempt = NULL;
	wait->retry_until_us = 0;
	wait->n_contested = 0;
	wait->cooldown_until_us = 0;
	wait->outdated_seen_us = 0;
	claim->lease = lease_answered(sent_us, now_us, op->ttl_ms * MS_US);
	claim->confirmed_us = sent_us;
	claim->slot_no = op->acquire.slot_no;
	claim->extra_slots = op->acquire.extra_slots;
	fairness_note_taken(&mutex->fairness);
	if (mutex->subscription)
		mutex->subscription->stagger.n_releases = 0;
	slot->unwanted = is_one_too_many(slot);
	/*
	 * If the store's answer came so late that the lease is over already, the tries fail. A try
	 * with a longer ttl may still succeed, so it waits for the next attempt.
	 */
	if (lease_left_us(&claim->lease, now_us) == 0)
		mutex_fail_tries(mutex, op->ttl_ms);
}

void mutex_attempt_done(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct store_op *op = slot->main.op;
	struct claim *claim = &slot->claim;
	const int64_t now_us = mutex_now_us(mutex);

	/* A server of a quorum may have stored the value just now: count its expiry from now. */
	if (op->leftover)
		claim->lease = lease_make(now_us, op->ttl_ms * MS_US);
	/* A local holder may have announced the number from before a reload. */
	if (op->acquire.rival_n_slots && mutex->n_locks == 0 && mutex->pending->queue.first)
		mutex->pending->queue.first->rival_n_slots = op->acquire.rival_n_slots;
	mutex_pending(mutex)->queue.answered_round = mutex->pending->queue.round;
	switch (op->status) {
	case STORE_OK:
		attempt_granted(slot);
		return;
	case STORE_HELD:
	case STORE_GONE:
		if (mutex->subscription && op->receivers >= 0) {
			mutex->subscription->stagger.n_others = op->receivers;
			mutex->subscription->stagger.attempt_us = now_us - slot->main.sent_us;
		}
		slot_claim_is_gone(slot, op);
		slot_vacate(slot);
		if (op_found_data(op))
			mutex_note_failure(mutex, op);
		held_elsewhere(mutex, op);
		return;
	case STORE_REFUSED:
		mutex_note_failure(mutex, op);
		mutex_store_failed(mutex);
		/* If some servers may have this value already, retry with the same value. */
		slot->main.repeated |= op->leftover;
		if (slot->main.repeated) {
			slot_retry_later(slot);
			return;
		}
		slot_drop_claim(slot, true);
		slot_vacate(slot);
		back_off(mutex);
		return;
	case STORE_UNKNOWN:
		mutex_note_failure(mutex, op);
		mutex_store_failed(mutex);
		slot->main.repeated = true;
		claim_note_late_command(claim, op->ttl_ms, now_us);
		claim_note_unsettled(claim, op->ttl_ms, now_us);
		slot_retry_later(slot);
		return;
	}
}

void mutex_slots_looked_at(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct store_op *op = slot->main.op;

	/* Are all slots but the first one free? The ACQUIRE itself checks the first (bit 0). */
	if (op_is_answered(op) && !(op->look.taken & ~UINT64_C(1))) {
		claim_forget(&slot->claim);
		slot_vacate(slot);
		start_attempt(mutex, true);
		return;
	}
	/* A LOOK stores nothing. So treat a lost answer as a refusal, which needs no cleanup. */
	op->status = op_is_answered(op) ? STORE_HELD : STORE_REFUSED;
	mutex_attempt_done(slot);
}

void mutex_try_again(struct mutex *mutex)
{
	/* Keep the pause, or hosts would wake each other with the values that they give up. */
	if (mutex->pending->wait.state == MUTEX_ELSEWHERE && mutex_lacks_replicas(mutex))
		return;
	if (mutex->pending->wait.state != MUTEX_FREE && !mutex->pending->wait.attempt)
		mutex_start_attempt(mutex);
	else if (mutex->pending->wait.attempt)
		mutex_pending(mutex)->wait.retry_at_once = true;
}

void mutex_look_within(struct mutex *mutex, int64_t within_us)
{
	const int64_t look_us = mutex_now_us(mutex) + within_us;

	if (mutex->pending->wait.state == MUTEX_ELSEWHERE && look_us < mutex->pending->wait.look_us)
		mutex_pending(mutex)->wait.look_us = look_us;
}

static void note_free(struct mutex *mutex)
{
	if (mutex->pending->wait.cooldown_until_us)
		mutex_pending(mutex)->wait.cooldown_until_us = 0;
	if (mutex->pending->n_wait_requests)
		mutex_pending(mutex)->wait_check_us = 0;
	/* Another host has had the mutex and released it, so this daemon stops yielding. */
	if (mutex->pending->wait.state == MUTEX_YIELDING)
		mutex->fairness.yield_until_us = 0;
}

void mutex_note_free(struct mutex *mutex)
{
	note_free(mutex);
	mutex_try_again(mutex);
}

/*
 * Counts another daemon's release at a quorum.
 * Return: the delay before the next attempt, so that hosts that may have waited longer get the
 * mutex first (stagger.h).
 */
static int64_t stagger_after_release(struct mutex *mutex)
{
	int64_t delay_us;

	if (!mutex->subscription || !store_is_quorum(mutex->key_set->store) ||
	    mutex->pending->queue.n == 0 || host_queue_position(mutex))
		return 0;
	mutex->subscription->stagger.n_releases++;
	delay_us = stagger_delay_us(&mutex->subscription->stagger);
	/* Add jitter: hosts that began to wait at the same time compute the same delay. */
	return delay_us + store_command_jitter_us(mutex->table->env.entropy, delay_us);
}

void mutex_hear_free(struct mutex *mutex)
{
	const unsigned position = host_queue_position(mutex);
	const int64_t delay_us = stagger_after_release(mutex);

	note_free(mutex);
	if (delay_us && mutex->pending->wait.state == MUTEX_YIELDING)
		mutex->fairness.yield_until_us = mutex_now_us(mutex) + delay_us;
	else if (delay_us && mutex->pending->wait.attempt)
		mutex->subscription->stagger.due_us = mutex_now_us(mutex) + delay_us;
	else if (delay_us && mutex->pending->queue.n_tries == 0)
		mutex_pending(mutex)->wait.look_us = mutex_now_us(mutex) + delay_us;
	else if (position <= 1 || mutex->pending->wait.state != MUTEX_ELSEWHERE)
		mutex_try_again(mutex);
	else if (position < STORE_POSITION_FAR)
		mutex_look_within(mutex, host_queue_patience_us(position - 1));
}

void mutex_acquire_next(struct mutex *mutex)
{
	if (mutex->pending->wait.attempt || mutex->pending->wait.state != MUTEX_FREE ||
	    mutex->n_used_slots >= mutex_slot_limit(mutex))
		return;
	if (!take_first_fits(mutex)) {
		mutex_reset_wait(mutex);
		return;
	}
	if (mutex_lacks_replicas(mutex) && mutex->pending->queue.n_tries == 0) {
		back_off(mutex);
		return;
	}
	if (fairness_is_yielding(&mutex->fairness, mutex_now_us(mutex))) {
		mutex_set_waiting(mutex, MUTEX_YIELDING);
		watch_start(mutex);
		return;
	}
	mutex_start_attempt(mutex);
}

/* ------------------------------------------------------------------ waiters */

/* Turns a waiter into a try, so that it gets the next answer of the store. */
static void waiter_convert_to_try(struct mutex *mutex, struct lock_request *request)
{
	order_make_try(request);
	timer_set(&mutex->table->timers, &request->timer,
		  request_due_us(request, mutex_now_us(mutex)));
	if (mutex->pending->wait.state == MUTEX_ELSEWHERE && !mutex->pending->wait.retry_until_us)
		mutex_start_attempt(mutex);
}

/* Did the request spend most of its time waiting for other holders, and not for a slow store? */
static bool waited_for_holders(const struct mutex *mutex, const struct lock_request *request)
{
	const int64_t yielded_us = mutex->fairness.yielded_us;

	if (yielded_us < request->arrived_us)
		return false;
	return !mutex->pending->wait.attempt ||
	       mutex_now_us(mutex) - yielded_us <= yielded_us - request->arrived_us;
}

/*
 * True if this daemon has a shared claim, which the request can join as soon as the store has
 * extended the lease. A try cannot join before blocked_us, while the last holder may still use the
 * lock.
 */
static bool can_join_claim(const struct mutex *mutex, const struct lock_request *request)
{
	const struct slot *slot = &mutex->first_slot;
	const bool is_blocked = slot_is_blocked(slot) && slot->blocked_us > mutex_now_us(mutex);

	if (!request->options.shared || !slot->claim.shared || slot_awaits_writer(slot))
		return false;
	if (is_blocked && request_is_try(request))
		return false;
	return !queue_has_writer_before(&mutex->pending->queue, request);
}

/* Did the request time out because the mutex is locked, and not because the store is slow? */
static bool is_locked_for(const struct mutex *mutex, const struct lock_request *request)
{
	if (grace_has_begun(mutex))
		return !grace_keeps(request);
	if (queue_has_denied(&mutex->pending->queue, request))
		return true;
	if (request_is_try(request) && (waited_for_holders(mutex, request) ||
					queue_was_contested(&mutex->pending->queue, request)))
		return true;
	if (mutex->pending->wait.state == MUTEX_YIELDING)
		return true;

	if (can_join_claim(mutex, request))
		return false;
	return mutex_is_full(mutex, request);
}

/*
 * Has an attempt failed during the request's wait, for lack of replicas that are still missing?
 * Then the locks that later attempts have found may only be the failing attempts of other hosts.
 */
static bool waited_for_replicas(const struct mutex *mutex, const struct lock_request *request)
{
	if (mutex->pending->wait.given_up_us < request->arrived_us)
		return false;
	return store_refusal(mutex->key_set->store, &mutex->key_set->keys[0]) != NULL;
}

/*
 * The store's last answer decides between "busy" and "unavailable". So a wait ends as busy if a
 * full server has just answered a release, or if the replicas go away during a grace period. It
 * ends as unavailable in the seconds after they have returned, even if another host holds the lock
 * by then: "busy" would suggest that another host does the work, and the daemon cannot be sure of
 * that.
 */
void waiter_timed_out(struct lock_request *request)
{
	struct mutex *mutex = request->mutex;

	if (request->is_parked) {
		request_answer(request, OUTCOME_ALREADY_LOCKED);
	} else if (mutex->pending->failure.any) {
		request_refuse(request, OUTCOME_UNAVAILABLE);
	} else if (waited_for_replicas(mutex, request)) {
		request_answer_text(request, OUTCOME_UNAVAILABLE,
				    "%s: too few replicas confirmed the lock",
				    mutex->key_set->store->name);
	} else if (is_locked_for(mutex, request)) {
		request_refuse(request, OUTCOME_ALREADY_LOCKED);
	} else if (!request_is_try(request)) {
		/* No answer came in time: let the store's next answer decide about the request. */
		waiter_convert_to_try(mutex, request);
	} else {
		request_refuse(request, OUTCOME_UNAVAILABLE);
	}
}

static void wait_over(struct timer *timer)
{
	struct lock_request *request = container_of(timer, struct lock_request, timer);

	mutex_report(request->mutex, (struct mutex_event){EVENT_WAIT_OVER, .request = request});
}

/*
 * May the open attempt also answer a request that arrives now? Not if its command was written to
 * the store already, or if the number of slots has changed since the attempt began.
 */
static bool is_in_time(const struct slot *attempt)
{
	const struct mutex *mutex = attempt->mutex;
	const struct store_op *op = attempt->main.op;

	if (attempt->state != MUTEX_ACQUIRING || !attempt->main.busy)
		return false;
	if (op->written)
		return false;
	return !mutex_has_slots(mutex) || op->slots.limit == mutex_n_slots(mutex);
}

static void enqueue(struct mutex *mutex, struct lock_request *request)
{
	const bool shares =
		mutex->pending->wait.attempt && is_in_time(mutex->pending->wait.attempt);
	struct lock *kept = queue_join(request, mutex->pending->queue.round + !shares);

	if (kept)
		slot_release_lock(kept, NULL);
	timer_set(&mutex->table->timers, &request->timer,
		  request_due_us(request, request->arrived_us));
}

void mutex_restore_waiter(struct mutex *mutex, struct lock_request *request, uint32_t round,
			  int64_t due_us)
{
	request->round = round;
	order_restore(request);
	timer_set(&mutex->table->timers, &request->timer, due_us);
}

void request_init(struct mutex *mutex, struct lock_request *request, enum request_kind kind)
{
	assert(request->state == REQUEST_IDLE && request->done);
	request->kind = kind;
	request->mutex = mutex;
	request->state = REQUEST_WORKING;
	request->arrived_us = mutex_now_us(mutex);
	request->lock = NULL;
	request->is_charged = request->is_pinned = request->is_parked = false;
	request->enclosing_slots = 0;
	request->holder = request->found = NULL;
	request->text[0] = '\0';
	request->ttl_left_ms = request->cooldown_ms = -1;
	request->is_shared = request->is_data = false;
	request->locked = false;
	request->rival_n_slots = 0;
	request->n_taken = request->n_slot_infos = 0;
	request->slots = NULL;
	timer_init(&request->timer, wait_over);
	if (kind != REQUEST_ACQUIRE)
		return;
	table_charge_lock(mutex->table, &request->credentials, request->owner);
	if (request->acquirer)
		request->acquirer->n_asking++;
}

/* A try waits until the store has confirmed the local lock, unless it would fail anyway. */
static bool awaits_comparison(const struct mutex *mutex, const struct lock_request *request)
{
	const struct queue *queue = &mutex->pending->queue;
	const bool has_room = request->state == REQUEST_WAITING ||
			      queue->n_tries < mutex->section->settings.max_waiters;

	return has_room && queue_n_waiting(queue) == 0 &&
	       mutex_has_unchecked_lock(mutex, request->arrived_us);
}

/* Do clients of this daemon hold the mutex, so that a try fails without a command? */
static bool is_taken_here(const struct mutex *mutex, const struct lock_request *request)
{
	const struct lock *lock = mutex_lock(mutex);

	if (!lock || awaits_comparison(mutex, request))
		return false;
	if (mutex_slot_limit(mutex) > 1)
		return take_n_held(mutex) + request_n_slots(request) > mutex_slot_limit(mutex);
	if (!lock->shared || !request->options.shared)
		return !slot_may_be_free(lock->slot);
	return lock->slot->writer_elsewhere || !TAILQ_EMPTY(&mutex->pending->queue.writers);
}

void mutex_refuse_hopeless_tries(struct mutex *mutex)
{
	struct lock_request *request;

	/* Under a shared claim, slot_share_out() decides. */
	while (!mutex->first_slot.claim.shared &&
	       (request = TAILQ_FIRST(&mutex->pending->queue.tries)) &&
	       is_taken_here(mutex, request))
		request_answer(request, OUTCOME_ALREADY_LOCKED);
}

void mutex_enqueue(struct mutex *mutex, struct lock_request *request)
{
	/* A request with keep= needs a place in the queue, so it waits for a moment at least. */
	if (request->options.keep_ms && request_is_try(request))
		request->wait_us = MS_US;
	if (mutex->table->stopping) {
		request_answer(request, OUTCOME_SHUTTING_DOWN);
	} else if (mutex->leaving) {
		request_answer(request, OUTCOME_UNKNOWN_MUTEX);
	} else if (queue_refuse_take(request)) {
		return;
	} else if (request_is_held_back(request) && request_is_try(request)) {
		request->is_parked = true;
		request_answer(request, OUTCOME_ALREADY_LOCKED);
	} else if (request_is_try(request) && is_taken_here(mutex, request)) {
		/* The store may have lost the local client's lock, so check that lock soon. */
		mutex_check_old(mutex);
		request_answer(request, OUTCOME_ALREADY_LOCKED);
	} else if (!queue_refuse_new(request)) {
		/* The answer to these requests does not depend on the waiters before them. */
		const bool asks_now = request_is_try(request) || request->options.once_ms;

		enqueue(mutex, request);
		if (grace_has_begun(mutex) && !request->is_parked)
			grace_tell(request);
		mutex_proceed(mutex);
		if (mutex->pending->wait.state == MUTEX_ELSEWHERE && asks_now &&
		    request->state == REQUEST_WAITING && !request->is_parked &&
		    !mutex->pending->wait.retry_until_us)
			mutex_start_attempt(mutex);
	}
}

void waiter_hung_up(struct lock_request *request)
{
	struct mutex *mutex = request->mutex;
	const int64_t try_us =
		request->arrived_us + mutex->section->settings.command_timeout_ms * MS_US;

	if (request->is_parked || mutex->n_locks > 0 || grace_has_begun(mutex) ||
	    queue_has_answered(&mutex->pending->queue, request) || mutex_now_us(mutex) >= try_us) {
		request_answer(request, OUTCOME_CANCELLED);
		return;
	}
	/* The store has not answered for this request yet: let its next answer decide. */
	waiter_convert_to_try(mutex, request);
}
