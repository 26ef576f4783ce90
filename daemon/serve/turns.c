/* SPDX-License-Identifier: MIT */
/* Scheduling of sessions. */
#include "config.h"

#include "serve/turns.h"

#include "core/table.h"
#include "serve/state.h"

/* Has the session had little run time lately? First lets its used_us decay up to now_us. */
static bool is_fresh(struct session *session, int64_t now_us)
{
	const int64_t forgiven_us = (now_us - session->used_from_us) / TURNS_DECAY;

	if (forgiven_us > 0) {
		session->used_us =
			session->used_us > forgiven_us ? session->used_us - forgiven_us : 0;
		session->used_from_us = now_us;
	}
	return session->used_us < TURNS_FRESH_US;
}

static void line_up(struct server *server, struct account *account)
{
	if (account->in_turn)
		return;
	account->in_turn = true;
	TAILQ_INSERT_TAIL(&server->turns, account, turn_entry);
}

void turns_add(struct server *server, struct session *session)
{
	struct account *account = session->account;

	if (session->ready || session->state == SESSION_DEAD)
		return;
	if (session->held)
		TAILQ_REMOVE(&account->held, session, ready_entry);
	session->held = false;
	session->ready = true;
	session->behind = !is_fresh(session, server->turn_from_us);
	if (session->behind)
		TAILQ_INSERT_TAIL(&account->behind, session, ready_entry);
	else
		TAILQ_INSERT_TAIL(&account->fresh, session, ready_entry);
	line_up(server, account);
}

void turns_add_first(struct server *server, struct session *session)
{
	if (session->state == SESSION_DEAD)
		return;
	turns_remove(server, session);
	session->ready = true;
	session->behind = false;
	TAILQ_INSERT_HEAD(&session->account->fresh, session, ready_entry);
	line_up(server, session->account);
}

void turns_remove(struct server *server, struct session *session)
{
	struct account *account = session->account;

	if (session->ready && session->behind)
		TAILQ_REMOVE(&account->behind, session, ready_entry);
	else if (session->ready)
		TAILQ_REMOVE(&account->fresh, session, ready_entry);
	else if (session->held)
		TAILQ_REMOVE(&account->held, session, ready_entry);
	session->ready = session->held = false;
	if (account->in_turn && TAILQ_EMPTY(&account->fresh) && TAILQ_EMPTY(&account->behind)) {
		account->in_turn = false;
		TAILQ_REMOVE(&server->turns, account, turn_entry);
	}
}

bool turns_have_time(const struct server *server)
{
	return server->worked_us < TURNS_AT_ONCE_US;
}

bool turns_must_wait(struct server *server, const struct session *session)
{
	return session->ready || !turns_have_time(server) || session->used_us >= TURNS_FRESH_US;
}

bool turns_go_on(const struct server *server)
{
	return !TAILQ_EMPTY(&server->turns) && server->worked_us < TURNS_WORK_US;
}

struct session *turns_next(struct server *server)
{
	struct account *account = TAILQ_FIRST(&server->turns);
	struct session *session;

	if (!turns_go_on(server))
		return NULL;
	session = TAILQ_FIRST(&account->fresh);
	if (!session ||
	    (!TAILQ_EMPTY(&account->behind) && ++account->n_fresh_in_row >= TURNS_FRESH_IN_ROW)) {
		session = TAILQ_FIRST(&account->behind);
		account->n_fresh_in_row = 0;
	}
	turns_remove(server, session);
	if (account->in_turn) {
		TAILQ_REMOVE(&server->turns, account, turn_entry);
		TAILQ_INSERT_TAIL(&server->turns, account, turn_entry);
	}
	return session;
}

bool turns_slice_is_over(struct server *server, struct session *session)
{
	if (server_now_us(server) < session->slice_end_us)
		return false;
	turns_add(server, session);
	return true;
}

bool turns_user_is_full(const struct account *account)
{
	return account_is_full(account, ACCOUNT_OUTPUT) || account_is_full(account, ACCOUNT_CALLS);
}

void turns_hold(struct server *server, struct session *session)
{
	if (session->held)
		return;
	turns_remove(server, session);
	session->held = true;
	TAILQ_INSERT_TAIL(&session->account->held, session, ready_entry);
}

void turns_relieve(struct server *server, const struct account *account)
{
	struct session *session = TAILQ_FIRST(&account->held);

	if (session && !turns_user_is_full(account))
		turns_add(server, session);
}

void server_turn(struct server *server)
{
	server->n_entries++;
	/* If many timers are due, each turn of the loop runs a portion of them. */
	if (server->timed_us == 0 || table_next_us(server->table) > server->timed_us)
		server->timed_us = table_turn(server->table);
	if (server->turn_from_us == 0)
		server->turn_from_us = server->timed_us;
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
