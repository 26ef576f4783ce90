/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_QUEUE_SAVE_H
#define REDMUTEXD_CORE_QUEUE_SAVE_H
/*
 * The records of a queue that belong to no client's request: `turn` for each user, and `stand_in`.
 * Daemons up to 0.3.0 skip both. They serve the waiters in the order of their records.
 */
#include "core/state.h"
#include "util/record.h"

/* Writes the users, and the stand-ins that are not in the queue. Call it before the waiters. */
void queue_save(struct record_writer *w, const struct queue *queue);
/* Writes a stand-in of the queue, at its place among the waiters. */
void queue_save_stand_in(struct record_writer *w, const struct lock_request *request);
/* Loads a record of one of these two types. Return: false: it is malformed */
bool queue_load(struct mutex *mutex, const struct record *record);

#endif
