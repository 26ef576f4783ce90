/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_MARGIN_H
#define REDMUTEXD_CORE_SLOT_MARGIN_H
/*
 * The holder of a renewed lock does not expect its lease to end, and needs time to stop if it does.
 * So its value outlasts the lease in the store by a margin, and the daemon does not remove the
 * value sooner. No holder may rely on the margin: it only delays the next one.
 *
 * Once a margin has begun, the journal has its end as the lock's hold_until_us.
 *
 * A job needs no margin, since `redmutex run` stops it as long before the end of the lease.
 */
#include "core/state/state.h"

/* Does the lock that this ACQUIRE gets need a margin? */
bool margin_is_needed_by_request(const struct lock_request *request, const struct store *store);
bool margin_is_needed(const struct lock *lock, const struct store *store);
/* Before a grant: makes the claim's margin fit the request, which may not be the one it was for. */
void margin_note_grant(struct slot *slot, const struct lock_request *request);
/* The time that the holder of a lock gets to stop after its lease has ended; 0: none. */
int64_t margin_length_us(const struct lock *lock);
/* Keeps others out until then, after a lock that is about to end. Its margin is included. */
void margin_keep_until(struct lock *lock, int64_t until_us);
/* Keeps others out for the margin, since the holder has found its lease over before the daemon. */
void margin_start(struct lock *lock);
/*
 * For a lock at a server that the next daemon does not adopt: its lease may have just ended.
 * Return: when the claim may be removed; 0: at once.
 */
int64_t margin_end_after_crash_us(const struct lock *lock, const struct lease *claim_lease,
				  int64_t now_us);

#endif
