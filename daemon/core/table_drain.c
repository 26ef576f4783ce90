/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/table_drain.h"

#include "core/slot/drain_locks.h"
#include "core/state/view.h"
#include "core/table.h"
#include "core/verbs/park.h"

static void drain_due(struct timer *timer)
{
	table_drain_end(container_of(timer, struct table, drain.timer));
}

/* Counts at once, so that the progress is exact before the walk has reached all mutexes. */
static void count_mutex(struct mutex *mutex)
{
	for (struct lock *lock = NULL; (lock = view_next_any_lock(mutex, lock));)
		drain_locks_add(lock);
	for (struct lock *child = NULL; (child = view_next_child(mutex, child));)
		drain_locks_add(child);
	park_count(mutex);
}

static void set_end(struct table *table, int64_t until_us)
{
	struct drain *drain = &table->drain;
	const bool is_new = !drain->until_us;
	struct mutex *mutex;

	drain->until_us = until_us;
	if (is_new) {
		drain->is_waiting = true;
		timer_init(&drain->timer, drain_due);
		TAILQ_FOREACH (mutex, &table->mutexes, entry)
			count_mutex(mutex);
	}
	timer_set(&table->timers, &drain->timer, until_us);
}

void table_drain_restore(struct table *table, int64_t until_us, bool is_waiting)
{
	const int64_t now_us = clock_now_us(table->env.clock);

	if (until_us <= now_us)
		return;
	set_end(table, until_us);
	table->drain.is_waiting = is_waiting;
	/* The waiters of the previous process need some time to return. */
	table->drain.quiet_us = now_us + DRAIN_QUIET_US;
}

void table_drain(struct table *table, int64_t until_us)
{
	const bool is_new = !table->drain.until_us;

	set_end(table, until_us);
	if (is_new)
		table_report_drain(table);
}

void table_drain_finish(struct table *table)
{
	table->drain.is_waiting = false;
	table_report_drain(table);
}

void table_drain_end(struct table *table)
{
	if (!table->drain.until_us)
		return;
	table->drain.until_us = 0;
	table->drain.is_waiting = false;
	timer_stop(&table->timers, &table->drain.timer);
	drain_locks_clear(table);
	table_report_drain(table);
}

int64_t table_drain_until_us(const struct table *table)
{
	return table->drain.until_us;
}

bool table_drain_is_waiting(const struct table *table)
{
	return table->drain.is_waiting;
}

struct drain_progress table_drain_progress(const struct table *table)
{
	const unsigned n_owned = drain_locks_n_owned(table);
	const int64_t now_us = clock_now_us(table->env.clock);
	const bool is_recent = now_us < table->drain.quiet_us;
	/* A stop sends the waiters away, but they return to the next daemon. */
	const bool expects_waiters = table->stopping || now_us < table->gather_until_us;
	/* The locks and claims of the previous process are not all known yet. */
	const bool is_recovering = table->backlog || table->inherited;

	return (struct drain_progress){
		.n_owned = n_owned,
		.n_detached = tree_size(&table->drain.locks) - n_owned,
		.n_busy = table->drain.n_busy + is_recovering,
		.is_quiet = !is_recent && !expects_waiters,
		.last = is_recent && table->drain.last.name[0] ? &table->drain.last : NULL,
	};
}

bool table_drain_can_finish(const struct table *table, unsigned n_enclosing)
{
	const struct drain_progress progress = table_drain_progress(table);

	return table->drain.is_waiting && progress.n_owned <= n_enclosing && progress.n_busy == 0 &&
	       progress.is_quiet;
}
