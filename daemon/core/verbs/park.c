/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/verbs/park.h"

#include "core/grants/once.h"
#include "core/slot/placeholder.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/slot/take.h"

/* Between two looks for a mark. It is well below MARK_MIN_US, so no mark is missed. */
constexpr int64_t MARK_CHECK_US = SECOND_US;

/* ------------------------------------------------------------------ waiters */

/* A try that is in the queue came before the drain. It is about to be answered, so it stays. */
static bool is_to_be_parked(const struct lock_request *request)
{
	return request_is_held_back(request) && !request_is_try(request);
}

void park_update_request(struct lock_request *request)
{
	struct mutex *mutex = request->mutex;

	if (request->is_parked == is_to_be_parked(request))
		return;
	order_set_parked(request, !request->is_parked);
	request->round = mutex->pending->queue.round + 1;
	request->n_contested = mutex->pending->queue.n_contested;
	if (mutex->pending->queue.n == 0 && mutex->pending->wait.state != MUTEX_FREE)
		mutex_reset_wait(mutex);
}

void park_update(struct mutex *mutex)
{
	struct lock_request *request;

	if (mutex->drain_phase == park_phase_of(mutex))
		return;
	mutex->drain_phase = park_phase_of(mutex);
	TAILQ_FOREACH (request, &mutex->pending->queue.members, entry) {
		request->is_exempt &= mutex->drain_phase == DRAIN_DONE;
		park_update_request(request);
	}
	if (mutex->drain_phase == DRAIN_DONE)
		placeholders_stop_reserving(mutex);
	park_count(mutex);
}

/* ------------------------------------------------------------------ marks */

int64_t park_due_us(const struct mutex *mutex)
{
	const struct pending *pending = mutex->pending;

	return pending->queue.n_parked_once > 0 ? pending->mark_check_us : CLOCK_NEVER;
}

void park_note_answer(struct mutex *mutex, const struct store_op *op)
{
	const bool is_rival =
		op->status == STORE_HELD && op->kind == STORE_KIND_LOCK && mutex->n_locks == 0;

	mutex_pending(mutex)->rival_seen_us = is_rival ? mutex_now_us(mutex) : 0;
}

void park_mark_check_done(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const struct store_op *op = &task->op;
	struct lock_request *request;

	mutex_pending(mutex)->mark_check_us = mutex_now_us(mutex) + MARK_CHECK_US;
	park_note_answer(mutex, op);
	if (task_is_at_current_keys(task) && op->status == STORE_HELD &&
	    op->kind == STORE_KIND_DONE)
		once_refuse_parked(mutex, op->period, task->command.sent_us);
	task_free(task);
	TAILQ_FOREACH (request, &mutex->pending->queue.members, entry)
		park_update_request(request);
}

static void mark_check_start(struct mutex *mutex)
{
	struct task *task = task_new(mutex, TASK_MARK_CHECK, STORE_LOOK);

	if (task->op.slots.n)
		task->op.slots.limit = mutex_n_slots(mutex);
	mutex_pending(mutex)->mark_check_us = CLOCK_NEVER;
	task_submit(task);
}

/* ------------------------------------------------------------------ unfinished work */

/* True if the slot has a claim that no client holds, and that the store has yet to remove. */
static bool has_unheld_claim(const struct slot *slot)
{
	const struct lock *lock = TAILQ_FIRST(&slot->locks);

	if (!lock)
		return slot->state != MUTEX_FREE;
	return lock->placeholder || (lock->ended && !lock_has_children(lock));
}

bool park_awaits(const struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;

	if (park_phase_of(mutex) == DRAIN_DONE)
		return request->is_exempt || request_is_try(request);
	/* A drain waits for those behind a lock exactly as long as it waits for that lock. */
	if (take_n_held(mutex) + request_n_slots(request) > mutex_n_slots(mutex))
		return false;
	/* If another host is doing the work, a waiter with once= only wants to know the result. */
	if (request->options.once_ms && request->arrived_us <= mutex->pending->rival_seen_us)
		return false;
	return !request->is_placeholder;
}

static bool has_awaited_request(const struct mutex *mutex)
{
	const struct queue *queue = &mutex->pending->queue;
	const struct lock_request *request;

	if (park_phase_of(mutex) == DRAIN_DONE)
		return queue->n > 0;
	if (queue->n_tries > 0)
		return true;
	if (take_n_held(mutex) >= mutex_n_slots(mutex))
		return false;
	TAILQ_FOREACH (request, &queue->members, entry)
		if (park_awaits(request))
			return true;
	return false;
}

/* A server that a reload has replaced may never answer again. */
static bool is_awaited_task(const struct task *task)
{
	const bool is_at_old_store = task->key_set->store != task->mutex->key_set->store;

	if (task->kind != TASK_CLEANUP || task->answered)
		return false;
	return !is_at_old_store || !task->command.backoff_us;
}

static bool is_busy(const struct mutex *mutex)
{
	const struct slot *slot;
	const struct task *task;

	if (has_awaited_request(mutex))
		return true;
	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (has_unheld_claim(slot))
			return true;
	TAILQ_FOREACH (task, &mutex->pending->tasks, entry)
		if (is_awaited_task(task))
			return true;
	return false;
}

void park_count(struct mutex *mutex)
{
	struct drain *drain = &mutex->table->drain;

	drain->n_busy -= mutex->delays_drain;
	mutex->delays_drain = drain->until_us && is_busy(mutex);
	drain->n_busy += mutex->delays_drain;
}

void park_finish_event(struct mutex *mutex)
{
	if (mutex_now_us(mutex) >= park_due_us(mutex))
		mark_check_start(mutex);
	park_count(mutex);
}
