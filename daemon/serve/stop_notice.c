/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/stop_notice.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/resume.h"
#include "proto/basics.h"
#include "serve/holders/proof.h"
#include "serve/session_output.h"
#include "util/log.h"

/* The most clients that the log names, for each kind of message. */
constexpr int CLIENTS_LOGGED = 20;

/*
 * Libraries that expect a proof of life keep the first descriptor of any message, and let the
 * kernel close the others. So @filler_fd, which means nothing, goes ahead of the proof.
 *
 * Return: 0, or a negative errno.
 */
static int send_notices(struct session *session, int filler_fd, int proof_fd)
{
	const int fds[] = {filler_fd, proof_fd};
	int error = 0;

	/* The notices were too many for max_output_bytes, or the connection is broken. */
	if (session->out.len <= 1)
		return -ENOBUFS;
	/*
	 * A buffered reader would take the notice together with an unread grant, and look only at
	 * the grant. A read ends after a byte with a descriptor, so send the first byte alone.
	 */
	if (socket_has_unread_output(session->fd))
		error = session_write_with_fds(session, 1, &filler_fd, 1);
	if (error)
		return error;
	return session_write_with_fds(session, session->out.len, fds, ARRAY_SIZE(fds));
}

/* Return: 0, or a negative errno. */
static int announce(struct session *session, int filler_fd)
{
	struct server *server = session->server;
	uint64_t proof;
	int fd, error;

	if (session->out.len > 0 && session->writable)
		session_write(session);
	if (session->out.len > 0)
		return -ENOBUFS;
	fd = proof_open(server->holders.survivors.proof_directory, session->peer.uid,
			session->account->charged[ACCOUNT_CLIENTS], server->env.entropy, &proof);
	if (fd < 0)
		return fd;
	resume_announce_stop(server->table, &session->holder, proof);
	error = send_notices(session, filler_fd, fd);
	close(fd);
	return error;
}

static void log_failure(const struct session *session, int error)
{
	const struct log_about about = {.pid = (int)session->peer.pid};
	char who[PEER_TEXT_SIZE];

	log_write(LOG_LEVEL_WARNING, &about, "the locks of %s stay for only one more lease: %s",
		  peer_text(&session->peer, who), strerror(error));
}

/* True if the session owns a lock, and will not ask the next daemon for it. */
static bool needs_notice(struct session *session)
{
	struct table *table = session->server->table;

	if (session->holder.gone || session->holder.resumes_by_token)
		return false;
	return table_lock_of(table, &session->holder) &&
	       !resume_can_part(table, &session->holder, session->peer.uid);
}

void sessions_announce_stop(struct server *server)
{
	const int filler_fd = eventfd(0, EFD_CLOEXEC);
	struct session *session;
	unsigned n_failed = 0;

	if (filler_fd < 0) {
		log_warning("some locks stay for only one more lease: %s", strerror(errno));
		return;
	}
	/* A grant must come before its notice. */
	while (table_deliver(server->table))
		;
	TAILQ_FOREACH (session, &server->sessions, entry) {
		int error;

		if (!needs_notice(session))
			continue;
		error = announce(session, filler_fd);
		if (error && error != -EPIPE && n_failed++ < CLIENTS_LOGGED)
			log_failure(session, -error);
	}
	close(filler_fd);
}

void sessions_leave_locks(struct server *server)
{
	struct session *session;
	unsigned n_holders = 0;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		const struct lock *lock = table_lock_of(server->table, &session->holder);

		if (!lock || session->holder.gone)
			continue;
		resume_orphan_aware(server->table, &session->holder);
		if (server->env.journal && n_holders++ < CLIENTS_LOGGED)
			session_log_lock(session, lock, LOG_LEVEL_INFO,
					 "keeps its locks, since it has not released them");
	}
}
