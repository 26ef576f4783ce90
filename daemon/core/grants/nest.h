/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_NEST_H
#define REDMUTEXD_CORE_GRANTS_NEST_H
/*
 * Nested locks (promise 11). A request from inside a lock gets a child of that lock instead of
 * waiting for it. Children form a tree whose root is a lock under a claim:
 *
 *	root		in slot->locks; the only lock that the store knows of
 *	 |- child	in parent->nest->children; has the root's slot and fence
 *	 |   `- child
 *	 `- waiters	in parent->nest->waiters; they queue for their siblings, by mode
 *
 * A lock that ends before its children stays in the tree as `ended`, so that it still excludes its
 * own siblings, and the root keeps the claim. A lock that is lost takes its subtree with it.
 */
#include "core/state/state.h"

constexpr int NEST_DEPTH_MAX = 32;

/*
 * nest_take_request - handle a new ACQUIRE or WAIT that comes from inside other locks
 *
 * Grants a child lock, queues the request for one, or refuses a wait that could never end.
 * Return: false if it is an ordinary request, which the caller handles.
 */
bool nest_take_request(struct lock_request *request);
/*
 * nest_time_out - answer a request whose time is up, if it has waited for its own enclosing lock
 *
 * Return: false if it is an ordinary timeout, which the caller handles.
 */
bool nest_time_out(struct lock_request *request);
/*
 * Refuses the shared requests that were about to join the lock around them without nesting, if a
 * writer has come between since. Called after answers of the store, which report writers.
 */
void nest_refuse_stuck(struct mutex *mutex);
/* Appends a waiter of the previous process. @due_us: the end of its wait */
void nest_restore_waiter(struct lock *parent, struct lock_request *request, int64_t due_us);
/* Answers a request that waits for a child lock, and serves the waiters after it. */
void nest_refuse_waiter(struct lock_request *request, enum outcome outcome);
/* Answers all requests of the mutex that wait for child locks. */
void nest_refuse_waiters(struct mutex *mutex, enum outcome outcome);

/* Adds a child that was granted, adopted after a crash, or loaded. */
void nest_add_child(struct lock *parent, struct lock *child, struct holder *owner,
		    struct holder *acquirer);
/* Takes over a child of a crashed process. @lock: copied; its note remains the caller's */
struct lock *nest_adopt_child(struct lock *parent, const struct lock *lock);
/*
 * Ends a lock for its holder, but keeps it for its children.
 * @until_us: keep it at least until then, also without children; 0: no such time
 */
void nest_retire(struct lock *lock, int64_t until_us);
/* Like nest_retire() for a loaded lock, whose owner and journal entry are up to date. */
void nest_restore_ended(struct lock *lock, int64_t until_us);
/* True if the lock has no holder and ends only with its lease, so that it outlasts the host. */
bool nest_is_detached(const struct lock *lock);
/* The ttl that a lock needs from now on for the detached locks inside it; 0: there are none. */
int64_t nest_detached_ttl_ms(const struct lock *parent);
/* The lease with which a lock is renewed. One that has ended gets what its children asked for. */
int64_t nest_renewal_ttl_us(const struct lock *lock);
/* Frees a lock without children. Its siblings proceed, and ended parents without children end. */
void nest_end_lock(struct lock *lock);
/* Notifies and frees all descendants of a lost lock, and refuses the requests that wait in it. */
void nest_lose_children(struct lock *lock, enum lost_reason reason);

#endif
