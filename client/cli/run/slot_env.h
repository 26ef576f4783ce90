/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_SLOT_ENV_H
#define REDMUTEX_CLI_RUN_SLOT_ENV_H
/* --slot-env VAR[=LIST]: tells the command which devices or ports its slots stand for. */
#include "client/cli/run/state.h"

/* slot_env_check_syntax - exit if an argument of the option is malformed */
void slot_env_check_syntax(const struct run *run, const struct invocation *inv);

/* slot_env_check_lists - before the wait: exit if a list has fewer items than the lock has slots */
void slot_env_check_lists(const struct run *run);

/* slot_env_set - set the variables. Return: false, after a message, if a slot has no item. */
bool slot_env_set(const struct run *run);

#endif
