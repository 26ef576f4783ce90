/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_DEBUG_LOG_H
#define REDMUTEXD_SERVE_REPORT_DEBUG_LOG_H
/*
 * The lines of log_level = debug: who asked, and what they were told. Callers test
 * debug_log_is_on() first, so that other levels don't pay for the formatting.
 *
 * A client may put a secret anywhere by mistake. So no line is logged as it is: only the parts that
 * are known to be harmless are copied.
 */
#include "serve/state.h"
#include "util/log.h"

static inline bool debug_log_is_on(void)
{
	return log_wants(LOG_LEVEL_DEBUG);
}

void debug_log_connected(const struct peer *peer, int fd);
void debug_log_disconnected(const struct session *session);
/* Logs that a new connection is closed with this error. */
void debug_log_refused(const struct peer *peer, int fd, enum proto_error error, const char *text);

/* Logs session->request, which request_parse() has read from @text, even if that failed. */
void debug_log_request(const struct session *session, struct span text);
/* Logs a final reply or an event. @text has no LF. Call it before call_answered(). */
void debug_log_output(struct session *session, struct span text, bool is_sent);

/* Logs that the state of a mutex has changed. */
void debug_log_state(const struct mutex *mutex, enum mutex_state from, enum mutex_state to);

#endif
