/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_WAITER_H
#define REDMUTEXD_CORE_VERBS_WAITER_H
/* An ACQUIRE from its arrival until it gives up. acquire.h makes the attempts on its behalf. */
#include "core/state/state.h"

/* Initializes the core's members of a new request. From now on the core owes it an answer. */
void waiter_init_request(struct mutex *mutex, struct lock_request *request, enum request_kind kind);
/* Handles an ACQUIRE: answers it at once if that is possible, or puts it into the queue. */
void waiter_add(struct mutex *mutex, struct lock_request *request);
/* Queues a waiter of the previous process again. @round: its request->round in that process */
void waiter_restore(struct mutex *mutex, struct lock_request *request, uint32_t round,
		    int64_t due_us);
/* Handles an ACQUIRE whose waiting time is over. */
void waiter_timed_out(struct lock_request *request);
/* Handles request_hang_up() for an ACQUIRE. */
void waiter_hung_up(struct lock_request *request);
/* Answers the queued tries for which the locks of local clients leave no slot. */
void waiter_refuse_hopeless_tries(struct mutex *mutex);

#endif
