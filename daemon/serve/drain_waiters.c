/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/drain_waiters.h"

#include "core/drain.h"
#include "core/drain_locks.h"
#include "core/park.h"
#include "serve/holders/lineage.h"
#include "serve/report/drain_time.h"
#include "serve/session_output.h"
#include "util/log.h"

constexpr int64_t CHECK_US = SECOND_US;
/* How long one batch of sessions may take. Each may need several reads of /proc. */
constexpr int64_t BATCH_US = 2 * MS_US;

/* ------------------------------------------------------------------ holders */

/* The first lock of this process that the drain waits for; NULL: none. */
static const struct lock *first_lock_of(const struct table *table, pid_t pid)
{
	return pid > 0 ? drain_lock_of(table, pid, drain_locks_find(table, pid)) : NULL;
}

static bool has_acquired_lock(const struct session *session)
{
	const struct lock *lock;

	TAILQ_FOREACH (lock, &session->holder.acquired, acquired_entry)
		if (drain_covers_lock(lock) && lock->owner->kind != HOLDER_NOBODY)
			return true;
	return false;
}

/* True if the connection, its process or an ancestor holds a lock that the drain waits for. */
static bool is_holder(const struct session *session)
{
	const struct table *table = session->server->table;
	struct lineage lineage;

	if (drain_n_owned(table) == 0)
		return false;
	if (has_acquired_lock(session))
		return true;
	lineage_read(&lineage, session->peer.pid);
	for (unsigned i = 0; i < lineage.n; i++) {
		const struct process *process = &lineage.processes[i];
		const struct lock *lock = first_lock_of(table, process->pid);

		if (lock && process_holds(process, lock))
			return true;
	}
	return false;
}

/* True if the process that is to own the lock holds another one, as with `acquire --pid`. */
static bool is_for_holder(const struct call *call)
{
	const struct holder *owner = call->request.owner;

	return owner->kind == HOLDER_PID &&
	       first_lock_of(call->session->server->table, owner->pid) != NULL;
}

/* ------------------------------------------------------------------ requests */

/* Tells a waiter why it waits, once for each connection and drain. */
static void warn(const struct call *call)
{
	struct session *session = call->session;
	const unsigned number = session->server->drain.number + 1;
	char text[DRAIN_TEXT_SIZE];

	/* Scripts without tags usually take the next line for their reply. */
	if (session->drain_warned == number || call->tag_len == 0)
		return;
	/* A scheduled job expects that another host may do its work, and must not cause mail. */
	if (call->request.options.once_ms)
		return;
	session->drain_warned = number;
	session_warn(session, call->mutex, drain_reason(session->server, text));
}

void drain_admit(struct call *call)
{
	struct table *table = call->session->server->table;
	struct lock_request *request = &call->request;

	if (!drain_covers(call->mutex))
		return;
	/* A try cannot be judged again later, so it needs all locks of the previous process. */
	if (request->wait_us == 0) {
		table_take_over(table, SIZE_MAX);
		table_recover_urgent(table, SIZE_MAX);
	}
	request->is_exempt = request->enclosing || is_for_holder(call) || is_holder(call->session);
	if (!request->is_exempt && request->wait_us != 0 && table_is_whole(table))
		warn(call);
}

static bool is_queued(const struct call *call)
{
	return call->verb == VERB_ACQUIRE && call->request.state == REQUEST_WAITING &&
	       !call->request.parent && drain_covers(call->mutex);
}

/*
 * False if all requests of the session are certain to stay parked. That saves reading /proc for
 * each waiter and second. A try from before the drain may have made the client a holder.
 */
static bool may_be_holder(const struct session *session)
{
	const struct server *server = session->server;
	const struct call *call;

	if (!server->drain.has_checked_all || session->holder.n_acquired > 0 ||
	    first_lock_of(server->table, session->peer.pid))
		return true;
	TAILQ_FOREACH (call, &session->calls, entry)
		if (is_queued(call) && call->request.is_exempt)
			return true;
	return false;
}

/* True if the request names an enclosing lock that is still held. */
static bool is_enclosed(const struct call *call)
{
	return *call->request.token && mutex_find_lock(call->mutex, call->request.token);
}

static void check_session(struct session *session)
{
	const bool is_exempt = may_be_holder(session) && is_holder(session);
	struct call *call;

	TAILQ_FOREACH (call, &session->calls, entry) {
		if (!is_queued(call))
			continue;
		request_set_exempt(&call->request,
				   is_exempt || is_for_holder(call) || is_enclosed(call));
		if (!call->request.is_exempt)
			warn(call);
	}
}

int64_t drain_waiters_due_us(const struct server *server)
{
	if (!server->drain.is_active || !table_is_whole(server->table))
		return CLOCK_NEVER;
	return server->drain.due_us;
}

bool drain_waiters_continue(struct server *server)
{
	struct server_drain *drain = &server->drain;
	const int64_t start_us = server_now_us(server);
	struct session *session;

	if (!table_drain_until_us(server->table)) {
		log_info("the drain has expired");
		drain->is_active = false;
		drain->next = NULL;
		return false;
	}
	if (start_us < drain_waiters_due_us(server))
		return false;
	if (!drain->next)
		drain->next = TAILQ_FIRST(&server->sessions);
	while ((session = drain->next)) {
		drain->next = TAILQ_NEXT(session, entry);
		if (session->n_waits == 0)
			continue;
		check_session(session);
		if (drain->next && server_now_us(server) - start_us >= BATCH_US)
			return true;
	}
	drain->has_checked_all = true;
	drain->due_us = server_now_us(server) + CHECK_US;
	return true; /* the last sessions may have output and commands to send */
}
