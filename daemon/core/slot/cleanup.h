/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_CLEANUP_H
#define REDMUTEXD_CORE_SLOT_CLEANUP_H
/* Cleanups remove values that no client may hold any more (promise 5). */
#include "core/slot/task.h"

/*
 * Removes the value of a claim from the store, and retries until the store confirms the removal.
 * @not_before_us: when to begin; 0: now. @until_us: when the value has expired in any case
 */
struct task *cleanup_start(struct mutex *mutex, const struct claim *claim, int64_t not_before_us,
			   int64_t until_us);
/* Removes a released value once more. @awaits_replicas: as in struct store_release */
void cleanup_start_again(struct mutex *mutex, const struct claim *claim, int64_t until_us,
			 bool awaits_replicas);
/*
 * Takes over the journal entry of a claim that the value @cooldown has just replaced, if the store
 * would forget that cooldown in a restart.
 */
void cleanup_record_cooldown(struct mutex *mutex, struct claim *claim, const char *cooldown);
/* True if the task only keeps the journal entry of such a cooldown until its end. */
bool cleanup_is_outlasting_cooldown(const struct task *task);
/* True while such a cooldown lasts, also if it is one slot's, or an earlier daemon began it. */
bool cleanup_has_cooldown(const struct mutex *mutex);
/* True if a cleanup keeps a cooldown at the mutex's present keys, or is about to begin one. */
bool cleanup_has_present_cooldown(const struct mutex *mutex);
/* After a BREAK: drops the journal entries of the cooldowns that the store no longer has. */
void cleanup_check_cooldowns(struct mutex *mutex);
/* Starts a cleanup for a claim that an earlier process of this daemon left behind. */
void cleanup_start_inherited(struct mutex *mutex, const struct claim *claim, int64_t not_before_us);
/*
 * Starts a cleanup for a value that some servers may still have: see store_op.leftover.
 * @quiet: for an attempt that got no majority. The removal wakes no waiters, since their attempts
 *	would leave new leftovers.
 */
void cleanup_leftovers(struct mutex *mutex, const struct claim *claim, int64_t until_us,
		       bool quiet);
/* Releases a token that another daemon granted. A failure is not retried. */
void cleanup_release_foreign(struct mutex *mutex, struct lock_request *request);
/* Handles the answer to a cleanup. May free the task. Return: whether a value was removed. */
bool cleanup_replied(struct task *task);
/*
 * Makes the cleanup of this value repeat its open command, if that was sent before since_us.
 * Return: false if the value has no cleanup.
 */
bool cleanup_repeat(struct mutex *mutex, const char *value, int64_t since_us);
/* Remembers the token of a lost lock until until_us, so its RELEASE fails without a command. */
void cleanup_note_revoked(struct mutex *mutex, const char *token, int64_t until_us);
/* Is this the token of a lost lock, or of a claim that is being removed? */
bool cleanup_knows_revoked(const struct mutex *mutex, const char *token);

#endif
