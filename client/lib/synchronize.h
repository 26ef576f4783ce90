/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_SYNCHRONIZE_H
#define REDMUTEX_LIB_SYNCHRONIZE_H
/* Work under a lock. Its result says whether the lock has lasted, not whether it is free again. */
#include "client/lib/internal.h"

/* As redmutex_acquire(), for a block, which releases the lock even if it is lost by then. */
int rm_acquire_for_work(struct redmutex *rm, const char *name,
			const struct redmutex_acquire_options *options, struct redmutex_lock *lock);

/*
 * Releases a lock whose work has ended. Called without rm->mutex.
 * @is_done: report success for a lock with once_ms
 *
 * Return: 0 if the lock has lasted, with a warning if an outage delays its release; otherwise an
 * error, which is REDMUTEX_EUNLOCK_FAIL for a loss.
 */
int rm_release_after_work(struct redmutex *rm, const char *name, const char *token, bool is_done);

#endif
