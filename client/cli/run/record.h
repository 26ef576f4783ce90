/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_RECORD_H
#define REDMUTEX_CLI_RUN_RECORD_H
/* What `run` tells the daemon about its command, for `list` and the history. Never a secret. */
#include "client/cli/run/state.h"

/*
 * record_default_note - the name of the program, which every user may see
 * @shell_text: of -c, whose first word is preferred; NULL: none
 */
const char *record_default_note(const char *program, const char *shell_text);

/* record_job - describe the command. @status: the exit status of `run`; -1: not yet known */
void record_job(const struct run *run, int status);

/* record_early_exit - report the @status of a `run` whose background processes keep its locks */
void record_early_exit(const struct run *run, int status);

#endif
