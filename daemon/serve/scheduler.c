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

static void line_up(struct server *server, struct account *account)
{
	if (account->is_scheduled)
		return;
	account->is_scheduled = true;
	TAILQ_INSERT_TAIL(&server->turns, account, scheduler_entry);
}

void scheduler_add(struct server *server, struct session *session)
{
	struct account *account = session->account;

	if (session->ready || session->state == SESSION_DEAD)
		return;
	if (session->held)
		TAILQ_REMOVE(&account->held, session, ready_entry);
	session->held = false;
	session->ready = true;
	session->behind = !is_fresh(session, server->tick_from_us);
	if (session->behind)
		TAILQ_INSERT_TAIL(&account->behind, session, ready_entry);
	else
		TAILQ_INSERT_TAIL(&account->fresh, session, ready_entry);
	line_up(server, account);
}

void scheduler_add_first(struct server *server, struct session *session)
{
	if (session->state == SESSION_DEAD)
		return;
	scheduler_remove(server, session);
	session->ready = true;
	session->behind = false;
	TAILQ_INSERT_HEAD(&session->account->fresh, session, ready_entry);
	line_up(server, session->account);
}

void scheduler_remove(struct server *server, struct session *session)
{
	struct account *account = session->account;

	if (session->ready && session->behind)
		TAILQ_REMOVE(&account->behind, session, ready_entry);
	else if (session->ready)
		TAILQ_REMOVE(&account->fresh, session, ready_entry);
	else if (session->held)
		TAILQ_REMOVE(&account->held, session, ready_entry);
	session->ready = session->held = false;
	if (account->is_scheduled && TAILQ_EMPTY(&account->fresh) &&
	    TAILQ_EMPTY(&account->behind)) {
		account->is_scheduled = false;
		TAILQ_REMOVE(&server->turns, account, scheduler_entry);
	}
}

bool scheduler_have_time(const struct server *server)
{
	return server->worked_us < SCHEDULER_AT_ONCE_US;
}

bool scheduler_must_wait(struct server *server, const struct session *session)
{
	return session->ready || !scheduler_have_time(server) ||
	       session->used_us >= SCHEDULER_FRESH_US;
}

bool scheduler_continue(const struct server *server)
{
	return !TAILQ_EMPTY(&server->turns) && server->worked_us < SCHEDULER_WORK_US;
}

struct session *scheduler_next(struct server *server)
{
	struct account *account = TAILQ_FIRST(&server->turns);
	struct session *session;

	if (!scheduler_continue(server))
		return NULL;
	session = TAILQ_FIRST(&account->fresh);
	if (!session || (!TAILQ_EMPTY(&account->behind) &&
			 ++account->n_fresh_in_row >= SCHEDULER_FRESH_IN_ROW)) {
		session = TAILQ_FIRST(&account->behind);
		account->n_fresh_in_row = 0;
	}
	scheduler_remove(server, session);
	if (account->is_scheduled) {
		TAILQ_REMOVE(&server->turns, account, scheduler_entry);
		TAILQ_INSERT_TAIL(&server->turns, account, scheduler_entry);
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
	server->n_entries++;
	/* If many timers are due, each turn of the loop runs a portion of them. */
	if (server->timed_us == 0 || table_next_us(server->table) > server->timed_us)
		server->timed_us = table_tick(server->table);
	if (server->tick_from_us == 0)
		server->tick_from_us = server->timed_us;
}

void server_heard(struct server *server)
{
	struct server_store *store;

	if (++server->n_heard % SERVER_HEARD_AHEAD != 0)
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
