/* SPDX-License-Identifier: MIT */
/* The bytes that are yet to be sent, and the descriptor that goes with them. */
#include "config.h"

#include "client/lib/output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/lib/error.h"
#include "client/lib/system.h"
#include "common/process.h"
#include "proto/basics.h"

void rm_drop_output(struct redmutex *rm)
{
	rm->has_promised = false;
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
	status[max_i64(n, 0)] = '\0';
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
	rm->pidfd = process_open_pidfd((pid_t)pid);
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
