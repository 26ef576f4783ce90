/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UPGRADE_SWEEPER_H
#define REDMUTEXD_UPGRADE_SWEEPER_H
/*
 * execve(2) frees the memory and the epoll set of the old program, which takes 70 ms with 200,000
 * locks and 10,000 clients. The sweeper is a child that shares both, and ends right after the
 * execve(2). So the kernel frees them in that child, while the new program starts.
 */
#include <sys/types.h>

struct event_base;

/* With fewer mutexes plus clients than this, a sweeper saves no time. */
constexpr int SWEEPER_OBJECTS_MIN = 5000;

struct sweeper {
	pid_t pid;   /* 0: there is none */
	int pipe[2]; /* the sweeper exits when the daemon's end of the pipe is closed */
};

/* Starts the sweeper, right before execve(2). A failure is ignored: upgrades work without one. */
void sweeper_start(struct sweeper *sweeper);
/* Ends the sweeper, if there is one, after a failed execve(2). */
void sweeper_stop(const struct sweeper *sweeper);
/* In the new program: reaps the sweeper once it has ended. */
void sweeper_collect(struct event_base *base);

#endif
