/* SPDX-License-Identifier: MIT */
/* Descriptors that clients send with their requests. */
#include "config.h"

#include "serve/fd_passing.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "serve/account.h"
#include "serve/closer.h"

#ifndef SO_PASSRIGHTS
#define SO_PASSRIGHTS 83
#endif

/*
 * The most descriptors that a message can have (SCM_MAX_FD). If the buffer were smaller, the kernel
 * would close the rest of them, which can block the daemon: see closer.h.
 */
constexpr int MESSAGE_FDS_MAX = 253;

/* Otherwise a read would skip a byte of MSG_OOB, and close the descriptors that came with it. */
static void keep_urgent_data_inline(int fd)
{
	setsockopt(fd, SOL_SOCKET, SO_OOBINLINE, &(int){1}, sizeof(int));
}

void fd_passing_init(struct passed *passed, int fd, struct account *account)
{
	passed->account = account;
	keep_urgent_data_inline(fd);
}

void fd_passing_forbid(int listen_fd)
{
	setsockopt(listen_fd, SOL_SOCKET, SO_PASSRIGHTS, &(int){0}, sizeof(int));
}

/* The link is "anon_inode:[pidfd]" or "pidfd:[N]". Unlike fstat(2), it asks no file system. */
static bool is_pidfd(int fd)
{
	char path[32], target[32] = "";

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (readlink(path, target, sizeof(target) - 1) < 0)
		return false;
	return *target != '/' && strstr(target, "pidfd");
}

static bool has_room(const struct passed *passed, int fd)
{
	if (passed->n == PASSED_FDS_MAX || account_is_full(passed->account, ACCOUNT_DESCRIPTORS))
		return false;
	return !descriptors_scarce_for(fd, passed->account);
}

static void keep(struct passed *passed, int fd, size_t n_bytes)
{
	struct account *account = passed->account;
	const bool is_wanted = has_room(passed, fd);

	if (!is_pidfd(fd)) {
		closer_add(account->uid, fd);
		fd = is_wanted ? eventfd(0, EFD_CLOEXEC) : -1;
	}
	if (fd < 0)
		return;
	if (!is_wanted) {
		close(fd);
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

/* As recv(2), but fails with ETOOMANYREFS instead of reading bytes that have descriptors. */
static ssize_t receive_only_bytes(int fd, void *buf, size_t size)
{
	struct iovec iovec = {buf, size};
	struct msghdr message = {.msg_iov = &iovec, .msg_iovlen = 1};
	const ssize_t n = recvmsg(fd, &message, MSG_PEEK | MSG_DONTWAIT);

	if (n <= 0)
		return n;
	if (message.msg_flags & MSG_CTRUNC) {
		errno = ETOOMANYREFS;
		return -1;
	}
	return recv(fd, buf, (size_t)n, MSG_DONTWAIT);
}

ssize_t fd_passing_receive(struct passed *passed, int fd, void *buf, size_t size, bool *had_any)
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
	ssize_t n;

	if (closer_is_full(passed->account->uid)) {
		message.msg_controllen = 0;
		n = receive_only_bytes(fd, buf, size);
	} else {
		n = recvmsg(fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	}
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

ssize_t fd_passing_send(int fd, const void *buf, size_t size, const int *fds, size_t n_fds)
{
	union {
		struct cmsghdr head;
		char bytes[CMSG_SPACE(SENT_FDS_MAX * sizeof(int))];
	} control = {.bytes = {0}};
	struct iovec iovec = {(void *)buf, size};
	const struct msghdr message = {
		.msg_iov = &iovec,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = CMSG_SPACE(n_fds * sizeof(int)),
	};

	assert(n_fds <= SENT_FDS_MAX);
	control.head.cmsg_level = SOL_SOCKET;
	control.head.cmsg_type = SCM_RIGHTS;
	control.head.cmsg_len = CMSG_LEN(n_fds * sizeof(int));
	memcpy(CMSG_DATA(&control.head), fds, n_fds * sizeof(int));
	return sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool socket_has_unread_output(int fd)
{
	int n_bytes;

	/* While the kernel reports that the last buffer was read, it still counts one byte. */
	return ioctl(fd, TIOCOUTQ, &n_bytes) == 0 && n_bytes > 1;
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
		close(shift(passed));
}

ssize_t fd_passing_discard(struct passed *passed, int fd, void *buf, size_t size)
{
	bool had_any;
	const ssize_t n = fd_passing_receive(passed, fd, buf, size, &had_any);

	fd_passing_drop(passed, passed->n_received);
	return n;
}

/* Ends and discards a socket's input. Return: false if it has stopped at a descriptor. */
static bool drain_bytes(int fd)
{
	char bytes[16384];
	int n_unread;
	ssize_t n;

	shutdown(fd, SHUT_RD); /* the client can't send more, so the loop below ends */
	if (ioctl(fd, FIONREAD, &n_unread) == 0 && n_unread == 0)
		return true;
	keep_urgent_data_inline(fd);
	do
		n = receive_only_bytes(fd, bytes, sizeof(bytes));
	while (n > 0);
	return n == 0 || errno == ECONNRESET; /* that error comes after the last byte */
}

bool fd_passing_drain(int fd)
{
	int copy;

	if (drain_bytes(fd))
		return true;
	copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	if (copy >= 0)
		closer_add_connection(copy);
	return copy >= 0;
}

void fd_passing_close(int fd)
{
	if (drain_bytes(fd)) {
		close(fd);
		return;
	}
	shutdown(fd, SHUT_WR);
	closer_add_connection(fd);
}

/*
 * The daemon reserves RESERVE descriptors for itself, but at most 1/RESERVE_PART of the limit.
 * Clients that run as root may use half of the reserve.
 */
constexpr int RESERVE = 64;
constexpr int RESERVE_PART = 8;

/* A user may have this many descriptors for each one that is left for the other users. */
constexpr int SHARE_FACTOR = 7;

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
