/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_TOO_OLD_H
#define REDMUTEX_LIB_TOO_OLD_H
/*
 * Ends the connection to a daemon that is too old.
 *
 * The first requests travel with HELLO, so that daemon may grant a lock before its version is
 * known, and the lock may outlive the connection. So each open ACQUIRE is cancelled and each grant
 * is released, before the calls fail.
 */
#include "client/lib/internal.h"

/* Sets rm->too_old.text if this reply to HELLO comes from such a daemon. Calls back. */
void rm_too_old_check(struct redmutex *rm, const struct reply *hello);

/* Handles a line that arrives while rm->too_old.text is set. Calls back. */
void rm_too_old_continue(struct redmutex *rm, const struct reply *reply);

#endif
