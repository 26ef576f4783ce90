/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "server_stop.h"

#include "core/resume.h"
#include "core/table.h"
#include "journal/journal.h"
#include "serve/listener.h"
#include "serve/report/shared_history.h"
#include "serve/restart_notice.h"
#include "serve/resume.h"
#include "serve/state.h"
#include "util/log.h"

/*
 * After SIGTERM, clients have GRACE_US to release their locks, and the event loop ends after
 * STOP_US at the latest. The daemon promises to end within two seconds. The rest of that time is
 * for the exit of the process, which takes longer on a busy machine.
 */
#define GRACE_US SECOND_US
#define STOP_US (1600 * MS_US)

/* The grace if no client owns a lock. A longer pause would end jobs with short leases. */
#define SHORT_GRACE_US (100 * MS_US)

static bool any_client_owns_a_lock(const struct server *server)
{
	const struct session *session;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		if (session->holder.n_owned > 0)
			return true;
	}
	return false;
}

static bool any_client_awaits_a_reply(const struct server *server)
{
	const struct session *session;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		if (session->n_open > 0)
			return true;
	}
	return false;
}

/*
 * A client may connect only to release its process's lock. If a restart dropped that request, the
 * next daemon would keep the lock for as long as the process runs.
 */
static bool expects_request(const struct server *server)
{
	const struct session *session;

	if (!server->is_restarting || server->env.is_single_user)
		return false;
	TAILQ_FOREACH (session, &server->sessions, entry) {
		if (session->passed.n_received == 0 || session->in.len > 0)
			return true;
	}
	return false;
}

static bool needs_grace(const struct server *server)
{
	return any_client_owns_a_lock(server) || expects_request(server);
}

int64_t server_stop_due_us(const struct server *server)
{
	if (server->phase == SERVER_GRACE && !any_client_owns_a_lock(server))
		return server->phase_end_us - GRACE_US + SHORT_GRACE_US;
	return server->phase_end_us;
}

bool server_stop_step(struct server *server)
{
	const bool over = server->phase != SERVER_RUNNING &&
			  server_now_us(server) >= server_stop_due_us(server);

	if (server->phase == SERVER_GRACE && (over || !needs_grace(server))) {
		table_check_all_absent(server->table);
		sessions_keep_unaware(server);
		table_stop_release(server->table);
		server->phase = SERVER_RELEASING;
		server->phase_end_us += STOP_US - GRACE_US;
		return true;
	}
	if (server->phase == SERVER_RELEASING &&
	    (over || (table_stopped(server->table) && !any_client_awaits_a_reply(server) &&
		      !shared_history_is_writing(server->report.shared_history)))) {
		if (!table_stopped(server->table))
			log_warning("stopping with unconfirmed releases; the remaining locks will "
				    "expire or be removed at the next start");
		table_abandon(server->table);
		server->phase = SERVER_STOPPED;
		return true;
	}
	return false;
}

static void begin_stop(struct server *server, bool is_restart)
{
	/* Any client starts the user daemon again. */
	const bool expects_next = is_restart || server->env.is_single_user;

	if (server->phase != SERVER_RUNNING)
		return;
	if (server->upgrade)
		server->upgrade_hooks->cancel(server);
	/* A lock can only stay if the next daemon finds it in the state file. */
	server->is_restarting =
		expects_next && server->env.journal && journal_flush(server->env.journal);
	log_info("%s", server->is_restarting && !server->env.is_single_user
			       ? "stopping for a restart"
			       : "stopping");
	if (!expects_next && server->listener)
		listener_mark_stopped(server->listener);
	listener_close(server->listener);
	server->listener = NULL;
	if (server->is_restarting)
		sessions_part(server);
	/* A client that cannot resume starts no daemon, so only a restart keeps its lock. */
	if (server->is_restarting && is_restart)
		sessions_announce_restart(server);
	table_stop(server->table);
	shared_history_flush(server->report.shared_history);
	server->phase = SERVER_GRACE;
	server->phase_end_us = server_now_us(server) + GRACE_US;
}

void server_stop(struct server *server)
{
	begin_stop(server, false);
}

void server_restart(struct server *server)
{
	begin_stop(server, true);
}
