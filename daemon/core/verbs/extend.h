/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_EXTEND_H
#define REDMUTEXD_CORE_VERBS_EXTEND_H
/* EXTEND gives a lock a new lease, at a client's request. renew.h has the automatic renewals. */
#include "core/slot/task.h"

/* Handles an EXTEND of a client. */
void extend_lock(struct mutex *mutex, struct lock_request *request);
/* Handles the store's answer to a client's EXTEND, and frees the task. */
void extend_done(struct task *task);

#endif
