/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/goodbye.h"

#include <stdio.h>
#include <string.h>

#include "common/input.h"
#include "core/verbs/goodbye.h"
#include "proto/basics.h"
#include "proto/percent.h"
#include "serve/report/shared_history.h"
#include "serve/scheduler.h"
#include "serve/session_end.h"
#include "serve/session_output.h"
#include "serve/unconfirmed.h"

/* ------------------------------------------------------------------ the request */

/* Unlike CANCEL, this also withdraws a grant that is ready, but has not been sent. */
static void refuse_waiters(struct session *session)
{
	struct call *call, *next;

	for (call = TAILQ_FIRST(&session->calls); call; call = next) {
		next = TAILQ_NEXT(call, entry);
		if (call->open && verb_may_wait(call->verb))
			call_refuse(call, PROTO_E_CANCELLED, NULL);
	}
}

static void release_locks(struct session *session)
{
	struct lock *lock;

	while ((lock = table_lock_of(session->server->table, &session->holder))) {
		const struct mutex *mutex = lock->mutex;

		goodbye_give_up_lock(lock);
		unconfirmed_track_mutex(session, mutex);
	}
}

static void cut_leases(struct session *session)
{
	struct lock *lock;

	TAILQ_FOREACH (lock, &session->holder.owned, owned_entry) {
		unconfirmed_track_lock(session, lock);
		goodbye_cut_lease(lock);
	}
}

void command_goodbye(struct session *session, const struct request *request)
{
	struct server *server = session->server;
	struct session_goodbye *goodbye = &session->goodbye;
	const int64_t wait_ms =
		request_has(request, OPTION_WAIT) ? request->wait_ms : PROTO_GOODBYE_MS;

	if (!server->env.is_for_url) {
		session_error(session, request->tag, PROTO_E_UNSUPPORTED,
			      "only the URL daemon needs a goodbye");
		return;
	}
	goodbye->was_said = goodbye->is_open = true;
	goodbye->has_repeated = false;
	goodbye->due_us = wait_ms == PROTO_WAIT_FOREVER ? CLOCK_NEVER
							: server_now_us(server) + wait_ms * MS_US;
	snprintf(goodbye->tag, sizeof(goodbye->tag), "%.*s", (int)request->tag.len,
		 request->tag.len > 0 ? request->tag.at : "");
	LIST_INSERT_HEAD(&server->goodbyes, session, goodbye.entry);
	refuse_waiters(session);
	if (request->keeps_locks)
		cut_leases(session);
	else
		release_locks(session);
}

/* ------------------------------------------------------------------ the reply */

static bool is_confirmed(struct session *session)
{
	const struct call *call;

	TAILQ_FOREACH (call, &session->calls, entry) {
		if (call_may_leave_unconfirmed(call))
			return false;
	}
	/* The session's own releases have been answered, but a failover can still undo them. */
	if (!session->goodbye.has_repeated && !unconfirmed_first(session)) {
		session->goodbye.has_repeated = true;
		unconfirmed_repeat_releases(session);
	}
	return !unconfirmed_first(session) && !shared_history_delays_exit(session);
}

/* Writes the warning for the user. Return: false if no lock may stay. */
static bool describe_unconfirmed(struct session *session, char *text, size_t size)
{
	const struct unconfirmed_value *first;
	const struct call *call;
	char name[3 * PROTO_NAME_MAX + 1];
	int64_t left_us = 0;
	bool has_others = false;

	TAILQ_FOREACH (call, &session->calls, entry) {
		if (call_may_leave_unconfirmed(call))
			unconfirmed_track_mutex(session, call->mutex);
	}
	if (unconfirmed_sweep(session) == 0)
		return false;
	first = session->goodbye.unconfirmed;
	percent_encode(first->name, strlen(first->name), name, sizeof(name));
	for (const struct unconfirmed_value *entry = first; entry; entry = entry->hh.next) {
		left_us = max_i64(left_us, entry->until_us - server_now_us(session->server));
		has_others |= strcmp(entry->name, first->name) != 0;
	}
	snprintf(text, size,
		 "'%s'%s may stay locked for up to %s: the store has not confirmed %s release",
		 name, has_others ? " and others" : "",
		 duration_format((left_us / SECOND_US + 1) * 1000).s, has_others ? "their" : "its");
	return true;
}

static void answer(struct session *session)
{
	const struct span tag = span_of(session->goodbye.tag);
	char text[PROTO_LINE_MAX];

	if (describe_unconfirmed(session, text, sizeof(text)))
		session_error(session, tag, PROTO_E_UNAVAILABLE, text);
	else
		session_ok(session, tag);
	session_end_goodbye(session);
	scheduler_add(session->server, session);
}

bool goodbyes_answer(struct server *server)
{
	struct session *session, *next;
	bool has_answered = false;

	for (session = LIST_FIRST(&server->goodbyes); session; session = next) {
		next = LIST_NEXT(session, goodbye.entry);
		if (session->gone || is_confirmed(session) ||
		    server_now_us(server) >= session->goodbye.due_us) {
			answer(session);
			has_answered = true;
		}
	}
	return has_answered;
}

int64_t goodbyes_due_us(const struct server *server)
{
	const struct session *session;
	int64_t due_us = CLOCK_NEVER;

	LIST_FOREACH (session, &server->goodbyes, goodbye.entry)
		due_us = min_i64(due_us, session->goodbye.due_us);
	return due_us;
}
