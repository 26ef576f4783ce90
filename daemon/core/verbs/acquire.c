/* SPDX-License-Identifier: MIT */
/*
 * Attempts to get a mutex from the store.
 *
 * An attempt is made for the mutex, not for a request: the lock goes to the request that is first
 * in the queue when the answer comes. So if a client gives up meanwhile, the next one gets the
 * lock.
 */
#include "config.h"

#include "core/verbs/acquire.h"

#include <assert.h>

#include "core/grants/next_action.h"
#include "core/grants/once.h"
#include "core/slot/host_queue.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/slot/take.h"
#include "core/state/view.h"
#include "core/verbs/subscription.h"
#include "proto/basics.h"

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
constexpr int CONTESTED_TRIES = 5;
/* The longest pause before an attempt is repeated after a `contested` answer. */
constexpr int64_t CONTESTED_US = 40 * MS_US;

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
	const struct lock_request *request = queue_first_waiter(mutex);
	struct slot *slot = slot_find_free(mutex);
	struct pending *pending = mutex_pending(mutex);
	struct store_op *op;

	assert(!mutex->pending->wait.attempt);
	if (!request || !slot) {
		mutex_reset_wait(mutex);
		return;
	}
	if (queue_is_gathering(mutex)) {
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
		queue_note_wait_for_holders(mutex);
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

void acquire_start(struct mutex *mutex)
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

int64_t acquire_next_look_us(struct mutex *mutex, const struct store_op *op)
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
		acquire_start(mutex);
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

/* A `contested` mutex may be free: it counts as locked only after CONTESTED_TRIES. */
static bool is_still_contested(const struct mutex *mutex, const struct store_op *op)
{
	return op->acquire.contested && mutex->pending->wait.n_contested < CONTESTED_TRIES;
}

/* Records that the store has denied an attempt, for the waiters' timeouts and for fairness. */
static void note_denied_attempt(struct mutex *mutex, const struct store_op *op)
{
	struct queue *queue = &mutex_pending(mutex)->queue;

	if (!is_still_contested(mutex, op))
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

	if (!is_still_contested(mutex, op))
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
	queue_refuse_tries_of(mutex, op, blocks_any_mode(op));
	if (needs_second_attempt(mutex, op) || has_regained_slots(mutex, op))
		wait->retry_at_once = true;
	look_us = now_us + host_queue_look_us(mutex, op, acquire_next_look_us(mutex, op));
	if (wait->outdated_seen_us) /* the hosts ahead in the queue may not remove that mark */
		look_us = min_i64(look_us, now_us + LOOK_US);
	if (mutex->subscription && mutex->subscription->stagger.due_us)
		look_us = min_i64(look_us, mutex->subscription->stagger.due_us);
	wait_elsewhere(mutex, look_us);
}

/* Did the attempt meet only another host's turn or attempt? At a quorum, these can hide a mark. */
static bool has_met_only_waiters(const struct mutex *mutex, const struct store_op *op)
{
	return store_is_quorum(mutex->key_set->store) && op->kind == STORE_KIND_LOCK &&
	       (store_other_is_turn(op->acquire.other) || is_still_contested(mutex, op));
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
	if (op->kind == STORE_KIND_DONE)
		once_refuse_waiters(mutex, op->period);
	if (!has_met_only_waiters(mutex, op))
		once_note_denial(mutex, op);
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

	return slot->mutex->next_key_set ||
	       (slot->main.repeated && !next_action_stays_here(slot)) ||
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
		queue_fail_tries(mutex, op->ttl_ms);
}

void acquire_done(struct slot *slot)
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
			queue_note_failure(mutex, op);
		held_elsewhere(mutex, op);
		return;
	case STORE_REFUSED:
		queue_note_failure(mutex, op);
		queue_store_failed(mutex);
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
		queue_note_failure(mutex, op);
		queue_store_failed(mutex);
		slot->main.repeated = true;
		claim_note_late_command(claim, op->ttl_ms, now_us);
		claim_note_unsettled(claim, op->ttl_ms, now_us);
		slot_retry_later(slot);
		return;
	}
}

void acquire_slots_looked_at(struct slot *slot)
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
	acquire_done(slot);
}

void acquire_try_again(struct mutex *mutex)
{
	/* Keep the pause, or hosts would wake each other with the values that they give up. */
	if (mutex->pending->wait.state == MUTEX_ELSEWHERE && queue_lacks_replicas(mutex))
		return;
	if (mutex->pending->wait.state != MUTEX_FREE && !mutex->pending->wait.attempt)
		acquire_start(mutex);
	else if (mutex->pending->wait.attempt)
		mutex_pending(mutex)->wait.retry_at_once = true;
}

void acquire_look_within(struct mutex *mutex, int64_t within_us)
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

void acquire_note_free(struct mutex *mutex)
{
	note_free(mutex);
	acquire_try_again(mutex);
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

void acquire_hear_free(struct mutex *mutex)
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
		acquire_try_again(mutex);
	else if (position < STORE_POSITION_FAR)
		acquire_look_within(mutex, host_queue_patience_us(position - 1));
}

void acquire_next(struct mutex *mutex)
{
	if (mutex->pending->wait.attempt || mutex->pending->wait.state != MUTEX_FREE ||
	    mutex->n_used_slots >= view_slot_limit(mutex))
		return;
	if (!take_first_fits(mutex)) {
		mutex_reset_wait(mutex);
		return;
	}
	if (queue_lacks_replicas(mutex) && mutex->pending->queue.n_tries == 0) {
		back_off(mutex);
		return;
	}
	if (fairness_is_yielding(&mutex->fairness, mutex_now_us(mutex))) {
		mutex_set_waiting(mutex, MUTEX_YIELDING);
		subscription_start(mutex);
		return;
	}
	acquire_start(mutex);
}
