/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_LOCK_END_H
#define REDMUTEXD_CORE_GRANTS_LOCK_END_H
/* The end of a lock: RELEASE, the end of its lease, or the loss of its claim. */
#include "core/state/state.h"

/* Is the value sure to be gone from every server when its lease is over? */
bool slot_expires_with_lease(const struct slot *slot);
/* Ends a lock. @request: the RELEASE, which may be answered later; NULL: the owner is gone */
void lock_end_now(struct lock *lock, struct lock_request *request);
/* Handles the loss of the claim: ends all its locks and notifies their holders. */
void lock_end_by_loss(struct slot *slot, enum lost_reason reason);
/* Handles the timer of a lock: ends the lock, renews it, or warns its holder of the expiry. */
void lock_end_run_due(struct lock *lock);
/* Handles a RELEASE. */
void lock_end_by_release(struct mutex *mutex, struct lock_request *request);

#endif
