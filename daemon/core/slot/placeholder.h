/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_PLACEHOLDER_H
#define REDMUTEXD_CORE_SLOT_PLACEHOLDER_H
/*
 * Kept places (promise 2). If a waiter with keep= leaves without a lock, a placeholder takes its
 * place until the same user returns with the same ticket, or the time of keep= is over.
 *
 *	queued -> reserving -> dormant
 *	   \-------------------^
 *
 * A queued placeholder is a waiter like any other. At the head of the queue it gets a lock, which
 * reserves the mutex for the absent client, on all hosts, for PLACEHOLDER_RESERVE_MS. After that it
 * is dormant: it keeps its position for the client's return, but delays nobody.
 *
 * Between two grants to clients the mutex idles for one reservation at most. So after a
 * reservation, placeholders that reach the head before the next client become dormant at once.
 *
 * In Redis, a reader has to wait 0.3 s for any writer, so that writers don't starve. A reader that
 * returns with a shorter wait can therefore lose its reservation to a later local writer.
 */
#include "core/slot/order.h"

constexpr int PLACEHOLDER_RESERVE_MS = 30000;

/* The mutex owns its placeholders. Each counts as a waiter and as a lock of its user. */
struct placeholder {
	struct lock_request request; /* REQUEST_WAITING while the placeholder is queued */
	struct lock *lock;	     /* the reservation; NULL: queued or dormant */
	char *note, *command, *dir;  /* owned; of the waiter that left; NULL: none */
	int64_t until_us;	     /* the end of keep= */
	struct timer timer;	     /* due at the end of the reservation, or at until_us */
	struct tree_node node;	     /* in queue->placeholders */
};

/* The placeholder at this index of queue->placeholders; NULL: none. */
struct placeholder *placeholder_at(const struct queue *queue, unsigned index);
/* The placeholder that keeps a place for this user and ticket; NULL: none. */
struct placeholder *placeholder_find(const struct mutex *mutex, uid_t uid, int64_t ticket);

/* Leaves a placeholder at the place of a waiter with keep=, which the caller removes next. */
void placeholder_leave(struct lock_request *waiter);
/*
 * placeholder_relieve - add the request at the place of its placeholder, and free the placeholder
 *
 * Return: the placeholder's reservation, which the caller releases, or NULL if it has none.
 */
struct lock *placeholder_relieve(struct placeholder *placeholder, struct lock_request *request);
/* Handles the answer to a placeholder that has left the queue. Frees it, unless it got a lock. */
void placeholder_answered(struct lock_request *request, enum outcome outcome);
/*
 * Makes the first request dormant if it is a placeholder that may not reserve.
 * Return: true if it did.
 */
bool placeholder_skip(struct lock_request *first);
/* Ends the place and its reservation at the next tick. */
void placeholder_expire(struct placeholder *placeholder);

/* The next two functions take a lock whose `placeholder` is set. */
/* An administrator has broken the reservation, so the place ends with it. */
void placeholder_broken(struct lock *lock);
/* The reservation ends, for whatever reason. May free the placeholder. */
void placeholder_reservation_ended(struct lock *lock);

/* Frees a placeholder that is queued or dormant. Reports an event, so call it outside of one. */
void placeholder_cancel(struct placeholder *placeholder);
/* Frees all placeholders. Their reservations end with their leases. */
void placeholders_free(struct mutex *mutex);
/* Ends all reservations at the next tick. Their placeholders become dormant. */
void placeholders_stop_reserving(struct mutex *mutex);
/* Frees the placeholders of users whom the mutex's section no longer allows. */
void placeholders_check_access(struct mutex *mutex);

/*
 * placeholder_restore - add a placeholder of the previous process
 * @saved: the fields from its record; request.state says whether it was queued
 * @due_us: the end of its reservation, if it has one
 */
void placeholder_restore(struct mutex *mutex, const struct placeholder *saved, int64_t due_us);

#endif
