/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_OLD_JOBS_H
#define REDMUTEX_CLI_RUN_OLD_JOBS_H
/*
 * Nesting beside and inside commands of release 0.4.0, as after an update during `make -j`.
 *
 * That release nests without telling the daemon. Its nested commands take turns by locking one byte
 * of the outer guard's file /proc/PID/comm for writing. A later command locks the same byte for
 * reading, which excludes only those commands, and leaves the order of the others to the daemon.
 */
#include <stdbool.h>

#include "client/cli/wait.h"

/* True if this process runs under a lock of this name that a `run` of release 0.4.0 has taken. */
bool old_job_encloses(const char *name);

/* Locks the byte until this process exits. Return: false if a command of release 0.4.0 has it. */
bool old_job_take_turn(const char *name);

/*
 * old_job_await_turn - wait until old_job_take_turn() succeeds, within the limit of the wait
 *
 * Return: false if the wait has ended; wait->exchange then has the error or the signal.
 */
bool old_job_await_turn(struct lock_wait *wait);

/* Makes commands of release 0.4.0 below this guard take turns under it, not beside it. */
void old_job_export(const char *name);

/*
 * True if a parent process holds the lock, and the daemon is too old to nest under it, so that the
 * wait would never end. wait->exchange then has the error.
 */
bool old_daemon_cannot_nest(struct lock_wait *wait);

#endif
