/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_INSPECT_H
#define REDMUTEXD_CORE_VERBS_INSPECT_H
/* EXISTS and INFO look at the store with a LOOK command. */
#include "core/slot/task.h"

/* Handles an EXISTS or INFO. */
void inspect_start(struct mutex *mutex, struct lock_request *request);
/* Handles the answer to the LOOK for EXISTS and INFO. Frees the task, unless it looks again. */
void inspect_done(struct task *task);

/*
 * Sends a LOOK at all slots. With linger_ms, it asks other daemons to release lingering claims.
 * @request: NULL for the WAITs
 */
struct task *inspect_look(struct mutex *mutex, enum task_kind kind,
			  const struct lock_request *request);
/* Does a LOOK say that the mutex is locked? @taken: out, a bit for each slot that is held */
bool inspect_is_locked(const struct task *task, uint64_t *taken);
/* Compares a slot with the store if this daemon holds it, but the LOOK has found it free. */
void inspect_check_missing(const struct task *task);

#endif
