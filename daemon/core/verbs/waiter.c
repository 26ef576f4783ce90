/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/verbs/waiter.h"

#include <assert.h>

#include "core/grants/grant.h"
#include "core/grants/lock_end.h"
#include "core/grants/next_action.h"
#include "core/grants/renew.h"
#include "core/slot/grace.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/slot/take.h"
#include "core/state/view.h"
#include "core/verbs/acquire.h"
#include "util/alloc.h"

/* Turns a waiter into a try, so that it gets the next answer of the store. */
static void waiter_convert_to_try(struct mutex *mutex, struct lock_request *request)
{
	order_make_try(request);
	timer_set(&mutex->table->timers, &request->timer,
		  request_due_us(request, mutex_now_us(mutex)));
	if (mutex->pending->wait.state == MUTEX_ELSEWHERE && !mutex->pending->wait.retry_until_us)
		acquire_start(mutex);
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

	if (!request->options.shared || !slot->claim.shared || grant_awaits_writer(slot))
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
	return view_is_full(mutex, request);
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
		lock_end_now(kept, NULL);
	timer_set(&mutex->table->timers, &request->timer,
		  request_due_us(request, request->arrived_us));
}

void waiter_restore(struct mutex *mutex, struct lock_request *request, uint32_t round,
		    int64_t due_us)
{
	request->round = round;
	order_restore(request);
	timer_set(&mutex->table->timers, &request->timer, due_us);
}

void waiter_init_request(struct mutex *mutex, struct lock_request *request, enum request_kind kind)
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
	       renew_has_unchecked_lock(mutex, request->arrived_us);
}

/* Do clients of this daemon hold the mutex, so that a try fails without a command? */
static bool is_taken_here(const struct mutex *mutex, const struct lock_request *request)
{
	const struct lock *lock = view_first_lock(mutex);

	if (!lock || awaits_comparison(mutex, request))
		return false;
	if (view_slot_limit(mutex) > 1)
		return take_n_held(mutex) + request_n_slots(request) > view_slot_limit(mutex);
	if (!lock->shared || !request->options.shared)
		return !slot_may_be_free(lock->slot);
	return lock->slot->writer_elsewhere || !TAILQ_EMPTY(&mutex->pending->queue.writers);
}

void waiter_refuse_hopeless_tries(struct mutex *mutex)
{
	struct lock_request *request;

	/* Under a shared claim, grant_share_out() decides. */
	while (!mutex->first_slot.claim.shared &&
	       (request = TAILQ_FIRST(&mutex->pending->queue.tries)) &&
	       is_taken_here(mutex, request))
		request_answer(request, OUTCOME_ALREADY_LOCKED);
}

void waiter_add(struct mutex *mutex, struct lock_request *request)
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
		renew_check_old(mutex);
		request_answer(request, OUTCOME_ALREADY_LOCKED);
	} else if (!queue_refuse_new(request)) {
		/* The answer to these requests does not depend on the waiters before them. */
		const bool asks_now = request_is_try(request) || request->options.once_ms;

		enqueue(mutex, request);
		if (grace_has_begun(mutex) && !request->is_parked)
			grace_tell(request);
		next_action_run(mutex);
		if (mutex->pending->wait.state == MUTEX_ELSEWHERE && asks_now &&
		    request->state == REQUEST_WAITING && !request->is_parked &&
		    !mutex->pending->wait.retry_until_us)
			acquire_start(mutex);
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
