/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_PEER_H
#define REDMUTEXD_SERVE_HOLDERS_PEER_H
/* Credentials of clients, as of when they connected, and facts about processes from /proc. */
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct peer {
	pid_t pid; /* 0: the client is in a pid namespace that the daemon can't see */
	uid_t uid;
	gid_t gid;
};

/* Gets the credentials of the client from its socket. Return: 0, or a negative errno. */
int peer_init(struct peer *peer, int fd);
void peer_deinit(const struct peer *peer);

/*
 * peer_groups - the primary and supplementary groups that the client had when it connected
 *
 * Return: *n groups, the primary one first; borrowed until the next call.
 */
const gid_t *peer_groups(const struct peer *peer, int fd, size_t *n);
bool peer_in_group(const struct peer *peer, int fd, gid_t group);

constexpr int PEER_TEXT_SIZE = 64;

/* Describes the client for the log, by its user and, if visible, its process. Return: out. */
const char *peer_text(const struct peer *peer, char out[PEER_TEXT_SIZE]);

/*
 * process_status - a process's real uid and whether it lives in the daemon's own pid namespace
 *
 * Return: false when there is no such process, or /proc does not show it.
 */
bool process_status(pid_t pid, uid_t *uid, bool *same_namespace);

/*
 * process_born - the process's start time, in clock ticks since boot
 *
 * Pid and start time together identify a process until the next boot. Return: false when there is
 * no such process, or /proc does not show it.
 */
bool process_born(pid_t pid, uint64_t *born);

/* True if the process has exited, and its parent has not reaped it yet. */
bool process_is_zombie(pid_t pid);

/* True if the process has begun to exit. False if /proc does not show it. */
bool process_is_exiting(pid_t pid);

/* True if the process has the number @inner_pid in a pid namespace below the daemon's. */
bool process_has_inner_pid(pid_t pid, pid_t inner_pid);

/* The pid namespace of a process. */
struct pid_view {
	unsigned depth; /* how many levels it is below the daemon's */
	pid_t own_pid;	/* the pid that the process has there */
	uint64_t inode; /* identifies the namespace; 0: the daemon may not read it */
};

/* Return: as process_born(). */
bool process_pid_view(pid_t pid, struct pid_view *view);

/* False if the process belongs to another user, unless @uid is root. */
bool user_may_name_process(uid_t uid, pid_t pid);

/* The process's command name. Return: false when it is not known. */
bool process_comm(pid_t pid, char *out, size_t size);

#endif
