/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_SESSIONS_H
#define REDMUTEX_CLI_RUN_SESSIONS_H
/*
 * Recognizes the sessions of a job that were interrupted, rather than left to run on their own.
 *
 * `su -c` starts a shell in a new session. When su is interrupted, it sends SIGTERM only to that
 * shell, and exits two seconds later without reaping it. The shell's current step continues, and
 * looks like a server. Only the end of the session's leader tells the two apart.
 */
#include "common/process.h"

/* True for su(1) and runuser(1). */
bool session_is_su(const struct process *process);

/*
 * session_inspect - look at the session of an orphan
 * Return: true if its leader is still running, so that no end of the leader has made that orphan.
 */
bool session_inspect(pid_t session);

/* session_note_killed - a signal has ended the leader of this session */
void session_note_killed(pid_t session);
/* session_note_reaped - the leader of this session has exited, and was left to this process */
void session_note_reaped(pid_t session);

bool session_is_interrupted(pid_t session);

#endif
