/* SPDX-License-Identifier: MIT */
/* The queue of a mutex, and answers to requests. */
#include "config.h"

#include "core/slot/queue.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* The placeholder that keeps a place for this request; NULL: none. */
static struct placeholder *kept_place_of(const struct lock_request *request)
{
	if (!request->options.keep_ms)
		return NULL;
	return placeholder_find(request->mutex, request->credentials.uid, request->options.ticket);
}

bool queue_refuse_take(struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;
	const unsigned n = request_n_slots(request), n_slots = mutex_n_slots(mutex);

	if (request->options.shared && request->options.take != 0 && request->options.take != 1)
		request_answer_text(request, OUTCOME_UNSUPPORTED,
				    "a shared lock cannot take multiple slots");
	else if (request->options.once_ms && n_slots > 1)
		request_answer_text(request, OUTCOME_UNSUPPORTED,
				    "once is not supported for locks with multiple slots");
	else if (n > 1 && !mutex->section->store->in_process)
		request_answer_text(request, OUTCOME_UNSUPPORTED,
				    "cannot take %u slots at once on a lock stored in Redis; this "
				    "requires a local lock",
				    n);
	else if (n > n_slots)
		request_answer_text(request, OUTCOME_UNSUPPORTED,
				    "cannot take %u slots: the lock has only %u", n, n_slots);
	else
		return false;
	return true;
}

bool queue_refuse_new(struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;
	const struct queue *queue = &mutex->pending->queue;
	const struct lock_request *rival = order_newest(request);
	struct placeholder *place = kept_place_of(request);
	/* Waiters and tries are counted separately for max_waiters. */
	unsigned n = request_is_try(request) ? queue->n_tries : queue_n_waiting(queue);

	/* Parked waiters must not fill the queue for a holder that needs the lock to finish. */
	if (request_is_held_back(request))
		n += queue->n_parked;
	if (rival && order_is_newer(rival, request)) {
		/* A superseded client does not return, so its place would only delay others. */
		if (place)
			placeholder_expire(place);
		request_answer(request, OUTCOME_SUPERSEDED);
	} else if (n >= mutex->section->settings.max_waiters && !rival && !place) {
		request_answer_text(request, OUTCOME_LIMIT,
				    "max_waiters: %u clients are already waiting for %s", n,
				    mutex->name);
	}
	return request->state == REQUEST_ANSWERED;
}

/* Puts a waiter where it would be if it had arrived at since_us. */
static void rejoin(struct lock_request *request)
{
	request->queued_us = min_i64(request->options.since_us, request->arrived_us);
	request->position = request->seniority = request->queued_us;
	order_restore(request);
}

struct lock *queue_join(struct lock_request *request, uint32_t round)
{
	struct lock_request *older = order_newest(request);
	struct placeholder *placeholder = kept_place_of(request);
	struct lock *kept = NULL;

	request->round = round;
	request->queued_us = older ? older->queued_us : request->arrived_us;
	request_check_since(request);
	if (placeholder)
		kept = placeholder_relieve(placeholder, request);
	else if (older)
		order_add_at(request, older);
	else if (request->options.since_us)
		rejoin(request);
	else
		order_add(request);
	if (older)
		request_answer(older, OUTCOME_SUPERSEDED);
	return kept;
}

/* ------------------------------------------------------------------ answers */

/* Removes a waiting request from the queue, or a WAIT from the list of WAITs. */
static void leave(struct lock_request *request, enum outcome outcome)
{
	struct pending *pending = mutex_pending(request->mutex);

	if (request->kind == REQUEST_WAIT) {
		TAILQ_REMOVE(&pending->wait_requests, request, entry);
		pending->n_wait_requests--;
		return;
	}
	if (outcome == OUTCOME_OK)
		order_note_grant(request);
	else if (request->options.keep_ms &&
		 (outcome == OUTCOME_CANCELLED || outcome == OUTCOME_ALREADY_LOCKED))
		placeholder_leave(request);
	order_remove(request);
	if (outcome == OUTCOME_OK && !request->is_placeholder)
		pending->queue.was_reserved = false;
}

/* Ends the charge for the request. A lock that it got is charged separately. */
static void settle_account(struct lock_request *request)
{
	struct table *table = request->mutex->table;

	if (request->is_charged)
		table->env.ledger->class->give_back(table->env.ledger, &request->credentials,
						    CHARGE_COMMAND);
	request->is_charged = false;
	if (request->kind != REQUEST_ACQUIRE)
		return;
	table_credit_lock(table, &request->credentials, request->owner);
	if (request->acquirer)
		request->acquirer->n_asking--;
}

void request_answer(struct lock_request *request, enum outcome outcome)
{
	struct mutex *mutex = request->mutex;
	struct table *table = mutex->table;

	assert(request->state == REQUEST_WAITING || request->state == REQUEST_WORKING);
	if (request->state == REQUEST_WAITING)
		leave(request, outcome);
	if (request->is_placeholder) {
		placeholder_answered(request, outcome);
		return;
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

bool request_has_host_timeout(const struct mutex *mutex, const struct lock_request *request)
{
	const struct lock_options *options = &request->options;

	return mutex->section->settings.host_timeout_ms && options->renew && options->stoppable &&
	       !options->ttl_ms && !mutex->key_set->store->in_process;
}

int64_t request_ttl_ms(const struct mutex *mutex, const struct lock_request *request)
{
	const struct mutex_settings *settings = &mutex->section->settings;
	const struct holder *owner = request->owner;
	const int64_t ttl_ms = request->options.ttl_ms ? request->options.ttl_ms : settings->ttl_ms;

	if (request_has_host_timeout(mutex, request))
		return min_i64(ttl_ms, settings->host_timeout_ms);
	if (!request->options.renew || !mutex->key_set->store->in_process)
		return ttl_ms;
	/* After a crash, only the lease can end the lock of a process whose pid is not known. */
	if (owner &&
	    (owner->kind == HOLDER_NOBODY || (owner->kind == HOLDER_PID && owner->pid <= 0)))
		return ttl_ms;
	return max_i64(ttl_ms, LEASE_LASTING_MS);
}

int64_t request_claim_ttl_ms(const struct mutex *mutex, const struct lock_request *request)
{
	const int64_t ttl_ms = request_ttl_ms(mutex, request);
	const int64_t hold_ms = request_hold_ms(mutex, request);

	return hold_ms > ttl_ms && request_has_host_timeout(mutex, request)
		       ? lease_covering_ms(hold_ms * MS_US)
		       : ttl_ms;
}

int64_t request_hold_ms(const struct mutex *mutex, const struct lock_request *request)
{
	if (request->options.shared || request->options.once_ms)
		return 0;
	return request->options.hold_ms >= 0 ? request->options.hold_ms
					     : mutex->section->settings.hold_ms;
}

int64_t request_once_ms(const struct lock_request *request)
{
	int64_t waited_ms;

	if (!request->options.period)
		return request->options.once_ms;
	waited_ms = (mutex_now_us(request->mutex) - request->arrived_us) / MS_US;
	return max_i64(request->options.once_ms - waited_ms, 1);
}

int64_t request_due_us(const struct lock_request *request, int64_t from_us)
{
	const struct mutex *mutex = request->mutex;

	if (!request_is_try(request))
		return request->wait_us == CLOCK_NEVER ? CLOCK_NEVER : from_us + request->wait_us;
	if (request->kind == REQUEST_ACQUIRE)
		from_us = max_i64(from_us, mutex->pending->wait.grace_until_us);
	return from_us + mutex->section->settings.command_timeout_ms * MS_US;
}

static void answer_locked(struct lock_request *request)
{
	const struct wait_state *wait = &request->mutex->pending->wait;
	const int64_t now_us = mutex_now_us(request->mutex),
		      left_us = wait->cooldown_until_us - now_us;
	const double left = (double)left_us / SECOND_US;

	if (left_us <= 0 || view_first_lock(request->mutex)) {
		request_answer(request, OUTCOME_ALREADY_LOCKED);
		return;
	}
	request->cooldown_ms = left_us / MS_US;
	if (wait->cooldown_ended_us)
		request_answer_text(request, OUTCOME_ALREADY_LOCKED,
				    "released %.1f s ago; cooling down for another %.1f s",
				    (double)(now_us - wait->cooldown_ended_us) / SECOND_US, left);
	else
		request_answer_text(request, OUTCOME_ALREADY_LOCKED,
				    "released; cooling down for another %.1f s", left);
}

void request_refuse(struct lock_request *request, enum outcome outcome)
{
	const struct mutex *mutex = request->mutex;

	if ((outcome == OUTCOME_UNAVAILABLE && mutex->pending->failure.any) ||
	    (outcome == OUTCOME_ALREADY_LOCKED && mutex->pending->failure.found_data))
		request_answer_text(request, outcome, "%s", mutex->pending->failure.text);
	else if (outcome == OUTCOME_UNAVAILABLE)
		request_answer_text(request, outcome, "%s: timed out", mutex->key_set->store->name);
	else if (outcome == OUTCOME_ALREADY_LOCKED)
		answer_locked(request);
	else
		request_answer(request, outcome);
}

/* ------------------------------------------------------------------ answers to many */

void queue_fail_tries(struct mutex *mutex, int64_t max_ttl_ms)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		next = TAILQ_NEXT(request, try_entry);
		if (queue_has_answered(&mutex->pending->queue, request) &&
		    request_claim_ttl_ms(mutex, request) <= max_ttl_ms)
			request_refuse(request, OUTCOME_UNAVAILABLE);
	}
}

/* Refuses a try with what the store has said about the holder, which saves the client an INFO. */
static void refuse_with_holder(struct lock_request *request, const struct store_op *op)
{
	if (op->acquire.holder && op->kind != STORE_KIND_SHARED) {
		request->locked = true;
		request->ttl_left_ms = op->pttl_ms;
		request->is_marked = op->kind == STORE_KIND_DONE;
		/* If memory is out, the holder is not known. */
		request->holder = strdup(op->acquire.holder);
	}
	request_refuse(request, OUTCOME_ALREADY_LOCKED);
}

void queue_refuse_tries_of(struct mutex *mutex, const struct store_op *op, bool any_mode)
{
	/*
	 * `request` walks through the tries. `front` walks along from the head of the queue, and
	 * stops at the first waiter. So a try behind a waiter is never equal to `front`.
	 */
	struct lock_request *front = order_first(&mutex->pending->queue), *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		/* A waiter before the try would get the mutex first, in any mode. */
		const bool is_behind_waiter = request != front;

		next = TAILQ_NEXT(request, try_entry);
		if (!is_behind_waiter)
			front = order_after(request);
		if (!is_behind_waiter && queue_denied_more(&mutex->pending->queue, request))
			continue;
		if (queue_has_answered(&mutex->pending->queue, request) &&
		    (any_mode || is_behind_waiter || request->options.shared == op->shared))
			refuse_with_holder(request, op);
	}
}

void queue_refuse_all_tries(struct mutex *mutex, bool shared)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		next = TAILQ_NEXT(request, try_entry);
		if (shared || !request->options.shared)
			request_answer(request, OUTCOME_ALREADY_LOCKED);
	}
}

void queue_refuse_waiters(struct mutex *mutex, enum outcome outcome)
{
	struct lock_request *request;

	while ((request = order_in_line(&mutex->pending->queue, 0)))
		request_refuse(request, outcome);
	while ((request = TAILQ_FIRST(&mutex->pending->wait_requests)))
		request_refuse(request, outcome);
	placeholders_free(mutex);
	order_update(mutex);
}

void queue_refuse_unfit(struct mutex *mutex)
{
	const unsigned n_slots = mutex->section->settings.n_slots;
	struct lock_request *request, *next;

	order_update(mutex);
	placeholders_check_access(mutex);
	for (request = TAILQ_FIRST(&mutex->pending->queue.members); request; request = next) {
		const int64_t hold_ms = request_hold_ms(mutex, request),
			      ttl_ms = request_claim_ttl_ms(mutex, request);

		next = TAILQ_NEXT(request, entry);
		if (queue_refuse_take(request))
			continue;
		if (request->options.shared && n_slots > 1)
			request_answer_text(request, OUTCOME_UNSUPPORTED,
					    "shared mode is no longer available; the lock was "
					    "reconfigured with multiple slots");
		else if (hold_ms > ttl_ms)
			request_answer_text(request, OUTCOME_UNSUPPORTED,
					    "the configuration changed, and the hold time (%lld "
					    "ms) now exceeds the lease (%lld ms); hint: increase "
					    "the ttl or reduce the hold time",
					    (long long)hold_ms, (long long)ttl_ms);
	}
}

struct lock_request *queue_first_waiter(struct mutex *mutex)
{
	struct lock_request *request;

	while ((request = order_first(&mutex->pending->queue))) {
		if (request->user) {
			order_choose_first(mutex);
			request = order_first(&mutex->pending->queue);
		}
		if (placeholder_skip(request))
			continue;
		if (!request->owner->gone)
			return request;
		request_answer(request, OUTCOME_CANCELLED);
	}
	return NULL;
}

/* ------------------------------------------------------------------ failures */

void queue_note_failure(struct mutex *mutex, const struct store_op *op)
{
	struct failure *failure = &mutex_pending(mutex)->failure;

	/*
	 * Once the server has refused a write, store_refusal() reports that until the next write
	 * succeeds. So it can no longer tell a waiter when the replicas are back.
	 */
	if (op->status == STORE_REFUSED && op->written)
		mutex_pending(mutex)->wait.given_up_us = 0;
	failure->found_data = op_found_data(op);
	failure->any = !failure->found_data;
	failure->lacks_replicas = op->is_unreplicated;
	failure->lasting = op->status == STORE_REFUSED && op->lasting;
	free(failure->text);
	failure->text =
		xstrndup(op->text ? op->text : mutex->key_set->store->name, REQUEST_TEXT_SIZE - 1);
}

void queue_note_success(struct mutex *mutex)
{
	struct pending *pending;

	if (!mutex_has_pending(mutex))
		return;
	pending = mutex_pending(mutex);
	free(pending->failure.text);
	pending->failure = (struct failure){0};
	pending->wait.backoff_us = 0;
}

bool queue_lacks_replicas(const struct mutex *mutex)
{
	return mutex->pending->failure.any && mutex->pending->failure.lacks_replicas;
}

void queue_store_failed(struct mutex *mutex)
{
	queue_fail_tries(mutex, INT64_MAX);
	if (mutex->pending->failure.lasting)
		queue_refuse_waiters(mutex, OUTCOME_UNAVAILABLE);
}
