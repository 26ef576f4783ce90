/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_PROCESS_TREE_H
#define REDMUTEX_CLI_RUN_PROCESS_TREE_H
/*
 * The descendants of this process, from /proc.
 *
 * When a process ends, its children become children of the nearest ancestor that has called
 * prctl(PR_SET_CHILD_SUBREAPER). So a process can't leave the tree, not even in a process group or
 * a session of its own.
 *
 * A lock does not cover detached processes: see process_is_detached(). Everything else that a
 * command has started is its work, and so is the step of an interrupted session: see sessions.h.
 */
#include <stdint.h>
#include <sys/types.h>

#include "common/process.h"

enum tree_look {
	TREE_ALL,      /* all descendants */
	TREE_CHILDREN, /* only the children: cheap, and repeated while the command runs */
	/* All descendants, after a signal has made new orphans. An orphan is detached only if it
	 * is too young for the last TREE_CHILDREN search to have found it, or runs under nohup. */
	TREE_AFTER_SIGNAL,
	/* The same, but the command has only reported that signal, and may have exited in order.
	 * So the servers that servers.h or parents.h recognizes are detached, too. */
	TREE_AFTER_KILLED_STEP,
};

/* tree_tick_ago - the `start` of a process that is @age_ms old */
unsigned long long tree_tick_ago(int64_t age_ms);

/* tree_leave - exclude a process and its descendants from all later searches and signals */
void tree_leave(pid_t pid);
/* tree_leave_children - tree_leave() for all present children: call it before the first fork */
void tree_leave_children(void);
/* tree_leave_detached - tree_leave() for all detached processes. @command never counts as one.
 * Call this before the first signal: the end of a parent makes its children look detached. */
void tree_leave_detached(pid_t command, enum tree_look look);
/* tree_watch - note what will tell later orphans from servers; see parents.h. Call it regularly. */
void tree_watch(pid_t command);
/* tree_reap - waitpid(2) for any child, without blocking. Notes the end of a session. */
pid_t tree_reap(int *status);
/*
 * tree_note_failure - the job has failed, and the rest of its work will be stopped
 *
 * From now on, tree_leave_detached() also leaves the processes that servers.h recognizes. Of an
 * interrupted session, it leaves only those, however long the others have been orphans.
 */
void tree_note_failure(void);
/* tree_find_detached - count the living processes that tree_leave_detached() has found
 * @first: out: one of them, if there is any */
size_t tree_find_detached(struct process *first);
/* tree_find - the living descendants of this process, parents before their children. A process that
 * is forked meanwhile may be missed.
 * @processes: out: borrowed until the next call; NULL: not asked for.
 * Return: how many there are.
 */
size_t tree_find(const struct process **processes);
/* tree_is_empty - true if tree_find() would find nothing. Usually much cheaper. */
bool tree_is_empty(void);
/*
 * tree_signal - send a signal to all processes that tree_find() finds. Return: how many there were.
 *
 * SIGTERM and SIGHUP are followed by SIGCONT: a stopped process could not end. A process that may
 * not be signalled, since it belongs to another user, is named on standard error.
 *
 * SIGKILL spares the guard of an inner `run` while that has children. When its front is killed, it
 * kills its own job, which may include detached processes, and only then lets go of its locks.
 */
size_t tree_signal(int signo);
/*
 * tree_terminate - send SIGTERM to @command, and to the children of each process that dies of it
 *
 * A process that survives the signal may pass it on, so its descendants get none from here.
 * Servers are spared, as after tree_note_failure().
 */
void tree_terminate(pid_t command);
/* tree_kill - SIGKILL until no descendant is left. Return: whether there was any. */
bool tree_kill(void);

#endif
