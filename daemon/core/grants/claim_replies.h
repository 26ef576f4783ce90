/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_CLAIM_REPLIES_H
#define REDMUTEXD_CORE_GRANTS_CLAIM_REPLIES_H
/* The store's replies to REPLACE and RELEASE, and values that too few replicas have confirmed. */
#include "core/state/state.h"

/* Handles the answer to a REPLACE. */
void claim_replies_replace_done(struct slot *slot);
/*
 * Handles an ACQUIRE or REPLACE that too few replicas have confirmed. Each repeat would renew a
 * lock that nobody holds, so the new value is released instead. It is never stored or granted
 * again, so a late RELEASE cannot remove a client's lock. Waiters get a new attempt after a pause.
 */
void claim_replies_give_up_value(struct slot *slot);
/* Handles the answer to a RELEASE or COOLDOWN. */
void claim_replies_release_done(struct slot *slot);

#endif
