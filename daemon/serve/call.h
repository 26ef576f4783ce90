/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_CALL_H
#define REDMUTEXD_SERVE_CALL_H
/* A call is a request that could not be answered at once. It is answered exactly once. */
#include "serve/state.h"

static inline bool request_waits(const struct request *request)
{
	/* With keep=, even wait=0 takes a place in the queue. */
	return verb_may_wait(request->verb) && (request->wait_ms != 0 || request->options.keep_ms);
}

/* Starts a call. If it has no tag, it is the session's barrier: later requests wait for it. */
[[nodiscard]] struct call *call_new(struct session *session, const struct request *request);
/* Starts a call without a reply, with which the daemon releases a lock of a client that quits. */
struct call *call_new_silent(struct session *session);
/* Marks the call as answered. Schedules its session if later requests had to wait for the call. */
void call_answered(struct call *call);
/* Frees a call that is answered, and that the core has finished. */
void call_free(struct call *call);
/* Finds the unanswered call with that tag. Return: NULL if there is none. */
struct call *call_find(struct session *session, struct span tag);

#endif
