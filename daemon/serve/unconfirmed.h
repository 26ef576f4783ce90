/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_UNCONFIRMED_H
#define REDMUTEXD_SERVE_UNCONFIRMED_H
/*
 * The values that a session may have left in the store, for which its GOODBYE waits. Only the URL
 * daemon keeps track of them.
 */
#include "serve/state.h"

struct unconfirmed_value {
	UT_hash_handle hh; /* in session->goodbye.unconfirmed, by value */
	int64_t until_us;  /* when the value expires */
	char value[TOKEN_SIZE];
	char name[]; /* of its mutex */
};

static inline bool call_may_leave_unconfirmed(const struct call *call)
{
	return call->verb == VERB_ACQUIRE || call->verb == VERB_RELEASE;
}

/* Tracks a mutex's values, after an ACQUIRE or a release that did not succeed at once. */
void unconfirmed_track_mutex(struct session *session, const struct mutex *mutex);
/* Tracks the values that a call leaves when the core answers it. */
void unconfirmed_track_answer(const struct call *call);
/* Tracks the value of a lock that is lost, or whose lease is cut. Does not call the core. */
void unconfirmed_track_lock(struct session *session, const struct lock *lock);
/* Removes the values again that a failover could bring back, and tracks them. */
void unconfirmed_repeat_releases(struct session *session);
/* Return: the oldest value that is still unconfirmed, or NULL if there is none. */
const struct unconfirmed_value *unconfirmed_first(struct session *session);
/* Forgets the values that are confirmed or have expired. Return: how many are left. */
unsigned unconfirmed_sweep(struct session *session);
/* Sweeps if the number of values has doubled since the last sweep. */
void unconfirmed_limit(struct session *session);
void unconfirmed_clear(struct session *session);

#endif
