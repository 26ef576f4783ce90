/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/slot/drain_locks.h"

#include <stdlib.h>
#include <string.h>

#include "core/state/view.h"
#include "util/alloc.h"

/* Stands for the process of a lock without an owner, and sorts after all pids. */
constexpr int NO_OWNER = INT32_MAX;

struct drain_entry {
	struct tree_node node;
	pid_t pid; /* the same as lock->drain_pid */
	struct lock *lock;
};

static struct drain_entry *entry_of(const struct tree_node *node)
{
	return node ? container_of(node, struct drain_entry, node) : NULL;
}

static bool entry_less(const struct tree_node *left, const struct tree_node *right)
{
	const struct drain_entry *a = container_of(left, struct drain_entry, node);
	const struct drain_entry *b = container_of(right, struct drain_entry, node);

	return a->pid != b->pid ? a->pid < b->pid : (uintptr_t)a->lock < (uintptr_t)b->lock;
}

static struct drain_entry *lower_bound(const struct table *table, pid_t pid, struct lock *lock)
{
	const struct drain_entry key = {.pid = pid, .lock = lock};

	return entry_of(tree_lower_bound(&table->drain.locks, &key.node, entry_less));
}

static void entry_free(struct table *table, struct drain_entry *entry)
{
	tree_remove(&table->drain.locks, &entry->node);
	free(entry);
}

void drain_locks_note_end(const struct lock *lock)
{
	struct drain *drain = &lock->mutex->table->drain;

	/* A parent has been noted when it ended for its holder, and a reservation has no client. */
	if (lock->ended || lock->placeholder)
		return;
	drain->quiet_us = mutex_now_us(lock->mutex) + DRAIN_QUIET_US;
	drain->last.pid = view_lock_holder_pid(lock);
	drain->last.uid = lock->credentials.uid;
	strcpy(drain->last.name, view_name(lock->mutex));
}

void drain_locks_note_release_answered(struct table *table)
{
	table->drain.quiet_us = clock_now_us(table->env.clock) + DRAIN_QUIET_US;
}

void drain_locks_add(struct lock *lock)
{
	struct drain_entry *entry;

	if (lock->ended)
		return;
	lock->drain_pid =
		lock->owner->kind == HOLDER_NOBODY ? NO_OWNER : view_lock_holder_pid(lock);
	entry = xcalloc(1, sizeof(*entry));
	entry->pid = lock->drain_pid;
	entry->lock = lock;
	tree_insert(&lock->mutex->table->drain.locks, &entry->node, entry_less);
}

void drain_locks_remove(struct lock *lock)
{
	struct table *table = lock->mutex->table;
	struct drain_entry *entry = lower_bound(table, lock->drain_pid, lock);

	if (entry && entry->lock == lock)
		entry_free(table, entry);
}

void drain_locks_update(struct lock *lock)
{
	if (!lock->mutex->table->drain.until_us)
		return;
	drain_locks_remove(lock);
	drain_locks_add(lock);
}

void drain_locks_clear(struct table *table)
{
	while (table->drain.locks.root)
		entry_free(table, entry_of(tree_at(&table->drain.locks, 0)));
}

const struct lock *drain_lock_at(const struct table *table, unsigned index)
{
	const struct drain_entry *entry = entry_of(tree_at(&table->drain.locks, index));

	return entry ? entry->lock : NULL;
}

unsigned drain_locks_find(const struct table *table, pid_t pid)
{
	const struct drain_entry *entry = lower_bound(table, pid, NULL);

	return entry ? tree_index(&entry->node) : tree_size(&table->drain.locks);
}

const struct lock *drain_lock_of(const struct table *table, pid_t pid, unsigned index)
{
	const struct lock *lock = drain_lock_at(table, index);

	return lock && lock->drain_pid == pid ? lock : NULL;
}

unsigned drain_locks_n_owned(const struct table *table)
{
	return drain_locks_find(table, NO_OWNER);
}
