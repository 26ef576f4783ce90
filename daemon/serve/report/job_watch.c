/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/job_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/state/view.h"
#include "history/work_result.h"
#include "proto/basics.h"
#include "serve/report/shared_history.h"
#include "util/alloc.h"
#include "util/text_hash.h"

/* Half of the shortest period. The end of a lock's period is known only within seconds. */
constexpr int SAME_PERIOD_MS = 30000;
/* The ids of two stores' jobs are the same once in a trillion. */
constexpr int64_t ID_MASK = (INT64_C(1) << 40) - 1;

const struct job_states *job_watch_states(const struct server *server)
{
	return server->report.history ? history_jobs(server->report.history) : &server->report.jobs;
}

static const struct job_state *find(const struct server *server, const char *name)
{
	return job_states_find(job_watch_states(server), name);
}

static void put(struct server *server, const struct job_state *job)
{
	if (server->report.history)
		history_put_job(server->report.history, job);
	else
		job_states_put(&server->report.jobs, job);
}

static const struct section *section_of(const struct server *server, const struct job_state *job)
{
	return table_covers(server->table, job->name, strlen(job->name));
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

/* ------------------------------------------------------------------ scopes */

/* The metrics port has no login, so the text has only a hash of the key. */
char *job_watch_scope(const struct server *server, const struct section *section, const char *name)
{
	char *key, *scope;

	if (section->store->in_process)
		return xasprintf("local:%s", server->report.host);
	key = store_key_expand(section->key, name);
	scope = xasprintf("%s#%08x", section->store->name, (unsigned)text_hash(key));
	free(key);
	return scope;
}

/* If the store has an id already, that one is older, and wins. */
static struct job_fact new_id(const struct server *server, int64_t at_ms)
{
	struct job_fact fact = {.at_ms = at_ms};

	server->env.entropy->fill(server->env.entropy, &fact.id, sizeof(fact.id));
	fact.id &= ID_MASK;
	return fact;
}

/* A staging host that was cloned from production must not vouch for it. Return: true if changed. */
static bool enter_scope(const struct server *server, struct job_state *job)
{
	const struct section *section = section_of(server, job);
	char *scope = section ? job_watch_scope(server, section, job->name) : NULL;
	const int64_t hash = scope ? text_hash(scope) : job->scope_hash;
	struct job_fact *facts = job->record.facts;

	free(scope);
	if (hash == job->scope_hash)
		return false;
	job->scope_hash = hash;
	/* The id is as old as the last call, so that a FORGET since then voids it too. */
	if (job_record_is_watched(&job->record))
		facts[JOB_ID] =
			new_id(server, max_i64(facts[JOB_DONE].at_ms, facts[JOB_CALLED].at_ms));
	return true;
}

void job_watch_check_scopes(struct server *server)
{
	const struct job_states *states = job_watch_states(server);

	for (const struct job_state *own = job_states_next(states, NULL); own;) {
		struct job_state job = *own;

		own = job_states_next(states, own);
		if (job.end_ms != 0 && enter_scope(server, &job))
			put(server, &job);
	}
}

/* ------------------------------------------------------------------ the record */

/* The time of a new fact. It comes after a FORGET, even within the same millisecond. */
static int64_t stamp_ms(const struct job_state *job)
{
	const int64_t now_ms = history_now_ms();

	return now_ms + (now_ms == job->record.facts[JOB_FORGOTTEN].at_ms);
}

/* Adds facts to the job's record, and to the store's. */
static void share(struct server *server, struct job_state *job, const struct job_record *news)
{
	const struct section *section = section_of(server, job);
	struct job_state sent = *job;

	job_record_merge(&job->record, news, history_now_ms());
	sent.record = *news;
	if (!job_record_is_watched(news)) /* the store may have been flushed */
		sent.record.facts[JOB_ID] = job->record.facts[JOB_ID];
	if (section)
		shared_history_add_record(server->report.shared_history, section, &sent);
}

static void note(struct server *server, struct job_state *job, const struct job_record *news)
{
	enter_scope(server, job);
	share(server, job, news);
	put(server, job);
}

/* The period of the last call on this host. */
static struct job_fact last_period(const struct job_state *job)
{
	return (struct job_fact){stamp_ms(job), {job->start_ms}, job->end_ms, job->next_end_ms};
}

void job_watch_schedule(struct session *session, const char *name, const struct request *request)
{
	struct job_state job = state_of(session->server, name, session->peer.uid);
	const int64_t now_ms = stamp_ms(&job);
	struct job_record news = {0};
	int64_t ticks_ms[N_TICKS];

	if (!request_parse_ticks(request->ticks, ticks_ms))
		return;
	job.start_ms = ticks_ms[TICK_START];
	job.end_ms = ticks_ms[TICK_END];
	job.next_end_ms = ticks_ms[TICK_NEXT_END];
	news.facts[JOB_CALLED] = last_period(&job);
	/* Another host may have forgotten the job, and so voided the id that we know. */
	news.facts[JOB_ID] = new_id(session->server, now_ms);
	if (request->is_cron)
		news.facts[JOB_CRON] = (struct job_fact){.at_ms = now_ms, .start_ms = job.start_ms};
	if (request->late_ms != 0)
		news.facts[JOB_LATE] = (struct job_fact){
			.at_ms = now_ms, .late_ms = request->late_ms, .end_ms = job.next_end_ms};
	note(session->server, &job, &news);
	session->has_shared_lines = true;
}

void job_watch_forget(struct session *session, const char *name)
{
	struct job_state job = state_of(session->server, name, session->peer.uid);

	note(session->server, &job,
	     &(struct job_record){{[JOB_FORGOTTEN] = job_fact_at(stamp_ms(&job))}});
	session->has_shared_lines = true;
}

/* @began_ms: when the run began, or the call that skipped it. @end_ms: of its period */
static void note_done(struct server *server, const char *name, int64_t began_ms, int64_t end_ms)
{
	struct job_state job = state_of(server, name, 0);
	struct job_record news = {{[JOB_DONE] = last_period(&job)}};

	if (job.end_ms == 0)
		return;
	/* The run has outlasted its period. It stands for all periods before the present one. */
	if (end_ms + SAME_PERIOD_MS < job.end_ms) {
		const int64_t start_ms = max_i64(min_i64(began_ms, job.start_ms - 1), 0);

		news.facts[JOB_CALLED] = last_period(&job);
		news.facts[JOB_DONE] =
			(struct job_fact){stamp_ms(&job), {start_ms}, job.start_ms, job.end_ms};
	}
	note(server, &job, &news);
}

void job_watch_note_mark(struct server *server, struct job_state *job, int64_t period)
{
	struct job_fact done = job->record.facts[JOB_CALLED];
	struct job_record news = {0};
	struct period_span mark;
	int64_t start_ms, end_ms;

	if (!token_period_span(period, &mark))
		return;
	start_ms = mark.start_s * 1000;
	end_ms = mark.end_s * 1000;
	if (start_ms < done.start_ms || start_ms <= job->record.facts[JOB_DONE].start_ms)
		return;
	/* Only a call knows the end of the next period. */
	if (start_ms >= done.end_ms)
		done = (struct job_fact){0, {start_ms}, end_ms, 2 * end_ms - start_ms};
	done.at_ms = stamp_ms(job);
	news.facts[JOB_DONE] = done;
	/* Hosts with 1.2.0 record no calls. So they may have succeeded in the gap before, too. */
	if (job->record.facts[JOB_CALLED].at_ms == 0)
		news.facts[JOB_PRIOR] = done;
	share(server, job, &news);
}

void job_watch_learn(struct server *server, const struct job_state *found)
{
	const struct job_state *own = find(server, found->name);
	struct job_state job;

	if (!own || own->end_ms == 0)
		return;
	job = *own;
	job_record_merge(&job.record, &found->record, history_now_ms());
	if (!job_record_equals(&job.record, &own->record))
		put(server, &job);
}

/* ------------------------------------------------------------------ locks */

static bool is_watched(const struct server *server, const struct lock *lock)
{
	if (lock->parent)
		return false;
	return !view_section(lock->mutex)->family || find(server, view_name(lock->mutex));
}

void job_watch_granted(struct server *server, const struct lock *lock)
{
	struct job_state job;

	if (!is_watched(server, lock))
		return;
	job = state_of(server, view_name(lock->mutex), lock->credentials.uid);
	if (job.end_ms == 0)
		job.record = (struct job_record){0}; /* it is no longer forgotten */
	if (job.end_ms != 0 && lock->period != 0)
		note(server, &job,
		     &(struct job_record){{[JOB_BEGAN] = job_fact_at(stamp_ms(&job))}});
	else
		put(server, &job);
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
	if (result == WORK_FAILED && job.end_ms != 0 && lock->period != 0)
		note(server, &job,
		     &(struct job_record){
			     {[JOB_FAILED] = {.at_ms = job.failed_ms, .start_ms = job.start_ms}}});
	else
		put(server, &job);
}

void job_watch_released(struct server *server, const struct history_record *record,
			int64_t period_end_ms)
{
	if (period_end_ms != 0 && record->is_job &&
	    work_result(span_of(record->result), record->status, record->has_failed) ==
		    WORK_SUCCEEDED)
		note_done(server, record->name, record->start_ms, period_end_ms);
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
	put(server, &job);
}

void job_watch_skipped(struct server *server, const struct call *call)
{
	const struct lock_request *request = &call->request;
	const int64_t waited_ms = (server_now_us(server) - request->arrived_us) / MS_US;
	const int64_t asked_ms = history_now_ms() - waited_ms;

	if (request->options.period == 0)
		return;
	note_done(server, view_name(call->mutex), asked_ms, asked_ms + request->options.once_ms);
	call->session->has_shared_lines = true;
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

	while (mutex && (lock = view_next_lock(mutex, lock))) {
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
	const struct job_states *states = job_watch_states(server);
	struct job_view *views = xcalloc(job_states_count(states) + 1, sizeof(*views));
	const struct job_state *job = NULL;

	*n = 0;
	while ((job = job_states_next(states, job))) {
		const struct section *section = section_of(server, job);

		if (is_shown(job, section))
			views[(*n)++] = (struct job_view){
				.state = *job,
				.section = section,
				.forgotten_ms = job_state_forgotten_ms(job),
			};
	}
	/* Looking a mutex up can end its locks, and so change the states. */
	for (size_t i = 0; i < *n; i++)
		views[i].running_since_ms = running_since_ms(server, views[i].state.name);
	return views;
}
