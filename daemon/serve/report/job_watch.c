/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/job_watch.h"

#include <stdio.h>
#include <string.h>

#include "history/work_result.h"
#include "proto/basics.h"
#include "util/alloc.h"

enum {
	/* Half of the shortest period. The end of a lock's period is known only within seconds. */
	SAME_PERIOD_MS = 30000,
	/*
	 * A period's success moves the deadline only this long after the period has begun. The next
	 * run would otherwise hide a missed period within seconds, before an alert can fire.
	 */
	DEADLINE_DELAY_MS = 600000,
};

static const struct job_state *find(const struct server *server, const char *name)
{
	return job_states_find(history_jobs(server->report.history), name);
}

/* Return: a copy of the job's state, or the state of a new job. */
static struct job_state state_of(const struct server *server, const char *name, uid_t uid)
{
	const struct job_state *known = find(server, name);
	struct job_state state = {.uid = uid};

	if (known)
		return *known;
	snprintf(state.name, sizeof(state.name), "%s", name);
	return state;
}

/* ------------------------------------------------------------------ schedules */

static void enter_period(struct job_state *job, const int64_t ticks_ms[static N_TICKS])
{
	if (job->end_ms == 0 || job->forgotten_ms != 0)
		job->due_ms = ticks_ms[TICK_END];
	if (job->end_ms != ticks_ms[TICK_END]) {
		if (job->done_ms != 0 && job->forgotten_ms == 0)
			job->due_ms = job->next_end_ms;
		/* A success under another schedule does not count for this period. */
		job->due_ms = min_i64(job->due_ms, ticks_ms[TICK_END]);
		job->done_ms = 0;
	}
	job->start_ms = ticks_ms[TICK_START];
	job->end_ms = ticks_ms[TICK_END];
	job->next_end_ms = ticks_ms[TICK_NEXT_END];
	job->forgotten_ms = 0;
}

void job_watch_schedule(struct server *server, const struct mutex *mutex, uid_t uid,
			const int64_t ticks_ms[static N_TICKS])
{
	struct job_state job = state_of(server, mutex_name(mutex), uid);

	enter_period(&job, ticks_ms);
	history_put_job(server->report.history, &job);
}

bool job_watch_forget(struct server *server, const struct mutex *mutex)
{
	const struct job_state *known = find(server, mutex_name(mutex));
	struct job_state job;

	if (!known)
		return false;
	job = *known;
	job.forgotten_ms = history_now_ms();
	history_put_job(server->report.history, &job);
	return true;
}

/* @end_ms: of the period that has succeeded */
static void note_done(struct job_state *job, int64_t end_ms)
{
	if (end_ms + SAME_PERIOD_MS >= job->end_ms)
		job->done_ms = history_now_ms();
	else /* the run has outlasted its period, and the present one is still due */
		job->due_ms = job->end_ms;
}

static int64_t deadline_ms(const struct job_state *job, int64_t now_ms)
{
	const int64_t delay_ms = min_i64(DEADLINE_DELAY_MS, (job->end_ms - job->start_ms) / 2);

	if (job->done_ms != 0 && now_ms >= job->start_ms + delay_ms)
		return job->next_end_ms;
	return job->due_ms;
}

/* ------------------------------------------------------------------ locks */

static bool is_watched(const struct server *server, const struct lock *lock)
{
	if (lock->parent)
		return false;
	return !mutex_section(lock->mutex)->family || find(server, mutex_name(lock->mutex));
}

void job_watch_granted(struct server *server, const struct lock *lock)
{
	struct job_state job;

	if (!is_watched(server, lock))
		return;
	job = state_of(server, mutex_name(lock->mutex), lock->credentials.uid);
	if (job.end_ms == 0)
		job.forgotten_ms = 0;
	history_put_job(server->report.history, &job);
}

void job_watch_ended(struct server *server, const struct lock *lock,
		     const struct history_record *record, bool is_lost)
{
	const enum work_result result =
		work_result(span_of(record->result), record->status, record->has_failed);
	/* With `run -F`, nobody is left to report the status. */
	const bool is_unreported =
		lock->owner->kind == HOLDER_PID && record->status == HISTORY_NO_STATUS && !is_lost;
	struct job_state job;

	if (result == WORK_UNKNOWN || is_unreported || record->is_unused)
		return;
	if (!is_watched(server, lock))
		return;
	job = state_of(server, record->name, record->uid);
	if (result == WORK_FAILED)
		job.failed_ms = history_now_ms();
	else
		job.succeeded_ms = history_now_ms();
	if (result == WORK_SUCCEEDED && lock->period != 0)
		note_done(&job, record->start_ms + lock->once_ms);
	history_put_job(server->report.history, &job);
}

void job_watch_lost_late(struct server *server, const char *name)
{
	const int64_t now_ms = history_now_ms();
	struct last_success last;
	struct job_state job;

	if (!find(server, name))
		return;
	job = *find(server, name);
	last = history_last_success(server->report.history, span_of(name), now_ms);
	job.succeeded_ms = last.age_ms == INT64_MAX ? 0 : now_ms - last.age_ms;
	job.failed_ms = now_ms;
	job.done_ms = 0;
	history_put_job(server->report.history, &job);
}

void job_watch_skipped(struct server *server, const struct call *call)
{
	const struct lock_request *request = &call->request;
	const int64_t waited_ms = (server_now_us(server) - request->arrived_us) / MS_US;
	const struct job_state *known = find(server, mutex_name(call->mutex));
	struct job_state job;

	if (!known || request->options.period == 0)
		return;
	job = *known;
	note_done(&job, history_now_ms() - waited_ms + request->options.once_ms);
	history_put_job(server->report.history, &job);
}

/* ------------------------------------------------------------------ the metrics */

/* The port has no login. So it shows a restricted name only if the configuration spells it out. */
static bool is_shown(const struct job_state *job, const struct section *section)
{
	const struct section_access *mine = section ? section->access : NULL;

	if (!mine)
		return false;
	return !section->family || (job->end_ms != 0 && !mine->access.restricted);
}

static int64_t running_since_ms(struct server *server, const char *name)
{
	const struct mutex *mutex = table_peek(server->table, name, strlen(name));
	const struct lock *lock = NULL;
	int64_t since_us = CLOCK_NEVER;

	while (mutex && (lock = mutex_next_lock(mutex, lock))) {
		if (lock->job)
			since_us = min_i64(since_us, lock->granted_us);
		if (lock->job && lock->shared) /* there may be thousands, the oldest first */
			break;
	}
	if (since_us == CLOCK_NEVER)
		return 0;
	return history_now_ms() - (server_now_us(server) - since_us) / MS_US;
}

struct job_view *job_watch_list(struct server *server, size_t *n)
{
	const struct job_states *states = history_jobs(server->report.history);
	struct job_view *views = xcalloc(job_states_count(states) + 1, sizeof(*views));
	const struct job_state *job = NULL;

	*n = 0;
	while ((job = job_states_next(states, job))) {
		const struct section *section =
			table_covers(server->table, job->name, strlen(job->name));

		if (is_shown(job, section))
			views[(*n)++] = (struct job_view){
				.state = *job,
				.section = section,
				.deadline_ms = deadline_ms(job, history_now_ms()),
			};
	}
	/* Looking a mutex up can end its locks, and so change the states. */
	for (size_t i = 0; i < *n; i++)
		views[i].running_since_ms = running_since_ms(server, views[i].state.name);
	return views;
}
