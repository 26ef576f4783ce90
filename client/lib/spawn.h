/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_SPAWN_H
#define REDMUTEX_LIB_SPAWN_H
/* Finds the program redmutexd, and runs it. */
#include <stddef.h>
#include <sys/types.h>

/* The command that runs the daemon, for hints. A user's PATH often lacks SBINDIR. */
#ifdef SINGLE
#define RM_DAEMON_COMMAND "redmutex daemon"
#else
#define RM_DAEMON_COMMAND SBINDIR "/redmutexd"
#endif

struct rm_spawn {
	char *const *argv;
	char *const *environment; /* a set-uid program passes no variables, whatever this is */
	int in_fd, out_fd;	  /* for standard input, and for both outputs; -1: /dev/null */
};

/* @pid: out: the child, which the caller reaps. Return: 0, or an errno. */
int rm_spawn_daemon(const struct rm_spawn *spawn, pid_t *pid);

/* Words an error of rm_spawn_daemon(). @sandbox_hint: appended if running it was forbidden */
void rm_spawn_explain(int error, const char *sandbox_hint, char *why, size_t size);

#endif
