/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_TAKE_H
#define REDMUTEXD_CORE_SLOT_TAKE_H
/*
 * Locks that hold several slots (take=).
 *
 * Such a lock is one claim, which the store grants for all its slots or not at all. Slots are never
 * collected one by one, so waiters cannot deadlock. Only the first request of the queue is served,
 * however many slots it needs, so small requests cannot starve a large one. A claim passes only to
 * a request of the same size; otherwise it is released first.
 *
 * A job that asks for another slot does collect slots. It deadlocks if the first request needs the
 * slot that the job has.
 */
#include "core/slot/order.h"

/* The number of slots for which to ask the store on behalf of this request. */
unsigned take_n_to_acquire(const struct lock_request *request);
/* The number of slots that clients of this daemon hold. */
unsigned take_n_held(const struct mutex *mutex);
/*
 * take_first_fits - check whether this daemon's claims leave enough slots for the first request
 *
 * If holders block the first request, nothing after it may be served, so the tries are refused.
 * Return: false if no attempt is of use now, or the queue is empty.
 */
bool take_first_fits(struct mutex *mutex);
/* Answers jobs that wait for another slot with DEADLOCK, if the first request needs their own. */
void take_refuse_deadlocked(struct mutex *mutex);

#endif
