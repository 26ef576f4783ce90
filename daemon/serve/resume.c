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

constexpr int64_t WARN_EVERY_US = 60 * SECOND_US;

static int refuse_proof(struct session *session, struct span tag, const char *problem)
{
	char text[PROOF_WARNING_SIZE];

	snprintf(text, sizeof(text), "cannot enable resume=yes: %s", problem);
	session_error(session, tag, PROTO_E_UNSUPPORTED, text);
	return -1;
}

/* Refuses a proof that the daemon should be able to give, and warns in the log and the status. */
static int fail_proof(struct session *session, struct span tag, const char *problem)
{
	struct proof_warning *warning = &session->server->holders.proof_warning;
	const int64_t now_us = server_now_us(session->server);

	snprintf(warning->text, sizeof(warning->text),
		 "the locks of new clients will not survive a restart: %s", problem);
	if (!warning->logged_us || now_us >= warning->logged_us + WARN_EVERY_US) {
		warning->logged_us = now_us;
		warning->is_shown = false;
		log_warning("%s", warning->text);
	}
	return refuse_proof(session, tag, problem);
}

static int fail_to_create(struct session *session, struct span tag, int error)
{
	char problem[REQUEST_TEXT_SIZE];

	snprintf(problem, sizeof(problem), "cannot create a file in %s: %s",
		 session->server->holders.survivors.proof_directory, strerror(error));
	return fail_proof(session, tag, problem);
}

static void fail_to_send(struct session *session, struct span tag, int error)
{
	const bool is_clients_fault = error == EPIPE || error == ECONNRESET || error == EAGAIN;
	char problem[REQUEST_TEXT_SIZE];

	snprintf(problem, sizeof(problem), "cannot send a descriptor: %s", strerror(error));
	if (is_clients_fault)
		refuse_proof(session, tag, problem);
	else
		fail_proof(session, tag, problem);
}

int session_open_proof(struct session *session, struct span tag, uint64_t *proof)
{
	struct server *server = session->server;
	int fd;

	if (server->env.is_for_url)
		return refuse_proof(session, tag, "a URL daemon has no state file");
	if (!server->holders.survivors.proof_directory)
		return fail_proof(session, tag, "the daemon is running without a state file");
	if (session->holder.proof)
		return refuse_proof(session, tag, "it is already enabled for this connection");
	if (server->is_restarting && session->holder.n_owned == 0) {
		/* The client came too late for sessions_part(). Send it on to the next daemon. */
		session->doomed = true;
		server_mark_dirty(server, session);
		return -1;
	}
	if (server->env.ensure_state_file && !server->env.ensure_state_file(server->env.arg))
		return fail_proof(session, tag, "the daemon's state file is gone");
	fd = proof_open(server->holders.survivors.proof_directory, session->peer.uid,
			session->account->charged[ACCOUNT_CLIENTS], server->env.entropy, proof);
	return fd >= 0 ? fd : fail_to_create(session, tag, -fd);
}

bool session_resume_by_token(struct session *session, struct span tag)
{
	if (!session->server->env.journal) {
		refuse_proof(session, tag, "the daemon has no state file");
		return false;
	}
	session->holder.resumes_by_token = true;
	return true;
}

/* The daemon keeps no descriptor of a proof, so it sends it now or never. */
void session_send_proof(struct session *session, struct span tag, struct reply_writer *w, int fd,
			uint64_t proof)
{
	const int error = session_line_send_with_fd(session, w, fd);

	close(fd);
	if (error) {
		fail_to_send(session, tag, -error);
		return;
	}
	session->holder.proof = proof;
	session->server->holders.proof_warning.text[0] = '\0';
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
	} else if (lock && !is_own) {
		session_error(session, tag, PROTO_E_UNLOCK_FAIL,
			      "the lock was taken as another user, for example before setuid(2)");
	} else if (!lock || !resume_lock(lock, &session->holder, &credentials)) {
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
		if (resume_part(server->table, &session->holder, session->peer.uid))
			session_kill(session);
	}
}
