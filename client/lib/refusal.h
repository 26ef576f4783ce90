/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_REFUSAL_H
#define REDMUTEX_LIB_REFUSAL_H
/*
 * Ends the connection to a daemon that is too old.
 *
 * The first requests travel with HELLO, so that daemon may grant a lock before its version is
 * known, and the lock may outlive the connection. So each open ACQUIRE is cancelled and each grant
 * is released, before the calls fail.
 */
#include "client/lib/internal.h"

/* Sets rm->refusal.text if this reply to HELLO comes from such a daemon. Calls back. */
void rm_refusal_check(struct redmutex *rm, const struct reply *hello);

/* Handles a line that arrives while rm->refusal.text is set. Calls back. */
void rm_refusal_continue(struct redmutex *rm, const struct reply *reply);

#endif
