/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_REQUEST_H
#define REDMUTEX_LIB_REQUEST_H
/* The open requests of a connection: starting, deferring and ending them. */
#include "client/lib/internal.h"

/* These keep rm->sent and its index in step. */
void rm_sent_add(struct redmutex *rm, struct rm_call *call);
void rm_sent_remove(struct redmutex *rm, struct rm_call *call);

/* Finds a sent or unsent call. Return: the call with that id, or NULL if there is none. */
struct rm_call *rm_call_find(struct redmutex *rm, uint64_t id);

/* Frees a call that is in no list. */
void rm_call_free(struct rm_call *call);

/* Puts a call into rm->unsent. The deadline for its lock also limits the wait to connect. */
void rm_call_defer(struct redmutex *rm, struct rm_call *call);

/*
 * Checks a request, and appends it to the output.
 * @callp: out: the call; NULL: the caller does not need it
 *
 * Return: 0 or an error.
 */
int rm_start(struct redmutex *rm, const struct rm_ask *ask, struct rm_call **callp);

/*
 * Call it when the work under a lost lock has ended. A daemon that stops, and a URL daemon that is
 * killed, leave the lock in its store; see also kept.h. Then this sends a RELEASE, whose reply is
 * dropped.
 */
void rm_release_if_kept(struct redmutex *rm, const char *token);

/* The same for each lock of rm_kept_give_up(). */
void rm_release_given_up(struct redmutex *rm);

/* The same for a lock whose loss a call is about to report, unless a block or job holds it. */
void rm_release_after_report(struct redmutex *rm, const char *token);

/* Sends CANCEL for a call, or marks an unsent one as cancelled. */
int rm_call_cancel(struct redmutex *rm, struct rm_call *call);

/* When rm_retry() has something to do; INT64_MAX: never. */
int64_t rm_unsent_due(const struct redmutex *rm);

/* Forgets the caller, who has given up. A lock that is granted is released. */
void rm_call_abandon(struct redmutex *rm, struct rm_call *call);

/* Hands the outcome to the caller, and frees the call, which is in no list. Calls back. */
void rm_call_finish(struct redmutex *rm, struct rm_call *call, struct redmutex_result result);

/*
 * May a call be sent again on another connection? The number of repeats is limited, since the
 * request itself may have made the daemon crash. While the call has time left to wait for its
 * mutex, repeats are not counted.
 */
bool rm_call_may_send_again(const struct redmutex *rm, struct rm_call *call);

/*
 * Sends the requests that wait for a connection. Without a connection, ends the
 * calls that are past give_up_us with @error. Calls back.
 * Return: true if any call has ended.
 */
bool rm_calls_unsent(struct redmutex *rm, int error, const char *text);
/* Moves the time at which each unsent call gives up into this range. */
void rm_calls_clamp_patience(struct redmutex *rm, int64_t earliest_us, int64_t latest_us);
/* Return: until when any unsent call waits for its lock, or 0 if none waits. */
int64_t rm_calls_wanted_us(const struct redmutex *rm);
/* Lets each unsent call wait for a connection for as long as it would wait for its lock. */
void rm_calls_prolong_waiters(struct redmutex *rm);

/* Ends the open calls with an error, except those that are repeated on the next
 * connection. Calls back. */
void rm_calls_lost(struct redmutex *rm, int error, const char *text);

#endif
