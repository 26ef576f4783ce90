/* SPDX-License-Identifier: MIT */
/* Matches the locks of a mutex with the tokens of a request and the ancestors of its client. */
#include "config.h"

#include "serve/holders/enclosing.h"

#include <string.h>

#include "core/resume.h"
#include "core/state/view.h"
#include "core/verbs/goodbye.h"
#include "serve/holders/lineage.h"

/* The next lock of the mutex, children last; NULL: none. @after: NULL: the first */
static struct lock *next_lock(const struct mutex *mutex, const struct lock *after)
{
	struct lock *lock = after && after->parent ? NULL : view_next_any_lock(mutex, after);

	return lock ? lock : view_next_child(mutex, after && after->parent ? after : NULL);
}

static void add(struct enclosing_locks *enclosing, struct lock *lock, bool awaits_client)
{
	if (lock && enclosing->n < ENCLOSING_MAX)
		enclosing->locks[enclosing->n++] = (struct enclosing_lock){lock, awaits_client};
}

static void add_named(struct enclosing_locks *enclosing, const struct mutex *mutex,
		      struct span tokens)
{
	char token[TOKEN_SIZE] = "";

	for (size_t at = 0; at < tokens.len; at += TOKEN_LEN + 1) {
		memcpy(token, tokens.at + at, TOKEN_LEN);
		add(enclosing, view_find_any_lock(mutex, token), true);
	}
}

/* Adds the locks of the process and its ancestors, the newest first: that is the innermost. */
static void add_inherited(struct enclosing_locks *enclosing, const struct mutex *mutex,
			  const struct lineage *lineage)
{
	const unsigned first = enclosing->n;
	struct enclosing_lock *locks = enclosing->locks;

	for (struct lock *lock = NULL; lineage->n > 0 && (lock = next_lock(mutex, lock));) {
		if ((!lock->job && enclosing->policy != NEST_ALWAYS) ||
		    !lineage_holds(lineage, lock))
			continue;
		add(enclosing, lock, lock->job);
		for (unsigned i = enclosing->n - 1;
		     i > first && locks[i].lock->granted_us > locks[i - 1].lock->granted_us; i--) {
			const struct enclosing_lock newer = locks[i];

			locks[i] = locks[i - 1];
			locks[i - 1] = newer;
		}
	}
}

static enum nest_policy policy_of(const struct session *session, const struct request *request)
{
	if (request_has(request, OPTION_NEST))
		return request->nest ? NEST_ALWAYS : NEST_NEVER;
	return session->server->env.is_single_user ? NEST_IN_JOBS : NEST_NEVER;
}

/*
 * Removes the locks of jobs that don't wait for the client.
 * Return: the first one, or NULL if there is none.
 */
static const struct lock *remove_outside(struct enclosing_locks *enclosing,
					 const struct server *server, const struct lineage *lineage)
{
	const struct lock *removed = NULL;
	unsigned n = 0;

	for (unsigned i = 0; i < enclosing->n; i++) {
		const struct enclosing_lock outer = enclosing->locks[i];

		if (!lineage_is_outside_job(lineage, server, outer.lock))
			enclosing->locks[n++] = outer;
		else if (!removed && !outer.lock->ended)
			removed = outer.lock;
	}
	enclosing->n = n;
	return removed;
}

/* True for the command `redmutex`, and for another guard. */
static bool is_command(const struct request *request, const struct lineage *lineage)
{
	return request->options.job || (lineage->n > 0 && lineage->processes[0].is_redmutex);
}

/* PROTOCOL.md, section 8, spares a plain client the error `deadlock`. It sends none of these. */
static bool knows_deadlock(const struct session *session, const struct request *request)
{
	return request_has(request, OPTION_PARENT) || request_has(request, OPTION_NEST) ||
	       session->holder.proof != 0;
}

/* True if the request might be granted while its client waits, although these locks enclose it. */
static bool may_succeed(const struct lock_request *request, const struct enclosing_locks *enclosing,
			const struct lineage *lineage)
{
	for (unsigned i = 0; i < enclosing->n; i++) {
		const struct lock *lock = enclosing->locks[i].lock;

		/* A shared request waits only for a writer, which may give up. */
		if (lock->shared && request->options.shared)
			return true;
		if (!lock->renew && view_lock_left_us(lock) < request->wait_us)
			return true;
		if (!lock->ended && !lineage_is_awaited(lineage, lock))
			return true;
	}
	return false;
}

const struct lock *enclosing_locks_find(struct call *call, const struct request *request,
					struct enclosing_locks *enclosing)
{
	const struct session *session = call->session;
	const struct mutex *mutex = call->mutex;
	const enum nest_policy policy = policy_of(session, request);
	const struct lock *starter = NULL;
	struct lineage lineage;

	/* Most requests need no look at /proc: the mutex is free, or no job holds it. */
	if (view_n_locks(mutex) == 0 || (request->wait_ms == 0 && policy != NEST_ALWAYS))
		return NULL;
	enclosing->policy = policy;
	enclosing->n = 0;
	add_named(enclosing, mutex, request->parents);
	if (enclosing->n == 0 && !view_has_jobs(mutex) && policy != NEST_ALWAYS)
		return NULL;
	lineage_read(&lineage, session->peer.pid);
	add_inherited(enclosing, mutex, &lineage);
	if (policy != NEST_ALWAYS && !is_command(request, &lineage)) {
		starter = remove_outside(enclosing, session->server, &lineage);
		call->request.lacks_deadlock =
			enclosing->n > 0 && !knows_deadlock(session, request);
		call->request.defers_deadlock = call->request.lacks_deadlock ||
						may_succeed(&call->request, enclosing, &lineage);
	}
	if (enclosing->n == 0)
		return starter;
	call->request.enclosing = enclosing;
	return NULL;
}

bool session_has_holding_ancestor(const struct session *session, const struct mutex *mutex)
{
	struct lineage lineage;

	if (view_n_locks(mutex) == 0)
		return false;
	lineage_read(&lineage, session->peer.pid);
	for (const struct lock *lock = NULL; (lock = next_lock(mutex, lock));)
		if (!lock->job && lineage_holds(&lineage, lock))
			return true;
	return false;
}

static bool names_parent(const struct request *request, const struct lock *lock)
{
	return request->parents.len > 0 &&
	       memmem(request->parents.at, request->parents.len, lock->token, TOKEN_LEN);
}

/* Did the client's process get the lock before execve(2)? Then nothing else will release it. */
static bool reclaims(const struct call *call, const struct request *request,
		     const struct lock *lock)
{
	return request->options.reclaim && lock->owner == call->request.owner &&
	       resume_find_reclaimable(call->mutex, lock->owner, &request->options) == lock;
}

/* Would this request wait for a holder that waits for the request? */
static bool comes_from_holder(const struct call *call, const struct request *request,
			      const struct lock *lock)
{
	const bool has_same_owner =
		lock->owner == call->request.owner || lock->owner == &call->session->holder;
	const bool is_repeat = lock->request_id && lock->request_id == request->options.id;
	const bool holds_for_family = lock->job || view_lock_is_for_other_process(lock);
	struct lineage lineage;

	if (is_repeat || names_parent(request, lock) || reclaims(call, request, lock))
		return true;
	/* A library's other threads share its owner, so a library decides for itself. */
	if (has_same_owner && (holds_for_family || call->tag_len == 0))
		return true;
	if (!holds_for_family && policy_of(call->session, request) != NEST_ALWAYS)
		return false;
	lineage_read(&lineage, call->session->peer.pid);
	return lineage_holds(&lineage, lock);
}

void enclosing_end_forgotten(const struct call *call, const struct request *request)
{
	struct lock *lock = view_next_any_lock(call->mutex, NULL), *next;

	/* Readers that have joined since the loss come last. */
	for (; lock && lock->is_forgotten; lock = next) {
		next = view_next_any_lock(call->mutex, lock);
		if (comes_from_holder(call, request, lock))
			goodbye_give_up_lock(lock);
	}
}
