/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_LOG_QUERY_H
#define REDMUTEXD_SERVE_REPORT_LOG_QUERY_H
/*
 * Answers a LOG from the shared history. Each page reads the keys anew. An entry without an end
 * belongs to a running job or to a dead one, so its lock is looked up, and a running job is
 * omitted.
 */
#include "history/history.h"
#include "serve/state.h"

constexpr int LOG_ITEMS_MAX = 100; /* in one page */

/* Answers the request, now or later. */
void log_query_start(struct session *session, const struct request *request);
/* Frees the query's call, which the caller has answered. */
void log_query_cancel(struct call *call);
/* Refuses all open queries, since an upgrade cannot save them. */
void log_queries_refuse(struct server *server);

/* Answers LOG success=yes. @name: encoded */
void log_reply_success(struct session *session, struct span tag, const char *name,
		       struct last_success last);

#endif
