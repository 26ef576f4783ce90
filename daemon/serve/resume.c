/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/resume.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "core/resume.h"
#include "serve/answer.h"
#include "serve/proof.h"
#include "serve/scheduler.h"
#include "serve/session_end.h"
#include "serve/session_output.h"

static int refuse_proof(struct session *session, struct span tag, enum proto_error error,
			const char *text)
{
	session_error(session, tag, error, text);
	return -1;
}

int session_open_proof(struct session *session, struct span tag, uint64_t *proof)
{
	struct server *server = session->server;
	char text[REQUEST_TEXT_SIZE];
	int fd;

	if (!server->survivors.proof_directory)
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
	fd = proof_open(server->survivors.proof_directory, session->peer.uid,
			session->account->charged[ACCOUNT_CLIENTS], server->env.entropy, proof);
	if (fd >= 0)
		return fd;
	snprintf(text, sizeof(text), "cannot create a lock file for resume=yes: %s", strerror(-fd));
	return refuse_proof(session, tag, PROTO_E_UNSUPPORTED, text);
}

/*
 * The daemon keeps no descriptor of a proof, so it sends it now or never. In either case the reply
 * follows, and only locks that are granted under a proof are reported as resumable.
 */
void session_send_proof(struct session *session, int fd, uint64_t proof)
{
	if (session_write_with_fd(session, fd))
		session->holder.proof = proof;
	close(fd);
}

void session_resume_lock(struct session *session, struct span tag, struct lock *lock)
{
	const struct server *server = session->server;
	/* The user's daemon has one user, whose uid may differ between user namespaces. */
	const bool is_own =
		lock && (lock->credentials.uid == session->peer.uid || server->env.is_private);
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
