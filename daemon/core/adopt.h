/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_ADOPT_H
#define REDMUTEXD_CORE_ADOPT_H
/*
 * Recovery after a crash. Before a client can use a mutex, each of its claims in the journal is
 * either removed from the store or adopted with its lock. The claim keeps its journal entry.
 *
 * If the url has changed, the claim's store is a guess until it confirms the claim. Meanwhile no
 * new client gets a lock under the claim.
 */
#include "core/table.h"

struct backlog;

/*
 * adopt_recall_mutex - find or create a mutex, and give it the keys that it had before the crash
 * @store: the store of the mutex before the crash
 * @n_slots: the mutex had at least this many slots; 0 and 1 are the same
 *
 * If other keys are configured now, the mutex changes to them when it is free, as after a reload.
 * If no section covers the name any more, the mutex ends when it is free.
 *
 * Return: the mutex, for adopt_remove_claim() or adopt_lock(). It is NULL if no section has this
 * store any more, or if clients of this process already use the mutex with other keys.
 */
struct mutex *adopt_recall_mutex(struct table *table, const char *name, size_t len,
				 const struct store *store, const char *key, unsigned n_slots);

/*
 * adopt_remove_claim - remove a claim from the store
 * @after_us: when to begin; 0: now
 *
 * The removal may wait for others (removal_queue.h), and is repeated until the store confirms it.
 */
void adopt_remove_claim(struct table *table, struct mutex *mutex, const struct claim *claim,
			int64_t after_us);

/*
 * adopt_later - schedule the removals and adoptions of a backlog, spread over time
 * @inherited: owned by the table; its take_over() calls adopt_remove_claim() or adopt_lock()
 * @urgent: links to the entries that do not wait for @from_us; valid as long as @inherited,
 *	whose take_over() decrements urgent->n
 * @from_us: when the table begins to handle the other entries, at most 100 per millisecond
 *
 * An entry is handled at once when its mutex is looked up. A claim in an in-process store also
 * needs an entry of the kind BACKLOG_KEY: the store lost the claim in the crash, and a new
 * configuration may give its key to another mutex.
 */
void adopt_later(struct table *table, struct backlog *inherited, struct holder_backlog *urgent,
		 int64_t from_us);

/*
 * adopt_lock - take over a lock that the crashed process had granted
 * @lock: copied; the strings remain the caller's
 * @claim: the claim in the store under which the lock was granted
 *
 * The lock is compared with the store at once.
 * Return: the lock, or NULL if the mutex is in use already.
 */
struct lock *adopt_lock(struct table *table, struct mutex *mutex, const struct lock *lock,
			const struct claim *claim);

/*
 * adopt_margin - keep an adopted shared value for a former holder that may be stopping
 * @journal_cell: the entry of that holder
 * @until_us: the end of its margin
 *
 * Return: true if the claim has taken over the entry, which is no longer needed otherwise.
 */
bool adopt_margin(struct mutex *mutex, const char *value, uint32_t journal_cell, int64_t until_us);

#endif
