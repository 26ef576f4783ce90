/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_REMOVAL_QUEUE_H
#define REDMUTEXD_CORE_SLOT_REMOVAL_QUEUE_H
/*
 * A crash can leave 100,000 values to remove. The commands of clients share a connection with these
 * removals, and would wait behind them. So each store has only half a batch of such removals open,
 * and the others wait in its queue.
 *
 * A store may have several servers, and one that hangs must not hold up the removals at the others.
 * So if no removal is answered for 20 ms, the open ones no longer count.
 */
#include "core/slot/task.h"

/* Like task_submit(), but the removal of an inherited claim may have to wait for its turn. */
void removal_queue_submit(struct task *task);
/* Call this when the store has replied to a cleanup. */
void removal_queue_note_reply(struct task *task);
/* Sends the mutex's queued removals now, since the answer to a request may depend on them. */
void removal_queue_bypass(struct mutex *mutex);
/* For table_abandon(). The queued removals are never sent. */
void removal_queues_free(struct table *table);

#endif
