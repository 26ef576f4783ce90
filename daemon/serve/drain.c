/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/drain.h"

#include "core/slot/drain_locks.h"
#include "core/table_drain.h"
#include "core/verbs/park.h"
#include "serve/admission.h"
#include "serve/report/drain_time.h"
#include "serve/session_output.h"
#include "util/log.h"

constexpr int64_t DEFAULT_TTL_US = 3600 * SECOND_US;
/*
 * How often a waiting drain is checked if no client asks about it. `redmutex drain` asks more
 * often, so its drain becomes done within the request that reports it.
 */
constexpr int64_t CHECK_US = SECOND_US;

/* ------------------------------------------------------------------ requests */

void drain_read_lineage(struct lineage *lineage, const struct call *call)
{
	const pid_t client = call->session->peer.pid;

	/* The locks of `redmutex run` belong to its guard, which is a child of the client. */
	lineage_read(lineage, call->request.job_pid);
	if (lineage->n < 2 || lineage->processes[1].pid != client)
		lineage_read(lineage, client);
}

const struct lock *drain_walk_next(struct drain_walk *walk)
{
	while (walk->n_processes_seen < walk->lineage->n) {
		const struct process *process = &walk->lineage->processes[walk->n_processes_seen];
		const unsigned first = drain_locks_find(walk->table, process->pid);
		const struct lock *lock =
			drain_lock_of(walk->table, process->pid, first + walk->n_locks_seen++);

		if (!lock) {
			walk->n_processes_seen++;
			walk->n_locks_seen = 0;
		} else if (process_holds(process, lock)) {
			return lock;
		}
	}
	return NULL;
}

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

/* Warns the waiters that a drain has not waited for, and that it parks now. */
static void warn_waiters(struct server *server)
{
	const struct session *session;
	const struct call *call;

	TAILQ_FOREACH (session, &server->sessions, entry)
		TAILQ_FOREACH (call, &session->calls, entry)
			if (call->verb == VERB_ACQUIRE && call->request.state == REQUEST_WAITING &&
			    !call->request.parent && park_phase_of(call->mutex) == DRAIN_DONE)
				warn(call);
}

void drain_admit(struct call *call)
{
	struct table *table = call->session->server->table;
	struct lineage lineage = {.n = 0};
	struct drain_walk walk = {.table = table, .lineage = &lineage};
	const struct lock *lock;

	if (park_phase_of(call->mutex) != DRAIN_DONE)
		return;
	/* A request is judged only once, so that needs all locks of the previous process. */
	table_take_over(table, SIZE_MAX);
	table_recover_urgent(table, SIZE_MAX);
	if (drain_locks_n_owned(table) > 0)
		drain_read_lineage(&lineage, call);
	/* When a drain is done, only the job that has run it can have a lock in Redis. */
	while (!call->request.is_exempt && (lock = drain_walk_next(&walk))) {
		if (lock->slot->key_set->store->in_process)
			call->is_in_local_lock = true;
		else
			call->request.is_exempt = true;
	}
	if (!call->request.is_exempt && call->request.wait_us != 0)
		warn(call);
}

/* ------------------------------------------------------------------ beginning and end */

/* Records the drain or its end for the next daemon. */
static void note_change(struct server *server)
{
	struct server_drain *drain = &server->drain;
	const int64_t until_us = table_drain_until_us(server->table);

	drain->is_saved =
		drain->save && drain->save(server, until_us, table_drain_is_waiting(server->table));
	drain->is_active = until_us != 0;
	drain->due_us = server_now_us(server) + CHECK_US;
}

void drain_take_over(struct server *server)
{
	note_change(server);
	if (server->drain.is_active)
		log_info("%s for another %s",
			 table_drain_is_waiting(server->table) ? "being drained" : "drained",
			 drain_left_text(server).s);
}

void drain_start(struct session *session, int64_t ttl_ms)
{
	struct server *server = session->server;
	const int64_t now_us = server_now_us(server), old_us = table_drain_until_us(server->table);
	char who[PEER_TEXT_SIZE];

	/* Without ttl=, a second DRAIN must not shorten a long drain. */
	table_drain(server->table,
		    ttl_ms ? now_us + ttl_ms * MS_US : max_i64(old_us, now_us + DEFAULT_TTL_US));
	server->drain.number += !old_us;
	note_change(server);
	log_info("a drain for %s was requested by %s", drain_left_text(server).s,
		 peer_text(&session->peer, who));
}

void drain_stop(struct session *session)
{
	struct server *server = session->server;
	char who[PEER_TEXT_SIZE];

	if (table_drain_until_us(server->table))
		log_info("the drain was ended by %s", peer_text(&session->peer, who));
	table_drain_end(server->table);
	note_change(server);
}

void drain_try_finish(struct server *server, unsigned n_enclosing)
{
	server->drain.due_us = server_now_us(server) + CHECK_US;
	if (!table_drain_can_finish(server->table, n_enclosing))
		return;
	table_drain_finish(server->table);
	note_change(server);
	log_info("the drain is done: no new locks in Redis for %s", drain_left_text(server).s);
	warn_waiters(server);
}

int64_t drain_due_us(const struct server *server)
{
	return table_drain_is_waiting(server->table) ? server->drain.due_us : CLOCK_NEVER;
}

bool drain_continue(struct server *server)
{
	if (!table_drain_until_us(server->table)) {
		log_info("the drain has expired");
		server->drain.is_active = false;
	}
	if (server_now_us(server) < drain_due_us(server))
		return false;
	drain_try_finish(server, 0);
	return true;
}
