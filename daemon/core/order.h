/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_ORDER_H
#define REDMUTEXD_CORE_ORDER_H
/*
 * The order of a queue (promise 2). Requests are served first come, first served, except for:
 *
 *	priority	A waiter passes its own user's waiters of a lower priority. They exchange
 *			places, so no other user waits longer. With `may_overtake`, it passes all
 *			waiters of a lower rank.
 *	turns		With turns = users, the next user is the one with the fewest slots,
 *			and among equals the one whose last grant is oldest.
 *	kept places	See placeholder.h.
 *
 * The rest of the core serves the head of queue->requests. Appending and removing a request take
 * constant time, and choosing a turn takes O(users). Functions that put a request into the middle
 * walk through the queue.
 */
#include "core/state.h"

/* A user who waits for a mutex with turns = users, or has waited since the queue was last empty. */
struct queue_user {
	uid_t uid;
	bool was_served;
	struct request_list waiters; /* requests that wait for a turn, linked by user_entry */
	unsigned n_waiters;
	TAILQ_ENTRY(queue_user) entry;
};

static inline struct lock_request *queue_first(const struct queue *queue)
{
	return TAILQ_FIRST(&queue->requests);
}

static inline bool request_is_try(const struct lock_request *request)
{
	return request->wait_us == 0;
}

/*
 * These functions add a request to the queue of its mutex. The caller has set request->round.
 *
 * order_append()	at the end, whatever its priority is
 * order_add()		at the end, or further ahead by its priority
 * order_add_at()	at the place of `other`, which the caller removes next
 * order_add_ahead()	before `from` (NULL: at the end), but behind pinned and higher ranks
 */
void order_append(struct lock_request *request);
void order_add(struct lock_request *request);
void order_add_at(struct lock_request *request, struct lock_request *other);
void order_add_ahead(struct lock_request *request, struct lock_request *from);
void order_remove(struct lock_request *request);
/* Turns a waiter into a try, which is answered with the next result. */
void order_make_try(struct lock_request *request);
/* Applies the setting `turns` to the waiters, after a reload or an upgrade. */
void order_update(struct mutex *mutex);

/* The waiter with newest= that supersedes this request, or is superseded by it; NULL: none. */
struct lock_request *order_newest(const struct lock_request *request);

/*
 * Moves the waiter whose turn it is to the head of the queue. Call it only if the first request has
 * a `user`. Otherwise the head is a request that is served without a turn, such as a pinned one.
 */
void order_choose_turn(struct mutex *mutex);
/* Notes a grant; with turns = users, it ends the user's turn. Call it before order_remove(). */
void order_note_grant(struct lock_request *request);
/* Finds or adds a user. Users that were not served yet come first in queue->users. */
struct queue_user *order_user(struct mutex *mutex, uid_t uid, bool was_served);

/*
 * order_line_up - the waiters in the order in which they will be served, if none comes or goes
 *
 * With turns = users and several slots, the order also depends on which holder ends first.
 * Return: mutex_n_waiters() requests; the array is to be freed
 */
const struct lock_request **order_line_up(const struct mutex *mutex);
/*
 * The place of a waiting ACQUIRE in that order: 1 is served next. With turns = users, the time is
 * linear in the users and in the later waiters of the same user. The slower order_line_up() is used
 * only for a request that needs no turn, or if stand-ins were passed over.
 */
unsigned order_number(const struct lock_request *request);

#endif
