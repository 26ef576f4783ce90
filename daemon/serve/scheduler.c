/* SPDX-License-Identifier: MIT */
/* Scheduling of sessions. */
#include "config.h"

#include "serve/scheduler.h"

#include "core/table.h"
#include "serve/state.h"

/* Has the session had little run time lately? First lets its used_us decay up to now_us. */
static bool is_fresh(struct session *session, int64_t now_us)
{
	const int64_t forgiven_us = (now_us - session->used_from_us) / SCHEDULER_DECAY;

	if (forgiven_us > 0) {
		session->used_us =
			session->used_us > forgiven_us ? session->used_us - forgiven_us : 0;
		session->used_from_us = now_us;
	}
	return session->used_us < SCHEDULER_FRESH_US;
}

static void enqueue(struct server *server, struct session *session, struct session_list *queue)
{
	struct account *account = session->account;

	scheduler_remove(server, session);
	session->run_queue = queue;
	TAILQ_INSERT_TAIL(queue, session, ready_entry);
	server->scheduler.n_closing += queue == &account->closing;
	if (!account->is_scheduled)
		TAILQ_INSERT_TAIL(&server->scheduler.turns, account, scheduler_entry);
	account->is_scheduled = true;
}

void scheduler_add(struct server *server, struct session *session)
{
	struct account *account = session->account;

	if (!session->run_queue && session->state != SESSION_DEAD)
		enqueue(server, session,
			is_fresh(session, server->loop.tick_from_us) ? &account->fresh
								     : &account->behind);
}

void scheduler_add_closing(struct server *server, struct session *session)
{
	if (session->state != SESSION_DEAD)
		enqueue(server, session, &session->account->closing);
}

void scheduler_remove(struct server *server, struct session *session)
{
	struct account *account = session->account;

	if (session->run_queue)
		TAILQ_REMOVE(session->run_queue, session, ready_entry);
	else if (session->held)
		TAILQ_REMOVE(&account->held, session, ready_entry);
	server->scheduler.n_closing -= session->run_queue == &account->closing;
	session->run_queue = NULL;
	session->held = false;
	if (account->is_scheduled && TAILQ_EMPTY(&account->fresh) &&
	    TAILQ_EMPTY(&account->behind) && TAILQ_EMPTY(&account->closing)) {
		account->is_scheduled = false;
		TAILQ_REMOVE(&server->scheduler.turns, account, scheduler_entry);
	}
}

static bool has_worked_less(const struct server *server, int64_t limit_us)
{
	const bool is_draining = server->scheduler.n_closed >= SCHEDULER_MANY_CLOSED &&
				 !server->scheduler.has_accepted;

	return server->scheduler.worked_us < (is_draining ? SCHEDULER_SLICE_US : limit_us);
}

bool scheduler_have_time(const struct server *server)
{
	return has_worked_less(server, SCHEDULER_AT_ONCE_US);
}

bool scheduler_must_wait(struct server *server, const struct session *session)
{
	return session->run_queue || !scheduler_have_time(server) ||
	       session->used_us >= SCHEDULER_FRESH_US;
}

bool scheduler_continue(const struct server *server)
{
	return !TAILQ_EMPTY(&server->scheduler.turns) && has_worked_less(server, SCHEDULER_WORK_US);
}

/* @account: has a queued session */
static struct session *next_of(struct account *account)
{
	struct session *fresh = TAILQ_FIRST(&account->fresh), *busy = TAILQ_FIRST(&account->behind);

	account->closed_last =
		!TAILQ_EMPTY(&account->closing) && (!account->closed_last || (!fresh && !busy));
	if (account->closed_last)
		return TAILQ_FIRST(&account->closing);
	if (fresh && (!busy || ++account->n_fresh_in_row < SCHEDULER_FRESH_IN_ROW))
		return fresh;
	account->n_fresh_in_row = 0;
	return busy;
}

struct session *scheduler_next(struct server *server)
{
	struct account *account = TAILQ_FIRST(&server->scheduler.turns);
	struct session *session;

	if (!scheduler_continue(server))
		return NULL;
	session = next_of(account);
	scheduler_remove(server, session);
	if (account->is_scheduled) {
		TAILQ_REMOVE(&server->scheduler.turns, account, scheduler_entry);
		TAILQ_INSERT_TAIL(&server->scheduler.turns, account, scheduler_entry);
	}
	return session;
}

bool scheduler_slice_is_over(struct server *server, struct session *session)
{
	if (server_now_us(server) < session->slice_end_us)
		return false;
	scheduler_add(server, session);
	return true;
}

bool scheduler_user_is_full(const struct account *account)
{
	return account_is_full(account, ACCOUNT_OUTPUT) || account_is_full(account, ACCOUNT_CALLS);
}

void scheduler_hold(struct server *server, struct session *session)
{
	if (session->held)
		return;
	scheduler_remove(server, session);
	session->held = true;
	TAILQ_INSERT_TAIL(&session->account->held, session, ready_entry);
}

void scheduler_relieve(struct server *server, const struct account *account)
{
	struct session *session = TAILQ_FIRST(&account->held);

	if (session && !scheduler_user_is_full(account))
		scheduler_add(server, session);
}

void server_tick(struct server *server)
{
	server->loop.n_entries++;
	/* If many timers are due, each tick runs a batch of them. */
	if (server->loop.timed_us == 0 || table_next_us(server->table) > server->loop.timed_us)
		server->loop.timed_us = table_tick(server->table);
	if (server->loop.tick_from_us == 0)
		server->loop.tick_from_us = server->loop.timed_us;
}

void server_heard(struct server *server)
{
	struct server_store *store;

	if (++server->loop.n_heard % SERVER_HEARD_AHEAD != 0)
		return;
	LIST_FOREACH (store, &server->stores, entry)
		store_flush(store->store);
}

void server_mark_dirty(struct server *server, struct session *session)
{
	if (session->dirty)
		return;
	session->dirty = true;
	TAILQ_INSERT_TAIL(&server->dirty, session, dirty_entry);
}
