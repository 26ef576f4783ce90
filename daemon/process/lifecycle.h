/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_LIFECYCLE_H
#define REDMUTEXD_PROCESS_LIFECYCLE_H
/* Sets up the state file and the server, runs the event loop, and tears them down again. */
#include "conf/conf.h"
#include "process/program.h"

/* Serves until the daemon stops. @conf: taken over. Return: the exit status. */
int lifecycle_run(struct program *program, struct conf *conf);
/* --handover-check. @conf: taken over. Return: the status for _exit(2), since nothing is freed. */
int lifecycle_check_upgrade(const struct program *program, struct conf *conf);

#endif
