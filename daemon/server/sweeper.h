/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_SWEEPER_H
#define REDMUTEXD_SERVER_SWEEPER_H
/*
 * execve(2) frees the memory and the epoll set of the old program, which takes 70 ms with 200,000
 * locks and 10,000 clients. The sweeper is a child that shares both, and ends right after the
 * execve(2). So the kernel frees them in that child, while the new program starts.
 */
#include <sys/types.h>

struct event_base;

/* With fewer mutexes and clients than this, a sweeper saves nothing. */
enum { SWEEPER_OBJECTS_MIN = 5000 };

struct sweeper {
	pid_t pid;   /* 0: there is none */
	int pipe[2]; /* the sweeper ends when the daemon's end is closed */
};

/* To be called right before execve(2). The upgrade works without it, so failure is no error. */
void sweeper_start(struct sweeper *sweeper);
/* Ends the sweeper, if there is one, after a failed execve(2). */
void sweeper_stop(const struct sweeper *sweeper);
/* In the new program: reaps the sweeper once it has ended. */
void sweeper_collect(struct event_base *base);

#endif
