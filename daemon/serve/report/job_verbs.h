/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_JOB_VERBS_H
#define REDMUTEXD_SERVE_REPORT_JOB_VERBS_H
/* The requests that may have to read the records of jobs. Each is answered now or later. */
#include "serve/state.h"

void command_jobs(struct session *session, const struct request *request);
/* @name: of a mutex that the client may use */
void command_forget(struct session *session, const struct request *request, const char *name);
void command_stats(struct session *session, const struct request *request);

/* Frees a call of these verbs, which the caller has answered. */
void job_call_free(struct call *call);
/* Refuses all open calls, since an upgrade cannot save them. */
void job_calls_refuse(struct server *server);

#endif
