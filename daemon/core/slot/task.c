/* SPDX-License-Identifier: MIT */
/* Store commands that run beside those of the slots. */
#include "config.h"

#include "core/slot/task.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/slot/queue.h"
#include "core/state/view.h"
#include "util/alloc.h"

static void replied(struct store_op *op)
{
	struct task *task = container_of(op, struct task, op);

	task->command.busy = false;
	task->mutex->table->n_commands--;
	task->mutex->table->n_checks -= op->verb == STORE_CHECK;
	if (!task->mutex->table->abandoned)
		mutex_report(task->mutex, (struct mutex_event){EVENT_TASK_REPLIED, .task = task});
}

static void due(struct timer *timer)
{
	struct task *task = container_of(timer, struct task, timer);

	mutex_report(task->mutex, (struct mutex_event){EVENT_TASK_DUE, .task = task});
}

/* Renewals and extensions do not count for max_waiters: the number of locks limits them. */
static bool is_renewal(enum task_kind kind)
{
	return kind == TASK_RENEW || kind == TASK_EXTEND;
}

static struct task_list *list_of(struct mutex *mutex, enum task_kind kind)
{
	struct pending *pending = mutex_pending(mutex);

	return is_renewal(kind) ? &pending->renewals : &pending->tasks;
}

struct task *task_new(struct mutex *mutex, enum task_kind kind, enum store_verb verb)
{
	struct task *task = xcalloc(1, sizeof(*task));
	struct store_op *op = &task->op;

	task->command.op = op;
	task->kind = kind;
	task->mutex = mutex;
	task->key_set = key_set_ref(mutex->key_set);
	op->verb = verb;
	key_set_address(task->key_set, op, 0);
	op->unannounced = !mutex->section->settings.announce;
	op->done = replied;
	TAILQ_INIT(&task->requests);
	timer_init(&task->timer, due);
	TAILQ_INSERT_TAIL(list_of(mutex, kind), task, entry);
	mutex_pending(mutex)->n_tasks += !is_renewal(kind);
	mutex->table->n_breaks += kind == TASK_BREAK;
	return task;
}

struct task *task_new_for_slot(struct slot *slot, enum task_kind kind, enum store_verb verb,
			       int64_t ttl_ms)
{
	struct task *task = task_new(slot->mutex, kind, verb);
	struct store_op *op = &task->op;

	key_set_unref(task->key_set);
	task->key_set = key_set_ref(slot->key_set);
	op->ttl_ms = ttl_ms;
	op->margin_ms = claim_margin_ms(&slot->claim, ttl_ms);
	task_take_claim(task, &slot->claim);
	key_set_address(task->key_set, op, slot->claim.slot_no ? slot->claim.slot_no : 1);
	return task;
}

void task_free(struct task *task)
{
	struct mutex *mutex = task->mutex;

	assert(!task->command.busy && TAILQ_EMPTY(&task->requests));
	if (mutex->pending->wait_check == task)
		mutex_pending(mutex)->wait_check = NULL;
	if (mutex->pending->inspection == task)
		mutex_pending(mutex)->inspection = NULL;
	if (mutex->pending->turn_watch == task)
		mutex_pending(mutex)->turn_watch = NULL;
	if (is_renewal(task->kind)) {
		struct slot *slot;

		TAILQ_FOREACH (slot, &mutex->slots, entry) {
			slot->renewal = slot->renewal == task ? NULL : slot->renewal;
			slot->extension = slot->extension == task ? NULL : slot->extension;
		}
	}
	if (task->is_hashed)
		HASH_DELETE(hh, mutex_pending(mutex)->tokens, task);
	timer_stop(&mutex->table->timers, &task->timer);
	TAILQ_REMOVE(list_of(mutex, task->kind), task, entry);
	mutex_pending(mutex)->n_tasks -= !is_renewal(task->kind);
	mutex->table->n_breaks -= task->kind == TASK_BREAK;
	mutex_journal_drop(mutex, &task->journal_cell);
	key_set_unref(task->key_set);
	free(task->announce);
	free(task->pattern);
	free(task);
}

void task_release_at_once(struct task *task)
{
	task->op.verb = STORE_RELEASE;
	task->hold_until_us = 0;
	key_set_address(task->key_set, &task->op, 0);
}

void task_submit(struct task *task)
{
	struct store_op *op = &task->op;
	const int64_t now_us = mutex_now_us(task->mutex);

	if (task->kind == TASK_CLEANUP && op->verb == STORE_COOLDOWN) {
		const int64_t left_us = task->hold_until_us - now_us;

		if (left_us > 0)
			op->ttl_ms = claim_cooldown_ttl_ms(op->next, left_us);
		else
			task_release_at_once(task);
	}
	op->release.foreign = task->foreign;
	op->release.thorough = task->kind == TASK_CLEANUP && TAILQ_EMPTY(&task->requests);
	task->mutex->table->n_commands++;
	task->mutex->table->n_checks += op->verb == STORE_CHECK;
	task->is_outdated = false;
	store_command_submit(&task->command, task->key_set->store, now_us);
}

void task_set_timer(struct task *task, int64_t due_us)
{
	timer_set(&task->mutex->table->timers, &task->timer, due_us);
}

void task_submit_at(struct task *task, int64_t when_us)
{
	if (when_us <= mutex_now_us(task->mutex))
		task_submit(task);
	else
		task_set_timer(task, when_us);
}

void task_answer(struct task *task, enum outcome outcome)
{
	const struct store_op *op = &task->op;
	struct lock_request *request;

	while ((request = TAILQ_FIRST(&task->requests))) {
		TAILQ_REMOVE(&task->requests, request, entry);
		if (outcome == OUTCOME_UNAVAILABLE)
			request_answer_text(request, outcome, "%s",
					    op->text ? op->text : task->key_set->store->name);
		else
			request_answer(request, outcome);
	}
}

void task_report_data(struct task *task)
{
	struct lock_request *request;

	if (op_found_data(&task->op))
		TAILQ_FOREACH (request, &task->requests, entry)
			snprintf(request->text, sizeof(request->text), "%s", task->op.text);
}

bool task_is_at_current_keys(const struct task *task)
{
	return key_set_equal(task->key_set, task->mutex->key_set);
}

bool task_is_about(const struct task *task, const struct slot *slot)
{
	return slot->key_set && key_set_equal(task->key_set, slot->key_set) &&
	       token_equal(task->op.value, slot->claim.value);
}

struct slot *task_find_slot(const struct task *task)
{
	struct slot *slot = view_find_slot(task->mutex, task->op.value);

	return slot && task_is_about(task, slot) ? slot : NULL;
}

bool task_is_extension_of(const struct task *task, const struct slot *slot)
{
	return task->op.verb == STORE_EXTEND && task->command.busy && task_is_about(task, slot);
}

/*
 * Requests are refused at this many tasks of a mutex, or at max_waiters if that is larger. A small
 * max_waiters must not be the limit: a few cleanups would then block the requests of clients.
 */
constexpr int MUTEX_TASKS_MAX = 1000;

bool request_exceeds_limit(struct mutex *mutex, struct lock_request *request)
{
	struct ledger *ledger = mutex->table->env.ledger;
	const unsigned n_tasks = mutex->pending->n_tasks;

	if (n_tasks >= MUTEX_TASKS_MAX && n_tasks >= mutex->section->settings.max_waiters) {
		request_answer_text(request, OUTCOME_LIMIT,
				    "max_waiters: too many pending commands for %s", mutex->name);
		return true;
	}
	request->is_charged =
		ledger->class->charge(ledger, &request->credentials, CHARGE_COMMAND, request->text);
	if (!request->is_charged)
		request_answer(request, OUTCOME_LIMIT);
	return !request->is_charged;
}

void task_take_claim(struct task *task, const struct claim *claim)
{
	strcpy(task->op.value, claim->value);
	task->op.shared = claim->shared;
	key_set_address(task->key_set, &task->op, 0);
}

void task_restore_claim(struct mutex *mutex, const struct claim *claim, int64_t ttl_ms)
{
	struct task *task = task_new(mutex, TASK_RESTORE, STORE_ACQUIRE);
	struct store_op *op = &task->op;

	task_take_claim(task, claim);
	op->ttl_ms = ttl_ms;
	if (op->slots.n && claim->slot_no)
		op->slots.selected = claim_slot_mask(claim);
	op->acquire.n_slots = claim_n_slots(claim);
	task_submit(task);
}
