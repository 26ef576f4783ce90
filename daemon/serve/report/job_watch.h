/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_JOB_WATCH_H
#define REDMUTEXD_SERVE_REPORT_JOB_WATCH_H
/*
 * Follows the jobs that have metrics: those with a schedule, and those with a section of their own.
 * Each daemon knows only the calls on its own host. The rules in etc/redmutexd-alerts.yml combine
 * the hosts. All functions need server->report.history.
 */
#include "history/history.h"
#include "serve/state.h"

/* A job, as the metrics show it. Times are in milliseconds since the Unix epoch; 0: none. */
struct job_view {
	struct job_state state;
	const struct section *section;
	int64_t running_since_ms;
	int64_t deadline_ms; /* the job has missed a period unless it succeeds by then */
};

/* The job is called for a period. @ticks_ms: from request_parse_ticks() */
void job_watch_schedule(struct server *server, const struct mutex *mutex, uid_t uid,
			const int64_t ticks_ms[static N_TICKS]);
/* The job was removed. Return: false if there is no such job. */
bool job_watch_forget(struct server *server, const struct mutex *mutex);

/* These are for locks and requests with job=. */
void job_watch_granted(struct server *server, const struct lock *lock);
void job_watch_ended(struct server *server, const struct lock *lock,
		     const struct history_record *record, bool is_lost);
/* The release has found the lock lost, and the history is corrected. */
void job_watch_lost_late(struct server *server, const char *name);
/* The ACQUIRE was answered with already_done. */
void job_watch_skipped(struct server *server, const struct call *call);

/* Return: the jobs that anybody may know of, to be freed. @n: out */
[[nodiscard]] struct job_view *job_watch_list(struct server *server, size_t *n);

#endif
