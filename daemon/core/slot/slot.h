/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_SLOT_H
#define REDMUTEXD_CORE_SLOT_SLOT_H
/*
 * The claim of a slot in the store, and the command that changes it. lock.h has the locks under it.
 *
 * A slot has at most one open command. The value that it stores does not change until the store has
 * answered, so that the same command can be sent again if its answer is lost.
 */
#include "core/state/state.h"

/* Is a command open, or waiting to be sent again? */
static inline bool slot_has_command(enum mutex_state state)
{
	return state == MUTEX_ACQUIRING || state == MUTEX_HANDING_ON || state == MUTEX_RELEASING;
}

/* Is the claim without a lock, an open command and a planned retry? Then next_action() decides. */
static inline bool slot_is_unheld(const struct slot *slot)
{
	return claim_stands(&slot->claim) && !slot->n_locks && !slot->main.busy &&
	       slot->main.retry_us == CLOCK_NEVER;
}

/*
 * Has the owner of the slot's oldest lock ended? The table releases the locks of ended owners in
 * batches, so the slot may turn out to have no live holder at all.
 */
static inline bool slot_may_be_free(const struct slot *slot)
{
	const struct lock *first = TAILQ_FIRST(&slot->locks);

	return first && first->owner->gone;
}

/* How long one announcement of a waiting writer keeps new clients out of a shared lock. */
constexpr int WRITER_MS = 1500;

void slot_init(struct slot *slot, struct mutex *mutex);
void slot_deinit(struct slot *slot);
struct slot *slot_add(struct mutex *mutex);
/* A free slot, allocated if the configuration allows one more; NULL: none. */
struct slot *slot_find_free(struct mutex *mutex);
void slot_set_state(struct slot *slot, enum mutex_state state);
void mutex_set_waiting(struct mutex *mutex, enum mutex_state state);
/* Stops waiting for other hosts, since the mutex may be free. */
void mutex_reset_wait(struct mutex *mutex);
/* Frees a slot that has no claim, no lock and no open command. */
void slot_vacate(struct slot *slot);
/* Like slot_vacate(), and the queue stops waiting for other hosts, so that it tries again. */
void slot_end(struct slot *slot);
/* Makes the WAITs look again. A store does not send a daemon its own messages. */
void mutex_wake_waits(struct mutex *mutex);
/* May the key outlive the claim's lease? Yes if claim.prolonged is set, or an EXTEND is open. */
bool slot_may_outlast_lease(const struct slot *slot);
/* When the claim's key has expired at the latest; CLOCK_NEVER: not known. */
int64_t slot_gone_us(const struct slot *slot);
/* Refuses the EXTENDs in slot->extend_next, since their lock has ended. */
void slot_refuse_extensions(struct slot *slot, enum outcome outcome);
/* Starts a cleanup that removes the claim from the store, and forgets the claim. */
void slot_remove_claim(struct slot *slot);
/* Frees a slot whose command the store does not answer. A cleanup removes the value. */
void slot_leave_behind(struct slot *slot);
/* Forgets the claim. @gone: the store does not have it; otherwise a cleanup removes it */
void slot_drop_claim(struct slot *slot, bool gone);
/* Forgets a claim that the store has lost. Single servers of a quorum may still have it. */
void slot_claim_is_gone(struct slot *slot, const struct store_op *op);
/* Updates the claim if this answer shows that no late command is left: see store_op.settled. */
void slot_note_settled(struct slot *slot, const struct store_op *op, int64_t sent_us);
/*
 * The shortest ttl that an open or lost command may still give the key, for the next daemon.
 *
 * A client's EXTEND of a fixed, exclusive lease is left out, although it can arrive after a later,
 * longer one. Otherwise the next daemon would have to cut or refuse longer leases for a minute.
 *
 * Return: 0 if there is no such command, or if the daemon never extends this claim by itself.
 */
int64_t slot_late_ttl_ms(const struct slot *slot);
/* Records a change of slot_late_ttl_ms(), since such a command can outlive this process. */
void slot_journal_late_ttl(struct slot *slot);
/* Records the fence that the store gave with a new claim. */
void slot_note_fence(struct slot *slot, int64_t fence);
/* Allocates or clears the slot's command, and sets its verb. Return: the command, to fill in. */
struct store_op *slot_new_op(struct slot *slot, enum store_verb verb);
/* Frees the command, or keeps it for reuse, if it is not needed any more. */
void slot_drop_op(struct slot *slot);
/* Sends the slot's command. Its verb decides whether it goes to one slot's key or to all. */
void slot_submit(struct slot *slot);
/* Fills in an ACQUIRE or REPLACE for the first request in the queue. */
void slot_prepare_command(struct slot *slot, enum store_verb verb);
/* Plans to send the command again after a pause, which doubles each time. */
void slot_retry_later(struct slot *slot);
/* Notes that the store has answered the command. */
void slot_note_answer(struct slot *slot);
/* Replaces the stored value by a new one, for the first request in the queue. */
void slot_start_replace(struct slot *slot);
/* Removes the value that a REPLACE may have stored or may still store. */
void slot_remove_next(struct slot *slot);
/* Answers the RELEASE of a client, if one waits for the command. */
void slot_answer_release(struct slot *slot, enum outcome outcome);
/*
 * Charges a lingering claim to its last holder, as a lock.
 * Return: false if that would exceed a limit.
 */
bool slot_charge_lingering(struct slot *slot);
/*
 * Charges a claim whose release the store has not confirmed in time, as a lock. Otherwise clients
 * could make the daemon keep any number of claims while a store hangs.
 */
void slot_charge_release(struct slot *slot);
/* Fills in a RELEASE, or a COOLDOWN if the hold is not over yet. */
void slot_fill_release(struct slot *slot);
/* Removes a claim without locks from the store, then answers release_request. */
void slot_start_release(struct slot *slot);

#endif
