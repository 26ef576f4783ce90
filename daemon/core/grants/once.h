/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_ONCE_H
#define REDMUTEXD_CORE_GRANTS_ONCE_H
/*
 * Work that must succeed once (once=). Its lock is an ordinary one. A RELEASE that reports success
 * gives the claim a hold, and the value of the resulting cooldown is a mark (STORE_KIND_DONE).
 * Requests with once= are refused when an attempt finds a mark. To all others, it is a cooldown.
 *
 * With period=, the mark carries that number, and ends with the period. To a request with period=,
 * a mark without its number is a cooldown too. So clocks can delay work, but never skip it.
 *
 * A request with longest= also deals with the mark of another schedule, if one period contains the
 * other:
 *
 * - If the mark's tick lies in the request's period, the request is refused at once. It is not told
 *   that its work is done, since the success may be that of another job with the same name.
 * - Otherwise the mark is *outdated*: it would block the request's whole period, and is removed.
 *   But the request's own schedule can leave such a mark too, on a host with another time zone. So
 *   only a mark that is longer than longest= is outdated.
 * - A request that has waited for a holder is refused instead of removing the mark. That success
 *   came after the request arrived, and the work would run twice in a row.
 */
#include "core/state/state.h"

/* Notes the end of a lock with once=, before it is freed. @release: NULL if the owner has ended */
void once_note_end(struct lock *lock, const struct lock_request *release);
/* Answers the waiters with once=, after an attempt has found a mark. @period: of that mark */
void once_refuse_waiters(struct mutex *mutex, int64_t period);
/* The same for parked waiters. @looked_us: when the LOOK was sent that has found the mark */
void once_refuse_parked(struct mutex *mutex, int64_t period, int64_t looked_us);
/* Notes what an attempt has found, and removes an outdated mark. break_done() gets that answer. */
void once_note_denial(struct mutex *mutex, const struct store_op *denied);
bool once_has_waiters(const struct mutex *mutex);

#endif
