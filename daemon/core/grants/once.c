/* SPDX-License-Identifier: MIT */
/* Records that work has succeeded, and tells those who would repeat it. */
#include "config.h"

#include "core/grants/once.h"

#include "core/slot/lock.h"
#include "core/slot/queue.h"
#include "core/slot/task.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

/*
 * An outdated mark stays this long after it was first seen. It may be new, and if the waiters of
 * its own schedule missed it, they would repeat the work.
 */
constexpr int64_t OUTDATED_STAYS_US = 2 * SECOND_US;

/* ------------------------------------------------------------------ a success */

static bool reports_success(const struct lock_request *release)
{
	if (!release)
		return false;
	if (release->is_lost || release->has_failed || release->no_cooldown)
		return false;
	return release->is_done;
}

static int64_t mark_end_us(const struct lock *lock)
{
	const int64_t asked_us = lock->granted_us + lock->once_ms * MS_US;
	const int64_t earliest_us = mutex_now_us(lock->mutex) + MARK_MIN_US;

	if (lock->period)
		return asked_us;
	return max_i64(earliest_us, asked_us);
}

void once_note_end(struct lock *lock, const struct lock_request *release)
{
	struct claim *claim = &lock->slot->claim;
	const int64_t until_us = mark_end_us(lock);

	if (!reports_success(release))
		return;
	if (until_us <= mutex_now_us(lock->mutex)) /* the work has overrun its period */
		return;
	/* A child may have asked for a longer hold. */
	lock->hold_until_us = max_i64(lock->hold_until_us, until_us);
	claim->hold_until_us = lock->hold_until_us;
	claim->is_done = true;
	claim->period = lock->period;
	lock_journal(lock);
}

/* ------------------------------------------------------------------ other schedules */

enum other_mark { MARK_IS_AWAITED, MARK_REFUSES, MARK_IS_OUTDATED };

/* Return: what the mark of another period means to the request. */
static enum other_mark judge_other_mark(const struct lock_request *request, int64_t period)
{
	const struct lock_options *options = &request->options;
	struct period_span own, mark;

	if (!options->longest_ms || period == options->period)
		return MARK_IS_AWAITED;
	if (!token_period_span(options->period, &own) || !token_period_span(period, &mark))
		return MARK_IS_AWAITED;
	if (mark.start_s == own.start_s)
		return MARK_REFUSES;
	if (mark.start_s > own.start_s)
		return mark.end_s <= own.end_s ? MARK_REFUSES : MARK_IS_AWAITED;
	if (mark.end_s < own.end_s)
		return MARK_IS_AWAITED;
	if ((mark.end_s - mark.start_s) * 1000 <= options->longest_ms)
		return MARK_IS_AWAITED;
	return request->has_met_holder ? MARK_REFUSES : MARK_IS_OUTDATED;
}

static bool is_outdated(const struct mutex *mutex, int64_t period)
{
	const struct lock_request *request;

	TAILQ_FOREACH (request, &mutex->pending->queue.members, entry)
		if (!request->is_parked && judge_other_mark(request, period) == MARK_IS_OUTDATED)
			return true;
	return false;
}

static void note_holder(struct mutex *mutex)
{
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct lock_request *request;

	TAILQ_FOREACH (request, &queue->members, entry)
		request->has_met_holder |= queue_has_answered(queue, request);
}

void once_note_denial(struct mutex *mutex, const struct store_op *denied)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	const int64_t now_us = mutex_now_us(mutex);
	struct task *task;

	if (denied->kind == STORE_KIND_LOCK)
		note_holder(mutex);
	if (denied->kind != STORE_KIND_DONE || !is_outdated(mutex, denied->period)) {
		wait->outdated_seen_us = 0;
		return;
	}
	if (!wait->outdated_seen_us)
		wait->outdated_seen_us = now_us;
	if (now_us < wait->outdated_seen_us + OUTDATED_STAYS_US)
		return;
	wait->outdated_seen_us = 0;
	task = task_new(mutex, TASK_BREAK, STORE_BREAK);
	/* Another host may be faster, and have the lock by the time that this command arrives. */
	task->op.only_period = denied->period;
	task_submit(task);
}

/* ------------------------------------------------------------------ waiters */

static bool mark_counts_for(const struct lock_request *request, int64_t period)
{
	return !request->options.period || request->options.period == period;
}

void once_refuse_waiters(struct mutex *mutex, int64_t period)
{
	struct pending *pending = mutex_pending(mutex);
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&pending->queue.members); request; request = next) {
		next = TAILQ_NEXT(request, entry);
		if (!request->options.once_ms || request->is_parked)
			continue;
		/* The mark may have ended before a later request arrived. */
		if (!queue_has_answered(&pending->queue, request))
			pending->wait.retry_at_once = true;
		else if (mark_counts_for(request, period))
			request_answer(request, OUTCOME_ALREADY_DONE);
		else if (judge_other_mark(request, period) == MARK_REFUSES)
			request_answer_text(request, OUTCOME_ALREADY_LOCKED,
					    PROTO_TEXT_OTHER_SCHEDULE);
	}
}

void once_refuse_parked(struct mutex *mutex, int64_t period, int64_t looked_us)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.members); request; request = next) {
		next = TAILQ_NEXT(request, entry);
		/* The mark may have ended before a later request arrived. */
		if (request->is_parked && request->options.once_ms &&
		    request->arrived_us <= looked_us && mark_counts_for(request, period))
			request_answer(request, OUTCOME_ALREADY_DONE);
	}
}

bool once_has_waiters(const struct mutex *mutex)
{
	const struct lock_request *request;

	TAILQ_FOREACH (request, &mutex->pending->queue.members, entry)
		if (request->options.once_ms)
			return true;
	return false;
}
