/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_DETACHED_WARNING_H
#define REDMUTEXD_SERVE_HOLDERS_DETACHED_WARNING_H
/*
 * Warns a detached process that waits long for the lock of the job that started it. If that job in
 * turn waits for the process, as for a build server, the warning is the only sign of it. The output
 * of such a process is often discarded, so the job's guard gets a warning too, but only one.
 */
#include "serve/state.h"

/* Sends EVENT WARNING later, if the ACQUIRE still waits then. @job: only used during this call */
void detached_warning_start(struct call *call, const struct lock *job);

#endif
