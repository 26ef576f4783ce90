/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_PROCESS_TREE_H
#define REDMUTEX_CLI_RUN_PROCESS_TREE_H
/*
 * The ancestors and descendants of this process, from /proc.
 *
 * When a process ends, its children become children of the nearest ancestor that has called
 * prctl(PR_SET_CHILD_SUBREAPER). So a process can't leave the tree, not even in a process group or
 * a session of its own.
 *
 * A service is a process that has detached itself: its parent has ended, and it has a session of
 * its own or was started by nohup(1). A lock does not cover services. Everything else that a
 * command has started is its work.
 */
#include <stdbool.h>
#include <sys/types.h>

struct process {
	pid_t pid, parent, session;
	uid_t uid;
	unsigned long long start; /* in clock ticks since boot */
	/* Processor time in clock ticks: its own, and that of the children that it has reaped. */
	unsigned long long own_ticks, reaped_ticks;
	bool ended; /* a zombie: ended, but not reaped yet */
	bool busy;  /* it runs, or waits for a processor or a disk */
	bool stopped;
	bool ignores_hangup;
	bool is_redmutex, is_guard; /* `comm` is "redmutex"; `comm` is RUN_GUARD_NAME */
	char comm[64];
};

enum tree_look {
	TREE_ALL,      /* all descendants */
	TREE_CHILDREN, /* only the children: cheap, and repeated while the command runs */
	/* All descendants, after a signal has made new orphans. An orphan is a service only if it
	 * is too young for the last TREE_CHILDREN search to have found it, or runs under nohup. */
	TREE_AFTER_SIGNAL,
};

/* process_file - read /proc/PID/@name, and add a NUL. Return: the length; 0: it is unreadable. */
size_t process_file(pid_t pid, const char *name, char *out, size_t size);
/* process_of_owner - the process in the `owner` of a struct redmutex_info; -1: it names none */
pid_t process_of_owner(const char *owner);
/* process_read - read /proc/PID/stat. Return: false: it can't be read. */
bool process_read(pid_t pid, struct process *process);
/* process_is_ancestor - is it this process, its parent, or further up? */
bool process_is_ancestor(pid_t pid);

/* tree_leave - exclude a process and its descendants from all later searches and signals */
void tree_leave(pid_t pid);
/* tree_leave_children - tree_leave() for all present children: call it before the first fork */
void tree_leave_children(void);
/* tree_leave_services - tree_leave() for all services. @command never counts as a service.
 * Call this before the first signal: the end of a parent makes its children look like services. */
void tree_leave_services(pid_t command, enum tree_look look);
/* tree_find - the living descendants of this process, parents before their children. A process that
 * is forked meanwhile may be missed.
 * @processes: out: borrowed until the next call; NULL: not asked for. Return: how many there are */
size_t tree_find(const struct process **processes);
/*
 * tree_signal - send a signal to all processes that tree_find() finds. Return: how many there were.
 *
 * SIGTERM and SIGHUP are followed by SIGCONT: a stopped process could not end. A process that may
 * not be signalled, since it belongs to another user, is named on standard error.
 */
size_t tree_signal(int signo);
/* tree_kill - SIGKILL until no descendant is left. Return: whether there was any. */
bool tree_kill(void);

#endif
