/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_ACQUIRE_H
#define REDMUTEXD_CORE_VERBS_ACQUIRE_H
/*
 * ACQUIRE: the attempts to get a mutex from the store, and how clients wait while other hosts hold
 * the mutex.
 *
 * Waiting clients cost the store next to nothing (promise 3): a message tells a daemon when to try,
 * so nobody has to poll. A daemon also looks at the key once a second, in case a message was lost.
 * In the queue of hosts (host_queue.h), only the first host looks that often.
 */
#include "core/state/state.h"

/* How much time a daemon has to give up a lingering claim that another daemon asks for. */
constexpr int64_t GIVE_UP_US = 20 * MS_US;

void watch_stop(struct mutex *mutex);
/* Subscribes to the mutex's channel if its messages are needed, or plans to unsubscribe. */
void watch_update(struct mutex *mutex);
/* When to end a subscription that nobody needs; CLOCK_NEVER: not planned. */
int64_t watch_due_us(const struct mutex *mutex);
/* Ends the subscription if that is due. */
void watch_run(struct mutex *mutex, int64_t now_us);
/* Starts an attempt to get the mutex from the store. No other attempt may be open. */
void mutex_start_attempt(struct mutex *mutex);
/* Handles the answer to the ACQUIRE of a slot. */
void mutex_attempt_done(struct slot *slot);
/* Handles the answer to look_at_slots(): sends the shared ACQUIRE if the other slots are free. */
void mutex_slots_looked_at(struct slot *slot);
/* The mutex may be free: starts an attempt for the waiters, now or after the open attempt. */
void mutex_try_again(struct mutex *mutex);
/* Microseconds until the next look at another host's lock. @op: the answer that found the lock */
int64_t next_look_us(struct mutex *mutex, const struct store_op *op);
/* Wakes the waiters after a cleanup or BREAK of this daemon has freed the mutex. */
void mutex_note_free(struct mutex *mutex);
/* Wakes the waiters after another daemon has freed the mutex, unless other hosts come first. */
void mutex_hear_free(struct mutex *mutex);
/* If clients wait for another host's lock, makes the next attempt start within within_us. */
void mutex_look_within(struct mutex *mutex, int64_t within_us);
/* Starts an attempt if clients wait and a slot is free. */
void mutex_acquire_next(struct mutex *mutex);
/* Handles an ACQUIRE whose waiting time is over. */
void waiter_timed_out(struct lock_request *request);
/* Queues a waiter of the previous process again. @round: its request->round in that process */
void mutex_restore_waiter(struct mutex *mutex, struct lock_request *request, uint32_t round,
			  int64_t due_us);
/* Initializes the core's members of a new request. From now on the core owes it an answer. */
void request_init(struct mutex *mutex, struct lock_request *request, enum request_kind kind);
/* Handles an ACQUIRE: answers it at once if that is possible, or puts it into the queue. */
void mutex_enqueue(struct mutex *mutex, struct lock_request *request);
/* Handles request_hang_up() for an ACQUIRE. */
void waiter_hung_up(struct lock_request *request);
/* Answers the queued tries for which the locks of local clients leave no slot. */
void mutex_refuse_hopeless_tries(struct mutex *mutex);

#endif
