/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_STATE_VIEW_H
#define REDMUTEXD_CORE_STATE_VIEW_H
/* Read access to a mutex and its locks. */
#include <stdint.h>

#include "core/data/claim.h"
#include "core/data/holder.h"
#include "core/data/store.h"
#include "core/state/mutex_state.h"

struct lock_request;
struct slot;
struct section;

const char *view_state_word(enum mutex_state state);

const char *view_name(const struct mutex *mutex);
const struct section *view_section(const struct mutex *mutex);
enum mutex_state view_state(const struct mutex *mutex);
/* The first valid lock of this daemon's clients; NULL: none. */
const struct lock *view_first_lock(const struct mutex *mutex);
/* The next valid lock of this daemon's clients; NULL: none. @after: NULL: the first */
const struct lock *view_next_lock(const struct mutex *mutex, const struct lock *after);
/* The number of locks of this daemon's clients. */
unsigned view_n_locks(const struct mutex *mutex);
/* The valid lock with that token, unless it has ended for its holder; NULL: none. */
const struct lock *view_find_lock(const struct mutex *mutex, const char *token);
/* The process that holds the lock; 0 or less: there is none, or the daemon can't see it. */
pid_t view_lock_holder_pid(const struct lock *lock);
/* Has the client acquired the lock for another process, as `redmutex acquire --pid` does? */
bool view_lock_is_for_other_process(const struct lock *lock);
/* When the lock ends: with its own lease, or earlier with its parent or its claim. */
int64_t view_lock_end_us(const struct lock *lock);
/* How many locks enclose this one; 0: it is not nested. */
unsigned view_lock_depth(const struct lock *lock);
/* The number of locks inside this one, at any depth, that have not ended. */
unsigned view_lock_n_children(const struct lock *lock);
/* The lock itself, or if it has ended, the outermost lock in it that has not. */
const struct lock *view_lock_outermost_holder(const struct lock *lock);
/* The next child lock at any depth, parents first; NULL: none. @after: NULL: the first */
struct lock *view_next_child(const struct mutex *mutex, const struct lock *after);
/* True if a lock of the mutex was acquired with job=yes. */
bool view_has_jobs(const struct mutex *mutex);
/* Microseconds for which the holder can still rely on the lock; 0: it is over. */
int64_t view_lock_left_us(const struct lock *lock);
/* Time left of the lock that view_first_lock() returns; 0: none. */
int64_t view_first_lock_left_us(const struct mutex *mutex);
unsigned view_n_waiters(const struct mutex *mutex);
/* Is the mutex cooling down, after a client of this daemon released it? */
bool view_is_cooling_down(const struct mutex *mutex);
/* When the oldest waiter arrived; CLOCK_NEVER: there is none. */
int64_t view_waiting_since_us(const struct mutex *mutex);
/* Why the store fails to renew the mutex's locks or to serve its waiters; NULL: it does not. */
const char *view_failure(const struct mutex *mutex);
/* Like view_failure(), but also for requests of WAIT, and for a key that holds other data. */
const char *view_wait_failure(const struct mutex *mutex);
struct store *view_store(const struct mutex *mutex);
const struct store_key *view_key(const struct mutex *mutex);
/* Number of keys at which a lock may be stored; after a reload to fewer slots, the old number. */
unsigned view_n_keys(const struct mutex *mutex);
/* The claim in the store under which the lock was granted. */
const struct claim *view_lock_claim(const struct lock *lock);

/* The slots that the lock holds; bit 0 is slot 1. 0: the mutex has no slots. */
static inline uint64_t view_lock_slot_mask(const struct lock *lock)
{
	return claim_slot_mask(view_lock_claim(lock));
}

static inline unsigned view_lock_n_slots(const struct lock *lock)
{
	return claim_n_slots(view_lock_claim(lock));
}

/* ------------------------------------------------------------------ for the core */
/* How many slots this daemon may use. It is 1 while the mutex moves to another key. */
unsigned view_slot_limit(const struct mutex *mutex);
/* Is every slot held, lingering, or being handed on to a request other than `request`? */
bool view_is_full(const struct mutex *mutex, const struct lock_request *request);
/* The slot that has this value as its claim's value or as `next`; NULL: none. */
struct slot *view_find_slot(const struct mutex *mutex, const char *value);
/* The next lock in any slot, valid or not; NULL: none. @after: NULL: the first */
struct lock *view_next_any_lock(const struct mutex *mutex, const struct lock *after);
/* The lock with that token, valid or not; NULL: none. */
struct lock *view_find_any_lock(const struct mutex *mutex, const char *token);

#endif
