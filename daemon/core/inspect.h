/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_INSPECT_H
#define REDMUTEXD_CORE_INSPECT_H
/* EXISTS and INFO look at the store, WAIT waits until a mutex is free, and BREAK removes locks. */
#include "core/task.h"

/* Handles an EXISTS or INFO. */
void inspect_start(struct mutex *mutex, struct lock_request *request);
/* Handles the answer to the LOOK for EXISTS and INFO. Frees the task, unless it looks again. */
void inspect_done(struct task *task);
/* Handles a WAIT, which is answered when the mutex is free, and gets no lock. */
void wait_request_add(struct mutex *mutex, struct lock_request *request);
/* Adds a WAIT of the previous process. */
void wait_request_restore(struct mutex *mutex, struct lock_request *request, int64_t due_us);
void wait_request_timed_out(struct lock_request *request);
/* Handles request_hang_up() for a WAIT. */
void wait_request_hung_up(struct lock_request *request);
/* Sends a LOOK on behalf of all WAITs, if that is due. */
void mutex_check_waits(struct mutex *mutex);
/* When mutex_check_waits() is needed next, or CLOCK_NEVER. */
int64_t mutex_wait_check_due_us(const struct mutex *mutex);
/* Handles the answer to the LOOK of all WAITs, and frees the task. */
void wait_check_done(struct task *task);
void break_start(struct mutex *mutex, struct lock_request *request);
/* Ends the locks that BREAK removed, answers the request, and frees the task. */
void break_finish(struct task *task);
/* Handles the answer to a BREAK. Calls break_finish(), at once or from the task's timer. */
void break_done(struct task *task);

#endif
