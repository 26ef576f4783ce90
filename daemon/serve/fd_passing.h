/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_FD_PASSING_H
#define REDMUTEXD_SERVE_FD_PASSING_H
/*
 * Descriptors that a client has sent with its requests (SCM_RIGHTS). A descriptor belongs to a line
 * that begins among the bytes that were received with it. Descriptors that no line uses are closed.
 *
 * Only pidfds are kept. Any other descriptor goes to closer.h on arrival, and an eventfd takes its
 * place, so that its line gets the right error. So close(2) is safe for all that are kept.
 */
#include <stdint.h>
#include <sys/types.h>

struct account;

/* Descriptors that a session can have; more are closed on arrival. */
constexpr int PASSED_FDS_MAX = 8;
constexpr int SENT_FDS_MAX = 2; /* for fd_passing_send() */

struct passed {
	struct account *account; /* charged for the descriptors */
	unsigned n;
	uint64_t n_received; /* bytes that the session has received */
	struct {
		int fd;
		uint64_t from, end; /* the range of bytes that were received with it */
	} list[PASSED_FDS_MAX];
};

/* @passed: zeroed. @fd: the client's socket */
void fd_passing_init(struct passed *passed, int fd, struct account *account);
/* Keeps the clients of a socket from sending descriptors. Has no effect before Linux 6.16. */
void fd_passing_forbid(int listen_fd);

/*
 * fd_passing_receive - recvmsg(2), which also takes descriptors
 * @had_any: out: a descriptor came, whether it was kept or not. The kernel ends a read after the
 * bytes with a descriptor, so a short read does not mean that the socket is empty.
 *
 * Return: the same as recv(2). It fails with ETOOMANYREFS if a descriptor came while too many of
 * this user's are being closed.
 */
ssize_t fd_passing_receive(struct passed *passed, int fd, void *buf, size_t size, bool *had_any);

/* Sends bytes, and copies of @fds with the first of them. Return: as send(2). */
ssize_t fd_passing_send(int fd, const void *buf, size_t size, const int *fds, size_t n_fds);
/* True if the client has not read everything that was sent to it. */
bool socket_has_unread_output(int fd);

/*
 * Return: the descriptor for the line that begins at byte `at`, taken over, or -1 if there is none.
 */
int fd_passing_take(struct passed *passed, uint64_t at);
/* Closes the unused descriptors that came with the first `before` bytes of the client's input. */
void fd_passing_drop(struct passed *passed, uint64_t before);

/* Receives bytes, and closes the descriptors that come with them. Return: as recv(2). */
ssize_t fd_passing_discard(struct passed *passed, int fd, void *buf, size_t size);
/* Ends and discards the input of a client's socket. Return: true if close(2) is now safe. */
bool fd_passing_drain(int fd);
/* Drains a client's socket, and closes it. */
void fd_passing_close(int fd);

/*
 * descriptors_scarce - is this one of the last descriptors that the process may have?
 * @fd: was just opened for a client of that user
 *
 * If so, the caller closes it, and refuses the client. The last descriptors are reserved for
 * connections to stores, for files and for upgrades.
 */
bool descriptors_scarce(int fd, uid_t uid);
/* The same, but a user who has many descriptors also has to leave some for other users. */
bool descriptors_scarce_for(int fd, const struct account *account);

/*
 * Return: a number that identifies the pidfd's process in all namespaces until the next boot; 0
 * before Linux 6.9, where all pidfds share one inode.
 */
uint64_t pidfd_inode(int pidfd);

/* Has the process of that pidfd ended? */
bool pidfd_ended(int pidfd);

#endif
