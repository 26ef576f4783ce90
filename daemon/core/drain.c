/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/drain.h"

#include "core/drain_locks.h"
#include "core/park.h"
#include "core/table.h"

static void drain_due(struct timer *timer)
{
	table_end_drain(container_of(timer, struct table, drain.timer));
}

/* Counts at once, so that the progress is exact before the walk has reached all mutexes. */
static void count_mutex(struct mutex *mutex)
{
	for (struct lock *lock = NULL; (lock = mutex_lock_after(mutex, lock));)
		drain_locks_add(lock);
	for (struct lock *child = NULL; (child = mutex_child_after(mutex, child));)
		drain_locks_add(child);
	park_count(mutex);
}

void table_restore_drain(struct table *table, int64_t until_us)
{
	struct drain *drain = &table->drain;
	const bool is_new = !drain->until_us;
	struct mutex *mutex;

	if (until_us <= clock_now_us(table->env.clock))
		return;
	drain->until_us = until_us;
	if (is_new) {
		timer_init(&drain->timer, drain_due);
		TAILQ_FOREACH (mutex, &table->mutexes, entry)
			count_mutex(mutex);
	}
	timer_set(&table->timers, &drain->timer, until_us);
}

void table_drain(struct table *table, int64_t until_us)
{
	const bool is_new = !table->drain.until_us;

	table_restore_drain(table, until_us);
	if (is_new)
		table_report_drain(table);
}

void table_end_drain(struct table *table)
{
	if (!table->drain.until_us)
		return;
	table->drain.until_us = 0;
	timer_stop(&table->timers, &table->drain.timer);
	drain_locks_clear(table);
	table_report_drain(table);
}

int64_t table_drain_until_us(const struct table *table)
{
	return table->drain.until_us;
}

struct drain_progress table_drain_progress(const struct table *table)
{
	const unsigned n_owned = drain_n_owned(table);
	/* The locks and claims of the previous process are not all known yet. */
	const bool is_recovering = table->backlog || table->removals;

	return (struct drain_progress){
		.n_owned = n_owned,
		.n_detached = tree_size(&table->drain.locks) - n_owned,
		.n_busy = table->drain.n_busy + is_recovering,
	};
}

void request_set_exempt(struct lock_request *request, bool is_exempt)
{
	if (request->is_exempt == is_exempt)
		return;
	request->is_exempt = is_exempt;
	park_update_request(request);
	mutex_step(request->mutex, &(struct mutex_event){.kind = EVENT_CHANGED});
}
