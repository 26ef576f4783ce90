/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_LEFTOVERS_H
#define REDMUTEX_CLI_RUN_LEFTOVERS_H
/* The one line about the processes that the command leaves behind. */
#include "client/cli/run/state.h"

/* leftovers_report_work - name the work that keeps the locks. Return: false if there is none. */
bool leftovers_report_work(const struct run *run, bool has_succeeded);

/* leftovers_report_wait - name the work of a failed job, which gets @wait_ms to exit */
void leftovers_report_wait(const struct run *run, int64_t wait_ms);

/* leftovers_report_stop - name the work of a failed job, which is about to be stopped */
void leftovers_report_stop(const struct run *run);

/* leftovers_report_detached - name the processes that continue without the released locks */
void leftovers_report_detached(const struct run *run, bool had_slots);

#endif
