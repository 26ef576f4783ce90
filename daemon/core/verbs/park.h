/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_PARK_H
#define REDMUTEXD_CORE_VERBS_PARK_H
/*
 * What a drain (table_drain.h) does to one mutex. The waiters that it holds back are parked: they
 * keep their order and their timeouts, but the rest of the core serves the queue as if they were
 * not there (order.h). So the daemon makes no attempt for them, and leaves the queue of hosts.
 *
 * A parked waiter with once= must still learn of a success on another host, or it would repeat the
 * work after the mark has expired. So the daemon looks at the key once a second. It does not
 * subscribe, because other daemons take a subscriber for a waiter.
 */
#include "core/slot/task.h"

/* A mutex that no other host could take never gets beyond DRAIN_WAITING. */
static inline enum drain_phase park_phase_of(const struct mutex *mutex)
{
	const struct drain *drain = &mutex->table->drain;

	if (!drain->until_us)
		return DRAIN_NONE;
	return drain->is_waiting || mutex->key_set->store->in_process ? DRAIN_WAITING : DRAIN_DONE;
}

/*
 * Parks or unparks the waiters if mutex->drain_phase differs from park_phase_of(). Answers no
 * request and ends no lock, so it is safe at the beginning of any event.
 */
void park_update(struct mutex *mutex);
/* Parks or unparks one waiter, whose head start may be over. */
void park_update_request(struct lock_request *request);
/* Ends an event of a drained mutex: looks for a mark if that is due, and calls park_count(). */
void park_finish_event(struct mutex *mutex);
/* When park_finish_event() has to be called, even without an event; or CLOCK_NEVER. */
int64_t park_due_us(const struct mutex *mutex);
/* Notes whether an attempt or a LOOK has found another daemon's lock. */
void park_note_answer(struct mutex *mutex, const struct store_op *op);
/* True if a drain waits for this waiter even if it waits for none of the mutex's holders. */
bool park_awaits(const struct lock_request *request);
/* Updates table->drain.n_busy for this mutex. */
void park_count(struct mutex *mutex);
/* Handles the answer to a task of the kind TASK_MARK_CHECK. */
void park_mark_check_done(struct task *task);

#endif
