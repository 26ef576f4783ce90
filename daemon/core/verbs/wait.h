/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_WAIT_H
#define REDMUTEXD_CORE_VERBS_WAIT_H
/* WAIT waits until a mutex is free. All WAITs for a mutex share one LOOK. */
#include "core/slot/task.h"

/* Handles a WAIT, which is answered when the mutex is free, and gets no lock. */
void wait_request_add(struct mutex *mutex, struct lock_request *request);
/* Adds a WAIT of the previous process. */
void wait_request_restore(struct mutex *mutex, struct lock_request *request, int64_t due_us);
void wait_request_timed_out(struct lock_request *request);
/* Handles request_hang_up() for a WAIT. */
void wait_request_hung_up(struct lock_request *request);
/* Sends a LOOK on behalf of all WAITs, if that is due. */
void wait_check(struct mutex *mutex);
/* When wait_check() is needed next, or CLOCK_NEVER. */
int64_t wait_check_due_us(const struct mutex *mutex);
/* Handles the answer to the LOOK of all WAITs, and frees the task. */
void wait_check_done(struct task *task);

#endif
