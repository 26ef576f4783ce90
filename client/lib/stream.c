/* SPDX-License-Identifier: MIT */
/* The bytes of a connection: collects and sends requests, and reads lines. */
#include "config.h"

#include "client/lib/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/line.h"

enum {
	DRAIN_READS = 64, /* the most reads in one call, even if the daemon sends without end */
	SLEEP_MAX_MS = 3600000,
	/* The longest poll(2) while a lock is held: its timeout pauses in suspend, leases don't. */
	LEASE_SLEEP_MAX_MS = 1000,
};

/* ---- sending ---- */

void rm_drop_output(struct redmutex *rm)
{
	rm->out_len = 0;
	rm_close_fd(&rm->pidfd);
}

int rm_grow_output(struct redmutex *rm)
{
	const size_t size = rm->out_size > 0 ? 2 * rm->out_size : 2 * PROTO_LINE_MAX;
	char *out;

	if (size > RM_OUTPUT_MAX)
		return rm_error_note(rm, REDMUTEX_ELIMIT,
				     "the daemon is not reading requests (%zu bytes are unsent)",
				     rm->out_len);
	out = realloc(rm->out, size);
	if (out == NULL)
		return rm_error(rm, REDMUTEX_ENOMEM);
	rm->out = out;
	rm->out_size = size;
	return 0;
}

/*
 * Is the daemon in another pid namespace than this process? If that namespace is outside of ours,
 * the daemon's pid is 0 here. If it is below ours, NSpid in proc_pid_status(5) lists several pids.
 */
static bool is_in_other_namespace(pid_t daemon)
{
	char path[64], status[4096], *numbers;
	ssize_t n;
	int fd;

	if (daemon == 0)
		return true;
	snprintf(path, sizeof(path), "/proc/%d/status", (int)daemon);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	n = read(fd, status, sizeof(status) - 1);
	close(fd);
	status[n > 0 ? n : 0] = '\0';
	numbers = strstr(status, "\nNSpid:\t");
	if (numbers == NULL)
		return false;
	numbers += strlen("\nNSpid:\t");
	return numbers[strcspn(numbers, "\t\n")] == '\t';
}

int rm_pass_owner(struct redmutex *rm, int64_t pid)
{
	struct ucred daemon;
	socklen_t size = sizeof(daemon);

	if (getsockopt(rm->fd, SOL_SOCKET, SO_PEERCRED, &daemon, &size) < 0 ||
	    !is_in_other_namespace(daemon.pid))
		return 0;
	if (rm->pidfd >= 0)
		rm_flush(rm);
	if (rm->pidfd >= 0)
		return rm_error_note(rm, REDMUTEX_ELIMIT,
				     "an earlier request with owner_pid has not been sent yet");
	rm->pidfd = (int)syscall(SYS_pidfd_open, (pid_t)pid, 0);
	if (rm->pidfd < 0)
		return rm_error_note(rm, REDMUTEX_EDENIED, "process %lld: %m", (long long)pid);
	rm->pidfd_at = rm->out_len;
	return 1;
}

/* Sends the output from `from` on. The line that carries rm->pidfd starts a new sendmsg(2). */
static ssize_t send_from(struct redmutex *rm, size_t from)
{
	union {
		struct cmsghdr header;
		char room[CMSG_SPACE(sizeof(int))];
	} control = {.room = {0}};
	struct iovec bytes = {rm->out + from, rm->out_len - from};
	struct msghdr message = {.msg_iov = &bytes, .msg_iovlen = 1};
	bool with_pidfd = rm->pidfd >= 0 && from == rm->pidfd_at;
	ssize_t n;

	if (with_pidfd) {
		message.msg_control = &control;
		message.msg_controllen = sizeof(control);
		control.header.cmsg_level = SOL_SOCKET;
		control.header.cmsg_type = SCM_RIGHTS;
		control.header.cmsg_len = CMSG_LEN(sizeof(int));
		memcpy(CMSG_DATA(&control.header), &rm->pidfd, sizeof(int));
	} else if (rm->pidfd >= 0) {
		bytes.iov_len = rm->pidfd_at - from;
	}
	n = sendmsg(rm->fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
	if (n > 0 && with_pidfd)
		rm_close_fd(&rm->pidfd);
	return n;
}

/*
 * A daemon that has closed the connection may have sent the reason before. So a send error only
 * sets out_broken. The reading thread handles the loss after it has read all replies.
 */
void rm_flush(struct redmutex *rm)
{
	size_t sent = 0;

	if (rm->fd < 0 || rm->out_broken)
		rm_drop_output(rm);
	while (sent < rm->out_len) {
		ssize_t n = send_from(rm, sent);

		if (n >= 0) {
			sent += (size_t)n;
			rm->n_sent += (size_t)n;
		} else if (errno == EAGAIN || errno == ENOBUFS) {
			break;
		} else if (errno != EINTR) {
			rm->out_broken = true;
			sent = rm->out_len;
		}
	}
	if (sent == 0)
		return;
	memmove(rm->out, rm->out + sent, rm->out_len - sent);
	rm->out_len -= sent;
	rm->pidfd_at -= rm->pidfd >= 0 ? sent : 0;
}

/* ---- receiving ---- */

void rm_wake_all(struct redmutex *rm)
{
	struct rm_wait *wait;

	LIST_FOREACH (wait, &rm->waiting, entry)
		pthread_cond_signal(&wait->cond);
	if (!rm_may_read(rm))
		eventfd_write(rm->wake_fd, 1); /* fails only if it is readable already */
}

void rm_sleep(struct redmutex *rm, short events, int64_t until_us)
{
	struct pollfd fds[] = {
		{.fd = rm->fd, .events = events},
		{.fd = rm->wake_fd, .events = POLLIN},
	};
	const int64_t max_ms = TAILQ_EMPTY(&rm->held) ? SLEEP_MAX_MS : LEASE_SLEEP_MAX_MS;
	uint64_t count;
	bool woken;
	int64_t left_ms =
		until_us == INT64_MAX ? max_ms : (until_us - redmutex_now_us() + 999) / 1000;

	if (left_ms <= 0)
		return;
	pthread_mutex_unlock(&rm->mutex);
	woken = poll(fds, 2, (int)rm_min(left_ms, max_ms)) > 0 && fds[1].revents != 0 &&
		read(rm->wake_fd, &count, sizeof(count)) > 0;
	pthread_mutex_lock(&rm->mutex);
	if (woken) /* perhaps by a signal handler, which can't wake the other threads itself */
		rm_wake_all(rm);
}

/* Removes each complete line from rm->in, and passes it to rm_line(). Calls back. */
static void consume(struct redmutex *rm)
{
	while (rm->fd >= 0 && rm->in_start < rm->in_end) {
		struct span bytes = {rm->in + rm->in_start, rm->in_end - rm->in_start};
		struct span line;
		enum line_status status = line_next(&bytes, PROTO_REPLY_MAX, &line);

		if (status == LINE_PARTIAL)
			return;
		/* Do this before handling the line: a callback may read the next ones. */
		rm->in_start = rm->in_end - bytes.len;
		if (status == LINE_TOO_LONG || rm_line(rm, line) < 0)
			rm_lost(rm, REDMUTEX_EINTERNAL, "unexpected reply from the daemon");
	}
}

/* Reads once, and handles each line. Calls back. */
static void receive(struct redmutex *rm)
{
	const bool awaits_proof = rm->resume.state == PROOF_ASKED;
	ssize_t n;

	rm->in_more = false;
	if (rm->fd < 0)
		return;
	if (rm->in_start > 0) {
		memmove(rm->in, rm->in + rm->in_start, rm->in_end - rm->in_start);
		rm->in_end -= rm->in_start;
		rm->in_start = 0;
	}
	if (awaits_proof)
		n = rm_resume_receive(rm, rm->in + rm->in_end, sizeof(rm->in) - rm->in_end);
	else
		n = recv(rm->fd, rm->in + rm->in_end, sizeof(rm->in) - rm->in_end, MSG_DONTWAIT);
	if (n > 0) {
		/* A read ends at a descriptor, even if more bytes have arrived. */
		rm->in_more = awaits_proof || n == (ssize_t)(sizeof(rm->in) - rm->in_end);
		rm->in_end += (size_t)n;
		rm->pause_ms = 0;
		rm->silent = false;
		consume(rm);
	} else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
		rm_lost(rm, REDMUTEX_ECLOSED, "");
	}
}

void rm_receive(struct redmutex *rm, bool block, int64_t deadline_us)
{
	const bool ended = rm_retry(rm, block);

	rm_flush(rm);
	/* Don't sleep if requests have ended: the caller's request may be one of them. */
	if (block && !ended) {
		deadline_us = rm_min(deadline_us, rm_min(rm_unsent_due(rm), rm_leases_due_us(rm)));
		rm_sleep(rm, rm->out_len > 0 ? POLLIN | POLLOUT : POLLIN, deadline_us);
	}
	receive(rm);
	/* Read all replies before a lease is ended: one of them may report its renewal. */
	if (!rm->in_more)
		rm_leases_due(rm);
}

bool rm_read(struct redmutex *rm)
{
	if (!rm_may_read(rm)) {
		rm_flush(rm);
		return true;
	}
	rm_reader_enter(rm);
	rm_receive(rm, false, INT64_MAX);
	for (int i = 1; i < DRAIN_READS && rm->in_more; i++)
		rm_receive(rm, false, INT64_MAX);
	rm_flush(rm);
	return rm_reader_leave(rm);
}
