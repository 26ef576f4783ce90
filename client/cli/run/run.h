/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_RUN_H
#define REDMUTEX_CLI_RUN_RUN_H
/*
 * redmutex run, as two processes above the command:
 *
 *	front	the first process, which the shell, cron or make has started. It relays signals to
 *		the guard, obeys Ctrl-Z, and ends with the command's exit status or signal.
 *	guard	its child: waits for the locks, starts the command in the front's process group, and
 *		ends it before a lease is over. If the command leaves work in the background, the
 *		front ends, and the guard keeps the locks until that work has ended.
 *
 * Why two? Both have the connection open, and both are subreapers. When one of them is killed, all
 * processes of the command are descendants of the other one. That one kills them and only then
 * closes the connection, so that the daemon releases the locks. The guard has a process group of
 * its own, since whole groups are killed, too.
 *
 * Beside the command, in its group, runs the witness. It tells the guard whether a signal went to
 * the whole group. Then the guard doesn't forward it: a program signalled twice may skip cleanup.
 */
#include "client/cli/cmd.h"
#include "client/cli/run/process_tree.h"

enum {
	RUN_NAMES_MAX = 64,
	RUN_GROUP_MS = 5,     /* the time in which a signal for a group reaches all its processes */
	RUN_ANSWER_MS = 1000, /* how long to wait for guard or witness, which may be stopped */
};

/* The guard's name in ps(1). `pkill -9 redmutex` must not kill front and guard together. */
#define RUN_GUARD_NAME "rmx-guard"

/* The mutexes and the processes of `run`; the options are in `cmd`. */
extern struct run_job {
	char **argv;	  /* the command */
	sigset_t signals; /* this process's original signal mask, which the command gets */
	pid_t front, guard;
	pid_t command, witness; /* 0: not started; the witness may also have ended, or be -1 */
	pid_t group; /* the front's process group; 0: outside the pid namespace, can't be joined */
	struct process holder; /* holds the locks: the guard, or with -F the only process */
	unsigned n_locks;
	struct cmd_wait locks[RUN_NAMES_MAX]; /* sorted by the bytes of their names */
} run;

/* What the guard tells the front. */
struct run_report {
	enum {
		RUN_MAY_STOP, /* the answer to a signal that stops the front */
		RUN_STARTED,  /* value: the pid of the command */
		RUN_ENDED,    /* value: as from waitpid(2) */
		RUN_GOES_ON,  /* as RUN_ENDED, but the guard sends SIGCHLD and keeps running */
	} event;
	int value;
};

/* run_set_names - set REDMUTEX_NAME. The first setenv(3) costs less before fork(2) than after. */
void run_set_names(void);
/* run_read_holder - fill run.holder. That is slow, so it is done while ACQUIRE is unanswered. */
void run_read_holder(void);
/* run_set_environment - set REDMUTEX_LOCK, _FENCE, _SLOT and _HELD, with an item for each mutex */
void run_set_environment(void);
/* run_start_command - start command and witness in the front's process group. The witness kills the
 * command if front and guard are killed. Return: 0, or an exit status if the start failed. */
int run_start_command(void);
/* run_witness_saw - was this signal sent to the whole process group, and not only to the front? */
bool run_witness_saw(int signo);
/* run_without_guard - -F: acquire the locks for this process, and become the command
 * Return: only if the command can't be executed: the exit status. */
int run_without_guard(void);
/* run_guard - become the guard: acquire, run the command, release
 * @front_fd: a socket, on which the front relays cmd_signal_next(), and the guard reports
 * @signal_fd: from cmd_signals_block() */
void run_guard(int front_fd, int signal_fd);

#endif
