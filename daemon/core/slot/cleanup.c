/* SPDX-License-Identifier: MIT */
/* Removes values from the store until the store has confirmed that they are gone. */
#include "config.h"

#include "core/slot/cleanup.h"

#include <string.h>

#include "core/slot/queue.h"
#include "core/slot/removal_queue.h"
#include "proto/basics.h"

/* The first and the longest pause before a RELEASE is repeated for a leftover. */
constexpr int64_t LEFTOVER_MIN_US = 50 * MS_US;
constexpr int64_t LEFTOVER_MAX_US = 8 * SECOND_US;

/* Adds the task to pending->tokens, so that find_task() finds it by its token. */
static void hash(struct task *task)
{
	HASH_ADD_KEYPTR(hh, mutex_pending(task->mutex)->tokens, task->op.value,
			strlen(task->op.value), task);
	task->is_hashed = true;
}

/* Return: the task in pending->tokens with this token, or NULL if there is none. */
static struct task *find_task(const struct mutex *mutex, const char *token)
{
	struct task *task;

	HASH_FIND(hh, mutex->pending->tokens, token, strlen(token), task);
	return task;
}

static struct task *cleanup_new(struct mutex *mutex, const struct claim *claim, int64_t until_us)
{
	struct task *task = task_new(mutex, TASK_CLEANUP, STORE_RELEASE);
	struct store_op *op = &task->op;

	task_take_claim(task, claim);
	op->ttl_ms = claim->ttl_ms ? claim->ttl_ms : mutex->section->settings.ttl_ms;
	task->until_us = until_us;
	task->unsettled_until_us = claim->unsettled ? mutex_now_us(mutex) + STORE_UNSETTLED_US : 0;
	task->journal_cell = claim->journal_cell;
	if (claim->hold_until_us > mutex_now_us(mutex) && !claim->shared) {
		op->verb = STORE_COOLDOWN;
		claim_make_cooldown(claim, mutex->table->env.entropy, op->next);
		task->hold_until_us = claim->hold_until_us;
		key_set_address(task->key_set, op, claim->slot_no ? claim->slot_no : 1);
	}
	hash(task);
	return task;
}

struct task *cleanup_start(struct mutex *mutex, const struct claim *claim, int64_t not_before_us,
			   int64_t until_us)
{
	struct task *task = cleanup_new(mutex, claim, until_us);

	task_submit_at(task, not_before_us);
	return task;
}

void cleanup_start_again(struct mutex *mutex, const struct claim *claim, int64_t until_us,
			 bool awaits_replicas)
{
	struct task *task = cleanup_new(mutex, claim, until_us);

	task->op.release.awaits_replicas = awaits_replicas;
	task_submit(task);
}

/*
 * Keeps the journal entry of a value that a cooldown has replaced in an in-process store, so that
 * the next daemon can restore the cooldown. The cleanup continues when the hold is over.
 */
static void outlast_cooldown(struct task *task)
{
	task->answered = true;
	task_set_timer(task, task->hold_until_us);
}

bool cleanup_is_outlasting_cooldown(const struct task *task)
{
	return task->kind == TASK_CLEANUP && task->op.verb == STORE_COOLDOWN && task->answered &&
	       task->key_set->store->in_process;
}

void cleanup_record_cooldown(struct mutex *mutex, struct claim *claim, const char *cooldown)
{
	struct task *task;

	if (!mutex->key_set->store->in_process || !claim->journal_cell ||
	    claim->hold_until_us <= mutex_now_us(mutex))
		return;
	task = cleanup_new(mutex, claim, claim->hold_until_us);
	strcpy(task->op.next, cooldown);
	claim->journal_cell = 0;
	outlast_cooldown(task);
}

bool cleanup_has_cooldown(const struct mutex *mutex)
{
	const struct task *task;

	TAILQ_FOREACH (task, &mutex->pending->tasks, entry)
		if (cleanup_is_outlasting_cooldown(task))
			return true;
	return false;
}

bool cleanup_has_present_cooldown(const struct mutex *mutex)
{
	const struct task *task;

	TAILQ_FOREACH (task, &mutex->pending->tasks, entry)
		if (task->kind == TASK_CLEANUP && task->hold_until_us > mutex_now_us(mutex) &&
		    task_is_at_current_keys(task))
			return true;
	return false;
}

void cleanup_check_cooldowns(struct mutex *mutex)
{
	struct task *task;

	TAILQ_FOREACH (task, &mutex->pending->tasks, entry) {
		if (!cleanup_is_outlasting_cooldown(task) || task->command.busy)
			continue;
		timer_stop(&mutex->table->timers, &task->timer);
		task_submit(task);
	}
}

void cleanup_start_inherited(struct mutex *mutex, const struct claim *claim, int64_t not_before_us)
{
	struct claim mine = *claim;
	struct task *task;

	mine.unsettled |= store_is_quorum(mutex->key_set->store);
	task = cleanup_new(mutex, &mine, CLOCK_NEVER);
	task->inherited = true;
	if (not_before_us > mutex_now_us(mutex))
		task_set_timer(task, not_before_us);
	else
		removal_queue_submit(task);
}

void cleanup_leftovers(struct mutex *mutex, const struct claim *claim, int64_t until_us, bool quiet)
{
	struct task *task = cleanup_new(mutex, claim, until_us);

	task->answered = true;
	task->op.release.quiet = quiet;
	task_submit(task);
}

void cleanup_release_foreign(struct mutex *mutex, struct lock_request *request)
{
	struct task *task = task_new(mutex, TASK_CLEANUP, STORE_RELEASE);

	strcpy(task->op.value, request->token);
	task->op.ttl_ms = mutex->section->settings.ttl_ms;
	task->foreign = true;
	task->until_us = CLOCK_NEVER;
	TAILQ_INSERT_TAIL(&task->requests, request, entry);
	task_submit(task);
}

/* Plans to repeat the RELEASE. The pause doubles each time. */
static void retry_leftovers(struct task *task)
{
	const int64_t now_us = mutex_now_us(task->mutex);
	int64_t *backoff_us = &task->command.backoff_us;
	int64_t at_us;

	*backoff_us = *backoff_us ? min_i64(2 * *backoff_us, LEFTOVER_MAX_US) : LEFTOVER_MIN_US;
	at_us = now_us + *backoff_us;
	/* Send a RELEASE as soon as no late command can arrive: only that answer is final. */
	if (task->unsettled_until_us > now_us && task->unsettled_until_us <= at_us) {
		at_us = task->unsettled_until_us;
		/* Reset the back-off: another cleanup's RELEASE may cause a false `leftover`. */
		*backoff_us = LEFTOVER_MIN_US;
	}
	task_set_timer(task, at_us);
}

/* Can the cleanup end? Not while a late command may store the value again. */
static bool cleanup_is_over(const struct task *task)
{
	const struct store_op *op = &task->op;
	const int64_t now_us = mutex_now_us(task->mutex);

	/* This daemon never stored the token, so none of its late commands can store it again. */
	if (task->foreign)
		return true;
	/* An in-process store gets no late commands, not even from the previous process. */
	if (task->key_set->store->in_process)
		return true;
	/*
	 * A COOLDOWN looks for the value at one slot only. A lost ACQUIRE may have stored it at
	 * another slot, so a RELEASE has to follow, which searches all slots.
	 */
	if (op->verb == STORE_COOLDOWN && task->key_set->n_keys > 1 &&
	    (task->inherited || task->unsettled_until_us))
		return false;
	/* Some servers of a quorum may keep the value: retry until it has expired there. */
	if (op->leftover)
		return now_us >= task->until_us && now_us >= task->unsettled_until_us;
	return (op->settled && !task->inherited && table_trusts_settled(task->mutex->table)) ||
	       now_us >= task->unsettled_until_us;
}

/* Notes the removal, since a failover may bring the value back: see released.h. */
static void note_removed(const struct task *task)
{
	struct claim claim = {.shared = task->op.shared, .prolonged = true};

	strcpy(claim.value, task->op.value);
	mutex_note_removed(task->mutex, &claim);
}

static void cleanup_answered(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const struct store_op *op = &task->op;
	const int64_t now_us = mutex_now_us(mutex);
	bool is_over;

	/* An earlier RELEASE without an answer may have removed the value: answer OK. */
	task_answer(task, op->status == STORE_OK || task->command.repeated ? OUTCOME_OK
									   : OUTCOME_UNLOCK_FAIL);
	task->answered = true;
	if (op->status == STORE_OK) {
		task->foreign = false;
		note_removed(task);
	}
	if (task->is_outdated) {
		task_set_timer(task, now_us);
		return;
	}
	is_over = cleanup_is_over(task);
	/* Send COOLDOWN only once. Later commands are RELEASEs, in case the value is stored again.
	 */
	if (op->verb == STORE_COOLDOWN)
		task_release_at_once(task);
	if (is_over) {
		task_free(task);
		return;
	}
	/* The task needs a journal entry: if this process ends, the next one has to finish it. */
	if (!task->journal_cell)
		task->journal_cell = mutex_journal_claim(mutex, op->value, op->shared);
	/* A late command may store the value again: repeat the RELEASE until that is ruled out. */
	if (op->leftover || store_is_quorum(task->key_set->store))
		retry_leftovers(task);
	else
		task_set_timer(task, now_us + SECOND_US);
}

static void cleanup_failed(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const struct store_op *op = &task->op;
	const int64_t now_us = mutex_now_us(mutex);

	task->command.repeated |= op->status == STORE_UNKNOWN;
	task_answer(task, OUTCOME_UNAVAILABLE);
	/* Give up if the value has expired, or is foreign: then the client can retry by itself. */
	if (task->foreign || (now_us >= task->until_us && !task->unsettled_until_us)) {
		task_free(task);
		return;
	}
	task_set_timer(task, now_us + store_command_back_off_us(mutex->table->env.entropy,
								&task->command.backoff_us));
}

bool cleanup_replied(struct task *task)
{
	const bool removed = task->op.status == STORE_OK && !task->op.release.quiet &&
			     task_is_at_current_keys(task);
	const bool is_local_cooldown = task->op.verb == STORE_COOLDOWN &&
				       task->op.status == STORE_OK &&
				       task->key_set->store->in_process && task->journal_cell;

	removal_queue_note_reply(task);
	/* Only the first RELEASE is quiet: by a retry, the value may have made others wait. */
	task->op.release.quiet = false;
	if (is_local_cooldown) {
		outlast_cooldown(task);
		return false;
	}
	if (op_is_answered(&task->op))
		cleanup_answered(task);
	else
		cleanup_failed(task);
	return removed;
}

bool cleanup_repeat(struct mutex *mutex, const char *value, int64_t since_us)
{
	struct task *task = find_task(mutex, value);

	if (!task || task->kind != TASK_CLEANUP)
		return false;
	task->op.release.awaits_replicas = false; /* the failover has come */
	task->is_outdated |= task->command.busy && task->command.sent_us < since_us;
	return true;
}

/* ------------------------------------------------------------------ revoked tokens */

void cleanup_note_revoked(struct mutex *mutex, const char *token, int64_t until_us)
{
	struct task *task = task_new(mutex, TASK_REVOKED, STORE_RELEASE);

	strcpy(task->op.value, token);
	task->until_us = until_us;
	hash(task);
	task_set_timer(task, until_us);
}

bool cleanup_knows_revoked(const struct mutex *mutex, const char *token)
{
	const struct task *task = find_task(mutex, token);

	return task && TAILQ_EMPTY(&task->requests);
}
