/* SPDX-License-Identifier: MIT */
/* Child locks: which requests nest, the order of siblings, and the end of a tree of locks. */
#include "config.h"

#include "core/grants/nest.h"

#include <stdlib.h>
#include <string.h>

#include "core/slot/drain_locks.h"
#include "core/slot/lock.h"
#include "core/slot/queue.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"
#include "util/histogram.h"

/* ------------------------------------------------------------------ the tree */

static struct nest *nest_of(struct lock *lock)
{
	if (!lock->nest) {
		lock->nest = xcalloc(1, sizeof(*lock->nest));
		TAILQ_INIT(&lock->nest->children);
		TAILQ_INIT(&lock->nest->waiters);
		lock->nest->end_us = view_lock_end_us(lock);
		lock->mutex->table->n_nests++;
	}
	return lock->nest;
}

static void nest_free(struct lock *lock)
{
	if (!lock->nest)
		return;
	free(lock->nest);
	lock->nest = NULL;
	lock->mutex->table->n_nests--;
}

static struct lock *root_of(struct lock *lock)
{
	while (lock->parent)
		lock = lock->parent;
	return lock;
}

static bool is_below(const struct lock *lock, const struct lock *ancestor)
{
	while (lock && lock->parent != ancestor)
		lock = lock->parent;
	return lock != NULL;
}

void nest_add_child(struct lock *parent, struct lock *child, struct holder *owner,
		    struct holder *acquirer)
{
	TAILQ_INSERT_TAIL(&nest_of(parent)->children, child, slot_entry);
	child->parent = parent;
	child->fence = parent->fence;
	lock_add_to_slot(parent->slot, child, owner, acquirer);
}

void nest_restore_ended(struct lock *lock, int64_t until_us)
{
	nest_of(lock)->keep_until_us = until_us;
	if (!lock->parent) {
		/* The children have leases of their own, so the claim must last as they need it. */
		lock->slot->n_renewed += !lock->renew;
		lock->renew = true;
	}
	lock->shutdown_sent = lock->reclaim = false;
	lock->proof = 0;
	lock->ended = true;
	drain_locks_update(lock);
}

void nest_retire(struct lock *lock, int64_t until_us)
{
	struct table *table = lock->mutex->table;

	drain_locks_note_end(lock);
	nest_restore_ended(lock, until_us);
	table_credit_lock(table, &lock->credentials, lock->owner);
	holder_untie_lock(lock);
	holder_tie_lock(lock, &table->nobody, NULL);
	table_charge_lock(table, &lock->credentials, lock->owner);
	lock_journal(lock);
	lock_rearm_timer(lock);
}

static int64_t longest_child_ttl_us(const struct lock *parent)
{
	const struct lock *child;
	int64_t ttl_us = 0;

	if (!parent->nest)
		return 0;
	TAILQ_FOREACH (child, &parent->nest->children, slot_entry)
		ttl_us = max_i64(ttl_us,
				 child->ended ? longest_child_ttl_us(child) : child->lease.ttl_us);
	return ttl_us;
}

bool nest_is_detached(const struct lock *lock)
{
	return lock->owner->kind == HOLDER_NOBODY && !lock->ended;
}

static int64_t remaining_ttl_ms(const struct lock *lock)
{
	return min_i64(lease_remaining_ttl_ms(&lock->lease, mutex_now_us(lock->mutex)),
		       lock->lease.ttl_us / MS_US);
}

int64_t nest_detached_ttl_ms(const struct lock *parent)
{
	const struct lock *child;
	int64_t ttl_ms = 0;

	if (!parent->nest)
		return 0;
	TAILQ_FOREACH (child, &parent->nest->children, slot_entry)
		ttl_ms = max_i64(ttl_ms, nest_is_detached(child) ? remaining_ttl_ms(child)
								 : nest_detached_ttl_ms(child));
	return ttl_ms;
}

int64_t nest_renewal_ttl_us(const struct lock *lock)
{
	if (!lock->ended)
		return lock->lease.ttl_us;
	/* The leases of other children would undo goodbye_expect_shutdown(). */
	if (lock->mutex->table->has_no_successor)
		return max_i64(lock->lease.ttl_us, nest_detached_ttl_ms(lock) * MS_US);
	return max_i64(lock->lease.ttl_us, longest_child_ttl_us(lock));
}

struct lock *nest_adopt_child(struct lock *parent, const struct lock *lock)
{
	struct lock *copy = xcalloc(1, sizeof(*copy));

	*copy = *lock;
	copy->unreported = NULL; /* its ACQUIRE ended with the previous process */
	copy->note = lock->note ? xstrdup(lock->note) : NULL;
	nest_add_child(parent, copy, lock->owner, NULL);
	lock_journal(copy);
	lock_rearm_timer(copy);
	return copy;
}

/* ------------------------------------------------------------------ siblings */

static void unqueue(struct lock_request *request)
{
	struct nest *nest = request->parent->nest;

	TAILQ_REMOVE(&nest->waiters, request, entry);
	nest->n_waiters--;
	request->parent = NULL;
	request->state = REQUEST_WORKING;
}

/* Makes the mutex cool down for the hold that a child asks for. */
static void add_hold(struct lock *root, int64_t hold_ms)
{
	int64_t until_us = mutex_now_us(root->mutex) + hold_ms * MS_US;

	if (root->period) /* claim_cooldown_ttl_ms() adds no drift to its mark */
		until_us += lease_drift_us(hold_ms * MS_US);
	root->hold_until_us = max_i64(root->hold_until_us, until_us);
	root->slot->claim.hold_until_us = max_i64(root->slot->claim.hold_until_us, until_us);
	lock_journal(root);
}

static void grant_child(struct lock *parent, struct lock_request *request)
{
	struct mutex *mutex = parent->mutex;
	struct table *table = mutex->table;
	const int64_t now_us = mutex_now_us(mutex), waited_us = now_us - request->arrived_us;
	struct lock *lock = lock_new(request);

	token_make(table->env.entropy, lock->token);
	lock->lease = lease_make(now_us, request_ttl_ms(mutex, request) * MS_US);
	lock->shared = request->options.shared;
	nest_add_child(parent, lock, request->owner, request->acquirer);
	if (parent->shared && !parent->journal_cell)
		lock_journal(parent); /* without children, it needed no entry */
	if (!lock_journal(lock))
		lock->proof = 0;
	if (request->options.hold_ms > 0 && !lock->shared)
		add_hold(root_of(parent), request->options.hold_ms);
	table->stats.grants++;
	HISTOGRAM_COUNT(table->stats.wait_buckets, table->stats.wait_us_sum, waited_us);
	request->lock = lock;
	request_answer(request, OUTCOME_OK);
	lock_rearm_timer(lock);
}

/* True if the request can run beside the present children. These all have the same mode. */
static bool fits_in(const struct lock *parent, const struct lock_request *request)
{
	const struct lock *child = parent->nest ? TAILQ_FIRST(&parent->nest->children) : NULL;

	return !child || (child->shared && request->options.shared);
}

/*
 * Makes sure that the parent has a child until the waiters of the previous daemon have returned.
 * It is one that has ended: that keeps the parent for the waiters, and its end serves them.
 */
static void gather_siblings(struct lock *parent)
{
	struct table *table = parent->mutex->table;
	const struct lock *last = TAILQ_LAST(&parent->nest->children, lock_list);
	struct lock *lock;

	if (last && last->ended && last->nest->keep_until_us >= table->gather_until_us)
		return;
	lock = xcalloc(1, sizeof(*lock));
	token_make(table->env.entropy, lock->token);
	lock->shared = last ? last->shared : parent->shared;
	lock->credentials = parent->credentials;
	lock->granted_us = mutex_now_us(parent->mutex);
	lock->lease = parent->lease;
	nest_add_child(parent, lock, &table->nobody, NULL);
	nest_restore_ended(lock, table->gather_until_us);
	lock_rearm_timer(lock);
}

static void serve_waiters(struct lock *parent)
{
	struct lock_request *request;

	while ((request = TAILQ_FIRST(&parent->nest->waiters)) && fits_in(parent, request)) {
		if (request_is_gathering(request)) {
			gather_siblings(parent);
			return;
		}
		unqueue(request);
		if (request->owner->gone)
			request_answer(request, OUTCOME_CANCELLED);
		else
			grant_child(parent, request);
	}
}

/* Queues the request before `next`, or at the end if that is NULL. */
static void enqueue(struct lock *parent, struct lock_request *request, struct lock_request *next,
		    int64_t due_us)
{
	struct nest *nest = nest_of(parent);

	if (next)
		TAILQ_INSERT_BEFORE(next, request, entry);
	else
		TAILQ_INSERT_TAIL(&nest->waiters, request, entry);
	nest->n_waiters++;
	request->parent = parent;
	request->state = REQUEST_WAITING;
	timer_set(&parent->mutex->table->timers, &request->timer, due_us);
}

void nest_restore_waiter(struct lock *parent, struct lock_request *request, int64_t due_us)
{
	enqueue(parent, request, NULL, due_us);
}

static bool outranks(const struct lock_request *request, const struct lock_request *other)
{
	if (request->options.priority != other->options.priority)
		return request->options.priority > other->options.priority;
	return request->queued_us < other->queued_us;
}

/* The first waiter that the request passes, by its priority or its since=; NULL: none. */
static struct lock_request *first_outranked(const struct nest *nest,
					    const struct lock_request *request)
{
	struct lock_request *other;

	if (request->options.priority == 0 && !request->options.since_us)
		return NULL;
	TAILQ_FOREACH (other, &nest->waiters, entry)
		if (outranks(request, other))
			break;
	return other;
}

/* The waiter with newest= that competes with the request; NULL: none. */
static struct lock_request *newest_rival(const struct nest *nest,
					 const struct lock_request *request)
{
	struct lock_request *other;

	if (!request->options.newest)
		return NULL;
	TAILQ_FOREACH (other, &nest->waiters, entry)
		if (other->options.newest)
			break;
	return other;
}

static void wait_for_siblings(struct lock *parent, struct lock_request *request)
{
	const struct mutex *mutex = parent->mutex;
	const struct nest *nest = nest_of(parent);
	struct lock_request *rival = newest_rival(nest, request);

	if (rival && order_is_newer(rival, request)) {
		request_answer(request, OUTCOME_SUPERSEDED);
	} else if (!rival && nest->n_waiters >= mutex->section->settings.max_waiters) {
		request_answer_text(request, OUTCOME_LIMIT,
				    "max_waiters: %u clients are already waiting for %s",
				    nest->n_waiters, mutex->name);
	} else {
		enqueue(parent, request, rival ? rival : first_outranked(nest, request),
			request_due_us(request, request->arrived_us));
		if (rival) {
			unqueue(rival);
			request_answer(rival, OUTCOME_SUPERSEDED);
		}
		serve_waiters(parent);
	}
}

static void acquire_child(struct lock *parent, struct lock_request *request)
{
	const bool is_alone = !parent->nest || parent->nest->n_waiters == 0;

	request_check_since(request);
	request->queued_us = request->options.since_us
				     ? min_i64(request->options.since_us, request->arrived_us)
				     : request->arrived_us;
	if (request->options.once_ms)
		request_answer_text(request, OUTCOME_UNSUPPORTED,
				    "once cannot be used inside a lock of the same name; hint: "
				    "give the inner lock a name of its own");
	else if (view_lock_depth(parent) >= NEST_DEPTH_MAX)
		request_answer_text(request, OUTCOME_LIMIT,
				    "maximum lock nesting depth (%d) exceeded", NEST_DEPTH_MAX);
	else if (is_alone && fits_in(parent, request) && !request_is_gathering(request))
		grant_child(parent, request);
	else if (request_is_try(request))
		request_answer(request, OUTCOME_ALREADY_LOCKED);
	else
		wait_for_siblings(parent, request);
}

void nest_refuse_waiter(struct lock_request *request, enum outcome outcome)
{
	struct lock *parent = request->parent;

	unqueue(request);
	request_answer(request, outcome);
	serve_waiters(parent);
}

static void refuse_all(struct lock *parent, enum outcome outcome, const char *text)
{
	struct lock_request *request;

	while ((request = TAILQ_FIRST(&parent->nest->waiters))) {
		unqueue(request);
		request_answer_text(request, outcome, "%s", text);
	}
}

void nest_refuse_waiters(struct mutex *mutex, enum outcome outcome)
{
	/* A request only waits while its parent has a child, so this walk finds all of them. */
	for (struct lock *child = NULL; (child = view_next_child(mutex, child));)
		refuse_all(child->parent, outcome, "");
}

/* ------------------------------------------------------------------ the end of locks */

static void free_lock(struct lock *lock)
{
	if (lock->parent)
		TAILQ_REMOVE(&lock->parent->nest->children, lock, slot_entry);
	nest_free(lock);
	lock_free(lock);
}

void nest_end_lock(struct lock *lock)
{
	struct lock *parent;

	for (;; lock = parent) {
		parent = lock->parent;
		free_lock(lock);
		if (!parent)
			return;
		serve_waiters(parent);
		if (mutex_now_us(parent->mutex) < lock_spent_us(parent))
			break;
	}
	if (parent->ended)
		lock_rearm_timer(parent);
	else if (!lock_has_children(parent) && parent->nest->n_waiters == 0)
		nest_free(parent);
}

void nest_lose_children(struct lock *lock, enum lost_reason reason)
{
	struct lock *at = lock;

	/* Depth first, so that each lock is freed after its children. */
	while (lock->nest) {
		if (at->nest)
			refuse_all(at, OUTCOME_UNAVAILABLE, "the enclosing lock was lost");
		if (lock_has_children(at)) {
			at = TAILQ_FIRST(&at->nest->children);
		} else if (at == lock) {
			nest_free(lock);
		} else {
			struct lock *parent = at->parent;

			if (!lock->mutex->table->abandoned)
				lock_notify_lost(at, reason);
			free_lock(at);
			at = parent;
		}
	}
}

/* ------------------------------------------------------------------ which requests nest */

static bool is_alive(const struct lock *lock)
{
	return !lock->ended && !lock->is_forgotten && !lock->unreported && !lock->owner->gone &&
	       view_lock_left_us(lock) > 0;
}

/* The innermost enclosing lock that can be the request's parent; NULL: none. */
static const struct enclosing_lock *choose_parent(const struct enclosing_locks *enclosing)
{
	const struct enclosing_lock *chosen = NULL;

	for (unsigned i = 0; i < enclosing->n; i++) {
		const struct enclosing_lock *candidate = &enclosing->locks[i];

		if (!is_alive(candidate->lock) ||
		    (!candidate->awaits_client && enclosing->policy != NEST_ALWAYS))
			continue;
		if (!chosen || is_below(candidate->lock, chosen->lock))
			chosen = candidate;
	}
	return chosen;
}

/* Why the parent can't cover the request; "": it can. */
static const char *why_unfit(const struct lock *parent, const struct lock_request *request)
{
	if (parent->shared && !request->options.shared)
		return "cannot take an exclusive lock inside a shared one";
	if (request_n_slots(request) > view_lock_n_slots(parent))
		return "a nested lock cannot take more slots than the enclosing lock has";
	return "";
}

/* True if an enclosing lock before number i has the same root, and awaits the client. */
static bool is_root_counted(const struct enclosing_locks *enclosing, unsigned i)
{
	const struct lock *root = root_of(enclosing->locks[i].lock);

	while (i-- > 0) {
		const struct enclosing_lock *other = &enclosing->locks[i];

		if (other->awaits_client && is_alive(other->lock) && root_of(other->lock) == root)
			return true;
	}
	return false;
}

/*
 * True if an ordinary request would wait for locks that in turn wait for its client, whatever else
 * is in the queue. Otherwise notes in the request which locks these are.
 */
static bool waits_for_itself(struct lock_request *request, const struct enclosing_locks *enclosing)
{
	const struct mutex *mutex = request->mutex;
	const unsigned n_wanted = request->kind == REQUEST_ACQUIRE ? request_n_slots(request) : 1;
	unsigned n_taken = 0;

	for (unsigned i = 0; i < enclosing->n; i++) {
		struct lock *lock = enclosing->locks[i].lock;

		if (!enclosing->locks[i].awaits_client || !is_alive(lock) ||
		    is_root_counted(enclosing, i))
			continue;
		/* A shared request joins a shared lock, unless a writer is ahead of it. */
		if (root_of(lock)->shared && request->options.shared) {
			strcpy(request->token, lock->token); /* for nest_refuse_stuck() */
			return lock->slot->writer_elsewhere ||
			       !TAILQ_EMPTY(&mutex->pending->queue.writers);
		}
		n_taken += view_lock_n_slots(lock);
		if (request->kind == REQUEST_ACQUIRE && request->wait_us == CLOCK_NEVER)
			request->enclosing_slots |= view_lock_slot_mask(lock);
	}
	return n_taken > 0 && n_taken + n_wanted > view_slot_limit(mutex);
}

/* True if the request learns of a deadlock only when its time is up. */
static bool waits_out_deadlock(const struct lock_request *request)
{
	return request->defers_deadlock && request->wait_us != CLOCK_NEVER;
}

void nest_refuse_stuck(struct mutex *mutex)
{
	const struct queue *queue = &mutex->pending->queue;
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&queue->sharers); request; request = next) {
		const struct lock *lock =
			*request->token ? view_find_lock(mutex, request->token) : NULL;

		next = TAILQ_NEXT(request, mode_entry);
		if (!lock || waits_out_deadlock(request))
			continue;
		if (lock->slot->writer_elsewhere || queue_has_writer_before(queue, request))
			request_answer(request, OUTCOME_DEADLOCK);
	}
}

static bool may_nest(const struct lock_request *request, enum nest_policy policy)
{
	return policy == NEST_ALWAYS || (policy == NEST_IN_JOBS && !request_is_try(request));
}

static bool is_stranger(const struct lock *parent, const struct lock_request *request)
{
	const uid_t uid = request->credentials.uid;

	return uid != 0 && uid != parent->credentials.uid;
}

/* Why the request can never be a child of the lock; "": it can. */
static const char *why_refused(const struct lock *parent, const struct lock_request *request)
{
	if (request->kind != REQUEST_ACQUIRE)
		return "";
	if (is_stranger(parent, request))
		return "the lock is held by a parent command running as another user";
	return why_unfit(parent, request);
}

/* The first enclosing lock that is held until the client has ended. There has to be one. */
static const struct lock *awaiting_lock(const struct enclosing_locks *enclosing)
{
	const struct enclosing_lock *outer = enclosing->locks;

	while (!outer->awaits_client || !is_alive(outer->lock))
		outer++;
	return outer->lock;
}

/* Handles a request that would wait for @lock, which waits for it. Return: it is answered. */
static bool take_deadlocked(struct lock_request *request, const struct lock *lock, const char *why)
{
	if (waits_out_deadlock(request)) {
		strcpy(request->token, lock->token); /* for nest_time_out() */
		return false;
	}
	request_answer_text(request, OUTCOME_DEADLOCK, "%s", why);
	return true;
}

bool nest_time_out(struct lock_request *request)
{
	const struct lock *lock =
		*request->token ? view_find_lock(request->mutex, request->token) : NULL;

	if (!lock || !is_alive(lock) || !request->defers_deadlock || request->lacks_deadlock)
		return false;
	/* A request that could join the lock may only be waiting for the store. */
	if (request->options.shared && request->mutex->pending->failure.any)
		return false;
	request_answer_text(request, OUTCOME_DEADLOCK, "%s", why_refused(lock, request));
	return true;
}

bool nest_take_request(struct lock_request *request)
{
	const struct enclosing_locks *enclosing = request->enclosing;
	const struct enclosing_lock *parent;
	const char *why;

	request->enclosing = NULL;
	if (!enclosing || request->mutex->table->stopping)
		return false;
	parent = request->kind == REQUEST_ACQUIRE ? choose_parent(enclosing) : NULL;
	why = parent ? why_refused(parent->lock, request) : "";
	if (parent && may_nest(request, enclosing->policy) && !is_stranger(parent->lock, request)) {
		if (!*why) {
			acquire_child(parent->lock, request);
			return true;
		}
		if (parent->awaits_client)
			return take_deadlocked(request, parent->lock, why);
	}
	if (request_is_try(request) || !waits_for_itself(request, enclosing))
		return false;
	return take_deadlocked(request, awaiting_lock(enclosing), why);
}
