/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_LOG_VERBS_H
#define REDMUTEXD_SERVE_REPORT_LOG_VERBS_H
/* The verbs of the history: JOB describes a client's command, and LOG lists finished locks. */

struct request;
struct session;

void command_job(struct session *session, const struct request *request);
void command_log(struct session *session, const struct request *request);

#endif
