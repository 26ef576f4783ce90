/* SPDX-License-Identifier: MIT */
/* Requests that keep the places of absent waiters. */
#include "config.h"

#include "core/slot/placeholder.h"

#include <stdlib.h>

#include "proto/basics.h"
#include "util/alloc.h"

/* Longer than a reservation: a release wakes other hosts, and an expiry would not. */
constexpr int LEASE_MS = PLACEHOLDER_RESERVE_MS + 2000;

static void placeholder_due(struct timer *timer);

static struct queue *queue_of(const struct placeholder *placeholder)
{
	return &mutex_pending(placeholder->request.mutex)->queue;
}

static void set_timer(struct placeholder *placeholder, int64_t due_us)
{
	timer_set(&placeholder->request.mutex->table->timers, &placeholder->timer,
		  min_i64(due_us, placeholder->until_us));
}

/* ------------------------------------------------------------------ finding */

/* By user and ticket. Several waiters may have one ticket: the oldest place is returned first. */
static bool placeholder_less(const struct tree_node *left, const struct tree_node *right)
{
	const struct lock_request *a = &container_of(left, struct placeholder, node)->request;
	const struct lock_request *b = &container_of(right, struct placeholder, node)->request;

	if (a->credentials.uid != b->credentials.uid)
		return a->credentials.uid < b->credentials.uid;
	if (a->options.ticket != b->options.ticket)
		return a->options.ticket < b->options.ticket;
	return a->queued_us < b->queued_us;
}

struct placeholder *placeholder_at(const struct queue *queue, unsigned index)
{
	struct tree_node *node = tree_at(&queue->placeholders, index);

	return node ? container_of(node, struct placeholder, node) : NULL;
}

struct placeholder *placeholder_find(const struct mutex *mutex, uid_t uid, int64_t ticket)
{
	const struct placeholder key = {
		.request = {.credentials.uid = uid, .options.ticket = ticket},
	};
	struct tree_node *node =
		tree_lower_bound(&mutex->pending->queue.placeholders, &key.node, placeholder_less);
	struct placeholder *found;

	if (!node)
		return NULL;
	found = container_of(node, struct placeholder, node);
	if (found->request.credentials.uid != uid || found->request.options.ticket != ticket)
		return NULL;
	return found;
}

/* ------------------------------------------------------------------ beginning and end */

static char *copy_text(const char *text)
{
	return text ? xstrdup(text) : NULL;
}

/* Makes a placeholder for this waiter. The caller makes it queued, reserving or dormant. */
static struct placeholder *placeholder_new(struct mutex *mutex, const struct lock_request *waiter,
					   int64_t until_us)
{
	struct table *table = mutex->table;
	struct ledger *ledger = table->env.ledger;
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct placeholder *placeholder = xcalloc(1, sizeof(*placeholder));

	placeholder->request = (struct lock_request){
		.owner = &table->nobody,
		.credentials.uid = waiter->credentials.uid,
		.wait_us = CLOCK_NEVER,
		.options.ttl_ms = LEASE_MS,
		.options.priority = waiter->options.priority,
		.options.ticket = waiter->options.ticket,
		.options.take = waiter->options.take,
		.options.shared = waiter->options.shared,
		.may_overtake = waiter->may_overtake,
		.note = "kept for a waiter that is away",
		.kind = REQUEST_ACQUIRE,
		.mutex = mutex,
		.position = waiter->position,
		.seniority = waiter->seniority,
		.round = queue->round + 1,
		.arrived_us = mutex_now_us(mutex),
		.queued_us = waiter->queued_us,
		.is_placeholder = true,
	};
	placeholder->until_us = until_us;
	timer_init(&placeholder->timer, placeholder_due);
	set_timer(placeholder, CLOCK_NEVER);
	tree_insert(&queue->placeholders, &placeholder->node, placeholder_less);
	table_charge_lock(table, &placeholder->request.credentials, &table->nobody);
	ledger->class->charge(ledger, &placeholder->request.credentials, CHARGE_PLACE, NULL);
	return placeholder;
}

/* Frees a placeholder that is neither queued, reserving nor dormant. */
static void placeholder_free(struct placeholder *placeholder)
{
	struct table *table = placeholder->request.mutex->table;
	struct ledger *ledger = table->env.ledger;

	timer_stop(&table->timers, &placeholder->timer);
	tree_remove(&queue_of(placeholder)->placeholders, &placeholder->node);
	ledger->class->give_back(ledger, &placeholder->request.credentials, CHARGE_PLACE);
	table_credit_lock(table, &placeholder->request.credentials, &table->nobody);
	free(placeholder->note);
	free(placeholder->command);
	free(placeholder->dir);
	free(placeholder);
}

/* Ends a placeholder's state, whichever it is. Return: its reservation, or NULL if it had none. */
static struct lock *withdraw(struct placeholder *placeholder)
{
	struct lock *lock = placeholder->lock;

	if (lock) {
		lock->placeholder = NULL;
		placeholder->lock = NULL;
		queue_of(placeholder)->was_reserved = true;
	} else if (placeholder->request.state == REQUEST_WAITING) {
		order_remove(&placeholder->request);
	} else {
		order_remove_dormant(&placeholder->request);
	}
	return lock;
}

void placeholder_cancel(struct placeholder *placeholder)
{
	struct mutex *mutex = placeholder->request.mutex;

	withdraw(placeholder);
	placeholder_free(placeholder);
	mutex_report(mutex, (struct mutex_event){.kind = EVENT_CHANGED});
}

static void placeholder_due(struct timer *timer)
{
	struct placeholder *placeholder = container_of(timer, struct placeholder, timer);
	struct mutex *mutex = placeholder->request.mutex;

	if (placeholder->lock) {
		mutex_report(mutex,
			     (struct mutex_event){EVENT_OWNER_GONE, .lock = placeholder->lock});
		return;
	}
	placeholder_cancel(placeholder);
}

void placeholder_expire(struct placeholder *placeholder)
{
	/* Only an event can release a reservation, so let the timer do it. */
	placeholder->until_us = mutex_now_us(placeholder->request.mutex);
	set_timer(placeholder, CLOCK_NEVER);
}

void placeholders_free(struct mutex *mutex)
{
	struct placeholder *placeholder;

	while ((placeholder = placeholder_at(&mutex->pending->queue, 0))) {
		withdraw(placeholder);
		placeholder_free(placeholder);
	}
}

void placeholders_stop_reserving(struct mutex *mutex)
{
	struct placeholder *placeholder;

	/* Only an event can release a reservation, so let the timer do it. */
	for (unsigned i = 0; (placeholder = placeholder_at(&mutex->pending->queue, i)); i++)
		if (placeholder->lock)
			set_timer(placeholder, mutex_now_us(mutex));
}

void placeholders_check_access(struct mutex *mutex)
{
	const struct section *section = mutex->section;
	struct placeholder *placeholder;
	unsigned i = 0;

	while (section->allows && (placeholder = placeholder_at(&mutex->pending->queue, i))) {
		if (section->allows(section, placeholder->request.credentials.uid)) {
			i++;
		} else if (placeholder->lock) {
			placeholder_expire(placeholder);
			i++;
		} else {
			withdraw(placeholder);
			placeholder_free(placeholder);
		}
	}
}

/* ------------------------------------------------------------------ leaving and returning */

void placeholder_leave(struct lock_request *waiter)
{
	struct mutex *mutex = waiter->mutex;
	const int64_t until_us = mutex_now_us(mutex) + waiter->options.keep_ms * MS_US;
	struct placeholder *placeholder = placeholder_new(mutex, waiter, until_us);

	placeholder->note = copy_text(waiter->note);
	placeholder->command = copy_text(waiter->command);
	placeholder->dir = copy_text(waiter->dir);
	placeholder->request.round = waiter->round;
	order_add_at(&placeholder->request, waiter);
}

struct lock *placeholder_relieve(struct placeholder *placeholder, struct lock_request *request)
{
	struct lock *lock;

	request->queued_us = placeholder->request.queued_us;
	if (placeholder->request.state == REQUEST_WAITING) {
		order_add_at(request, &placeholder->request);
	} else {
		request->position = placeholder->request.position;
		request->seniority = placeholder->request.seniority;
		request->is_pinned = placeholder->lock != NULL;
		order_restore(request);
	}
	lock = withdraw(placeholder);
	placeholder_free(placeholder);
	return lock;
}

/* ------------------------------------------------------------------ reservations */

static void reserve(struct placeholder *placeholder, struct lock *lock, int64_t until_us)
{
	placeholder->lock = lock;
	lock->placeholder = placeholder;
	set_timer(placeholder, until_us);
}

void placeholder_answered(struct lock_request *request, enum outcome outcome)
{
	struct placeholder *placeholder = container_of(request, struct placeholder, request);

	if (outcome != OUTCOME_OK) {
		placeholder_free(placeholder);
		return;
	}
	reserve(placeholder, request->lock,
		mutex_now_us(request->mutex) + PLACEHOLDER_RESERVE_MS * MS_US);
	request->lock->unreported = NULL;
	request->lock = NULL;
	request->state = REQUEST_IDLE;
	request->is_pinned = false;
}

bool placeholder_skip(struct lock_request *first)
{
	if (!first->is_placeholder || !first->mutex->pending->queue.was_reserved)
		return false;
	order_remove(first);
	order_add_dormant(first);
	return true;
}

void placeholder_broken(struct lock *lock)
{
	lock->placeholder->until_us = 0;
}

void placeholder_reservation_ended(struct lock *lock)
{
	struct placeholder *placeholder = lock->placeholder;

	withdraw(placeholder);
	if (mutex_now_us(lock->mutex) >= placeholder->until_us) {
		placeholder_free(placeholder);
		return;
	}
	order_add_dormant(&placeholder->request);
	set_timer(placeholder, CLOCK_NEVER);
}

void placeholder_restore(struct mutex *mutex, const struct placeholder *saved, int64_t due_us)
{
	struct placeholder *placeholder = placeholder_new(mutex, &saved->request, saved->until_us);

	placeholder->note = copy_text(saved->note);
	placeholder->command = copy_text(saved->command);
	placeholder->dir = copy_text(saved->dir);
	if (saved->request.state == REQUEST_WAITING) {
		placeholder->request.is_pinned = saved->request.is_pinned;
		order_restore(&placeholder->request);
		return;
	}
	/* A reserving placeholder needs a position, too. */
	order_add_dormant(&placeholder->request);
	if (saved->lock && !saved->lock->placeholder) {
		order_remove_dormant(&placeholder->request);
		reserve(placeholder, saved->lock, due_us);
	}
}
