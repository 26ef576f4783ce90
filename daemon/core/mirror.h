/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_MIRROR_H
#define REDMUTEXD_CORE_MIRROR_H
/*
 * A held lock stays on its server when a reload changes `url`, while other hosts begin to use the
 * new server. If both are single stores, the daemon therefore also takes the key on the new one,
 * with a value called the *mirror*. If another holder has that key, the lock is lost.
 *
 * The lock does not depend on its mirror, so a mistyped url stops no job. The mirror is neither in
 * the journal nor in the records of an upgrade: it soon expires, and its value follows from the
 * claim's, so the next program can renew it.
 */
#include "core/slot/task.h"

/* Starts the mirrors that the mutex's claims lack, and removes those that are no longer needed. */
void mirror_update(struct mutex *mutex);
/* Handles the answer to a task of the kind TASK_MIRROR. May free the task. */
void mirror_replied(struct task *task);

#endif
