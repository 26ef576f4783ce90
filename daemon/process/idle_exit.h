/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_IDLE_EXIT_H
#define REDMUTEXD_PROCESS_IDLE_EXIT_H
/* --exit-idle-time: stops the daemon when it has had no client and no lock for that long. */
#include "process/program.h"

/* Starts the timer, program->idle, unless program->exit_idle_s is 0. */
void idle_exit_start(struct program *program);
/* To be called before an upgrade executes the new program. */
void idle_exit_save(const struct program *program);

#endif
