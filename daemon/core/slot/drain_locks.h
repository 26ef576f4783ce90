/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_DRAIN_LOCKS_H
#define REDMUTEXD_CORE_SLOT_DRAIN_LOCKS_H
/* All locks, sorted by the process that holds them. The index exists only during a drain. */
#include "core/state/state.h"

/* The longest pause between two locks of a program that a drain waits for. */
constexpr int64_t DRAIN_QUIET_US = 2 * SECOND_US;

/* Notes that the lock's client may soon ask for its next lock. Also needed without a drain. */
void drain_locks_note_end(const struct lock *lock);
/* Begins that time anew when a release is answered, since the client has waited for the store. */
void drain_locks_note_release_answered(struct table *table);

/* Adds the lock, unless it has ended and is only kept for its children. There must be a drain. */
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
unsigned drain_locks_n_owned(const struct table *table);

#endif
