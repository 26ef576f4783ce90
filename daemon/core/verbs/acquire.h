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

/* Starts an attempt to get the mutex from the store. No other attempt may be open. */
void acquire_start(struct mutex *mutex);
/* Handles the answer to the ACQUIRE of a slot. */
void acquire_done(struct slot *slot);
/* Handles the answer to look_at_slots(): sends the shared ACQUIRE if the other slots are free. */
void acquire_slots_looked_at(struct slot *slot);
/* The mutex may be free: starts an attempt for the waiters, now or after the open attempt. */
void acquire_try_again(struct mutex *mutex);
/* Microseconds until the next look at another host's lock. @op: the answer that found the lock */
int64_t acquire_next_look_us(struct mutex *mutex, const struct store_op *op);
/* Wakes the waiters after a cleanup or BREAK of this daemon has freed the mutex. */
void acquire_note_free(struct mutex *mutex);
/* Wakes the waiters after another daemon has freed the mutex, unless other hosts come first. */
void acquire_hear_free(struct mutex *mutex);
/* If clients wait for another host's lock, makes the next attempt start within within_us. */
void acquire_look_within(struct mutex *mutex, int64_t within_us);
/* Starts an attempt if clients wait and a slot is free. */
void acquire_next(struct mutex *mutex);

#endif
