/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/drain_verb.h"

#include "core/slot/drain_locks.h"
#include "core/state/view.h"
#include "core/table_drain.h"
#include "core/verbs/park.h"
#include "serve/admission.h"
#include "serve/drain.h"
#include "serve/report/describe.h"
#include "serve/report/drain_time.h"
#include "serve/server_sections.h"
#include "serve/session_output.h"

constexpr int ITEMS_MAX = 200; /* the most locks and waiters that one reply lists */

/* One reply to DRAIN status. */
struct drain_reply {
	struct session *session;
	struct span tag;
	const struct table *table;
	struct lineage lineage; /* of the client that asks */
	/* Local locks whose holders cannot continue before the drain has ended. */
	const struct lock *stalled[ITEMS_MAX];
	unsigned n_stalled;
	/* Each costs several reads of /proc. Beyond the limit, the drain waits for their locks. */
	unsigned n_blocked_calls;
	unsigned n_items; /* written so far */
};

/* ------------------------------------------------------------------ locks not to wait for */

/* The number of locks that the client runs inside of. It would wait for those for ever. */
static unsigned count_enclosing(const struct drain_reply *reply)
{
	struct drain_walk walk = {.table = reply->table, .lineage = &reply->lineage};
	unsigned n = 0;

	for (const struct lock *lock; (lock = drain_walk_next(&walk));)
		n += lineage_holds(&reply->lineage, lock);
	return n;
}

static bool is_stalled(const struct drain_reply *reply, const struct lock *lock)
{
	for (unsigned i = 0; i < reply->n_stalled; i++)
		if (reply->stalled[i] == lock)
			return true;
	return false;
}

/* Return: NULL if the client has no such request. */
static const struct call *find_parked_in_local_lock(const struct session *client)
{
	const struct call *call;

	TAILQ_FOREACH (call, &client->calls, entry)
		if (call->is_in_local_lock && call->request.state == REQUEST_WAITING &&
		    call->request.is_parked)
			return call;
	return NULL;
}

/* Adds the local locks that a blocked request comes from, unless they count as enclosing. */
static void add_stalled(struct drain_reply *reply, const struct call *call)
{
	struct lineage lineage;
	struct drain_walk walk = {.table = reply->table, .lineage = &lineage};
	const struct lock *lock;

	if (reply->n_blocked_calls == ITEMS_MAX)
		return;
	reply->n_blocked_calls++;
	drain_read_lineage(&lineage, call);
	while (reply->n_stalled < ITEMS_MAX && (lock = drain_walk_next(&walk)))
		if (lock->slot->key_set->store->in_process &&
		    !lineage_holds(&reply->lineage, lock) && !is_stalled(reply, lock))
			reply->stalled[reply->n_stalled++] = lock;
}

/* True if all locks of the mutex are stalled, and the one at @index was found last. */
static bool completes_stall(const struct drain_reply *reply, unsigned index)
{
	const struct mutex *mutex = reply->stalled[index]->mutex;
	unsigned n = 0;

	for (unsigned i = 0; i <= index; i++)
		n += reply->stalled[i]->mutex == mutex && !reply->stalled[i]->parent;
	return !reply->stalled[index]->parent && n == view_n_locks(mutex);
}

static void add_stalled_waiters(struct drain_reply *reply, const struct mutex *mutex)
{
	const struct lock_request *waiter;

	TAILQ_FOREACH (waiter, &mutex->pending->queue.members, entry)
		if (!waiter->is_placeholder && !waiter->parent && !park_awaits(waiter))
			add_stalled(reply, container_of(waiter, const struct call, request));
}

static void find_stalled(struct drain_reply *reply)
{
	const struct session *client;
	const struct call *call;

	TAILQ_FOREACH (client, &reply->session->server->sessions, entry)
		if ((call = find_parked_in_local_lock(client)))
			add_stalled(reply, call);
	/* The list grows meanwhile, so this follows a chain of local locks to its end. */
	for (unsigned i = 0; i < reply->n_stalled; i++)
		if (completes_stall(reply, i))
			add_stalled_waiters(reply, reply->stalled[i]->mutex);
}

/* The value of blocker= for a lock with an owner; NULL: the drain waits for the lock. */
static const char *blocker_of(const struct drain_reply *reply, const struct lock *lock)
{
	if (lineage_holds(&reply->lineage, lock))
		return "ancestor";
	return is_stalled(reply, lock) ? "drain" : NULL;
}

static bool is_awaited(const struct drain_reply *reply, const struct lock_request *waiter)
{
	const struct mutex *mutex = waiter->mutex;

	if (park_phase_of(mutex) == DRAIN_DONE && !waiter->parent)
		return park_awaits(waiter);
	for (const struct lock *lock = NULL; (lock = view_next_lock(mutex, lock));)
		if (lock->owner->kind != HOLDER_NOBODY && !blocker_of(reply, lock))
			return true;
	return waiter->parent || park_awaits(waiter);
}

/* ------------------------------------------------------------------ items */

/* Return: false if the reply is full, or if the client may not see the section. */
static bool item_begin(struct drain_reply *reply, struct reply_writer *w,
		       const struct section *section, const char *name)
{
	if (reply->n_items == ITEMS_MAX || !section || !server_allows(section, reply->session))
		return false;
	reply->n_items++;
	session_line_begin(reply->session, w, reply->tag, "ITEM");
	reply_name(w, span_of(name));
	return true;
}

/* Lists @n locks of the drain's index, from @first on. */
static void write_locks(struct drain_reply *reply, unsigned first, unsigned n)
{
	for (unsigned i = 0; i < n && i < ITEMS_MAX; i++) {
		const struct lock *lock = drain_lock_at(reply->table, first + i);
		const char *blocker;
		struct reply_writer w;

		if (!item_begin(reply, &w, view_section(lock->mutex), view_name(lock->mutex)))
			continue;
		reply_member(&w, MEMBER_LOCKED, "true");
		reply_member(&w, MEMBER_HOLDER, "here");
		describe_lock(reply->session->server, &w, lock);
		if (lock->owner->kind != HOLDER_NOBODY && (blocker = blocker_of(reply, lock)))
			reply_member(&w, MEMBER_BLOCKER, blocker);
		session_line_end(reply->session, &w);
	}
}

static void write_ended_lock(struct drain_reply *reply, const struct ended_lock *lock)
{
	const struct span name = span_of(lock->name);
	struct table *table = reply->session->server->table;
	struct reply_writer w;

	if (!item_begin(reply, &w, table_covers(table, name.at, name.len), lock->name))
		return;
	describe_ended_lock(&w, lock);
	session_line_end(reply->session, &w);
}

static void write_waiter(struct drain_reply *reply, const struct lock_request *waiter)
{
	const struct mutex *mutex = waiter->mutex;
	struct reply_writer w;

	if (!item_begin(reply, &w, view_section(mutex), view_name(mutex)))
		return;
	describe_waiter(reply->session, &w, waiter);
	if (view_failure(mutex))
		reply_member(&w, MEMBER_FAILURE, view_failure(mutex));
	if (!is_awaited(reply, waiter))
		reply_member(&w, MEMBER_BLOCKER, "drain");
	session_line_end(reply->session, &w);
}

static void write_waiters(struct drain_reply *reply)
{
	const struct session *client;
	const struct call *call;

	TAILQ_FOREACH (client, &reply->session->server->sessions, entry) {
		TAILQ_FOREACH (call, &client->calls, entry) {
			if (reply->n_items == ITEMS_MAX)
				return;
			if (call->verb == VERB_ACQUIRE && call->request.state == REQUEST_WAITING)
				write_waiter(reply, &call->request);
		}
	}
}

/* ------------------------------------------------------------------ the verb */

static void answer_status(struct session *session, struct span tag)
{
	struct server *server = session->server;
	const struct drain_progress progress = table_drain_progress(server->table);
	struct drain_reply reply = {.session = session, .tag = tag, .table = server->table};
	const int64_t left_ms = drain_left_ms(server);
	unsigned n_enclosing;
	struct reply_writer w;

	if (progress.n_owned > 0)
		lineage_read(&reply.lineage, session->peer.pid);
	n_enclosing = count_enclosing(&reply);
	/* A job that has begun after the drain was done must not block the next drain. */
	if (!table_drain_is_waiting(server->table) && progress.n_owned > n_enclosing)
		find_stalled(&reply);
	n_enclosing += reply.n_stalled;
	/* Detached locks come last, so that they cannot crowd out what the drain waits for. */
	if (left_ms > 0) {
		write_locks(&reply, 0, progress.n_owned);
		if (progress.last)
			write_ended_lock(&reply, progress.last);
		write_waiters(&reply);
		write_locks(&reply, progress.n_owned, progress.n_detached);
	}
	drain_try_finish(server, n_enclosing);
	session_line_begin(session, &w, tag, "OK");
	reply_number(&w, reply.n_items);
	reply_member_number(&w, MEMBER_DRAINED, left_ms);
	if (left_ms > 0) {
		reply_member_number(&w, MEMBER_LOCKS, progress.n_owned - n_enclosing);
		reply_member_number(&w, MEMBER_PENDING,
				    max_i64(progress.n_busy, !progress.is_quiet));
		reply_member_number(&w, MEMBER_DETACHED, progress.n_detached);
		reply_member_number(&w, MEMBER_ENCLOSING, n_enclosing);
		reply_member(&w, MEMBER_RESUME, server->drain.is_saved ? "yes" : "no");
		reply_member(&w, MEMBER_PHASE, drain_phase_word(server));
	}
	session_line_end(session, &w);
}

void command_drain(struct session *session, const struct request *request)
{
	if (session->server->env.is_for_url) {
		verb_refuse(session, request, PROTO_E_UNSUPPORTED,
			    "the daemon of a URL cannot be drained, because a client can start "
			    "another one at any time");
		return;
	}
	if (span_equals(request->action, "status")) {
		answer_status(session, request->tag);
		return;
	}
	if (span_equals(request->action, "start"))
		drain_start(session, request->options.ttl_ms);
	else
		drain_stop(session);
	session_ok(session, request->tag);
}
