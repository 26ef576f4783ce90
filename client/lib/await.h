/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_AWAIT_H
#define REDMUTEX_LIB_AWAIT_H
/* Blocking calls: a thread waits for the outcome of its request, and reads if no other does. */
#include "client/lib/internal.h"

/*
 * Waits for the outcome of a call, which must not be used afterwards. Calls back.
 * @wait: out: the outcome; `gone` is set when a callback closed the connection
 * @until_us: the end of the wait, if it is earlier than the call's own timeout
 *
 * Return: 0 or an error.
 */
int rm_await(struct redmutex *rm, struct rm_call *call, struct rm_wait *wait, int64_t until_us);

/*
 * Starts a request, and waits for its outcome if it has a `wait`. Locks rm->mutex itself.
 * @id: out: the number of the call; may be NULL
 */
int rm_submit(struct redmutex *rm, const struct rm_ask *ask, uint64_t *id);

#endif
