/* SPDX-License-Identifier: MIT */
/* Credentials of clients, and facts about processes. */
#include "config.h"

#include "serve/holders/peer.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/process.h"

#ifndef SO_PEERGROUPS
#define SO_PEERGROUPS 59
#endif

int peer_init(struct peer *peer, int fd)
{
	struct ucred cred;
	socklen_t len = sizeof(cred);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len) < 0)
		return -errno;
	/* Older releases of gVisor report the caller. All clients would look like one process. */
	if (cred.pid == getpid())
		cred.pid = 0;
	*peer = (struct peer){.pid = cred.pid, .uid = cred.uid, .gid = cred.gid};
	return 0;
}

/*
 * The groups of the client that was checked last. They are not kept for each client, since a
 * process may be in 65536 groups, which take 256 KiB.
 */
static struct {
	const struct peer *peer;
	size_t n;
	gid_t groups[1 + NGROUPS_MAX];
} last;

void peer_deinit(const struct peer *peer)
{
	if (last.peer == peer)
		last.peer = NULL;
}

const gid_t *peer_groups(const struct peer *peer, int fd, size_t *n)
{
	socklen_t len = sizeof(last.groups) - sizeof(*last.groups);

	if (last.peer != peer) {
		if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, last.groups + 1, &len) < 0)
			len = 0;
		last.groups[0] = peer->gid;
		last.n = 1 + len / sizeof(*last.groups);
		last.peer = peer;
	}
	*n = last.n;
	return last.groups;
}

bool peer_in_group(const struct peer *peer, int fd, gid_t group)
{
	size_t n;
	const gid_t *groups = peer_groups(peer, fd, &n);

	for (size_t i = 0; i < n; i++) {
		if (groups[i] == group)
			return true;
	}
	return false;
}

/*
 * Reads all of /proc/PID/FILE. `status` may be long: it lists up to 65536 groups.
 * Return: to be freed, or NULL.
 */
static char *proc_read(pid_t pid, const char *file)
{
	char path[64], *text = NULL;
	size_t size = 0;
	FILE *in;

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, file);
	in = fopen(path, "re");
	if (!in)
		return NULL;
	if (getdelim(&text, &size, '\0', in) <= 0) {
		free(text);
		text = NULL;
	}
	fclose(in);
	return text;
}

/* Return: the namespace's inode number, or 0 if that is not known. */
static uint64_t pid_namespace_of(pid_t pid)
{
	struct stat status;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", (int)pid);
	return stat(path, &status) == 0 ? status.st_ino : 0;
}

bool process_status(pid_t pid, uid_t *uid, bool *same_namespace)
{
	char *text = proc_read(pid, "status"), *end;
	const char *uids = text ? strstr(text, "\nUid:") : NULL;
	const char *pids = text ? strstr(text, "\nNSpid:") : NULL;

	if (uids)
		*uid = (uid_t)strtoul(uids + strlen("\nUid:"), NULL, 10);
	if (pids) {
		/* NSpid has one pid if the process is in the daemon's namespace, else more. */
		strtol(pids + strlen("\nNSpid:"), &end, 10);
		*same_namespace = *end == '\n';
	} else { /* as under gVisor */
		*same_namespace = pid_namespace_of(pid) == pid_namespace_of(getpid());
	}
	free(text);
	return uids != NULL;
}

const char *peer_text(const struct peer *peer, char out[PEER_TEXT_SIZE])
{
	if (peer->pid > 0)
		snprintf(out, PEER_TEXT_SIZE, "process %d (uid %u)", (int)peer->pid,
			 (unsigned)peer->uid);
	else
		snprintf(out, PEER_TEXT_SIZE, "a process in another pid namespace (uid %u)",
			 (unsigned)peer->uid);
	return out;
}

bool process_born(pid_t pid, uint64_t *born)
{
	struct process process;

	if (!process_read(pid, &process))
		return false;
	*born = process.start;
	return true;
}

bool process_is_zombie(pid_t pid)
{
	struct process process;

	return process_read(pid, &process) && process.ended;
}

bool process_is_exiting(pid_t pid)
{
	struct process process;

	return pid > 0 && process_read(pid, &process) && process.exiting;
}

bool process_has_inner_pid(pid_t pid, pid_t inner_pid)
{
	char *text = proc_read(pid, "status");
	char *next = text ? strstr(text, "\nNSpid:\t") : NULL;
	bool has_it = false;

	if (next)
		(void)strtol(next + strlen("\nNSpid:\t"), &next, 10);
	while (next && *next == '\t' && !has_it)
		has_it = strtol(next + 1, &next, 10) == inner_pid;
	free(text);
	return has_it;
}

bool process_pid_view(pid_t pid, struct pid_view *view)
{
	char *text = proc_read(pid, "status");
	char *next = text ? strstr(text, "\nNSpid:\t") : NULL;
	const bool is_known = next != NULL;

	if (is_known) {
		view->own_pid = (pid_t)strtol(next + strlen("\nNSpid:\t"), &next, 10);
		for (view->depth = 0; *next == '\t'; view->depth++)
			view->own_pid = (pid_t)strtol(next + 1, &next, 10);
		view->inode = pid_namespace_of(pid);
	}
	free(text);
	return is_known;
}

bool user_may_name_process(uid_t uid, pid_t pid)
{
	struct process process;
	bool same_namespace;
	uid_t real_uid;

	if (uid == 0 || !process_read(pid, &process) || process.uid == uid)
		return true;
	return !process_status(pid, &real_uid, &same_namespace) || real_uid == uid;
}

/*
 * Node.js 24 and later name their main thread, and with it the process. /proc/PID/cmdline has the
 * program's name, but reading it can block on the process's memory.
 */
static const char *program_name(const char *comm)
{
	if (strcmp(comm, "MainThread") == 0 || strcmp(comm, "node-MainThread") == 0)
		return "node";
	return comm;
}

bool process_comm(pid_t pid, char *out, size_t size)
{
	char *text = pid > 0 ? proc_read(pid, "comm") : NULL;

	if (!text)
		return false;
	text[strcspn(text, "\n")] = '\0';
	snprintf(out, size, "%s", program_name(text));
	free(text);
	return true;
}
