/* SPDX-License-Identifier: MIT */
/* Promise 2 in worlds whose clients use priorities, turns among users, or kept places. */
#include "config.h"

#include "oracle.h"

#include <string.h>

#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "drain.h"

/* A daemon with a fast clock may give up a kept place this much too early. */
#define KEEP_SLACK_US (20 * MS)
#define ROUND_TRIP_MAX_US (10 * MS) /* in a world without faults */

static uid_t uid_of(const struct sim_request *request)
{
	return request->request.credentials.uid;
}

static int64_t rank_of(const struct sim_request *request)
{
	return request->request.may_overtake ? request->priority : 0;
}

static struct sim_user *user_of(const struct sim_request *request)
{
	return &request->daemon->users[request->mutex][uid_of(request)];
}

/* Does the daemon still have to keep this place? Reloads and lasting failures may end it. */
static bool is_kept(const struct sim_user *user, const struct daemon *daemon)
{
	return daemon->world->now_us < user->kept_until_us && daemon->world->traits.faultless;
}

/* Notes the oldest request of the same user, whose place the new request may get. */
static void note_oldest_own(struct sim_request *request)
{
	const struct sim_request *other;

	request->oldest_own_no = request->line_no;
	TAILQ_FOREACH (other, &request->daemon->requests, entry)
		if (other->mutex == request->mutex && other->request.kind == REQUEST_ACQUIRE &&
		    uid_of(other) == uid_of(request) &&
		    other->oldest_own_no < request->oldest_own_no)
			request->oldest_own_no = other->oldest_own_no;
}

static bool has_reservation(const struct sim_request *request)
{
	const struct placeholder *place =
		placeholder_find(daemon_mutex(request->daemon, request->mutex), uid_of(request),
				 request->request.options.ticket);

	return place && place->lock && view_lock_left_us(place->lock) > 0;
}

/* A client that returns to its reservation gets the lock, even if its wait is short. */
static void check_reservation(const struct sim_request *request)
{
	struct world *world = request->daemon->world;
	const bool ends_early = request->wait_us < ROUND_TRIP_MAX_US || request->hung_up_us >= 0;

	/* With slots, a wait that ends during the handoff gets the answer about the other slots. */
	if (oracle_n_slots(world, request->mutex) > 1 && ends_early)
		return;
	if (request->was_reserved && request->request.outcome == OUTCOME_ALREADY_LOCKED &&
	    world->traits.faultless && !request->met_drain)
		world_fail(world, "d%d: %s was reserved for user %d, who was refused",
			   request->daemon->index, mutex_word(request->mutex),
			   (int)uid_of(request));
}

void oracle_order_requested(struct sim_request *request)
{
	struct sim_user *user = user_of(request);

	TRACE(request->daemon->world, "d%d: user %d asks for %s mode, priority %d, keep %d ms",
	      request->daemon->index, uid_of(request),
	      (intptr_t)(request->request.options.shared ? "shared" : "exclusive"),
	      request->request.options.priority, request->request.options.keep_ms);
	request->arrival_no = request->line_no = ++request->daemon->world->n_order_events;
	request->priority = request->wait_us ? request->request.options.priority : 0;
	note_oldest_own(request);
	/* Placeholders are not in the oracle's list of requests, so ask the daemon. */
	request->queued_behind |= view_n_waiters(daemon_mutex(request->daemon, request->mutex)) > 0;
	if (!request->request.options.keep_ms)
		return;
	request->was_reserved = has_reservation(request);
	if (is_kept(user, request->daemon))
		request->line_no = user->kept_line_no;
	else if (user->kept_line_no)
		request->line_no = 0; /* the daemon may have kept the place, or not */
	user->kept_until_us = 0;
}

void oracle_order_answered(const struct sim_request *request)
{
	struct world *world = request->daemon->world;
	const struct lock_request *base = &request->request;
	struct sim_user *user = user_of(request);

	TRACE(world, "d%d: that answer is for user %d", request->daemon->index, uid_of(request));
	check_reservation(request);
	if (base->outcome == OUTCOME_OK)
		user->served_no = ++world->n_order_events;
	if (base->outcome == OUTCOME_OK && !base->options.shared) {
		user->alone_no = user->served_no;
		user->alone_us = base->lock->granted_us;
	}
	/* A lock that ended before its grant was delivered also uses up the user's turn. */
	if (base->outcome == OUTCOME_UNAVAILABLE &&
	    strstr(base->text, "before it could be granted"))
		user->served_no = ++world->n_order_events;
	if (!base->options.keep_ms ||
	    (base->outcome != OUTCOME_CANCELLED && base->outcome != OUTCOME_ALREADY_LOCKED))
		return;
	user->kept_line_no = request->arrival_no;
	if (request->line_no) {
		user->kept_line_no = request->line_no;
		user->kept_until_us = world->now_us + base->options.keep_ms * MS - KEEP_SLACK_US;
	}
}

/* Has a waiter with a higher priority passed the request? It gets the mutex first, in any mode. */
bool oracle_is_outranked(const struct sim_request *request)
{
	const struct sim_request *other;

	TAILQ_FOREACH (other, &request->daemon->requests, entry)
		if (other->mutex == request->mutex && other->request.kind == REQUEST_ACQUIRE &&
		    other != request && other->wait_us &&
		    (rank_of(other) > rank_of(request) ||
		     (uid_of(other) == uid_of(request) && other->priority > request->priority)))
			return true;
	return false;
}

/* Does the request's user use priorities? Then that user's requests may have swapped places. */
static bool has_used_priority(const struct sim_request *request)
{
	return uid_of(request) % 2 == 1;
}

/* Why `other`, which still waits, should have got the lock before `served`; NULL: no reason. */
static const char *why_first(const struct sim_request *other, const struct sim_request *served)
{
	const bool is_older = other->line_no && other->line_no < served->line_no;

	switch (served->daemon->world->traits.order) {
	case ORDER_PRIORITY:
		if (rank_of(other) != rank_of(served))
			return rank_of(other) > rank_of(served) ? "has a higher rank" : NULL;
		if (uid_of(other) == uid_of(served) && other->priority != served->priority)
			return other->priority > served->priority && served->request.wait_us
				       ? "has a higher priority"
				       : NULL;
		if (uid_of(other) == uid_of(served) || rank_of(other) > 0)
			return is_older && served->request.wait_us ? "came earlier" : NULL;
		/* Priorities only swap a user's own places, so compare with the oldest of them. */
		return !has_used_priority(other) && other->line_no < served->oldest_own_no
			       ? "came before all waiters of that user"
			       : NULL;
	case ORDER_TURNS:
		if (served->request.options.shared || !served->request.wait_us)
			return NULL;
		if (uid_of(other) == uid_of(served))
			return is_older ? "came earlier" : NULL;
		/* A parked waiter takes no turns. */
		return oracle_n_slots(served->daemon->world, served->mutex) == 1 &&
				       !other->met_drain && !served->daemon->reloads &&
				       user_of(served)->alone_no > user_of(other)->served_no &&
				       user_of(served)->alone_us > other->request.arrived_us
			       ? "is of a user whose turn it is"
			       : NULL;
	default:
		/* A pinned request may go first, because a slot was already reserved for it. */
		return is_older && !served->request.is_pinned ? "has an earlier place" : NULL;
	}
}

void oracle_check_exceptions(const struct sim_request *request)
{
	const struct sim_request *other;
	const char *why;

	TAILQ_FOREACH (other, &request->daemon->requests, entry) {
		/* Skip waiters that arrived between the grant and the delivery of its answer. */
		if (other->mutex != request->mutex || other->request.kind != REQUEST_ACQUIRE ||
		    other->request.state != REQUEST_WAITING || !other->request.wait_us ||
		    other->request.arrived_us >= request->request.lock->granted_us)
			continue;
		if (oracle_is_held_back(other))
			continue;
		why = why_first(other, request);
		if (why)
			world_fail(request->daemon->world,
				   "d%d: %s was granted to user %d, but a waiter of user %d %s",
				   request->daemon->index, mutex_word(request->mutex),
				   (int)uid_of(request), (int)uid_of(other), why);
	}
}
