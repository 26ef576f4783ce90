/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_DRAIN_WAITERS_H
#define REDMUTEXD_SERVE_DRAIN_WAITERS_H
/*
 * Decides which requests are exempt from a drain: those of a holder, and of its descendants. The
 * other waiters are told why they wait.
 *
 * A request is judged when it arrives. The waiters are judged again when a drain begins, and then
 * once a second, since a holder may end while its descendant waits.
 */
#include "serve/state.h"

/* Sets is_exempt of a new ACQUIRE, after enclosing_locks_find(). Call it only during a drain. */
void drain_admit(struct call *call);
/* Checks a batch of the sessions, if that is due. Return: true if more are left. */
bool drain_waiters_continue(struct server *server);
/* When drain_waiters_continue() is needed next, or CLOCK_NEVER. */
int64_t drain_waiters_due_us(const struct server *server);

#endif
