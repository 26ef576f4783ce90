/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_JOB_QUERY_H
#define REDMUTEXD_SERVE_REPORT_JOB_QUERY_H
/*
 * Brings the records of jobs up to date. A query merges this daemon's records with those of the
 * stores, and then looks at the lock of each job that is due.
 */
#include "history/job_states.h"
#include "serve/state.h"

typedef void job_query_fn(void *arg);

/*
 * Reads all jobs that the session may see, or the one with this name. @done is called later, from
 * the event loop. @name: empty for all
 */
[[nodiscard]] struct job_query *job_query_all(struct session *session, struct span name,
					      job_query_fn *done, void *arg);
/* The same for the metrics: reads only this host's jobs, and gives up after a second. */
[[nodiscard]] struct job_query *job_query_own(struct server *server, job_query_fn *done, void *arg);
/* Call it in `done`, or instead of waiting for it. @query: may be NULL */
void job_query_release(struct job_query *query);

/* Return: why the result is incomplete; NULL: it is complete. */
const char *job_query_failure(const struct job_query *query);
/* True if there are so many jobs that some may have lost their records. */
bool job_query_is_full(const struct job_query *query);
/* True if the job is due, and its lock has a holder on any host. */
bool job_query_is_held(const struct job_query *query, const char *name);
/* Calls @visit for each job that was found, even if it is forgotten. */
void job_query_visit(const struct job_query *query,
		     void (*visit)(void *arg, const struct job_state *job), void *arg);

#endif
