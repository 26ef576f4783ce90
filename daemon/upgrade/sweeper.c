/* SPDX-License-Identifier: MIT */
/* The sweeper: a child whose exit frees the old program's memory during an upgrade. */
#include "config.h"

#include "upgrade/sweeper.h"

#include <event2/event.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/process.h"

/* The environment variable that tells the new program the pid of the sweeper. */
#define SWEEPER_VARIABLE "REDMUTEXD_HANDOVER_SWEEPER"

/* Runs in the child, which shares the daemon's memory, so it makes only system calls. */
static int sweeper_main(void *arg)
{
	const struct sweeper *sweeper = arg;
	char byte;

	close(sweeper->pipe[1]);
	return (int)read(sweeper->pipe[0], &byte, 1);
}

void sweeper_start(struct sweeper *sweeper)
{
	static alignas(16) char stack[64 << 10];
	char text[16];
	pid_t pid;

	if (pipe2(sweeper->pipe, O_CLOEXEC) < 0)
		return;
	pid = clone(sweeper_main, stack + sizeof(stack), CLONE_VM | SIGCHLD, sweeper);
	close(sweeper->pipe[0]);
	if (pid < 0) {
		close(sweeper->pipe[1]);
		return;
	}
	sweeper->pid = pid;
	snprintf(text, sizeof(text), "%d", (int)pid);
	setenv(SWEEPER_VARIABLE, text, 1);
}

void sweeper_stop(const struct sweeper *sweeper)
{
	if (!sweeper->pid)
		return;
	unsetenv(SWEEPER_VARIABLE);
	close(sweeper->pipe[1]);
	waitpid(sweeper->pid, NULL, 0);
}

static void sweeper_exit_cb(evutil_socket_t fd, short, void *arg)
{
	waitpid((pid_t)(intptr_t)arg, NULL, WNOHANG);
	close(fd);
}

void sweeper_collect(struct event_base *base)
{
	const char *text = getenv(SWEEPER_VARIABLE);
	const pid_t pid = text ? atoi(text) : 0;
	const int pidfd = pid > 0 ? process_open_pidfd(pid) : -1;

	unsetenv(SWEEPER_VARIABLE);
	if (pidfd >= 0)
		event_base_once(base, pidfd, EV_READ, sweeper_exit_cb, (void *)(intptr_t)pid, NULL);
}
