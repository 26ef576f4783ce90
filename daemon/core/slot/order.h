/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_ORDER_H
#define REDMUTEXD_CORE_SLOT_ORDER_H
/*
 * The order of a queue (promise 2). Requests are served first come, first served, except for:
 *
 *	priority	A waiter passes its own user's waiters of a lower priority. They exchange
 *			places, so no other user waits longer. With `may_overtake`, it passes all
 *			waiters of a lower rank.
 *	turns		With turns = users, the next user is the one with the fewest slots,
 *			and among equals the one whose last grant is oldest. Each user passes a
 *			waiter for several slots at most once.
 *	kept places	See placeholder.h.
 *	parked waiters	They come last in queue->line, and are never order_first(). See park.h.
 *
 * Each request brings one place to queue->line. A user's ordinary waiters pool their places: the
 * user's nth waiter occupies the user's nth place, whichever request that place is stored in. So a
 * new waiter with a priority moves any number of others back without touching them.
 *
 * The rest of the core serves order_first(). Unless a comment says otherwise, the functions take
 * O(log n) for n waiters, plus O(users) if users take turns or have used a priority.
 */
#include "core/state/state.h"

/* A user who waits for the mutex, or has waited since the queue was last empty. */
struct queue_user {
	uid_t uid;
	bool was_served;
	struct tree waiters; /* by priority, then by seniority; linked by waiter_node */
	struct tree places;  /* the same requests by position; linked by place_node */
	TAILQ_ENTRY(queue_user) entry;
};

static inline struct lock_request *order_first(const struct queue *queue)
{
	return queue->first;
}

static inline bool request_is_try(const struct lock_request *request)
{
	return request->wait_us == 0;
}

/* How long other hosts get to take a job with once=, while a drain waits. */
constexpr int64_t DRAIN_HEAD_START_US = 3 * SECOND_US;

/* True if a drain keeps the request from a grant. */
static inline bool request_is_held_back(const struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;

	if (mutex->drain_phase != DRAIN_WAITING)
		return mutex->drain_phase == DRAIN_DONE && !request->is_exempt;
	if (!request->options.once_ms || mutex->key_set->store->in_process)
		return false;
	return mutex_now_us(mutex) - request->arrived_us <
	       min_i64(request->wait_us, DRAIN_HEAD_START_US);
}

/*
 * These functions add a request to the queue of its mutex. The caller has set request->round.
 *
 * order_add()		at the end, or further ahead by its priority
 * order_add_at()	at the place of `other`, which the caller removes next
 * order_restore()	at request->position; at the end if that is 0
 */
void order_add(struct lock_request *request);
void order_add_at(struct lock_request *request, const struct lock_request *other);
void order_restore(struct lock_request *request);
/* Removes a request. Its `position` is then the place that it had, for order_restore(). */
void order_remove(struct lock_request *request);
/* Parks a waiter, or returns it to the place that it had. */
void order_set_parked(struct lock_request *request, bool is_parked);
/* Turns a waiter into a try, which is answered with the next result. */
void order_make_try(struct lock_request *request);
/* Applies the setting `turns` to the waiters, after a reload or an upgrade. O(n log n). */
void order_update(struct mutex *mutex);

/* Add and remove a dormant request: it is listed and keeps its position, but is not served. */
void order_add_dormant(struct lock_request *request);
void order_remove_dormant(struct lock_request *request);

/* The waiter with newest= that supersedes this request, or is superseded by it; NULL: none. */
struct lock_request *order_newest(const struct lock_request *request);
/* Compares two requests with newest=. */
bool order_is_newer(const struct lock_request *request, const struct lock_request *other);

/* Updates order_first(). With turns = users, it also changes when a lock begins or ends. */
void order_choose_first(struct mutex *mutex);
/* Notes a grant; with turns = users, it ends the user's turn. Call it before order_remove(). */
void order_note_grant(struct lock_request *request);
/* Finds or adds a user. Users that were not served yet come first in queue->users. */
struct queue_user *order_user(struct mutex *mutex, uid_t uid, bool was_served);

/* The request at this index of queue->line, from 0 on, regardless of turns; NULL: none. */
struct lock_request *order_in_line(const struct queue *queue, unsigned index);
/* The request after this one in queue->line; NULL: none. */
struct lock_request *order_after(const struct lock_request *request);

/*
 * Clients see the waiters numbered from 1 to view_n_waiters(): first the dormant ones, then the
 * others in the order in which they will be served if none comes or goes. With turns = users and
 * several slots, that order also depends on which holder ends first.
 */
unsigned order_number(const struct lock_request *request);
/* The waiter with this number; NULL: none. With turns = users, it takes O(users * log n). */
struct lock_request *order_at_number(const struct mutex *mutex, unsigned number);

#endif
