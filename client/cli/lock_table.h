/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_LOCK_TABLE_H
#define REDMUTEX_CLI_LOCK_TABLE_H
/* Collects the answer to LIST, and shows locks and their waiters as rows; for `list` and `top`. */
#include <stddef.h>

#include "client/cli/holder.h"
#include "client/cli/table.h"

struct lock_entry {
	struct redmutex_info lock;
	struct redmutex_info holder; /* `lock`, or with slots the one that is held longest */
};

/* A batch of locks. LIST may return any number, so the caller makes room when it is full. */
struct lock_batch {
	size_t n;
	struct lock_entry entries[1000];
};

/* lock_batch_is_full - true if there is no room for @item */
bool lock_batch_is_full(const struct lock_batch *batch, const struct redmutex_info *item);

/* lock_batch_add - add an item of LIST. A slot joins its lock, and a pattern is skipped. */
void lock_batch_add(struct lock_batch *batch, const struct redmutex_info *item);

/* lock_is_idle - true if the lock is known to have no holder, no waiter and no cooldown */
bool lock_is_idle(const struct redmutex_info *lock);

/* lock_table_init - an empty table. @width: of the terminal, or 0 */
struct text_table lock_table_init(int width);

void lock_table_add_lock(struct text_table *table, const struct lock_entry *entry,
			 enum detail detail);
void lock_table_add_waiter(struct text_table *table, const struct redmutex_info *waiter);

#endif
