/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_LOCKS_H
#define REDMUTEX_CLI_RUN_LOCKS_H
/* The requests with which the guard gives up its locks. */
#include "client/cli/run/state.h"

/*
 * locks_release - release all locks
 * @is_done: report a success, for --once
 * @is_late: its period is over, so check the locks as for a success, but leave no mark
 *
 * Return: the name of a lock that was lost, or NULL.
 */
const char *locks_release(struct run *run, bool is_done, bool is_late);

/* locks_undo - release the locks without their cooldown, since the command has not started */
void locks_undo(struct run *run);

#endif
