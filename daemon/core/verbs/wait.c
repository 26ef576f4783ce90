/* SPDX-License-Identifier: MIT */
/* WAIT. */
#include "config.h"

#include "core/verbs/wait.h"

#include "core/grants/next_action.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "core/verbs/acquire.h"
#include "core/verbs/inspect.h"
#include "proto/basics.h"

/* Do clients of this daemon hold all slots? Then no command is needed. */
static bool are_all_slots_held_here(const struct mutex *mutex)
{
	const unsigned n_slots = mutex_n_slots(mutex);
	const struct lock *lock = NULL;
	unsigned n = 0;

	while (n < n_slots && (lock = view_next_lock(mutex, lock)))
		n += view_lock_n_slots(lock);
	return n >= n_slots;
}

/* Answers the WAITs that arrived up to arrived_by_us. @only_tries: only those with wait=0 */
static void answer_wait_requests(struct mutex *mutex, enum outcome outcome, int64_t arrived_by_us,
				 bool only_tries)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->wait_requests);
	     request && request->arrived_us <= arrived_by_us; request = next) {
		next = TAILQ_NEXT(request, entry);
		/* WAIT uses `round` as a flag: was the mutex found locked? */
		request->round = outcome == OUTCOME_ALREADY_LOCKED;
		if (only_tries && !request_is_try(request))
			continue;
		request_refuse(request, outcome);
	}
}

void wait_request_restore(struct mutex *mutex, struct lock_request *request, int64_t due_us)
{
	struct pending *pending = mutex_pending(mutex);

	request->state = REQUEST_WAITING;
	request->round = 0;
	TAILQ_INSERT_TAIL(&pending->wait_requests, request, entry);
	pending->n_wait_requests++;
	pending->wait_check_us = 0;
	next_action_stop_keeping(mutex, true); /* as for EXISTS */
	timer_set(&mutex->table->timers, &request->timer, due_us);
}

void wait_request_add(struct mutex *mutex, struct lock_request *request)
{
	if (mutex->table->stopping)
		request_answer(request, OUTCOME_SHUTTING_DOWN);
	else if (mutex->leaving)
		request_answer(request, OUTCOME_UNKNOWN_MUTEX);
	else if (mutex->pending->n_wait_requests >= mutex->section->settings.max_waiters)
		request_answer_text(request, OUTCOME_LIMIT,
				    "max_waiters: %u clients are already waiting for %s",
				    mutex->pending->n_wait_requests, mutex->name);
	else if (!request_exceeds_limit(mutex, request))
		wait_request_restore(mutex, request, request_due_us(request, request->arrived_us));
}

/* The WAIT ended before the store had answered: treats it as wait=0, so the next answer decides. */
static void await_first_answer(struct lock_request *request)
{
	request->wait_us = 0;
	timer_set(&request->mutex->table->timers, &request->timer,
		  request_due_us(request, mutex_now_us(request->mutex)));
}

void wait_request_hung_up(struct lock_request *request)
{
	if (request->round || are_all_slots_held_here(request->mutex))
		request_answer(request, OUTCOME_CANCELLED);
	else
		await_first_answer(request);
}

void wait_request_timed_out(struct lock_request *request)
{
	struct mutex *mutex = request->mutex;

	if (are_all_slots_held_here(mutex))
		request_answer(request, OUTCOME_ALREADY_LOCKED);
	else if (request->round && !mutex->pending->failure.any)
		request_refuse(request, OUTCOME_ALREADY_LOCKED);
	else if (mutex->pending->failure.any || request_is_try(request))
		request_refuse(request, OUTCOME_UNAVAILABLE);
	else
		await_first_answer(request);
}

void wait_check(struct mutex *mutex)
{
	struct pending *pending;

	/* Don't release the key to look at it: that puts off the next pause for programs that poll.
	 */
	if (mutex->pending->n_wait_requests && mutex->section->settings.linger_ms > 0 &&
	    mutex_lingers_freely(mutex))
		answer_wait_requests(mutex, OUTCOME_OK, CLOCK_NEVER, false);
	if (!mutex->pending->n_wait_requests || mutex->pending->wait_check)
		return;
	pending = mutex_pending(mutex);
	if (are_all_slots_held_here(mutex)) {
		answer_wait_requests(mutex, OUTCOME_ALREADY_LOCKED, CLOCK_NEVER, true);
		pending->wait_check_us = 0; /* send a LOOK as soon as the lock is released */
		return;
	}
	if (mutex_now_us(mutex) < pending->wait_check_us)
		return;
	pending->wait_check_us = CLOCK_NEVER;
	pending->wait_check = inspect_look(mutex, TASK_WAIT_CHECK, NULL);
}

int64_t wait_check_due_us(const struct mutex *mutex)
{
	return mutex->pending->n_wait_requests && !mutex->pending->wait_check &&
			       !are_all_slots_held_here(mutex)
		       ? mutex->pending->wait_check_us
		       : CLOCK_NEVER;
}

void wait_check_done(struct task *task)
{
	struct mutex *mutex = task->mutex;
	struct pending *pending = mutex_pending(mutex);
	const struct store_op *op = &task->op;
	const int64_t sent_us = task->command.sent_us, now_us = mutex_now_us(mutex);
	struct entropy *entropy = mutex->table->env.entropy;
	uint64_t taken;

	pending->wait_check = NULL;
	/* The failure of an ACQUIRE stays: a server that is full still answers a LOOK. */
	if (task_is_at_current_keys(task) && op_is_answered(op) && pending->queue.n == 0)
		queue_note_success(mutex);
	if (!task_is_at_current_keys(task)) {
		pending->wait_check_us = 0;
	} else if (!op_is_answered(op)) {
		queue_note_failure(mutex, op);
		answer_wait_requests(mutex, OUTCOME_UNAVAILABLE, sent_us, !op->lasting);
		pending->wait_check_us =
			now_us + store_command_back_off_us(entropy, &pending->wait.backoff_us);
	} else if (!inspect_is_locked(task, &taken)) {
		answer_wait_requests(mutex, OUTCOME_OK, sent_us, false);
		pending->wait_check_us = 0;
	} else {
		if (store_kind_is_cooldown(op->kind) && op->pttl_ms >= 0)
			pending->wait.cooldown_until_us = now_us + op->pttl_ms * MS_US;
		answer_wait_requests(mutex, OUTCOME_ALREADY_LOCKED, sent_us, true);
		/* A message or a new WAIT may have asked for another LOOK since this one began. */
		pending->wait_check_us =
			min_i64(pending->wait_check_us, now_us + acquire_next_look_us(mutex, op));
	}
	if (op_is_answered(op))
		inspect_check_missing(task);
	task_free(task);
}
