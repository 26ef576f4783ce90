/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_RENEW_H
#define REDMUTEXD_CORE_GRANTS_RENEW_H
/*
 * Extends the leases of held claims, and compares them with the store. All locks under a claim are
 * renewed and compared with one command.
 */
#include "core/slot/task.h"

/* When renew_run() is needed next. */
int64_t renew_due_us(const struct slot *slot);
/* Renews a held claim, or compares it with the store, if that is due. */
void renew_run(struct slot *slot, int64_t now_us);
/* Renews a held claim now if it lasts much longer than its locks need, which shortens it. */
void renew_trim_claim(struct slot *slot);
/* Compares a held claim with the store as soon as the event has been handled. */
void renew_check_now(struct slot *slot);
/* Plans a comparison of all held claims with the store, at by_us or earlier; 0: now. */
void renew_check_by(struct mutex *mutex, int64_t by_us);
/*
 * Compares the held claims that the store last confirmed over a second ago. Called when a client is
 * refused: without waiters there is no subscription, so a release through another daemon would go
 * unnoticed.
 */
void renew_check_old(struct mutex *mutex);
/*
 * True if a lock was last compared with the store before since_us. Its key may have been deleted or
 * released on another host, so only the store can tell whether it is still held.
 */
bool renew_has_unchecked_lock(const struct mutex *mutex, int64_t since_us);
/* Compares all slots with the store soon, since a message does not say which one was released. */
void renew_check_soon(struct mutex *mutex);
/* Handles the answer to a renewal or comparison, and frees the task. */
void renew_done(struct task *task);
/*
 * Updates the claim's lease after the store has answered an EXTEND.
 * @lock: the lock whose own lease changes, too; NULL: none
 * @holder_ttl_us: the new lease of @lock; 0: unchanged
 */
void renew_note_extension(struct slot *slot, const struct task *task, struct lock *lock,
			  int64_t holder_ttl_us);
/* Reports the slot's locks as lost, since the store has answered HELD or GONE about their claim. */
void renew_lose_key(struct slot *slot, const struct store_op *op);

#endif
