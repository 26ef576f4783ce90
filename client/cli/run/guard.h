/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_GUARD_H
#define REDMUTEX_CLI_RUN_GUARD_H
/* The guard of `run`; see state.h. */
#include <sys/socket.h>

#include "client/cli/run/state.h"

/* A message from the guard to the front. */
struct guard_report {
	enum guard_event {
		GUARD_FLUSH,	 /* the front is to relay its pending signals, and then SIGCHLD */
		GUARD_MAY_STOP,	 /* the answer to a signal that stops the front */
		GUARD_LIFELINES, /* carries the descriptors of redmutex_lifelines(); SIGCHLD follows
				  */
		GUARD_STARTED,	 /* value: the pid of the command */
		GUARD_ENDED,	 /* value: as from waitpid(2) */
		GUARD_DETACHED,	 /* as GUARD_ENDED, but the guard sends SIGCHLD and keeps running */
	} event;
	int value;
};

constexpr int GUARD_N_LIFELINES = 2;

/* The ancillary data of GUARD_LIFELINES. */
union guard_control {
	struct cmsghdr header;
	char room[CMSG_SPACE(GUARD_N_LIFELINES * sizeof(int))];
};

/*
 * guard_main - become the guard: acquire the locks, run the command, release the locks
 * @front_fd: a socket on which the front relays signals_next(), and the guard reports
 * @signal_fd: from signals_block()
 */
void guard_main(struct run *run, int front_fd, int signal_fd);

#endif
