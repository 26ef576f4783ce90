/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_PLACEHOLDER_H
#define REDMUTEXD_CORE_PLACEHOLDER_H
/*
 * Kept places (promise 2). If a waiter with keep= leaves without a lock, a stand-in takes its place
 * until the same user comes again with the same ticket, or the time of keep= is over.
 *
 * For the rest of the core a stand-in is a waiter like any other. So at the head of the queue it
 * gets a lock, which keeps the mutex for the absent client, on all hosts. After
 * PLACEHOLDER_RESERVE_MS it releases the lock and is passed over: it waits in queue->passed until
 * the next client has got a lock.
 */
#include "core/order.h"

enum { PLACEHOLDER_RESERVE_MS = 30000 };

/* The mutex owns its stand-ins. Each counts as a lock of its user. */
struct placeholder {
	/* In the queue; in queue->passed; or in neither while the stand-in has a lock. */
	struct lock_request request;
	char string[TOKEN_SIZE];	/* of its lock; "": it has none */
	int64_t until_us;		/* the end of keep= */
	struct timer timer;		/* due when its lock is to be released, or at until_us */
	TAILQ_ENTRY(placeholder) entry; /* in queue->placeholders */
};

/* Leaves a stand-in at the place of a waiter with keep=, which the caller removes next. */
void placeholder_leave(struct lock_request *waiter);
/* Handles the answer to a stand-in that has left the queue. Frees it, unless it got a lock. */
void placeholder_answered(struct lock_request *request, enum outcome outcome);
/* Moves the stand-ins from queue->passed back into the queue, after a grant to a client. */
void placeholders_requeue(struct mutex *mutex);
/* Frees the stand-ins that are not in the queue. Their locks end with their leases. */
void placeholders_free(struct mutex *mutex);

/* The stand-in that keeps a place for this request; NULL: none. */
struct placeholder *placeholder_find(const struct lock_request *request);
/*
 * placeholder_relieve - add the request at the place of its stand-in, and free the stand-in
 *
 * Return: the lock of the stand-in, which the caller releases; NULL: it has none
 */
struct lock *placeholder_relieve(struct placeholder *placeholder, struct lock_request *request);

/*
 * placeholder_restore - add a stand-in of the previous process
 * @saved: the fields from its record; request.state says whether it was in the queue
 */
void placeholder_restore(struct mutex *mutex, const struct placeholder *saved, int64_t due_us);

#endif
