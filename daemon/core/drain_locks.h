/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DRAIN_LOCKS_H
#define REDMUTEXD_CORE_DRAIN_LOCKS_H
/*
 * The locks that a drain covers, sorted by the process that holds them. The index exists only
 * during a drain: see drain.h.
 */
#include "core/state.h"

/* True if a drain applies to the lock. A lock that has ended is only kept for its children. */
bool drain_covers_lock(const struct lock *lock);

/* Adds the lock if the drain covers it. The table must be drained. */
void drain_locks_add(struct lock *lock);
/* Removes the lock if it is in the index. */
void drain_locks_remove(struct lock *lock);
/* Notes that the lock has ended, or has another holder. Does nothing without a drain. */
void drain_locks_update(struct lock *lock);
void drain_locks_clear(struct table *table);

/* The lock at this index; NULL: none. Locks without an owner come last. */
const struct lock *drain_lock_at(const struct table *table, unsigned index);
/* The index of the first lock of this process, or else of a process with a higher pid. */
unsigned drain_locks_find(const struct table *table, pid_t pid);
/* The lock at this index, if that process holds it; otherwise NULL. */
const struct lock *drain_lock_of(const struct table *table, pid_t pid, unsigned index);
/* The number of locks that have an owner. */
unsigned drain_n_owned(const struct table *table);

#endif
