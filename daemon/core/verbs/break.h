/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_BREAK_H
#define REDMUTEXD_CORE_VERBS_BREAK_H
/* BREAK removes the locks of a mutex from the store, whoever holds them. */
#include "core/slot/task.h"

void break_start(struct mutex *mutex, struct lock_request *request);
/* Ends the locks that BREAK removed, answers the request, and frees the task. */
void break_finish(struct task *task);
/* Handles the answer to a BREAK. Calls break_finish(), at once or from the task's timer. */
void break_done(struct task *task);

#endif
