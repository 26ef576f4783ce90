/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/slot/removal_queue.h"

#include <stdlib.h>

#include "proto/basics.h"
#include "util/alloc.h"

constexpr int64_t SILENCE_MAX_US = 20 * MS_US;

/* A store has a queue while one of its removals waits, or counts as open. */
struct removal_queue {
	LIST_ENTRY(removal_queue) entry;
	struct table *table;
	const struct store *store;
	struct task_list waiting;
	unsigned n_open;
	int64_t counted_from_us; /* n_open leaves out the removals that were sent earlier */
	int64_t silent_at_us;	 /* SILENCE_MAX_US after a removal was last sent or answered */
	struct timer timer;
};

static struct removal_queue *queue_find(const struct task *task)
{
	struct removal_queue *queue;

	LIST_FOREACH (queue, &task->mutex->table->removal_queues, entry)
		if (queue->store == task->key_set->store)
			break;
	return queue;
}

static void queue_free(struct removal_queue *queue)
{
	timer_stop(&queue->table->timers, &queue->timer);
	LIST_REMOVE(queue, entry);
	free(queue);
}

/* Sends the removals for which there is room. May free the queue. */
static void queue_run(struct removal_queue *queue)
{
	struct table *table = queue->table;
	const int64_t now_us = clock_now_us(table->env.clock);
	struct task *task;

	if (now_us >= queue->silent_at_us) {
		queue->n_open = 0;
		queue->counted_from_us = now_us;
	}
	/* A whole batch would make take_some() read the state file more slowly. */
	while (queue->n_open <= table->env.batch_size / 2 &&
	       (task = TAILQ_FIRST(&queue->waiting))) {
		TAILQ_REMOVE(&queue->waiting, task, removal_entry);
		task->removal = REMOVAL_SENT;
		task_submit(task);
		queue->n_open++;
		queue->silent_at_us = now_us + SILENCE_MAX_US;
	}
	if (queue->n_open > 0)
		timer_set(&table->timers, &queue->timer, queue->silent_at_us);
	else
		queue_free(queue);
}

static void queue_due(struct timer *timer)
{
	queue_run(container_of(timer, struct removal_queue, timer));
}

static struct removal_queue *queue_new(const struct task *task)
{
	struct removal_queue *queue = xcalloc(1, sizeof(*queue));

	queue->table = task->mutex->table;
	queue->store = task->key_set->store;
	TAILQ_INIT(&queue->waiting);
	timer_init(&queue->timer, queue_due);
	LIST_INSERT_HEAD(&queue->table->removal_queues, queue, entry);
	return queue;
}

/* A COOLDOWN does not wait, since the value that it replaces might expire meanwhile. */
static bool can_wait(const struct task *task)
{
	return task->inherited && task->op.verb == STORE_RELEASE &&
	       !task->key_set->store->in_process && !pending_has_waiters(task->mutex->pending);
}

void removal_queue_submit(struct task *task)
{
	struct removal_queue *queue;

	if (task->removal == REMOVAL_QUEUED)
		return;
	if (!can_wait(task)) {
		task_submit(task);
		return;
	}
	queue = queue_find(task);
	if (!queue)
		queue = queue_new(task);
	task->removal = REMOVAL_QUEUED;
	TAILQ_INSERT_TAIL(&queue->waiting, task, removal_entry);
	queue_run(queue);
}

void removal_queue_note_reply(struct task *task)
{
	struct removal_queue *queue = task->removal == REMOVAL_SENT ? queue_find(task) : NULL;

	task->removal = REMOVAL_NONE;
	if (!queue)
		return;
	if (op_is_answered(&task->op))
		queue->silent_at_us = mutex_now_us(task->mutex) + SILENCE_MAX_US;
	if (task->command.sent_us >= queue->counted_from_us)
		queue->n_open--;
	/* A store that is down refuses at once. The timer lets clients in between the batches. */
	if (queue->n_open > 0 || !TAILQ_EMPTY(&queue->waiting))
		timer_set(&queue->table->timers, &queue->timer, mutex_now_us(task->mutex));
	else
		queue_free(queue);
}

void removal_queue_bypass(struct mutex *mutex)
{
	struct task *task;

	if (LIST_EMPTY(&mutex->table->removal_queues))
		return;
	TAILQ_FOREACH (task, &mutex->pending->tasks, entry) {
		if (task->removal != REMOVAL_QUEUED)
			continue;
		TAILQ_REMOVE(&queue_find(task)->waiting, task, removal_entry);
		task->removal = REMOVAL_NONE;
		task_submit(task);
	}
}

void removal_queues_free(struct table *table)
{
	struct removal_queue *queue, *next;

	for (queue = LIST_FIRST(&table->removal_queues); queue; queue = next) {
		next = LIST_NEXT(queue, entry);
		queue_free(queue);
	}
}
