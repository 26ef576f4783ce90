/* SPDX-License-Identifier: MIT */
/* Descriptors that clients send with their requests. */
#include "config.h"

#include "serve/fd_passing.h"

#include <poll.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "serve/account.h"

/*
 * The most descriptors that a message can have (SCM_MAX_FD). If the buffer were smaller, the kernel
 * would close the rest of them, which can block the daemon: see fd_passing_end().
 */
enum { MESSAGE_FDS_MAX = 253 };

void fd_passing_end(int fd)
{
	static const struct sockaddr nobody = {.sa_family = AF_UNSPEC};
	static const struct linger none;

	setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof(none));
	/* Also disconnect: then close(2) can't block even if the client sets SO_LINGER again. */
	(void)connect(fd, &nobody, sizeof(nobody));
	close(fd);
}

static void keep(struct passed *passed, int fd, size_t n_bytes)
{
	struct account *account = passed->account;

	if (!account || passed->n == PASSED_FDS_MAX ||
	    account_is_full(account, ACCOUNT_DESCRIPTORS) || descriptors_scarce_for(fd, account)) {
		fd_passing_end(fd);
		return;
	}
	account_charge(account, ACCOUNT_DESCRIPTORS, 1);
	passed->list[passed->n].fd = fd;
	passed->list[passed->n].from = passed->n_received;
	passed->list[passed->n++].end = passed->n_received + n_bytes;
}

static void take_over(struct passed *passed, const struct cmsghdr *head, size_t n_bytes)
{
	const size_t n = (head->cmsg_len - CMSG_LEN(0)) / sizeof(int);
	int fds[MESSAGE_FDS_MAX];

	memcpy(fds, CMSG_DATA(head), n * sizeof(int));
	for (size_t i = 0; i < n; i++)
		keep(passed, fds[i], n_bytes);
}

ssize_t fd_passing_receive(struct passed *passed, int fd, void *buf, size_t size, int flags,
			   bool *had_any)
{
	union {
		struct cmsghdr head;
		char bytes[CMSG_SPACE(MESSAGE_FDS_MAX * sizeof(int))];
	} control;
	struct iovec iovec = {buf, size};
	struct msghdr message = {
		.msg_iov = &iovec,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = sizeof(control),
	};
	ssize_t n = recvmsg(fd, &message, flags | MSG_CMSG_CLOEXEC);

	*had_any = n > 0 && (message.msg_controllen > 0 || message.msg_flags & MSG_CTRUNC);
	if (n <= 0)
		return n;
	for (struct cmsghdr *head = CMSG_FIRSTHDR(&message); head;
	     head = CMSG_NXTHDR(&message, head)) {
		if (head->cmsg_level == SOL_SOCKET && head->cmsg_type == SCM_RIGHTS)
			take_over(passed, head, (size_t)n);
	}
	passed->n_received += (uint64_t)n;
	return n;
}

ssize_t fd_passing_send(int fd, const void *buf, size_t size, int passed_fd)
{
	union {
		struct cmsghdr head;
		char bytes[CMSG_SPACE(sizeof(int))];
	} control = {.bytes = {0}};
	struct iovec iovec = {(void *)buf, size};
	const struct msghdr message = {
		.msg_iov = &iovec,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = sizeof(control),
	};

	control.head.cmsg_level = SOL_SOCKET;
	control.head.cmsg_type = SCM_RIGHTS;
	control.head.cmsg_len = CMSG_LEN(sizeof(int));
	memcpy(CMSG_DATA(&control.head), &passed_fd, sizeof(int));
	return sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Removes the first descriptor from the list. */
static int shift(struct passed *passed)
{
	int fd = passed->list[0].fd;

	account_credit(passed->account, ACCOUNT_DESCRIPTORS, 1);
	passed->n--;
	memmove(&passed->list[0], &passed->list[1], passed->n * sizeof(passed->list[0]));
	return fd;
}

int fd_passing_take(struct passed *passed, uint64_t at)
{
	fd_passing_drop(passed, at);
	return passed->n > 0 && passed->list[0].from <= at ? shift(passed) : -1;
}

void fd_passing_drop(struct passed *passed, uint64_t before)
{
	while (passed->n > 0 && passed->list[0].end <= before)
		fd_passing_end(shift(passed));
}

ssize_t fd_passing_discard(int fd, void *buf, size_t size)
{
	struct passed passed = {0};
	bool had_any;

	return fd_passing_receive(&passed, fd, buf, size, MSG_DONTWAIT, &had_any);
}

void fd_passing_drain(int fd)
{
	char bytes[4096];

	shutdown(fd, SHUT_RD); /* the client can't send more, so the loop below ends */
	while (fd_passing_discard(fd, bytes, sizeof(bytes)) > 0)
		;
}

void fd_passing_close(int fd)
{
	fd_passing_drain(fd);
	close(fd);
}

/*
 * The daemon reserves RESERVE descriptors for itself, but at most 1/RESERVE_PART of the limit.
 * Clients that run as root may use half of the reserve.
 */
enum { RESERVE = 64, RESERVE_PART = 8 };

/* A user may have this many descriptors for each one that is left for the other users. */
enum { SHARE_FACTOR = 7 };

bool descriptors_scarce(int fd, uid_t uid)
{
	struct rlimit limit;
	rlim_t reserve;

	/* prlimit(2) may change the limit at any time, so read it again. */
	if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur == RLIM_INFINITY)
		return false;
	reserve = limit.rlim_cur / RESERVE_PART;
	if (reserve > RESERVE)
		reserve = RESERVE;
	if (uid == 0)
		reserve /= 2;
	/* The kernel assigns the lowest free number, so at least `fd` descriptors are in use. */
	return (rlim_t)fd >= limit.rlim_cur - reserve;
}

bool descriptors_scarce_for(int fd, const struct account *account)
{
	const size_t *charged = account->charged;
	/* A lasting lock may have a pidfd, so this is an upper bound. */
	const size_t n_own = charged[ACCOUNT_CLIENTS] + charged[ACCOUNT_DESCRIPTORS] +
			     charged[ACCOUNT_LASTING_LOCKS];
	const int n_for_others = (n_own < (size_t)fd ? (int)n_own : fd) / SHARE_FACTOR;

	if (!descriptors_scarce(fd + n_for_others, account->uid))
		return false;
	/* Root and the daemon's own user need not leave any. */
	return (account->uid != 0 && account->uid != geteuid()) ||
	       descriptors_scarce(fd, account->uid);
}

uint64_t pidfd_inode(int pidfd)
{
	const unsigned long pid_fs_magic = 0x50494446;
	struct statfs file_system;
	struct stat status;

	if (fstatfs(pidfd, &file_system) < 0 || (unsigned long)file_system.f_type != pid_fs_magic ||
	    fstat(pidfd, &status) < 0)
		return 0;
	return status.st_ino;
}

bool pidfd_ended(int pidfd)
{
	struct pollfd poll_fd = {.fd = pidfd, .events = POLLIN};

	return poll(&poll_fd, 1, 0) != 0;
}
