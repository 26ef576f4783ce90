/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/resume.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "core/resume.h"
#include "serve/answer.h"
#include "serve/holders/proof.h"
#include "serve/scheduler.h"
#include "serve/session_end.h"
#include "serve/session_output.h"
#include "util/log.h"

#define WARN_EVERY_US (60 * SECOND_US)

static int refuse_proof(struct session *session, struct span tag, enum proto_error error,
			const char *text)
{
	session_error(session, tag, error, text);
	return -1;
}

/* @action: what has failed. Logs that, too, unless only this client is at fault. */
static int fail_proof(struct session *session, struct span tag, const char *action, int error)
{
	struct server *server = session->server;
	const int64_t now_us = server_now_us(server);
	const bool is_clients_fault = error == EPIPE || error == ECONNRESET || error == EAGAIN;
	char text[REQUEST_TEXT_SIZE];

	snprintf(text, sizeof(text), "cannot %s for resume=yes: %s", action, strerror(error));
	if (!is_clients_fault && (!server->holders.proof_warned_us ||
				  now_us >= server->holders.proof_warned_us + WARN_EVERY_US)) {
		server->holders.proof_warned_us = now_us;
		log_warning("%s; the locks of this client will not survive a restart", text);
	}
	return refuse_proof(session, tag, PROTO_E_UNSUPPORTED, text);
}

int session_open_proof(struct session *session, struct span tag, uint64_t *proof)
{
	struct server *server = session->server;
	int fd;

	if (!server->holders.survivors.proof_directory)
		return refuse_proof(
			session, tag, PROTO_E_UNSUPPORTED,
			"cannot enable resume=yes: the daemon is running without a state file");
	if (session->holder.proof)
		return refuse_proof(session, tag, PROTO_E_UNSUPPORTED,
				    "resume=yes is already enabled for this connection");
	if (server->is_restarting && session->holder.n_owned == 0) {
		/* The client came too late for sessions_part(). Send it on to the next daemon. */
		session->doomed = true;
		server_mark_dirty(server, session);
		return -1;
	}
	if (server->env.ensure_state_file && !server->env.ensure_state_file(server->env.arg))
		return refuse_proof(session, tag, PROTO_E_UNSUPPORTED,
				    "cannot enable resume=yes: the daemon's state file is gone");
	fd = proof_open(server->holders.survivors.proof_directory, session->peer.uid,
			session->account->charged[ACCOUNT_CLIENTS], server->env.entropy, proof);
	return fd >= 0 ? fd : fail_proof(session, tag, "create a lock file", -fd);
}

/* The daemon keeps no descriptor of a proof, so it sends it now or never. */
void session_send_proof(struct session *session, struct span tag, struct reply_writer *w, int fd,
			uint64_t proof)
{
	const int error = session_line_send_with_fd(session, w, fd);

	close(fd);
	if (error)
		fail_proof(session, tag, "send the descriptor", -error);
	else
		session->holder.proof = proof;
}

void session_resume_lock(struct session *session, struct span tag, struct lock *lock)
{
	const struct server *server = session->server;
	/* The user daemon has one user, whose uid may differ between user namespaces. */
	const bool is_own =
		lock && (lock->credentials.uid == session->peer.uid || server->env.is_single_user);
	const struct credentials credentials = session_credentials(session);
	struct reply_writer w;

	if (server->phase != SERVER_RUNNING) {
		session_error(session, tag, PROTO_E_SHUTTING_DOWN, NULL);
	} else if (!is_own || !lock_resume(lock, &session->holder, &credentials)) {
		session_error(session, tag, PROTO_E_UNLOCK_FAIL, NULL);
	} else {
		session_line_begin(session, &w, tag, "OK");
		answer_write_terms(&w, lock);
		session_line_end(session, &w);
	}
}

void sessions_part(struct server *server)
{
	struct session *session, *next;

	for (session = TAILQ_FIRST(&server->sessions); session; session = next) {
		next = TAILQ_NEXT(session, entry);
		/* The client must receive each grant and each loss that has been reported. */
		if (session->out.len > 0 && session->writable)
			session_write(session);
		if (table_part(server->table, &session->holder, session->peer.uid))
			session_kill(session);
	}
}
