/* SPDX-License-Identifier: MIT */
/* How sessions end. */
#include "config.h"

#include "serve/session_end.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "core/table.h"
#include "serve/call.h"
#include "serve/holders/owner.h"
#include "serve/holders/unread_proofs.h"
#include "serve/report/debug_log.h"
#include "serve/report/job_verbs.h"
#include "serve/report/list.h"
#include "serve/report/lock_log.h"
#include "serve/report/log_query.h"
#include "serve/scheduler.h"
#include "serve/session_output.h"
#include "serve/unconfirmed.h"

/* Ends an open call without a reply. The core may still deliver a result. */
static void call_abandon(struct call *call)
{
	call_answered(call);
	if (call->list)
		list_cancel(call);
	else if (call->query)
		log_query_cancel(call);
	else if (call->job_call)
		job_call_free(call);
	else if (verb_may_wait(call->verb))
		request_cancel(&call->request);
}

void call_refuse(struct call *call, enum proto_error error, const char *text)
{
	session_error(call->session, call_tag(call), error, text);
	call_abandon(call);
}

void call_cancel(struct call *call)
{
	if (verb_may_wait(call->verb))
		request_cancel(&call->request); /* the core answers CANCELLED */
	if (!table_deliver_request(call->session->server->table, &call->request))
		call_refuse(call, PROTO_E_CANCELLED, NULL);
}

void session_end_goodbye(struct session *session)
{
	if (session->goodbye.is_open)
		LIST_REMOVE(session, goodbye.entry);
	session->goodbye.is_open = false;
}

void session_close(struct session *session)
{
	struct server *server = session->server;

	if (debug_log_is_on())
		debug_log_disconnected(session);
	event_del(&session->read_event);
	event_del(&session->write_event);
	/* fd_passing_close() reads the rest of the input. Otherwise the client would get
	 * ECONNRESET. */
	if (!unread_proof_keep(session))
		fd_passing_close(session->fd);
	session->fd = -1;
	fd_passing_drop(&session->passed, UINT64_MAX);
	buffer_clear(&server->buffers, &session->in);
	session_drop_output(session);
	session_end_goodbye(session);
	scheduler_remove(server, session);
	session->state = SESSION_DEAD;
	TAILQ_REMOVE(&server->sessions, session, entry);
	TAILQ_INSERT_TAIL(&server->dead, session, entry);
	server->n_sessions--;
	server->has_room = true;
}

static void drop_locks(struct session *session)
{
	lock_log_disconnected(session);
	table_drop_holder(session->server->table, &session->holder);
}

void session_kill(struct session *session)
{
	struct call *call, *next;

	if (session->state == SESSION_DEAD)
		return;
	for (call = TAILQ_FIRST(&session->calls); call; call = next) {
		next = TAILQ_NEXT(call, entry);
		if (call->open)
			call_abandon(call); /* the client sees the end of the connection */
	}
	drop_locks(session);
	session_close(session);
}

bool session_reap(struct session *session)
{
	struct server *server = session->server;

	/* Free the call of a QUIT here: unlike other calls, it never passes through the core. */
	if (session->quit && !session->quit->open) {
		struct call *quit = session->quit;

		session->quit = NULL;
		call_free(quit);
	}
	if (session->n_calls > 0)
		return false;
	assert(session->n_open == 0 && TAILQ_EMPTY(&session->calls));
	/* A cancelled ACQUIRE may have been granted nevertheless, so release locks again. */
	if (!table_drop_holder(server->table, &session->holder))
		return false;
	if (session->dirty)
		TAILQ_REMOVE(&server->dirty, session, dirty_entry);
	TAILQ_REMOVE(&server->dead, session, entry);
	account_credit(session->account, ACCOUNT_CLIENTS, 1);
	owner_forget_session(session);
	unconfirmed_clear(session);
	peer_deinit(&session->peer);
	free(session->job.command);
	free(session->job.dir);
	free(session);
	return true;
}

void session_finish(struct session *session)
{
	drop_locks(session);
	session->state = SESSION_CLOSING;
	server_mark_dirty(session->server, session);
}

void session_hang_up(struct session *session)
{
	struct call *call;

	if (session->hung_up)
		return;
	session->hung_up = true;
	TAILQ_FOREACH (call, &session->calls, entry) {
		if (call->open && verb_may_wait(call->verb))
			request_hang_up(&call->request);
	}
}

void session_gone(struct session *session)
{
	struct call *call, *next;

	session->hung_up = true;
	if (session->gone)
		return;
	session->gone = true;
	session->readable = !session->eof; /* requests still in the socket are carried out, too */
	session_drop_output(session);
	for (call = TAILQ_FIRST(&session->calls); call; call = next) {
		next = TAILQ_NEXT(call, entry);
		if (call->open && verb_may_wait(call->verb))
			request_cancel(&call->request);
		else if (call->open && call->verb == VERB_LIST)
			call_cancel(call);
	}
	drop_locks(session);
	server_mark_dirty(session->server, session);
	scheduler_add(session->server, session);
}

void session_look_for_hang_up(struct session *session)
{
	struct pollfd poll_fd = {.fd = session->fd, .events = POLLRDHUP};

	if (poll(&poll_fd, 1, 0) <= 0)
		return;
	if (poll_fd.revents & (POLLHUP | POLLERR)) {
		session_gone(session);
	} else {
		session_hang_up(session);
		session->readable = true; /* requests still in the socket are carried out, too */
	}
}

void session_quit(struct session *session, struct call *quit)
{
	struct call *call, *next;

	session->quit = quit;
	for (call = TAILQ_FIRST(&session->calls); call; call = next) {
		next = TAILQ_NEXT(call, entry);
		if (call->open && (verb_may_wait(call->verb) || call->verb == VERB_LIST))
			call_cancel(call);
	}
	scheduler_add(session->server, session);
}

bool session_release(struct session *session)
{
	struct lock *lock;

	while ((lock = table_lock_of(session->server->table, &session->holder))) {
		struct call *call = call_new_silent(session);

		memcpy(call->request.token, lock->token, sizeof(call->request.token));
		call->mutex = lock->mutex;
		call->request.from = &session->holder;
		mutex_request(lock->mutex, &call->request, REQUEST_RELEASE);
		if (scheduler_slice_is_over(session->server, session))
			return false;
	}
	return true;
}
