/* SPDX-License-Identifier: MIT */
/* The order of a queue: arrival, priority, and turns among users. */
#include "config.h"

#include "core/order.h"

#include <assert.h>
#include <stdlib.h>

#include "util/alloc.h"

/* Once a queue has this many users, adding a user frees one that has no waiters. */
enum { USERS_MAX = 1024 };

static struct queue *queue_of(const struct lock_request *request)
{
	return &mutex_pending(request->mutex)->queue;
}

static bool has_turns(const struct mutex *mutex)
{
	return mutex->section->settings.turns == TURNS_USERS;
}

/* The priority that counts across users: the request's own with may_overtake, otherwise 0. */
static int64_t rank(const struct lock_request *request)
{
	return request->may_overtake || CORE_MISTAKE(priority_passes_others)
		       ? request->options.priority
		       : 0;
}

/* Is the request an unpinned waiter of rank 0? Only these exchange places and take turns. */
static bool is_ordinary(const struct lock_request *request)
{
	return !request->is_pinned && rank(request) == 0 && !request_is_try(request);
}

/* ------------------------------------------------------------------ users */

/* The number of slots that the user holds in exclusive mode. */
static unsigned n_slots_of(const struct mutex *mutex, uid_t uid)
{
	const struct slot *slot;
	unsigned n = 0;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		n += slot->n_locks > 0 && !slot->claim.shared &&
		     TAILQ_FIRST(&slot->locks)->credentials.uid == uid;
	return n;
}

static void user_free(struct queue *queue, struct queue_user *user)
{
	TAILQ_REMOVE(&queue->users, user, entry);
	free(user);
}

static void forget_users(struct queue *queue)
{
	struct queue_user *user, *next;

	for (user = TAILQ_FIRST(&queue->users); user; user = next) {
		next = TAILQ_NEXT(user, entry);
		user_free(queue, user);
	}
}

struct queue_user *order_user(struct mutex *mutex, uid_t uid, bool was_served)
{
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct queue_user *user, *first_served = NULL, *first_idle = NULL;
	unsigned n = 0;

	TAILQ_FOREACH (user, &queue->users, entry) {
		if (user->uid == uid)
			return user;
		if (!first_served && user->was_served)
			first_served = user;
		if (!first_idle && TAILQ_EMPTY(&user->waiters))
			first_idle = user;
		n++;
	}
	user = xcalloc(1, sizeof(*user));
	user->uid = uid;
	user->was_served = was_served || n_slots_of(mutex, uid) > 0;
	TAILQ_INIT(&user->waiters);
	if (first_served && !user->was_served)
		TAILQ_INSERT_BEFORE(first_served, user, entry);
	else
		TAILQ_INSERT_TAIL(&queue->users, user, entry);
	if (n >= USERS_MAX && first_idle)
		user_free(queue, first_idle);
	return user;
}

/* ------------------------------------------------------------------ the lists */

/* Gives the request the next position, and appends it to `alone`, `tries` and its user's list. */
static void index_last(struct queue *queue, struct lock_request *request)
{
	request->position = ++queue->last_position;
	if (!request->options.shared)
		TAILQ_INSERT_TAIL(&queue->alone, request, alone_entry);
	if (request_is_try(request))
		TAILQ_INSERT_TAIL(&queue->tries, request, try_entry);
	if (!has_turns(request->mutex) || !is_ordinary(request)) {
		request->user = NULL;
		return;
	}
	if (!request->user)
		request->user = order_user(request->mutex, request->credentials.uid, false);
	TAILQ_INSERT_TAIL(&request->user->waiters, request, user_entry);
	request->user->n_waiters++;
}

static void leave_user(struct lock_request *request)
{
	if (!request->user)
		return;
	TAILQ_REMOVE(&request->user->waiters, request, user_entry);
	request->user->n_waiters--;
}

/* Rebuilds the positions, `alone`, `tries` and the users' lists after a change of the order. */
static void index_all(struct queue *queue)
{
	struct lock_request *request;

	TAILQ_INIT(&queue->alone);
	TAILQ_INIT(&queue->tries);
	TAILQ_FOREACH (request, &queue->requests, entry) {
		leave_user(request);
		index_last(queue, request);
	}
	queue->is_reordered = true;
}

/* Inserts the request before `next`, or at the end if `next` is NULL. */
static void link_before(struct queue *queue, struct lock_request *request,
			struct lock_request *next)
{
	if (next)
		TAILQ_INSERT_BEFORE(next, request, entry);
	else
		TAILQ_INSERT_TAIL(&queue->requests, request, entry);
}

static void note_added(struct queue *queue, struct lock_request *request)
{
	request->n_contested = queue->n_contested;
	request->state = REQUEST_WAITING;
	request->user = NULL;
	queue->n++;
	queue->n_tries += request_is_try(request);
}

void order_append(struct lock_request *request)
{
	struct queue *queue = queue_of(request);

	note_added(queue, request);
	if ((CORE_MISTAKE(fifo_broken) && queue->n > 2) ||
	    (CORE_MISTAKE(shared_served_first) && request->options.shared))
		TAILQ_INSERT_HEAD(&queue->requests, request, entry);
	else
		TAILQ_INSERT_TAIL(&queue->requests, request, entry);
	index_last(queue, request);
}

void order_remove(struct lock_request *request)
{
	struct queue *queue = queue_of(request);
	struct slot *slot;

	TAILQ_REMOVE(&queue->requests, request, entry);
	if (!request->options.shared)
		TAILQ_REMOVE(&queue->alone, request, alone_entry);
	leave_user(request);
	if (request_is_try(request)) {
		TAILQ_REMOVE(&queue->tries, request, try_entry);
		queue->n_tries--;
	}
	if (--queue->n == 0) {
		forget_users(queue);
		queue->is_reordered = false;
	}
	/* No slot may point to a request that has ended: a new one may get the same address. */
	TAILQ_FOREACH (slot, &request->mutex->slots, entry)
		slot->requester = slot->requester == request ? NULL : slot->requester;
}

void order_make_try(struct lock_request *request)
{
	struct queue *queue = queue_of(request);

	request->wait_us = 0;
	TAILQ_INSERT_TAIL(&queue->tries, request, try_entry);
	queue->n_tries++;
}

void order_update(struct mutex *mutex)
{
	struct queue *queue;

	if (!mutex_has_pending(mutex))
		return;
	queue = &mutex_pending(mutex)->queue;
	index_all(queue);
	if (!has_turns(mutex) || queue->n == 0)
		forget_users(queue);
}

/* ------------------------------------------------------------------ priority */

/* Moves the request before the first one of a lower rank. Return: has the order changed? */
static bool pass_all(struct queue *queue, struct lock_request *request)
{
	struct lock_request *other = queue_first(queue);

	while (other != request && (other->is_pinned || rank(other) >= rank(request)))
		other = TAILQ_NEXT(other, entry);
	if (other == request)
		return false;
	TAILQ_REMOVE(&queue->requests, request, entry);
	TAILQ_INSERT_BEFORE(other, request, entry);
	return true;
}

/*
 * Gives the request the place of its user's first waiter of a lower priority. Each such waiter
 * moves back to the place of the next such waiter. Return: has the order changed?
 */
static bool pass_own(struct queue *queue, struct lock_request *request)
{
	struct lock_request *const end = TAILQ_NEXT(request, entry);
	struct lock_request *moved = request, *other, *next;

	TAILQ_REMOVE(&queue->requests, request, entry);
	for (other = queue_first(queue); other != end; other = next) {
		next = TAILQ_NEXT(other, entry);
		if (other->credentials.uid != request->credentials.uid || !is_ordinary(other) ||
		    other->options.priority >= request->options.priority)
			continue;
		TAILQ_INSERT_BEFORE(other, moved, entry);
		TAILQ_REMOVE(&queue->requests, other, entry);
		moved = other;
	}
	link_before(queue, moved, end);
	return moved != request;
}

/* Return: has the order changed? */
static bool apply_priority(struct queue *queue, struct lock_request *request)
{
	if (request->options.priority == 0 || CORE_MISTAKE(priority_ignored))
		return false;
	return rank(request) > 0 ? pass_all(queue, request) : pass_own(queue, request);
}

void order_add(struct lock_request *request)
{
	/* A try does not wait, so it has nobody to pass. */
	if (request_is_try(request))
		request->options.priority = 0;
	order_append(request);
	if (apply_priority(queue_of(request), request))
		index_all(queue_of(request));
}

void order_add_at(struct lock_request *request, struct lock_request *other)
{
	struct queue *queue = queue_of(request);
	const bool same_mode = request->options.shared == other->options.shared;

	assert(!request_is_try(request));
	/* The request must not inherit a place that `other` got by its higher rank. */
	if (rank(other) > rank(request)) {
		order_add(request);
		return;
	}
	note_added(queue, request);
	request->is_pinned = other->is_pinned;
	TAILQ_INSERT_BEFORE(other, request, entry);
	if (!same_mode || request->options.priority != other->options.priority ||
	    rank(request) != rank(other)) {
		apply_priority(queue, request);
		index_all(queue);
		return;
	}
	/* Avoid index_all() in the usual case: thousands of waiters may leave at once. */
	request->position = other->position;
	request->user = other->user;
	if (!request->options.shared)
		TAILQ_INSERT_BEFORE(other, request, alone_entry);
	if (request->user) {
		TAILQ_INSERT_BEFORE(other, request, user_entry);
		request->user->n_waiters++;
	}
	queue->is_reordered = true;
}

void order_add_ahead(struct lock_request *request, struct lock_request *from)
{
	struct queue *queue = queue_of(request);

	while (from && (from->is_pinned || (rank(from) > rank(request) && !request->is_pinned)))
		from = TAILQ_NEXT(from, entry);
	note_added(queue, request);
	link_before(queue, request, from);
	index_all(queue);
}

struct lock_request *order_newest(const struct lock_request *request)
{
	struct lock_request *other;

	if (!request->options.newest || request_is_try(request))
		return NULL;
	TAILQ_FOREACH (other, &request->mutex->pending->queue.requests, entry) {
		if (other->options.newest && !request_is_try(other) &&
		    (!has_turns(request->mutex) ||
		     other->credentials.uid == request->credentials.uid))
			return other;
	}
	return NULL;
}

/* ------------------------------------------------------------------ turns */

/* The first waiter of the user whose turn it is. At least one user must have a waiter. */
static struct lock_request *next_turn(const struct mutex *mutex)
{
	const struct queue_user *user, *best = NULL;
	unsigned fewest = 0;

	TAILQ_FOREACH (user, &mutex->pending->queue.users, entry) {
		unsigned n;

		if (TAILQ_EMPTY(&user->waiters))
			continue;
		n = n_slots_of(mutex, user->uid);
		if (!best || n < fewest) {
			best = user;
			fewest = n;
		}
		if (fewest == 0)
			break;
	}
	assert(best);
	return TAILQ_FIRST(&best->waiters);
}

void order_choose_turn(struct mutex *mutex)
{
	struct queue *queue = &mutex_pending(mutex)->queue;
	struct lock_request *first = queue_first(queue), *chosen = next_turn(mutex);

	if (chosen == first || CORE_MISTAKE(turns_ignored))
		return;
	chosen->position = first->position - 1;
	TAILQ_REMOVE(&queue->requests, chosen, entry);
	TAILQ_INSERT_HEAD(&queue->requests, chosen, entry);
	if (!chosen->options.shared) {
		TAILQ_REMOVE(&queue->alone, chosen, alone_entry);
		TAILQ_INSERT_HEAD(&queue->alone, chosen, alone_entry);
	}
	queue->is_reordered = true;
}

/* Pins all shared waiters to the head, so that they join the shared lock of this turn. */
static void pin_sharers(struct queue *queue)
{
	struct lock_request *const first_alone = TAILQ_FIRST(&queue->alone);
	struct lock_request *request, *next;
	bool is_behind = false;

	for (request = queue_first(queue); request; request = next) {
		next = TAILQ_NEXT(request, entry);
		is_behind |= request == first_alone;
		if (!request->options.shared)
			continue;
		request->is_pinned = true;
		if (!is_behind)
			continue;
		TAILQ_REMOVE(&queue->requests, request, entry);
		TAILQ_INSERT_BEFORE(first_alone, request, entry);
	}
	index_all(queue);
}

void order_note_grant(struct lock_request *request)
{
	struct queue *queue = queue_of(request);
	struct queue_user *user;

	queue->served_queued_us = max_us(queue->served_queued_us, request->queued_us);
	if (!has_turns(request->mutex) || queue->n == 1)
		return;
	/* Joining another user's shared lock is no turn, or this user's writer would starve. */
	if (request->is_pinned && request->options.shared)
		return;
	user = order_user(request->mutex, request->credentials.uid, true);
	user->was_served = true;
	if (!CORE_MISTAKE(turn_not_ended)) {
		TAILQ_REMOVE(&queue->users, user, entry);
		TAILQ_INSERT_TAIL(&queue->users, user, entry);
	}
	if (request->options.shared && request->user && !TAILQ_EMPTY(&queue->alone))
		pin_sharers(queue);
}

/* ------------------------------------------------------------------ places */

/* Appends the waiters of all users to the line, one of each user in turn. */
static void line_up_turns(const struct queue *queue, const struct lock_request **line, unsigned n)
{
	const struct queue_user *user;
	unsigned served = n;

	TAILQ_FOREACH (user, &queue->users, entry)
		if (!TAILQ_EMPTY(&user->waiters))
			line[n++] = TAILQ_FIRST(&user->waiters);
	/* When a waiter is served, the next one of its user goes to the end of the line. */
	for (; served < n; served++)
		if (TAILQ_NEXT(line[served], user_entry))
			line[n++] = TAILQ_NEXT(line[served], user_entry);
}

const struct lock_request **order_line_up(const struct mutex *mutex)
{
	const struct queue *queue = &mutex->pending->queue;
	const struct lock_request **line =
		xcalloc(mutex_n_waiters(mutex) + 1, sizeof(struct lock_request *));
	const struct lock_request *request;
	unsigned n = 0;

	/* Leave room in front for the stand-ins that were passed over. */
	TAILQ_FOREACH (request, &queue->requests, entry)
		if (!request->user)
			line[queue->n_passed + n++] = request;
	line_up_turns(queue, line + queue->n_passed, n);
	/* The passed-over stand-ins come after the first waiter that is no stand-in. */
	for (n = 0; n < queue->n && (n == 0 || line[n - 1]->is_placeholder); n++)
		line[n] = line[queue->n_passed + n];
	TAILQ_FOREACH (request, &queue->passed, entry)
		line[n++] = request;
	return line;
}

/*
 * The place of a request in queue->requests, from 1 on. Positions are consecutive while requests
 * join at the end and leave at the head. After any other change, they are renumbered here, once.
 */
static unsigned number_by_position(struct queue *queue, const struct lock_request *request)
{
	struct lock_request *other;

	if (queue->last_position - queue_first(queue)->position + 1 != queue->n)
		TAILQ_FOREACH (other, &queue->requests, entry)
			other->position = ++queue->last_position;
	return (unsigned)(request->position - queue_first(queue)->position + 1);
}

/* The place of a request that waits for a turn: queue->n minus the requests served after it. */
static unsigned number_by_turns(const struct queue *queue, const struct lock_request *request)
{
	const struct queue_user *user;
	/* Turns that each user gets until the request is served; later users get one less. */
	unsigned n_turns = request->user->n_waiters, number = queue->n;

	for (const struct lock_request *at = request; (at = TAILQ_NEXT(at, user_entry));)
		n_turns--;
	TAILQ_FOREACH (user, &queue->users, entry) {
		if (user->n_waiters > n_turns)
			number -= user->n_waiters - n_turns;
		n_turns -= user == request->user;
	}
	return number;
}

unsigned order_number(const struct lock_request *request)
{
	struct queue *queue = queue_of(request);
	const struct lock_request **line;
	unsigned i = 0;

	if (!has_turns(request->mutex) && queue->n_passed == 0)
		return number_by_position(queue, request);
	if (request->user && queue->n_passed == 0)
		return number_by_turns(queue, request);
	line = order_line_up(request->mutex);
	while (line[i] != request)
		i++;
	free(line);
	return i + 1;
}
