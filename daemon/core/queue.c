/* SPDX-License-Identifier: MIT */
/* The queue of a mutex, and answers to requests. */
#include "config.h"

#include "core/queue.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/view.h"
#include "util/alloc.h"

static void note_added(struct queue *queue, struct lock_request *request, uint32_t round)
{
	request->round = round;
	request->n_contested = queue->n_contested;
	request->state = REQUEST_WAITING;
	queue->n++;
	if (request->options.newest && !request_is_try(request))
		queue->newest = request;
}

void queue_add(struct queue *queue, struct lock_request *request, uint32_t round)
{
	note_added(queue, request, round);
	request->position = ++queue->last_position;
	if ((CORE_FAULT(fifo_broken) && queue->n > 2) ||
	    (CORE_FAULT(shared_served_first) && request->shared))
		TAILQ_INSERT_HEAD(&queue->requests, request, entry);
	else
		TAILQ_INSERT_TAIL(&queue->requests, request, entry);
	if (!request->shared)
		TAILQ_INSERT_TAIL(&queue->alone, request, alone_entry);
	if (!request_is_try(request))
		return;
	TAILQ_INSERT_TAIL(&queue->tries, request, try_entry);
	queue->n_tries++;
}

void queue_add_at(struct queue *queue, struct lock_request *request, uint32_t round,
		  struct lock_request *other)
{
	struct lock_request *next = TAILQ_FIRST(&queue->alone);

	assert(!request_is_try(request));
	note_added(queue, request, round);
	request->position = other->position;
	TAILQ_INSERT_BEFORE(other, request, entry);
	if (request->shared)
		return;
	while (next && next->position < request->position)
		next = TAILQ_NEXT(next, alone_entry);
	if (next)
		TAILQ_INSERT_BEFORE(next, request, alone_entry);
	else
		TAILQ_INSERT_TAIL(&queue->alone, request, alone_entry);
}

static void queue_remove(struct queue *queue, struct lock_request *request)
{
	TAILQ_REMOVE(&queue->requests, request, entry);
	queue->n--;
	queue->newest = queue->newest == request ? NULL : queue->newest;
	if (!request->shared)
		TAILQ_REMOVE(&queue->alone, request, alone_entry);
	if (!request_is_try(request))
		return;
	TAILQ_REMOVE(&queue->tries, request, try_entry);
	queue->n_tries--;
}

unsigned queue_place(const struct lock_request *request)
{
	unsigned place = 0;

	for (; request; request = TAILQ_PREV(request, request_list, entry))
		place++;
	return place;
}

void queue_make_try(struct queue *queue, struct lock_request *request)
{
	request->wait_us = 0;
	queue->newest = queue->newest == request ? NULL : queue->newest;
	TAILQ_INSERT_TAIL(&queue->tries, request, try_entry);
	queue->n_tries++;
}

/* ------------------------------------------------------------------ answers */

/* No slot may point to a request that has ended, since a new one may get the same address. */
static void forget_requester(const struct lock_request *request)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &request->mutex->slots, entry)
		slot->requester = slot->requester == request ? NULL : slot->requester;
}

/* Takes a waiting request out of its list. */
static void leave(struct lock_request *request)
{
	struct pending *pending = mutex_pending(request->mutex);

	if (request->kind == REQUEST_WAIT) {
		TAILQ_REMOVE(&pending->onlookers, request, entry);
		pending->n_onlookers--;
		return;
	}
	queue_remove(&pending->queue, request);
	forget_requester(request);
}

/* Ends the charge for the request. A lock that it got is charged separately. */
static void settle_account(struct lock_request *request)
{
	struct table *table = request->mutex->table;

	if (request->is_charged)
		table->env.ledger->class->give_back(table->env.ledger, &request->credentials,
						    CHARGE_COMMAND, 0);
	request->is_charged = false;
	if (request->kind != REQUEST_ACQUIRE)
		return;
	table_give_back_lock(table, &request->credentials, request->owner, 0);
	if (request->acquirer)
		request->acquirer->n_asking--;
}

void request_answer(struct lock_request *request, enum outcome outcome)
{
	struct mutex *mutex = request->mutex;
	struct table *table = mutex->table;

	assert(request->state == REQUEST_WAITING || request->state == REQUEST_WORKING);
	if (request->state == REQUEST_WAITING) {
		if (CORE_FAULT(queue_leak) && outcome == OUTCOME_CANCELLED && request->owner &&
		    !request->owner->gone)
			return;
		leave(request);
	}
	settle_account(request);
	timer_stop(&table->timers, &request->timer);
	if (request->kind == REQUEST_ACQUIRE && outcome != OUTCOME_OK)
		table->stats.refused[outcome]++;
	request->outcome = outcome;
	request->state = REQUEST_ANSWERED;
	TAILQ_INSERT_TAIL(&table->answers, request, entry);
}

void request_answer_text(struct lock_request *request, enum outcome outcome, const char *format,
			 ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(request->text, sizeof(request->text), format, args);
	va_end(args);
	request_answer(request, outcome);
}

int64_t request_ttl_ms(const struct mutex *mutex, const struct lock_request *request)
{
	return request->options.ttl_ms ? request->options.ttl_ms : mutex->section->settings.ttl_ms;
}

int64_t request_hold_ms(const struct mutex *mutex, const struct lock_request *request)
{
	if (request->shared)
		return 0;
	return request->hold_ms >= 0 ? request->hold_ms : mutex->section->settings.hold_ms;
}

static void answer_unavailable(struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;

	if (mutex->pending->failure.any)
		request_answer_text(request, OUTCOME_UNAVAILABLE, "%s",
				    mutex->pending->failure.text);
	else
		request_answer_text(request, OUTCOME_UNAVAILABLE, "%s: no answer in time",
				    mutex->key_set->store->name);
}

static void answer_locked(struct lock_request *request)
{
	const struct wait_state *wait = &request->mutex->pending->wait;
	const int64_t now_us = mutex_now_us(request->mutex), left_us = wait->rest_until_us - now_us;
	const double left = (double)left_us / SECOND_US;

	if (left_us <= 0 || mutex_lock(request->mutex)) {
		request_answer(request, OUTCOME_ALREADY_LOCKED);
		return;
	}
	request->resting_ms = left_us / MS_US;
	if (wait->rested_us)
		request_answer_text(
			request, OUTCOME_ALREADY_LOCKED,
			"nobody holds it: it was released %.1f s ago and rests for %.1f s more",
			(double)(now_us - wait->rested_us) / SECOND_US, left);
	else
		request_answer_text(request, OUTCOME_ALREADY_LOCKED,
				    "nobody holds it: it was released before its hold was over, "
				    "and rests for %.1f s more",
				    left);
}

void request_refuse(struct lock_request *request, enum outcome outcome)
{
	if (outcome == OUTCOME_UNAVAILABLE)
		answer_unavailable(request);
	else if (outcome == OUTCOME_ALREADY_LOCKED)
		answer_locked(request);
	else
		request_answer(request, outcome);
}

/* ------------------------------------------------------------------ answers to many */

void mutex_refuse_tries(struct mutex *mutex, enum outcome outcome)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		next = TAILQ_NEXT(request, try_entry);
		if (queue_has_answered(&mutex->pending->queue, request))
			request_refuse(request, outcome);
	}
}

void mutex_refuse_tries_of(struct mutex *mutex, bool shared, bool any_mode)
{
	/*
	 * `request` walks through the tries. `front` walks along from the head of the queue, and
	 * stops at the first waiter. So a try behind a waiter is never equal to `front`.
	 */
	struct lock_request *front = queue_first(&mutex->pending->queue), *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		/* A waiter before the try would get the mutex first, in any mode. */
		const bool is_behind_waiter = request != front;

		next = TAILQ_NEXT(request, try_entry);
		if (!is_behind_waiter)
			front = TAILQ_NEXT(request, entry);
		if (queue_has_answered(&mutex->pending->queue, request) &&
		    (any_mode || is_behind_waiter || request->shared == shared))
			request_refuse(request, OUTCOME_ALREADY_LOCKED);
	}
}

void mutex_refuse_all_tries(struct mutex *mutex, bool shared)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		next = TAILQ_NEXT(request, try_entry);
		if (shared || !request->shared)
			request_answer(request, OUTCOME_ALREADY_LOCKED);
	}
}

void mutex_refuse_waiters(struct mutex *mutex, enum outcome outcome)
{
	struct lock_request *request;

	while ((request = queue_first(&mutex->pending->queue)))
		request_refuse(request, outcome);
	while ((request = TAILQ_FIRST(&mutex->pending->onlookers)))
		request_refuse(request, outcome);
}

void mutex_refuse_unfit(struct mutex *mutex)
{
	const unsigned n_slots = mutex->section->settings.n_slots;
	struct lock_request *request, *next;

	if (CORE_FAULT(unfit_waits_on))
		return;
	for (request = queue_first(&mutex->pending->queue); request; request = next) {
		const int64_t hold_ms = request_hold_ms(mutex, request),
			      ttl_ms = request_ttl_ms(mutex, request);

		next = TAILQ_NEXT(request, entry);
		if (request->shared && n_slots > 1)
			request_answer_text(
				request, OUTCOME_UNSUPPORTED,
				"mode=shared: since a reload this mutex has slots, each of "
				"which one holds alone");
		else if (hold_ms > ttl_ms)
			request_answer_text(
				request, OUTCOME_UNSUPPORTED,
				"since a reload others are to be kept out for %lld ms, and "
				"the lock would last %lld ms: ask again with another ttl= "
				"or hold=",
				(long long)hold_ms, (long long)ttl_ms);
	}
}

struct lock_request *mutex_first_waiter(struct mutex *mutex)
{
	struct lock_request *request;

	while ((request = queue_first(&mutex->pending->queue))) {
		if (!request->owner->gone || CORE_FAULT(dead_waiter_granted))
			return request;
		request_answer(request, OUTCOME_CANCELLED);
	}
	return NULL;
}

/* ------------------------------------------------------------------ failures */

void mutex_note_failure(struct mutex *mutex, const struct store_op *op)
{
	struct failure *failure = &mutex_pending(mutex)->failure;

	failure->any = true;
	failure->lasting = op->status == STORE_REFUSED && op->lasting;
	free(failure->text);
	failure->text =
		xstrndup(op->text ? op->text : mutex->key_set->store->name, REQUEST_TEXT_SIZE - 1);
}

void mutex_note_success(struct mutex *mutex)
{
	struct pending *pending;

	if (!mutex_has_pending(mutex))
		return;
	pending = mutex_pending(mutex);
	free(pending->failure.text);
	pending->failure = (struct failure){0};
	pending->wait.backoff_us = 0;
}

void mutex_store_failed(struct mutex *mutex)
{
	mutex_refuse_tries(mutex, OUTCOME_UNAVAILABLE);
	if (mutex->pending->failure.lasting)
		mutex_refuse_waiters(mutex, OUTCOME_UNAVAILABLE);
}
