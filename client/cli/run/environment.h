/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_ENVIRONMENT_H
#define REDMUTEX_CLI_RUN_ENVIRONMENT_H
/* The variables that `run` passes to its command. Each has an item for each lock. */
#include "client/cli/run/state.h"

/* environment_set_names - set REDMUTEX_NAME. The first setenv(3) is cheaper before fork(2). */
void environment_set_names(const struct run *run);

/* environment_set_locks - set the variables with tokens, fences and slots, and REDMUTEX_HELD */
void environment_set_locks(const struct run *run);

#endif
