/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_FRONT_H
#define REDMUTEX_CLI_RUN_FRONT_H
/* The front of `run`; see state.h. */
#include "client/cli/run/state.h"

/* front_main - start the guard, and become the front. Return: the exit status. */
int front_main(struct run *run);

#endif
