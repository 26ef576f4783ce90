/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_ONCE_H
#define REDMUTEXD_CORE_ONCE_H
/*
 * Work that must succeed once (once=). Its lock is an ordinary one. A RELEASE that reports success
 * gives the claim a hold, and the value of the resulting cooldown is a mark (STORE_KIND_DONE).
 * Requests with once= are refused when an attempt finds a mark. To all others, it is a cooldown.
 *
 * With period=, the mark carries that number, and ends with the period. To a request with period=,
 * a mark without its number is a cooldown too. So clocks can delay work, but never skip it.
 */
#include "core/state.h"

/* Notes the end of a lock with once=, before it is freed. @release: NULL if the owner has ended */
void once_note_end(struct lock *lock, const struct lock_request *release);
/* Answers the waiters with once=, after an attempt has found a mark. @period: of that mark */
void once_refuse_waiters(struct mutex *mutex, int64_t period);
/* The same for parked waiters. @looked_us: when the LOOK was sent that has found the mark */
void once_refuse_parked(struct mutex *mutex, int64_t period, int64_t looked_us);
bool once_has_waiters(const struct mutex *mutex);

#endif
