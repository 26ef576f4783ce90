/* SPDX-License-Identifier: MIT */
/* Counts mutexes, locks and waiters. */
#include "config.h"

#include "serve/report/gauges.h"

#include <limits.h>

#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "serve/report/describe.h"

static struct section_access *section_at(const struct server *server, size_t index)
{
	return table_section_at(server->table, index)->access;
}

void gauges_stop(struct server *server)
{
	if (server->report.gauges.is_counting)
		table_cursor_close(&server->report.gauges.cursor);
	server->report.gauges.is_counting = false;
	server->report.gauges.due_us = 0;
}

static void begin(struct server *server)
{
	gauges_stop(server);
	server->report.gauges.next = (struct gauges){0};
	for (size_t i = 0; i < table_n_sections(server->table); i++)
		section_at(server, i)->next_gauges =
			(struct section_gauges){.held_since_us = CLOCK_NEVER,
						.intact_since_us = CLOCK_NEVER,
						.waiting_since_us = CLOCK_NEVER};
	table_cursor_open(server->table, &server->report.gauges.cursor);
	server->report.gauges.is_counting = true;
}

static void finish(struct server *server)
{
	gauges_stop(server);
	server->report.gauges.last = server->report.gauges.next;
	server->report.gauges.due_us =
		server_now_us(server) +
		max_i64(SECOND_US,
			(int64_t)server->report.gauges.last.mutexes * GAUGES_US_PER_MUTEX);
	for (size_t i = 0; i < table_n_sections(server->table); i++)
		section_at(server, i)->gauges = section_at(server, i)->next_gauges;
}

static void note_age(struct section_gauges *section, const struct lock *lock)
{
	section->held_since_us = min_i64(section->held_since_us, lock->granted_us);
	if (!lock_is_reported_lost(lock))
		section->intact_since_us = min_i64(section->intact_since_us, lock->granted_us);
}

static void count_locks(struct gauges *gauges, struct section_gauges *section,
			const struct mutex *mutex)
{
	const struct lock *lock = view_first_lock(mutex);

	/* Shared locks may be thousands, so skip the loop below. The first lock is the oldest. */
	if (lock && lock->shared) {
		gauges->held += view_n_locks(mutex);
		gauges->shared_holders += view_n_locks(mutex);
		note_age(section, lock);
		return;
	}
	for (; lock; lock = view_next_lock(mutex, lock)) {
		gauges->held++;
		gauges->slots_taken += lock->slot_no > 0 ? view_lock_n_slots(lock) : 0;
		note_age(section, lock);
	}
}

void gauges_count_kept(struct gauges *gauges, const struct mutex *mutex)
{
	const struct placeholder *placeholder;

	for (unsigned i = 0; (placeholder = placeholder_at(&mutex->pending->queue, i)); i++) {
		gauges->kept_waiters += !placeholder->lock;
		gauges->kept_locks += placeholder->lock && view_lock_left_us(placeholder->lock) > 0;
	}
}

/* A scheduled job's calls wait while it runs on another host. That does not count as a delay. */
static int64_t awaited_since_us(const struct mutex *mutex)
{
	const struct lock_request *request;

	TAILQ_FOREACH (request, &mutex->pending->queue.members, entry)
		if (request->options.period == 0)
			return view_waiting_since_us(mutex);
	return view_wait_failure(mutex) ? view_waiting_since_us(mutex) : CLOCK_NEVER;
}

static void count_mutex(struct gauges *gauges, const struct mutex *mutex)
{
	struct section_access *access = view_section(mutex)->access;
	struct section_gauges *section = &access->next_gauges;
	const unsigned n_slots = view_section(mutex)->settings.n_slots;
	const unsigned n_waiters = view_n_waiters(mutex);

	gauges->mutexes++;
	gauges->slots += n_slots > 1 ? n_slots : 0;
	gauges->waiters += n_waiters;
	if (n_waiters > gauges->longest_queue)
		gauges->longest_queue = n_waiters;
	section->n_members += describe_in_use(mutex);
	if (!TAILQ_EMPTY(&mutex->pending->queue.members))
		section->waiting_since_us =
			min_i64(section->waiting_since_us, awaited_since_us(mutex));
	count_locks(gauges, section, mutex);
	gauges_count_kept(gauges, mutex);
}

/* Counts up to n mutexes. Return: true if more are left. */
static bool count(struct server *server, unsigned n)
{
	const struct mutex *mutex;

	while (n-- > 0) {
		mutex = table_cursor_next(&server->report.gauges.cursor);
		if (!mutex) {
			finish(server);
			return false;
		}
		count_mutex(&server->report.gauges.next, mutex);
	}
	return true;
}

static bool has_many(const struct server *server)
{
	return table_n_mutexes(server->table) + table_n_sections(server->table) > GAUGES_AT_ONCE;
}

void gauges_update(struct server *server)
{
	if (has_many(server) || !table_is_whole(server->table))
		return;
	begin(server);
	count(server, UINT_MAX);
}

int64_t gauges_due_us(const struct server *server)
{
	return has_many(server) && table_is_whole(server->table) ? server->report.gauges.due_us
								 : CLOCK_NEVER;
}

bool gauges_continue(struct server *server)
{
	if (!server->report.gauges.is_counting) {
		const int64_t due_us = gauges_due_us(server);

		if (due_us == CLOCK_NEVER || due_us > server_now_us(server))
			return false;
		begin(server);
	}
	return count(server, GAUGES_BATCH);
}
