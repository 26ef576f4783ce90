/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_SIGNALS_H
#define REDMUTEXD_PROCESS_SIGNALS_H
/*
 * SIGHUP reloads, SIGUSR2 upgrades, SIGINT and SIGTERM stop.
 *
 * These signals are blocked, and read from a signalfd. execve(2) keeps the mask and the pending
 * signals, so the new program reads a signal that came during an upgrade. With handlers, a signal
 * that the old program had caught but not acted on would be lost.
 */
#include "process/program.h"

/* Must precede the start of threads and the report that the daemon is ready. */
void signals_block(void);
/* Handles the signals in the program's event loop. */
void signals_start(struct program *program);
void signals_stop(struct program *program);

#endif
