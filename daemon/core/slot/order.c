/* SPDX-License-Identifier: MIT */
/* The order of a queue: arrival, priority, and turns among users. */
#include "config.h"

#include "core/slot/order.h"

#include <assert.h>
#include <stdlib.h>

#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* Once a queue has this many users, adding a user frees one that has no waiters. */
constexpr int USERS_MAX = 1024;

/* The request that this node is embedded in. */
#define REQUEST_OF(node, member) container_of(node, struct lock_request, member)

static struct queue *queue_of(const struct lock_request *request)
{
	return &mutex_pending(request->mutex)->queue;
}

static bool has_turns(const struct mutex *mutex)
{
	return mutex->section->settings.turns == TURNS_USERS;
}

/* The priority that counts across users. Pinned requests outrank all others. */
static int64_t rank_of(const struct lock_request *request)
{
	if (request->is_parked)
		return -1;
	if (request->is_pinned)
		return LOCK_PRIORITY_MAX + 1;
	return request->may_overtake ? request->options.priority : 0;
}

/* True for a waiter of rank 0. Only these exchange places and take turns. */
static bool is_ordinary(const struct lock_request *request)
{
	return rank_of(request) == 0 && !request_is_try(request);
}

static bool is_newest_waiter(const struct lock_request *request)
{
	return request->options.newest && !request_is_try(request);
}

/* ------------------------------------------------------------------ the sort orders */

static bool line_less(const struct tree_node *left, const struct tree_node *right)
{
	const struct lock_request *a = REQUEST_OF(left, line_node);
	const struct lock_request *b = REQUEST_OF(right, line_node);

	return rank_of(a) != rank_of(b) ? rank_of(a) > rank_of(b) : a->position < b->position;
}

static bool place_less(const struct tree_node *left, const struct tree_node *right)
{
	return REQUEST_OF(left, place_node)->position < REQUEST_OF(right, place_node)->position;
}

static bool waiter_less(const struct tree_node *left, const struct tree_node *right)
{
	const struct lock_request *a = REQUEST_OF(left, waiter_node);
	const struct lock_request *b = REQUEST_OF(right, waiter_node);

	if (a->options.priority != b->options.priority)
		return a->options.priority > b->options.priority;
	return a->seniority < b->seniority;
}

/* ------------------------------------------------------------------ users */

/* The number of slots that the user holds in exclusive mode. */
static unsigned n_slots_of(const struct mutex *mutex, uid_t uid)
{
	const struct slot *slot;
	unsigned n = 0;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (slot->n_locks > 0 && !slot->claim.shared &&
		    TAILQ_FIRST(&slot->locks)->credentials.uid == uid)
			n += claim_n_slots(&slot->claim);
	return n;
}

static unsigned user_n_waiters(const struct queue_user *user)
{
	return tree_size(&user->waiters);
}

/* @index: from 0 to user_n_waiters() - 1 */
static struct lock_request *user_waiter(const struct queue_user *user, unsigned index)
{
	return REQUEST_OF(tree_at(&user->waiters, index), waiter_node);
}

static void user_free(struct queue *queue, struct queue_user *user)
{
	TAILQ_REMOVE(&queue->users, user, entry);
	free(user);
}

/* The queue must be empty. */
static void forget_users(struct queue *queue)
{
	struct queue_user *user, *next;

	for (user = TAILQ_FIRST(&queue->users); user; user = next) {
		next = TAILQ_NEXT(user, entry);
		user_free(queue, user);
	}
	queue->has_pools = false;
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
		if (!first_idle && user_n_waiters(user) == 0)
			first_idle = user;
		n++;
	}
	user = xcalloc(1, sizeof(*user));
	user->uid = uid;
	user->was_served = was_served || n_slots_of(mutex, uid) > 0;
	if (first_served && !user->was_served)
		TAILQ_INSERT_BEFORE(first_served, user, entry);
	else
		TAILQ_INSERT_TAIL(&queue->users, user, entry);
	if (n >= USERS_MAX && first_idle)
		user_free(queue, first_idle);
	return user;
}

/* ------------------------------------------------------------------ places */

/* The request that occupies the place which is stored in `host`. */
static struct lock_request *occupant_of(struct lock_request *host)
{
	return host->user ? user_waiter(host->user, tree_index(&host->place_node)) : host;
}

/* The request that stores the place which this one occupies. */
static struct lock_request *host_of(const struct lock_request *request)
{
	if (!request->user)
		return (struct lock_request *)request;
	return REQUEST_OF(tree_at(&request->user->places, tree_index(&request->waiter_node)),
			  place_node);
}

static void join_pool(struct lock_request *request)
{
	if (!is_ordinary(request))
		return;
	request->user = order_user(request->mutex, request->credentials.uid, false);
	tree_insert(&request->user->waiters, &request->waiter_node, waiter_less);
	tree_insert(&request->user->places, &request->place_node, place_less);
}

/* A queue without priorities and turns needs no pools. Once begun, they last until it is empty. */
static void begin_pools(struct queue *queue)
{
	if (queue->has_pools)
		return;
	queue->has_pools = true;
	for (unsigned i = 0; i < tree_size(&queue->line); i++)
		join_pool(order_in_line(queue, i));
}

/* Adds the request to the line, and its place to its user's pool. */
static void enter_line(struct queue *queue, struct lock_request *request)
{
	/* A position other than the seniority stems from a priority, perhaps before an upgrade. */
	if (has_turns(request->mutex) || request->options.priority > 0 ||
	    request->position != request->seniority)
		begin_pools(queue);
	tree_insert(&queue->line, &request->line_node, line_less);
	request->user = NULL;
	if (queue->has_pools)
		join_pool(request);
}

/* Removes the request from the line, together with the place that it occupies. */
static void leave_line(struct queue *queue, struct lock_request *request)
{
	struct lock_request *host = host_of(request);
	struct queue_user *user = request->user;
	const int64_t position = host->position;

	tree_remove(&queue->line, &host->line_node);
	if (!user)
		return;
	tree_remove(&user->places, &host->place_node);
	tree_remove(&user->waiters, &request->waiter_node);
	request->user = NULL;
	if (host == request)
		return;
	/* The place that is stored in the request remains, so the host stores it from now on. */
	host->position = request->position;
	tree_replace(&queue->line, &request->line_node, &host->line_node);
	tree_replace(&user->places, &request->place_node, &host->place_node);
	request->position = position;
}

struct lock_request *order_in_line(const struct queue *queue, unsigned index)
{
	struct tree_node *node = tree_at(&queue->line, index);

	return node ? occupant_of(REQUEST_OF(node, line_node)) : NULL;
}

struct lock_request *order_after(const struct lock_request *request)
{
	return order_in_line(queue_of(request), tree_index(&host_of(request)->line_node) + 1);
}

/* ------------------------------------------------------------------ turns */

/* The first waiter of the user whose turn it is. At least one user must have a waiter. */
static struct lock_request *next_turn(const struct mutex *mutex)
{
	const struct queue_user *user, *best = NULL;
	unsigned fewest = 0;

	TAILQ_FOREACH (user, &mutex->pending->queue.users, entry) {
		unsigned n;

		if (user_n_waiters(user) == 0)
			continue;
		n = n_slots_of(mutex, user->uid);
		if (!best || n < fewest) {
			best = user;
			fewest = n;
		}
		if (fewest == 0)
			break;
		/* Users who were served since must not take each slot that a large request awaits.
		 */
		if (request_n_slots(user_waiter(user, 0)) > 1)
			break;
	}
	assert(best);
	return user_waiter(best, 0);
}

void order_choose_first(struct mutex *mutex)
{
	struct queue *queue = &mutex_pending(mutex)->queue;

	queue->first = queue->n > 0 ? order_in_line(queue, 0) : NULL;
	if (queue->first && queue->first->user && has_turns(mutex))
		queue->first = next_turn(mutex);
}

/* Pins all shared waiters to the head, so that they join the shared lock of this turn. */
static void pin_sharers(struct queue *queue)
{
	struct lock_request *request;

	TAILQ_FOREACH (request, &queue->sharers, mode_entry) {
		leave_line(queue, request);
		request->is_pinned = true;
		enter_line(queue, request);
	}
}

void order_note_grant(struct lock_request *request)
{
	struct queue *queue = queue_of(request);
	struct queue_user *user;

	queue->served_queued_us = max_i64(queue->served_queued_us, request->queued_us);
	if (!has_turns(request->mutex) || queue->n == 1)
		return;
	/* Joining another user's shared lock is no turn, or this user's writer would starve. */
	if (request->is_pinned && request->options.shared)
		return;
	user = order_user(request->mutex, request->credentials.uid, true);
	user->was_served = true;
	TAILQ_REMOVE(&queue->users, user, entry);
	TAILQ_INSERT_TAIL(&queue->users, user, entry);
	if (request->options.shared && request->user && !TAILQ_EMPTY(&queue->writers))
		pin_sharers(queue);
}

/* ------------------------------------------------------------------ adding and removing */

static struct request_list *mode_list(struct queue *queue, const struct lock_request *request)
{
	return request->options.shared ? &queue->sharers : &queue->writers;
}

/* Gives the request a place after all others. Positions follow the clock, but never repeat. */
static void take_last_position(struct queue *queue, struct lock_request *request)
{
	queue->last_position = max_i64(queue->last_position + 1, request->arrived_us);
	request->position = request->seniority = queue->last_position;
}

/* Adds the request to the line, and to the counts and lists by which the queue is served. */
static void enter(struct queue *queue, struct lock_request *request)
{
	if (request->is_parked) {
		queue->n_parked++;
		queue->n_parked_once += request->options.once_ms != 0;
	} else {
		struct request_list *same_mode = mode_list(queue, request);

		queue->n++;
		TAILQ_INSERT_TAIL(same_mode, request, mode_entry);
		if (request->enclosing_slots)
			TAILQ_INSERT_TAIL(&queue->enclosed, request, enclosed_entry);
	}
	enter_line(queue, request);
	order_choose_first(request->mutex);
}

static void leave(struct queue *queue, struct lock_request *request)
{
	struct slot *slot;

	leave_line(queue, request);
	if (request->is_parked) {
		queue->n_parked--;
		queue->n_parked_once -= request->options.once_ms != 0;
	} else {
		struct request_list *same_mode = mode_list(queue, request);

		TAILQ_REMOVE(same_mode, request, mode_entry);
		if (request->enclosing_slots)
			TAILQ_REMOVE(&queue->enclosed, request, enclosed_entry);
		if (--queue->n == 0)
			forget_users(queue);
	}
	order_choose_first(request->mutex);
	/* No slot may point to a request that has left: a new one may get the same address. */
	TAILQ_FOREACH (slot, &request->mutex->slots, entry)
		slot->requester = slot->requester == request ? NULL : slot->requester;
}

void order_set_parked(struct lock_request *request, bool is_parked)
{
	struct queue *queue = queue_of(request);

	leave(queue, request);
	request->is_parked = is_parked;
	request->is_pinned = false;
	enter(queue, request);
}

/* Adds a request that has its position. */
static void add(struct queue *queue, struct lock_request *request)
{
	const struct lock_request *last = TAILQ_LAST(&queue->members, request_list);

	request->n_contested = queue->n_contested;
	request->state = REQUEST_WAITING;
	request->is_parked = request_is_held_back(request) && !request_is_try(request);
	queue->is_reordered |= last && request->arrived_us < last->arrived_us;
	TAILQ_INSERT_TAIL(&queue->members, request, entry);
	if (request_is_try(request)) {
		TAILQ_INSERT_TAIL(&queue->tries, request, try_entry);
		queue->n_tries++;
	}
	if (is_newest_waiter(request))
		TAILQ_INSERT_TAIL(&queue->newest, request, newest_entry);
	enter(queue, request);
}

void order_add(struct lock_request *request)
{
	struct queue *queue = queue_of(request);

	/* A try does not wait, so it has nobody to pass. */
	if (request_is_try(request))
		request->options.priority = 0;
	take_last_position(queue, request);
	add(queue, request);
}

void order_add_at(struct lock_request *request, const struct lock_request *other)
{
	assert(!request_is_try(request));
	request->position = host_of(other)->position;
	request->seniority = request->credentials.uid == other->credentials.uid ? other->seniority
										: request->position;
	request->is_pinned = other->is_pinned;
	add(queue_of(request), request);
}

/* Makes sure that later requests follow this one, which is of the previous process. */
static void note_position(struct queue *queue, const struct lock_request *request)
{
	queue->last_position =
		max_i64(queue->last_position, max_i64(request->position, request->seniority));
}

void order_restore(struct lock_request *request)
{
	note_position(queue_of(request), request);
	add(queue_of(request), request);
}

void order_remove(struct lock_request *request)
{
	struct queue *queue = queue_of(request);

	leave(queue, request);
	TAILQ_REMOVE(&queue->members, request, entry);
	if (request_is_try(request)) {
		TAILQ_REMOVE(&queue->tries, request, try_entry);
		queue->n_tries--;
	}
	if (is_newest_waiter(request))
		TAILQ_REMOVE(&queue->newest, request, newest_entry);
	if (TAILQ_EMPTY(&queue->members))
		queue->is_reordered = false;
}

void order_make_try(struct lock_request *request)
{
	struct queue *queue = queue_of(request);

	if (is_newest_waiter(request))
		TAILQ_REMOVE(&queue->newest, request, newest_entry);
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
	if (queue->n == 0)
		forget_users(queue);
	else if (has_turns(mutex))
		begin_pools(queue);
	order_choose_first(mutex);
}

void order_add_dormant(struct lock_request *request)
{
	struct queue *queue = queue_of(request);

	note_position(queue, request);
	request->state = REQUEST_IDLE;
	request->is_pinned = request->is_parked = false;
	tree_insert(&queue->dormant, &request->line_node, line_less);
}

void order_remove_dormant(struct lock_request *request)
{
	tree_remove(&queue_of(request)->dormant, &request->line_node);
}

bool order_is_newer(const struct lock_request *request, const struct lock_request *other)
{
	return request->options.newest > other->options.newest;
}

struct lock_request *order_newest(const struct lock_request *request)
{
	struct lock_request *other;

	if (!is_newest_waiter(request))
		return NULL;
	TAILQ_FOREACH (other, &request->mutex->pending->queue.newest, newest_entry)
		if (!has_turns(request->mutex) ||
		    other->credentials.uid == request->credentials.uid)
			return other;
	return NULL;
}

/* ------------------------------------------------------------------ numbers */
/*
 * With turns = users, the requests that need no turn are listed first. The waiters of the users
 * follow in cycles: each user's first waiter, then each user's second one, and so on.
 */

/* The number of waiters that are served in the first n_cycles cycles. */
static unsigned n_in_cycles(const struct queue *queue, unsigned n_cycles)
{
	const struct queue_user *user;
	unsigned n = 0;

	TAILQ_FOREACH (user, &queue->users, entry)
		n += user_n_waiters(user) < n_cycles ? user_n_waiters(user) : n_cycles;
	return n;
}

static unsigned n_without_turn(const struct queue *queue)
{
	return queue->n - n_in_cycles(queue, queue->n);
}

static unsigned index_by_turns(const struct queue *queue, const struct lock_request *request)
{
	const unsigned cycle = tree_index(&request->waiter_node);
	unsigned index = n_without_turn(queue) + n_in_cycles(queue, cycle);
	const struct queue_user *user;

	for (user = TAILQ_FIRST(&queue->users); user != request->user;
	     user = TAILQ_NEXT(user, entry))
		index += user_n_waiters(user) > cycle;
	return index;
}

/* The inverse of index_by_turns(). @index: counted from the first waiter that needs a turn */
static struct lock_request *at_index_by_turns(const struct queue *queue, unsigned index)
{
	const struct queue_user *user = TAILQ_FIRST(&queue->users);
	unsigned cycle = 0, beyond = queue->n;

	while (beyond - cycle > 1) {
		const unsigned middle = cycle + (beyond - cycle) / 2;

		if (n_in_cycles(queue, middle) <= index)
			cycle = middle;
		else
			beyond = middle;
	}
	index -= n_in_cycles(queue, cycle);
	while (user_n_waiters(user) <= cycle || index-- > 0)
		user = TAILQ_NEXT(user, entry);
	return user_waiter(user, cycle);
}

/* The number of requests that need no turn, among the first `end` of the line. */
static unsigned n_without_turn_before(const struct queue *queue, unsigned end)
{
	struct tree_node *node = tree_at(&queue->line, end);
	const struct lock_request *bound = REQUEST_OF(node, line_node);
	const struct queue_user *user;
	unsigned n = end;

	if (rank_of(bound) > 0)
		return n;
	TAILQ_FOREACH (user, &queue->users, entry) {
		node = tree_lower_bound(&user->places, &bound->place_node, place_less);
		n -= node ? tree_index(node) : user_n_waiters(user);
	}
	return n;
}

/* The inverse of n_without_turn_before(). */
static struct lock_request *at_index_without_turn(const struct queue *queue, unsigned index)
{
	unsigned at = 0, beyond = queue->n;

	while (beyond - at > 1) {
		const unsigned middle = at + (beyond - at) / 2;

		if (n_without_turn_before(queue, middle) <= index)
			at = middle;
		else
			beyond = middle;
	}
	return order_in_line(queue, at);
}

unsigned order_number(const struct lock_request *request)
{
	const struct queue *queue = &request->mutex->pending->queue;
	unsigned index = tree_index(&host_of(request)->line_node);

	if (request->state != REQUEST_WAITING)
		return index + 1; /* in queue->dormant */
	if (has_turns(request->mutex) && !request->is_parked)
		index = request->user ? index_by_turns(queue, request)
				      : n_without_turn_before(queue, index);
	return tree_size(&queue->dormant) + index + 1;
}

struct lock_request *order_at_number(const struct mutex *mutex, unsigned number)
{
	const struct queue *queue = &mutex->pending->queue;
	unsigned index = number - 1;

	if (index >= view_n_waiters(mutex))
		return NULL;
	if (index < tree_size(&queue->dormant))
		return REQUEST_OF(tree_at(&queue->dormant, index), line_node);
	index -= tree_size(&queue->dormant);
	if (!has_turns(mutex) || index >= queue->n)
		return order_in_line(queue, index);
	return index < n_without_turn(queue)
		       ? at_index_without_turn(queue, index)
		       : at_index_by_turns(queue, index - n_without_turn(queue));
}
