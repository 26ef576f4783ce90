/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_LOCK_H
#define REDMUTEXD_CORE_SLOT_LOCK_H
/* A lock under a slot's claim: its creation, lease, timer and journal entry, and its removal. */
#include "core/state/state.h"

/* When to free a lock that has ended and has no children; CLOCK_NEVER: it is no such lock. */
int64_t lock_spent_us(const struct lock *lock);
/* When to renew the lock's own lease under an internal claim; CLOCK_NEVER: not at all. */
int64_t lock_renewal_due_us(const struct lock *lock);
/* When to notify the holder that the lock is about to end. */
int64_t lock_notice_due_us(const struct lock *lock);
/*
 * True if the holder must be told now that the daemon stops, which is not before its ACQUIRE is
 * answered. A holder that can resume is not told, and relies on its lease.
 */
bool lock_is_to_stop(const struct lock *lock);
/* Sets the timer of the lock, and of its children if their end has changed with it. */
void lock_rearm_timer(struct lock *lock);
/* Notifies the holder that the daemon stops. The lock stays: see table_stop(). */
void lock_stop(struct lock *lock);
/* Makes renewals take the lock's lease into account. */
void lock_note_need(struct slot *slot, const struct lock *lock);
/* Makes a new lock resumable if its request allows that. Call it before lock_journal(). */
void lock_take_proof(struct lock *lock, const struct lock_request *request);
/* Writes the lock, its owner and its lease to the journal. Return: true if it was recorded. */
bool lock_journal(struct lock *lock);
/* Makes the entry of a former sharer that of the claim, so that the next daemon finds its margin.
 */
void lock_leave_entry(struct slot *slot, uint32_t journal_cell);
/* Sets the holder's lease, which cannot last longer than the claim. */
void lock_set_lease(struct lock *lock, const struct lease *lease);
/* Tells the session that acquired the lock that the lock is lost. */
void lock_notify_lost(struct lock *lock, enum lost_reason reason);
/* The same, if a RELEASE has reported the loss. @release: for table_env.lock_ended; may be NULL */
void lock_notify_lost_at_release(struct lock *lock, enum lost_reason reason,
				 struct lock_request *release);
/* Calls table_env.lock_ended, unless the lock's end was reported already, or no client holds it. */
void lock_report_end(const struct lock *lock, const enum lost_reason *lost,
		     struct lock_request *release);
/* Allocates the lock for an ACQUIRE. The caller sets token, lease and fence, and adds it. */
[[nodiscard]] struct lock *lock_new(struct lock_request *request);
/* Adds a lock that was granted, adopted after a crash, or loaded. */
void lock_add_to_slot(struct slot *slot, struct lock *lock, struct holder *owner,
		      struct holder *acquirer);
/* Frees a lock without notifying its holder. For locks that may be nested: nest_end_lock(). */
void lock_free(struct lock *lock);

#endif
