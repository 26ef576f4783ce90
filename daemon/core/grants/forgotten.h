/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_FORGOTTEN_H
#define REDMUTEXD_CORE_GRANTS_FORGOTTEN_H
/*
 * A lock whose key the store has forgotten in a restart or failover is lost, and its holder is told
 * so. But the holder may not listen, or may need long to stop. So the lock stays in its slot, and a
 * renewal restores its key: see store_extend.restores. The holder can only release such a lock. It
 * also ends with its owner, with its lease, or when its key is removed once more.
 *
 * Meanwhile the next daemon may have taken the free key. That daemon first waits for a grace
 * period, and offers the key back during that time: see STORE_OFFER. No other value is ever
 * overwritten.
 *
 * The daemon has to see the end of the holder's work, so only locks with outlasts_loss are kept.
 * New readers can join a shared lock as soon as it is restored.
 *
 * This can undo a deliberate removal that the daemon had not heard of when the store crashed. If
 * Redis forbids INFO, each reconnection counts as a crash, which undoes a removal of the last 10 s.
 */
#include "core/state/state.h"

/*
 * Called when the store has answered HELD or GONE about a held claim. Tells the holder, and plans
 * to restore the key.
 * Return: false if the lock has to end instead.
 */
bool forgotten_keep(struct slot *slot, const struct store_op *op);
/* Called when the store has confirmed a held claim. */
void forgotten_note_success(struct slot *slot, const struct store_op *op);
/* Called when the store has refused a command about a held claim, or has not answered it. */
void forgotten_note_failure(struct slot *slot);
/* Makes the EXTEND of a claim with missing_us restore the key, unless its removal was heard. */
void forgotten_fill_renewal(struct slot *slot, struct task *task);

#endif
