/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_ADMISSION_H
#define REDMUTEXD_SERVE_ADMISSION_H
/* The permissions and limits that a request must pass before it becomes a call. */
#include "serve/state.h"

/* Answers the request with an error. Return: false, for the caller to return. */
bool verb_refuse(struct session *session, const struct request *request, enum proto_error error,
		 const char *format, ...) __attribute__((format(printf, 4, 5)));

/*
 * Finds the mutex that a request names, and checks whether the client may use it. A mutex that a
 * reload removed is found for as long as it is held. Return: NULL when the request was refused.
 */
struct mutex *verb_mutex(struct session *session, const struct request *request);

/* Is the user at the limit for this kind of charge? If so, refuses the request. */
bool verb_is_refused(struct session *session, const struct request *request,
		     enum account_kind kind);

/* Finds the lock that the request names by its token. Return: NULL when it is not held here. */
const struct lock *verb_named_lock(const struct mutex *mutex, const struct request *request);

/* Starts a call. @mutex: may be NULL. Return: NULL when the request was refused. */
struct call *verb_call(struct session *session, const struct request *request, struct mutex *mutex);

/* Starts a call on the mutex that the request names. Return: NULL when the request was refused. */
struct call *verb_mutex_call(struct session *session, const struct request *request);

/* Checks the limits of the client and of its user. Return: false when the request was refused. */
bool verb_may_have_another_lock(struct session *session, const struct request *request,
				const struct mutex *mutex);

/*
 * Checks the limits for a request with keep=, whose place outlives the connection. A request that
 * returns to its place needs no new one. Return: false when the request was refused.
 */
bool verb_may_keep_place(struct session *session, const struct request *request,
			 const struct mutex *mutex);

/*
 * After a reload: refuses waiting requests whose user may no longer use the mutex. Such a user is
 * told nothing about a lock. So a holder among them hears "no reply", "expired" or "unknown"
 * instead of the true reason, and its loss is counted as "unavailable".
 */
void verb_check_access(struct session *session);

#endif
