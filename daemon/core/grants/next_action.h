/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_NEXT_ACTION_H
#define REDMUTEXD_CORE_GRANTS_NEXT_ACTION_H
/* After each event, next_action() decides what happens to a claim without a holder (promise 6). */
#include "core/state/state.h"

/* What happens next to a claim that no client holds. */
enum next_action {
	NEXT_GRANT,   /* the first request in the queue gets a lock under the claim */
	NEXT_REPLACE, /* the claim gets a new value, for the first request in the queue */
	NEXT_KEEP,    /* the claim is kept for a client that may come soon */
	NEXT_RELEASE, /* the claim is removed from the store */
	NEXT_WAIT,    /* nothing happens yet: the last holder may still use the lock */
};

/* Decides what happens to a claim without a holder, and changes nothing. */
enum next_action next_action(const struct slot *slot);
/* Carries out next_action() for each claim without a holder. */
void next_action_run(struct mutex *mutex);
/* Lets a claim without a holder linger until slot->blocked_us. */
void next_action_keep_while_blocked(struct slot *slot);
/* Makes the next next_action_run() release the kept claims for which no client waits. */
void next_action_stop_keeping(struct mutex *mutex, bool only_shared);
/* May another local client get the claim? Not if a reload changed its keys or the daemon stops. */
bool next_action_stays_here(const struct slot *slot);

#endif
