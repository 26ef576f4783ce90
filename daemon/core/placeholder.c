/* SPDX-License-Identifier: MIT */
/* Requests that keep the places of absent waiters. */
#include "config.h"

#include "core/placeholder.h"

#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"

/* Longer than a stand-in holds its lock: a release wakes other hosts, and an expiry would not. */
enum { LEASE_MS = PLACEHOLDER_RESERVE_MS + 2000 };

static void placeholder_due(struct timer *timer);

/* Makes a stand-in for this waiter. Its request is in no list yet. */
static struct placeholder *placeholder_new(struct mutex *mutex, const struct lock_request *waiter,
					   int64_t until_us)
{
	struct table *table = mutex->table;
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct placeholder *placeholder = xcalloc(1, sizeof(*placeholder));

	placeholder->request = (struct lock_request){
		.owner = &table->nobody,
		.credentials.uid = waiter->credentials.uid,
		.wait_us = CLOCK_NEVER,
		.options.ttl_ms = LEASE_MS,
		.options.priority = waiter->options.priority,
		.options.ticket = waiter->options.ticket,
		.may_overtake = waiter->may_overtake,
		.note = "kept for a waiter that is away",
		.options.shared = waiter->options.shared,
		.kind = REQUEST_ACQUIRE,
		.mutex = mutex,
		.round = queue->round + 1,
		.arrived_us = mutex_now_us(mutex),
		.queued_us = waiter->queued_us,
		.is_placeholder = true,
	};
	placeholder->until_us = until_us;
	timer_init(&placeholder->timer, placeholder_due);
	timer_set(&table->timers, &placeholder->timer, until_us);
	TAILQ_INSERT_TAIL(&queue->placeholders, placeholder, entry);
	table_charge_lock(table, &placeholder->request.credentials, &table->nobody);
	return placeholder;
}

/* Frees a stand-in whose request is in no list. */
static void placeholder_free(struct placeholder *placeholder)
{
	struct mutex *mutex = placeholder->request.mutex;
	struct table *table = mutex->table;

	timer_stop(&table->timers, &placeholder->timer);
	TAILQ_REMOVE(&mutex_pending(mutex)->queue.placeholders, placeholder, entry);
	table_credit_lock(table, &placeholder->request.credentials, &table->nobody, 0);
	free(placeholder);
}

static void pass_over(struct placeholder *placeholder)
{
	struct mutex *mutex = placeholder->request.mutex;
	struct queue *queue = &mutex_pending(mutex)->queue;

	placeholder->string[0] = '\0';
	TAILQ_INSERT_TAIL(&queue->passed, &placeholder->request, entry);
	queue->n_passed++;
	timer_set(&mutex->table->timers, &placeholder->timer, placeholder->until_us);
}

/* For a stand-in outside the queue: returns its lock, or else takes it out of queue->passed. */
static struct lock *withdraw(struct placeholder *placeholder)
{
	struct mutex *mutex = placeholder->request.mutex;
	struct queue *queue = &mutex_pending(mutex)->queue;

	if (placeholder->string[0])
		return mutex_lock_of(mutex, placeholder->string);
	TAILQ_REMOVE(&queue->passed, &placeholder->request, entry);
	queue->n_passed--;
	return NULL;
}

static void placeholder_due(struct timer *timer)
{
	struct placeholder *placeholder = container_of(timer, struct placeholder, timer);
	struct mutex *mutex = placeholder->request.mutex;
	struct lock *lock;

	if (placeholder->request.state == REQUEST_WAITING) {
		mutex_report(mutex, (struct mutex_event){EVENT_CANCELLED,
							 .request = &placeholder->request});
		return;
	}
	lock = withdraw(placeholder);
	if (mutex_now_us(mutex) < placeholder->until_us)
		pass_over(placeholder);
	else
		placeholder_free(placeholder);
	mutex_report(mutex,
		     (struct mutex_event){lock ? EVENT_OWNER_GONE : EVENT_CHANGED, .lock = lock});
}

void placeholder_leave(struct lock_request *waiter)
{
	struct mutex *mutex = waiter->mutex;
	struct placeholder *placeholder;

	if (CORE_MISTAKE(keep_ignored))
		return;
	placeholder = placeholder_new(mutex, waiter,
				      mutex_now_us(mutex) + waiter->options.keep_ms * MS_US);
	placeholder->request.round = waiter->round;
	order_add_at(&placeholder->request, waiter);
}

void placeholder_answered(struct lock_request *request, enum outcome outcome)
{
	struct placeholder *placeholder = container_of(request, struct placeholder, request);
	struct mutex *mutex = request->mutex;

	if (outcome != OUTCOME_OK) {
		placeholder_free(placeholder);
		return;
	}
	strcpy(placeholder->string, request->lock->string);
	request->lock->unreported = NULL;
	request->lock = NULL;
	request->state = REQUEST_IDLE;
	request->is_pinned = false;
	timer_set(&mutex->table->timers, &placeholder->timer,
		  min_us(placeholder->until_us,
			 mutex_now_us(mutex) + PLACEHOLDER_RESERVE_MS * MS_US));
}

void placeholders_requeue(struct mutex *mutex)
{
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct lock_request *request;

	while ((request = TAILQ_LAST(&queue->passed, request_list))) {
		withdraw(container_of(request, struct placeholder, request));
		request->round = queue->round + 1;
		order_add_ahead(request, queue_first(queue));
	}
}

void placeholders_free(struct mutex *mutex)
{
	struct placeholder *placeholder, *next;

	for (placeholder = TAILQ_FIRST(&mutex->pending->queue.placeholders); placeholder;
	     placeholder = next) {
		next = TAILQ_NEXT(placeholder, entry);
		withdraw(placeholder);
		placeholder_free(placeholder);
	}
}

struct placeholder *placeholder_find(const struct lock_request *request)
{
	struct placeholder *placeholder, *best = NULL;

	if (!request->options.keep_ms)
		return NULL;
	/* Several waiters may have this ticket. The first to come back gets the oldest place. */
	TAILQ_FOREACH (placeholder, &request->mutex->pending->queue.placeholders, entry) {
		if (placeholder->request.credentials.uid == request->credentials.uid &&
		    placeholder->request.options.ticket == request->options.ticket &&
		    (!best || placeholder->request.queued_us < best->request.queued_us))
			best = placeholder;
	}
	return best;
}

/* The request behind the first waiter that is no stand-in; NULL: none. */
static struct lock_request *behind_next(const struct queue *queue)
{
	struct lock_request *next = queue_first(queue);

	while (next && next->is_placeholder)
		next = TAILQ_NEXT(next, entry);
	return next ? TAILQ_NEXT(next, entry) : NULL;
}

struct lock *placeholder_relieve(struct placeholder *placeholder, struct lock_request *request)
{
	const struct queue *queue = &request->mutex->pending->queue;
	struct lock *lock = NULL;

	request->queued_us = placeholder->request.queued_us;
	if (placeholder->request.state == REQUEST_WAITING) {
		order_add_at(request, &placeholder->request);
		order_remove(&placeholder->request);
	} else {
		lock = withdraw(placeholder);
		request->is_pinned = placeholder->string[0] != '\0';
		order_add_ahead(request,
				request->is_pinned ? queue_first(queue) : behind_next(queue));
	}
	placeholder_free(placeholder);
	return lock;
}

void placeholder_restore(struct mutex *mutex, const struct placeholder *saved, int64_t due_us)
{
	struct placeholder *placeholder = placeholder_new(mutex, &saved->request, saved->until_us);

	if (saved->request.state == REQUEST_WAITING) {
		placeholder->request.is_pinned = saved->request.is_pinned;
		order_append(&placeholder->request);
	} else if (saved->string[0]) {
		strcpy(placeholder->string, saved->string);
		timer_set(&mutex->table->timers, &placeholder->timer,
			  min_us(due_us, saved->until_us));
	} else {
		pass_over(placeholder);
	}
}
