/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_CHILD_H
#define REDMUTEX_CLI_RUN_CHILD_H
/* Starts the command of `run` and its witness; see state.h. */
#include "client/cli/run/state.h"

/*
 * child_start - start command and witness in the front's process group
 *
 * The witness kills the command if both front and guard are killed.
 * Return: 0, or an exit status if the start failed.
 */
int child_start(struct run *run);

/* child_become - replace this process by the command. Return: the exit status, if that fails. */
int child_become(const struct run *run);

/* witness_saw - true if the signal was sent to the whole process group, not only to the front */
bool witness_saw(const struct run *run, int signo);

/* witness_forget - discard the signal, if the witness has it. A later one could be taken for it. */
void witness_forget(const struct run *run, int signo);

/* witness_stop - kill and reap the witness, if it runs */
void witness_stop(struct run *run);

#endif
