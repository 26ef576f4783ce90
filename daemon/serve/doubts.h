/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_DOUBTS_H
#define REDMUTEXD_SERVE_DOUBTS_H
/*
 * The values that a session may have left in the store, for which its GOODBYE waits. Only the URL
 * daemon keeps track of them.
 */
#include "serve/state.h"

struct doubt {
	UT_hash_handle hh; /* in session->goodbye.doubts, by value */
	int64_t until_us;  /* when the value expires */
	char value[TOKEN_SIZE];
	char name[]; /* of its mutex */
};

static inline bool call_may_leave_stray(const struct call *call)
{
	return call->verb == VERB_ACQUIRE || call->verb == VERB_RELEASE;
}

/* Notes the strays of a mutex, after an ACQUIRE or a release that did not succeed at once. */
void doubts_note_strays(struct session *session, const struct mutex *mutex);
/* Notes the strays that a call leaves when the core answers it. */
void doubts_note_answer(const struct call *call);
/* Notes the value of a lock that is lost, or whose lease is cut. Does not call the core. */
void doubts_note_lock(struct session *session, const struct lock *lock);
/* Return: the oldest doubt that still applies; NULL: none. */
const struct doubt *doubts_first(struct session *session);
/* Forgets the doubts that no longer apply. Return: how many are left */
unsigned doubts_sweep(struct session *session);
/* Sweeps if the number of doubts has doubled since the last sweep. */
void doubts_limit(struct session *session);
void doubts_clear(struct session *session);

#endif
