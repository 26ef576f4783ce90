/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_JOB_WATCH_H
#define REDMUTEXD_SERVE_REPORT_JOB_WATCH_H
/*
 * Follows the jobs that have metrics: those with a schedule, and those with a section of their own.
 * It adds what happens on this host to the record of a scheduled job, here and in the store.
 */
#include "history/history.h"
#include "serve/state.h"

/* A job, as the metrics show it. Times are in milliseconds since the Unix epoch; 0: none. */
struct job_view {
	struct job_state state;
	const struct section *section;
	int64_t running_since_ms;
	int64_t forgotten_ms;
	struct job_verdict verdict; /* left to the caller */
};

/* The jobs that were called on this host. */
const struct job_states *job_watch_states(const struct server *server);
/* Return: a text that is the same on all hosts that share the lock, to be freed. */
[[nodiscard]] char *job_watch_scope(const struct server *server, const struct section *section,
				    const char *name);

/* The job is called for a period. @request: a SCHEDULE */
void job_watch_schedule(struct session *session, const char *name, const struct request *request);
/* The job was removed. */
void job_watch_forget(struct session *session, const char *name);

/* Gives a new id to each job that has moved to another store or key. */
void job_watch_check_scopes(struct server *server);
/* Keeps the record that a query has found, if the job is this host's. */
void job_watch_learn(struct server *server, const struct job_state *found);
/* Adds the success that a mark shows to @job's record, and to the store's. @period: the mark's */
void job_watch_note_mark(struct server *server, struct job_state *job, int64_t period);

/* These are for locks and requests with job=. */
void job_watch_granted(struct server *server, const struct lock *lock);
void job_watch_ended(struct server *server, const struct lock *lock,
		     const struct history_record *record, bool is_lost);
/* The result of the lock is final. @period_end_ms: 0 if it has no period */
void job_watch_released(struct server *server, const struct history_record *record,
			int64_t period_end_ms);
/* The release has found the lock lost, and the history is corrected. */
void job_watch_lost_late(struct server *server, const char *name);
/* The ACQUIRE was answered with already_done. */
void job_watch_skipped(struct server *server, const struct call *call);

/* Return: the jobs that anybody may know of, to be freed. @n: out */
[[nodiscard]] struct job_view *job_watch_list(struct server *server, size_t *n);

#endif
