/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_GUARD_H
#define REDMUTEX_CLI_RUN_GUARD_H
/* The guard of `run`; see state.h. */
#include "client/cli/run/state.h"

/* A message from the guard to the front. */
struct guard_report {
	enum guard_event {
		GUARD_MAY_STOP, /* the answer to a signal that stops the front */
		GUARD_STARTED,	/* value: the pid of the command */
		GUARD_ENDED,	/* value: as from waitpid(2) */
		GUARD_DETACHED, /* as GUARD_ENDED, but the guard sends SIGCHLD and keeps running */
	} event;
	int value;
};

/*
 * guard_main - become the guard: acquire the locks, run the command, release the locks
 * @front_fd: a socket on which the front relays signals_next(), and the guard reports
 * @signal_fd: from signals_block()
 */
void guard_main(struct run *run, int front_fd, int signal_fd);

#endif
