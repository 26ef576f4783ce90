/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_KEPT_H
#define REDMUTEX_LIB_KEPT_H
/*
 * After a crash of Redis, the daemon keeps a lost lock until it is released, so that others stay
 * out while its holder is at work. The library promises that release with HELLO outlast=yes.
 *
 * A block, which is redmutex_synchronize() or a simple lock, keeps its lock until it is left. Any
 * other holder may never release a lock that it knows to be lost. So the library releases that
 * lock when the holder learns of the loss.
 */
#include "client/lib/internal.h"

/* Is this an ACQUIRE whose lock the daemon keeps only if the library has promised its release? */
bool rm_kept_needs_promise(const struct redmutex *rm, const struct rm_call *call);

/* Notes a lock that has just been lost, if the daemon may keep it. */
void rm_kept_add(struct redmutex *rm, struct rm_lease *loss);
void rm_kept_remove(struct rm_lease *loss);

/* Leaves a kept lock to the next rm_release_given_up(). */
void rm_kept_give_up(struct redmutex *rm, struct rm_lease *loss);

/* The program is about to learn of the loss. Gives the lock up, unless a block or job holds it. */
void rm_kept_note_told(struct redmutex *rm, struct rm_lease *loss);

/* Gives up the calling thread's kept locks of this name, or the thread would wait for itself. */
void rm_kept_give_up_own(struct redmutex *rm, const char *name);

/* Warns once of each block that has continued long after its loss. Calls back. */
void rm_kept_warn(struct redmutex *rm);

#endif
