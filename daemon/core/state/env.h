/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_STATE_ENV_H
#define REDMUTEXD_CORE_STATE_ENV_H
/* What the core needs from outside, apart from stores. */
#include "core/data/absent.h"
#include "core/data/clock.h"
#include "core/data/holder.h"
#include "core/data/ledger.h"
#include "core/state/mutex_state.h"

/*
 * The journal is a file that survives a crash. The core notes each value there before it sends a
 * command that may store the value, and drops the entry when the store has confirmed that the value
 * is gone. The next start adopts or removes the values that still have an entry.
 */
struct journal;

struct journal_class {
	/*
	 * Adds an entry for `value`, which the store may have from now on. @shared: the value is a
	 * member of a shared lock.
	 * Return: the entry, for the other functions, or 0 if the journal is full, which is not an
	 * error.
	 */
	uint32_t (*claim)(struct journal *journal, const struct mutex *mutex, const char *value,
			  bool shared);
	/*
	 * Notes a lock under this entry's claim: it is new, or its owner or lease has changed.
	 * Return: false if the next daemon might not find it, as on a full disk.
	 */
	bool (*grant)(struct journal *journal, uint32_t journal_cell, const struct lock *lock);
	/* Removes the entry, since the store does not have its value any more. */
	void (*drop)(struct journal *journal, uint32_t journal_cell);
	/* Notes that no client holds this entry's lock any more. The store may keep the value. */
	void (*revoke)(struct journal *journal, uint32_t journal_cell);
};

/* The first member of an implementation's struct. */
struct journal {
	const struct journal_class *class;
	bool is_new; /* after an upgrade: it lacks the entries that the saved state refers to */
};

struct table_env {
	struct clock *clock;
	struct entropy *entropy;
	struct journal *journal;  /* NULL: there is none */
	struct ledger *ledger;	  /* counts the locks and commands of each user */
	struct life_probe *probe; /* NULL: no absent holder can be seen */
	unsigned batch_size;	  /* of work that can be postponed; 0: TABLE_BATCH */
	/* Called when the state of a mutex has changed, for the debug log. May be NULL. */
	void (*trace)(const struct mutex *mutex, enum mutex_state from, enum mutex_state to);
	/*
	 * Called once when a lock ends that its client has heard of. It must not call the core. May
	 * be NULL. @lost: NULL if the lock was released, or its owner has ended.
	 * @release: the RELEASE that ends the lock; NULL: none
	 */
	void (*lock_ended)(void *arg, const struct lock *lock, const enum lost_reason *lost,
			   struct lock_request *release);
	void *arg;
};

#endif
