/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UPGRADE_UPGRADE_H
#define REDMUTEXD_UPGRADE_UPGRADE_H
/*
 * Replaces the running program by a new one. No lock, waiter or connection is lost (promise 8).
 *
 * 1. While it serves clients, the daemon writes its state to a memfd, in batches: it "writes
 *    ahead". It begins with the quiet mutexes: those without an open request or command.
 * 2. A child runs the new program with --handover-check, and reports whether it can read the state.
 * 3. The daemon rewrites the mutexes that have changed meanwhile.
 * 4. It stops reading requests, waits a moment for open store commands, and completes the state.
 * 5. It executes the new program in the same process, with the same descriptors.
 *
 * The previous program must be PROTO_OLDEST_RELEASE or later, and not later than the new one.
 *
 * "The pause" lasts from step 4 until the new program reads requests.
 */
#include <stdint.h>

#include "server.h"

/* The environment variable that tells the new program the descriptor of the state. */
#define UPGRADE_VARIABLE "REDMUTEXD_HANDOVER_FD"
/* The option that makes the new program only check the state. */
#define UPGRADE_OPTION "handover-check"

/* How to start the new program. The strings and the array must outlive the server. */
struct upgrade_env {
	const char *path; /* absolute path of the program */
	char *const *argv;
	/* Called with true right before execve(2), and with false if that fails. May be NULL. */
	void (*leaving)(void *arg, bool leaves);
	void *arg;
};

/* Starts an upgrade. Its outcome is logged. */
void upgrade_start(struct server *server, const struct upgrade_env *env);

/* ------------------------------------------------------------------ in the new program */

/*
 * upgrade_check_run - could this program continue with the state in fd?
 * @env: for a temporary server, which opens neither the stores nor the socket
 * @conf: taken over
 *
 * Writes "ready to take over" to standard output, or the reason for a failure to standard error.
 * Return: the exit status. The caller has to pass it to _exit(2), since nothing is freed.
 */
int upgrade_check_run(const struct server_env *env, struct conf *conf, int fd);

/*
 * upgrade_journal - find the state file that the previous program had open
 * @path: out: its path, to be freed
 *
 * Return: its descriptor, or -1.
 */
int upgrade_journal(int fd, char **path);
/* Return: the previous program's configuration as INI text, passwords included; to be freed. */
[[nodiscard]] char *upgrade_conf(int fd);

/*
 * upgrade_finish - continue where the previous program stopped
 * @server: new; do not call server_listen() for it
 * @fd: the state; closed on success
 *
 * Return: false when that is not possible; the reason was logged.
 */
bool upgrade_finish(struct server *server, int fd);

#endif
