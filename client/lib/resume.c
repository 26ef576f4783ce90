/* SPDX-License-Identifier: MIT */
/*
 * The proof of life, with which a connection's locks survive a restart of the daemon.
 *
 * The daemon sends a descriptor, and the next daemon keeps the locks while it is open. After a
 * restart the library resumes each lock on a new connection, under that connection's proof. Then
 * it closes the earlier proofs, which frees any lock whose grant has never arrived.
 */
#include "config.h"

#include "client/lib/resume.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "client/lib/system.h"
#include "proto/basics.h"

/* A new daemon waits 250 ms for the waiters of the previous one, so retry often at first. */
constexpr int EAGER_RETRY_MS = 100;
constexpr int EAGER_MS = 15000;
/* How long the calls of a default connection wait for a daemon. */
constexpr int HOLDER_WAIT_MS = 15000;

void rm_resume_init(struct redmutex *rm, int64_t restart_wait_ms)
{
	rm->resume = (struct rm_resume){
		.proof_fd = -1,
		.restart_wait_ms = rm->reconnect_ms == 0 ? restart_wait_ms : 0,
		.is_default = rm->reconnect_ms == 0 && restart_wait_ms == 0,
	};
}

static void close_old_proofs(struct rm_resume *resume)
{
	while (resume->n_old_fds > 0)
		rm_close_fd(&resume->old_fds[--resume->n_old_fds]);
}

void rm_resume_close(struct redmutex *rm)
{
	rm_close_fd(&rm->resume.proof_fd);
	close_old_proofs(&rm->resume);
}

/* ---- getting a proof ---- */

bool rm_resume_wants_proof(struct redmutex *rm)
{
	struct rm_resume *resume = &rm->resume;
	int *old_fds;

	if (resume->state != PROOF_UNASKED)
		return false;
	/* Make room now, so that rm_resume_disconnected() cannot fail. */
	old_fds = realloc(resume->old_fds, (resume->n_old_fds + 1) * sizeof(*old_fds));
	if (old_fds == NULL)
		return false;
	resume->old_fds = old_fds;
	resume->state = PROOF_ASKED;
	if (resume->restart_wait_ms != 0)
		rm->reconnect_ms = resume->restart_wait_ms;
	return true;
}

ssize_t rm_resume_receive(struct redmutex *rm, void *buffer, size_t size)
{
	union {
		struct cmsghdr header;
		char room[CMSG_SPACE(sizeof(int))];
	} control;
	struct iovec bytes = {buffer, size};
	struct msghdr message = {
		.msg_iov = &bytes,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = CMSG_LEN(sizeof(int)), /* the kernel closes further descriptors */
	};
	const ssize_t n = recvmsg(rm->fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	const struct cmsghdr *header = n > 0 ? CMSG_FIRSTHDR(&message) : NULL;
	int fd;

	if (header == NULL || header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_RIGHTS ||
	    header->cmsg_len < CMSG_LEN(sizeof(int)))
		return n;
	memcpy(&fd, CMSG_DATA(header), sizeof(fd));
	rm_close_fd(&rm->resume.proof_fd);
	rm->resume.proof_fd = rm_above_streams(fd);
	rm->resume.n_proofs++;
	return n;
}

void rm_resume_expect_no_restart(struct redmutex *rm)
{
	if (rm->resume.restart_wait_ms != 0)
		rm->reconnect_ms = 0;
}

void rm_resume_answered(struct redmutex *rm)
{
	rm->resume.state = PROOF_ANSWERED;
	if (rm->resume.proof_fd < 0)
		rm_resume_expect_no_restart(rm);
}

/* ---- between two daemons ---- */

void rm_resume_disconnected(struct redmutex *rm)
{
	struct rm_resume *resume = &rm->resume;

	if (resume->proof_fd >= 0 || resume->state == PROOF_ASKED)
		resume->eager_until_us = rm_time_after(EAGER_MS);
	if (resume->proof_fd >= 0)
		resume->old_fds[resume->n_old_fds++] = resume->proof_fd;
	resume->proof_fd = -1;
	resume->state = PROOF_UNASKED;
}

void rm_resume_settle(struct redmutex *rm)
{
	if (rm->resume.is_default)
		rm->reconnect_ms = rm->resume.n_absent > 0 ? HOLDER_WAIT_MS : 0;
	else if (rm->resume.n_absent > 0 && rm->resume.restart_wait_ms != 0)
		rm->reconnect_ms = rm->resume.restart_wait_ms; /* even after a stop */
	if (rm->resume.n_absent == 0)
		close_old_proofs(&rm->resume);
}

int64_t rm_resume_pause_ms(const struct redmutex *rm, int64_t pause_ms)
{
	return redmutex_now_us() < rm->resume.eager_until_us ? min_i64(pause_ms, EAGER_RETRY_MS)
							     : pause_ms;
}
