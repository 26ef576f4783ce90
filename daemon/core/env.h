/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_ENV_H
#define REDMUTEXD_CORE_ENV_H
/* What the core needs from outside, apart from stores. */
#include "core/clock.h"
#include "core/holder.h"
#include "core/ledger.h"
#include "core/view.h"

/*
 * The journal is a file that survives a crash. The core reports each value before the command that
 * may store it, and again when the store has confirmed that the value is gone. The next start
 * adopts or removes what is left.
 */
struct journal;

struct journal_class {
	/*
	 * `value` may be stored from now on. With `shared` it is a member of a shared lock. Return:
	 * its entry, for the other functions; 0: the journal is full, which is no error.
	 */
	uint32_t (*claim)(struct journal *journal, const struct mutex *mutex, const char *value,
			  bool shared);
	/* A lock was granted under the claim of this entry, or its owner or lease changed. */
	void (*grant)(struct journal *journal, uint32_t journal_cell, const struct lock *lock);
	/* The value of this entry is not stored any more. */
	void (*drop)(struct journal *journal, uint32_t journal_cell);
	/* No client holds the lock of this entry any more. The value may still be stored. */
	void (*revoke)(struct journal *journal, uint32_t journal_cell);
};

/* The first member of an implementation's struct. */
struct journal {
	const struct journal_class *class;
};

struct table_env {
	struct clock *clock;
	struct entropy *entropy;
	struct journal *journal; /* NULL: there is none */
	struct ledger *ledger;	 /* counts the locks and commands of each user */
	/* Called when the state of a mutex has changed, for the debug log. May be NULL. */
	void (*trace)(const struct mutex *mutex, enum mutex_state from, enum mutex_state to);
};

#endif
