/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_STATE_H
#define REDMUTEX_CLI_RUN_STATE_H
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
 * its own, since whole groups are killed, too. When the daemon restarts, the guard resumes the
 * locks and passes the new connection to the front.
 *
 * Beside the command, in its group, runs the witness. It tells the guard whether a signal went to
 * the whole group. Then the guard doesn't forward it: a program signalled twice may skip cleanup.
 */
#include <signal.h>

#include "client/cli/run/calendar.h"
#include "client/cli/subcommand.h"
#include "client/cli/wait.h"
#include "common/process.h"

constexpr int RUN_NAMES_MAX = 64;
/* The time in which a signal for a group reaches all its processes. */
constexpr int RUN_GROUP_MS = 5;
/* How long to wait for guard or witness, which may be stopped. */
constexpr int RUN_ANSWER_MS = 1000;

/* How to treat the work that the command leaves in the background. */
enum background_policy {
	BACKGROUND_HOLD,   /* the default: return, but keep the locks until it has ended */
	BACKGROUND_IGNORE, /* -o: release the locks when the command ends */
	BACKGROUND_AWAIT,  /* --children: wait for it, and for detached processes, too */
	BACKGROUND_STOP,   /* once a --once-per job has failed: see failed_job.h */
};

/* One call of `run`. After the fork, front and guard each have their own copy. */
struct run {
	struct connection *conn;
	struct process_title title;

	/* From the command line. */
	struct wait_options options;
	char **argv; /* the command */
	/* The call with a lock name inserted, in case that was forgotten; NULL: it has `--`. */
	const char *name_hint;
	int background;		     /* enum background_policy */
	bool ignore_loss;	     /* --on-lost=ignore */
	struct option_list slot_env; /* the arguments of --slot-env */
	int64_t grace_ms;	     /* between SIGTERM and SIGKILL when a lock is lost */

	/* With --once-per. */
	struct schedule schedule;
	struct period period, next_period;
	int64_t late_ms;	     /* --late */
	struct text period_text;     /* `the day that began at 03:00 CET` */
	struct text period_end_text; /* `Jan 06 03:00 CET` */
	/* No option names a background policy, so BACKGROUND_IGNORE applies only after a success.
	 */
	bool holds_after_failure;
	bool mark_reported;
	int64_t mark_seen_us; /* see once_per_check_mark() */
	int64_t pong_us;      /* when the daemon has last answered a PING */

	/* The processes. */
	bool program_checked; /* argv[0] was searched for, to warn early */
	sigset_t signals;     /* this process's original signal mask, which the command gets */
	pid_t front, guard;
	pid_t command, witness; /* 0: not started; the witness may also have ended, or be -1 */
	int witness_fds[2];	/* a socket pair: [0] is the guard's, [1] the witness's */
	pid_t group; /* the front's process group; 0: outside the pid namespace, can't be joined */

	unsigned n_locks;
	struct lock_wait locks[RUN_NAMES_MAX]; /* sorted by the bytes of their names */
};

#endif
