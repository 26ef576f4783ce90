/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/drain.h"

#include "core/drain.h"
#include "core/drain_locks.h"
#include "serve/admission.h"
#include "serve/holders/lineage.h"
#include "serve/report/describe.h"
#include "serve/report/drain_time.h"
#include "serve/server_sections.h"
#include "serve/session_output.h"
#include "util/log.h"

constexpr int64_t DEFAULT_TTL_US = 3600 * SECOND_US;

enum { ITEMS_MAX = 200 }; /* the most locks that one reply lists */

/* ------------------------------------------------------------------ beginning and end */

/* Records the drain or its end for the next daemon. */
static void save(struct server *server)
{
	struct server_drain *drain = &server->drain;

	drain->is_saved = drain->save && drain->save(server, table_drain_until_us(server->table));
}

/* After the beginning or the end of a drain. Has all waiters checked. */
static void note_change(struct server *server)
{
	struct server_drain *drain = &server->drain;

	save(server);
	drain->is_active = table_drain_until_us(server->table) != 0;
	drain->next = NULL;
	drain->due_us = 0;
	drain->has_checked_all = false;
}

void drain_take_over(struct server *server)
{
	note_change(server);
	if (server->drain.is_active)
		log_info("drained for another %s", drain_left_text(server).s);
}

static void start(struct session *session, const struct request *request)
{
	struct server *server = session->server;
	const int64_t now_us = server_now_us(server), old_us = table_drain_until_us(server->table);
	char who[PEER_TEXT_SIZE];

	/* Without ttl=, a second DRAIN must not shorten a long drain. */
	table_drain(server->table, request_has(request, OPTION_TTL)
					   ? now_us + request->options.ttl_ms * MS_US
					   : max_i64(old_us, now_us + DEFAULT_TTL_US));
	if (old_us) {
		save(server);
	} else {
		server->drain.number++;
		note_change(server);
	}
	log_info("drained for %s by %s", drain_left_text(server).s, peer_text(&session->peer, who));
}

static void stop(struct session *session)
{
	struct server *server = session->server;
	char who[PEER_TEXT_SIZE];

	if (table_drain_until_us(server->table))
		log_info("the drain was ended by %s", peer_text(&session->peer, who));
	table_end_drain(server->table);
	note_change(server);
}

/* ------------------------------------------------------------------ the reply */

/* The number of locks that the client runs inside of. It would wait for those for ever. */
static unsigned count_enclosing(const struct table *table, const struct lineage *lineage)
{
	const struct lock *lock;
	unsigned n = 0;

	for (unsigned i = 0; i < lineage->n; i++) {
		const pid_t pid = lineage->processes[i].pid;

		for (unsigned at = drain_locks_find(table, pid);
		     (lock = drain_lock_of(table, pid, at)); at++)
			n += lineage_holds(lineage, lock);
	}
	return n;
}

/* Return: the number of items. */
static unsigned write_locks(struct session *session, struct span tag, const struct lineage *lineage)
{
	const struct table *table = session->server->table;
	const struct lock *lock;
	struct reply_writer w;
	unsigned n = 0;

	for (unsigned i = 0; i < ITEMS_MAX && (lock = drain_lock_at(table, i)); i++) {
		if (!server_allows(mutex_section(lock->mutex), session))
			continue;
		session_line_begin(session, &w, tag, "ITEM");
		reply_name(&w, span_of(mutex_name(lock->mutex)));
		reply_member(&w, MEMBER_LOCKED, "true");
		reply_member(&w, MEMBER_HOLDER, "here");
		describe_lock(session->server, &w, lock);
		if (lock->owner->kind != HOLDER_NOBODY && lineage_holds(lineage, lock))
			reply_member(&w, MEMBER_BLOCKER, "ancestor");
		session_line_end(session, &w);
		n++;
	}
	return n;
}

static void answer_status(struct session *session, struct span tag)
{
	const struct server *server = session->server;
	const struct drain_progress progress = table_drain_progress(server->table);
	struct lineage lineage = {.n = 0};
	unsigned n_items, n_enclosing;
	struct reply_writer w;

	if (progress.n_owned > 0)
		lineage_read(&lineage, session->peer.pid);
	n_items = write_locks(session, tag, &lineage);
	n_enclosing = count_enclosing(server->table, &lineage);
	session_line_begin(session, &w, tag, "OK");
	reply_number(&w, n_items);
	reply_member_number(&w, MEMBER_DRAINED, drain_left_ms(server));
	if (drain_left_ms(server) > 0) {
		reply_member_number(&w, MEMBER_LOCKS, progress.n_owned - n_enclosing);
		reply_member_number(&w, MEMBER_PENDING, progress.n_busy);
		reply_member_number(&w, MEMBER_DETACHED, progress.n_detached);
		reply_member_number(&w, MEMBER_ENCLOSING, n_enclosing);
		reply_member(&w, MEMBER_RESUME, server->drain.is_saved ? "yes" : "no");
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
		start(session, request);
	else
		stop(session);
	session_ok(session, request->tag);
}
