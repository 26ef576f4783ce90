/* SPDX-License-Identifier: MIT */
/* Requests that keep the places of absent waiters. */
#include "config.h"

#include "core/stand_in.h"

#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"

/* Longer than a stand-in holds its lock: a release wakes other hosts, and an expiry would not. */
enum { LEASE_MS = STAND_IN_RESERVE_MS + 2000 };

static void stand_in_due(struct timer *timer);

/* Makes a stand-in for this waiter. Its request is in no list yet. */
static struct stand_in *stand_in_new(struct mutex *mutex, const struct lock_request *waiter,
				     int64_t until_us)
{
	struct table *table = mutex->table;
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct stand_in *stand_in = xcalloc(1, sizeof(*stand_in));

	stand_in->request = (struct lock_request){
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
		.is_stand_in = true,
	};
	stand_in->until_us = until_us;
	timer_init(&stand_in->timer, stand_in_due);
	timer_set(&table->timers, &stand_in->timer, until_us);
	TAILQ_INSERT_TAIL(&queue->stand_ins, stand_in, entry);
	table_charge_lock(table, &stand_in->request.credentials, &table->nobody);
	return stand_in;
}

/* Frees a stand-in whose request is in no list. */
static void stand_in_free(struct stand_in *stand_in)
{
	struct mutex *mutex = stand_in->request.mutex;
	struct table *table = mutex->table;

	timer_stop(&table->timers, &stand_in->timer);
	TAILQ_REMOVE(&mutex_pending(mutex)->queue.stand_ins, stand_in, entry);
	table_give_back_lock(table, &stand_in->request.credentials, &table->nobody, 0);
	free(stand_in);
}

static void pass_over(struct stand_in *stand_in)
{
	struct mutex *mutex = stand_in->request.mutex;
	struct queue *queue = &mutex_pending(mutex)->queue;

	stand_in->string[0] = '\0';
	TAILQ_INSERT_TAIL(&queue->passed, &stand_in->request, entry);
	queue->n_passed++;
	timer_set(&mutex->table->timers, &stand_in->timer, stand_in->until_us);
}

/* For a stand-in outside the queue: returns its lock, or else takes it out of queue->passed. */
static struct lock *withdraw(struct stand_in *stand_in)
{
	struct mutex *mutex = stand_in->request.mutex;
	struct queue *queue = &mutex_pending(mutex)->queue;

	if (stand_in->string[0])
		return mutex_lock_of(mutex, stand_in->string);
	TAILQ_REMOVE(&queue->passed, &stand_in->request, entry);
	queue->n_passed--;
	return NULL;
}

static void stand_in_due(struct timer *timer)
{
	struct stand_in *stand_in = container_of(timer, struct stand_in, timer);
	struct mutex *mutex = stand_in->request.mutex;
	struct lock *lock;

	if (stand_in->request.state == REQUEST_WAITING) {
		mutex_report(mutex,
			     (struct mutex_event){EVENT_CANCELLED, .request = &stand_in->request});
		return;
	}
	lock = withdraw(stand_in);
	if (mutex_now_us(mutex) < stand_in->until_us)
		pass_over(stand_in);
	else
		stand_in_free(stand_in);
	mutex_report(mutex,
		     (struct mutex_event){lock ? EVENT_OWNER_GONE : EVENT_CHANGED, .lock = lock});
}

void stand_in_leave(struct lock_request *waiter)
{
	struct mutex *mutex = waiter->mutex;
	struct stand_in *stand_in;

	if (CORE_MISTAKE(keep_ignored))
		return;
	stand_in =
		stand_in_new(mutex, waiter, mutex_now_us(mutex) + waiter->options.keep_ms * MS_US);
	stand_in->request.round = waiter->round;
	order_add_at(&stand_in->request, waiter);
}

void stand_in_answered(struct lock_request *request, enum outcome outcome)
{
	struct stand_in *stand_in = container_of(request, struct stand_in, request);
	struct mutex *mutex = request->mutex;

	if (outcome != OUTCOME_OK) {
		stand_in_free(stand_in);
		return;
	}
	strcpy(stand_in->string, request->lock->string);
	request->lock->unreported = NULL;
	request->lock = NULL;
	request->state = REQUEST_IDLE;
	request->is_pinned = false;
	timer_set(&mutex->table->timers, &stand_in->timer,
		  min_us(stand_in->until_us, mutex_now_us(mutex) + STAND_IN_RESERVE_MS * MS_US));
}

void stand_ins_requeue(struct mutex *mutex)
{
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct lock_request *request;

	while ((request = TAILQ_LAST(&queue->passed, request_list))) {
		withdraw(container_of(request, struct stand_in, request));
		request->round = queue->round + 1;
		order_add_ahead(request, queue_first(queue));
	}
}

void stand_ins_free(struct mutex *mutex)
{
	struct stand_in *stand_in, *next;

	for (stand_in = TAILQ_FIRST(&mutex->pending->queue.stand_ins); stand_in; stand_in = next) {
		next = TAILQ_NEXT(stand_in, entry);
		withdraw(stand_in);
		stand_in_free(stand_in);
	}
}

struct stand_in *stand_in_find(const struct lock_request *request)
{
	struct stand_in *stand_in, *best = NULL;

	if (!request->options.keep_ms)
		return NULL;
	/* Several waiters may have this ticket. The first to come back gets the oldest place. */
	TAILQ_FOREACH (stand_in, &request->mutex->pending->queue.stand_ins, entry) {
		if (stand_in->request.credentials.uid == request->credentials.uid &&
		    stand_in->request.options.ticket == request->options.ticket &&
		    (!best || stand_in->request.queued_us < best->request.queued_us))
			best = stand_in;
	}
	return best;
}

/* The request behind the first waiter that is no stand-in; NULL: none. */
static struct lock_request *behind_next(const struct queue *queue)
{
	struct lock_request *next = queue_first(queue);

	while (next && next->is_stand_in)
		next = TAILQ_NEXT(next, entry);
	return next ? TAILQ_NEXT(next, entry) : NULL;
}

struct lock *stand_in_relieve(struct stand_in *stand_in, struct lock_request *request)
{
	const struct queue *queue = &request->mutex->pending->queue;
	struct lock *lock = NULL;

	request->queued_us = stand_in->request.queued_us;
	if (stand_in->request.state == REQUEST_WAITING) {
		order_add_at(request, &stand_in->request);
		order_remove(&stand_in->request);
	} else {
		lock = withdraw(stand_in);
		request->is_pinned = stand_in->string[0] != '\0';
		order_add_ahead(request,
				request->is_pinned ? queue_first(queue) : behind_next(queue));
	}
	stand_in_free(stand_in);
	return lock;
}

void stand_in_restore(struct mutex *mutex, const struct stand_in *saved, int64_t due_us)
{
	struct stand_in *stand_in = stand_in_new(mutex, &saved->request, saved->until_us);

	if (saved->request.state == REQUEST_WAITING) {
		stand_in->request.is_pinned = saved->request.is_pinned;
		order_append(&stand_in->request);
	} else if (saved->string[0]) {
		strcpy(stand_in->string, saved->string);
		timer_set(&mutex->table->timers, &stand_in->timer, min_us(due_us, saved->until_us));
	} else {
		pass_over(stand_in);
	}
}
