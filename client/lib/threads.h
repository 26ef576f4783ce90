/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_THREADS_H
#define REDMUTEX_LIB_THREADS_H
/* Which thread reads from the socket, and how the others sleep and are woken. */
#include "client/lib/internal.h"

/* Does no other thread read? */
bool rm_may_read(const struct redmutex *rm);
void rm_reader_enter(struct redmutex *rm);

/* Wakes all threads that wait on the connection, so that they check their calls. */
void rm_wake_all(struct redmutex *rm);

/* Hands an outcome to a blocking call. */
void rm_wake(struct rm_wait *wait, const struct redmutex_result *result);

/*
 * Waits for events of the socket, or for rm_wake_all(). Unlocks rm->mutex meanwhile.
 * @events: for poll(2)
 * @until_us: the end of the wait; INT64_MAX: none
 */
void rm_sleep(struct redmutex *rm, short events, int64_t until_us);

#endif
