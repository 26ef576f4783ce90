/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DRAIN_H
#define REDMUTEXD_CORE_DRAIN_H
/*
 * A drained table grants no new lock that another host could take instead (promise 13). Locks in an
 * in-process store are not affected, and neither are child locks.
 *
 * A holder may need a second lock before it can finish, so its requests are exempt. The core knows
 * no processes: the caller sets request->is_exempt, with the help of drain_locks.h. park.h
 * describes what happens to the other requests.
 */
#include "core/lock_request.h"

struct table;

/* Begins a drain that ends at until_us, or moves the end of the present drain. */
void table_drain(struct table *table, int64_t until_us);
/* Continues the drain of the previous process, unless it is over. Call it before loading locks. */
void table_restore_drain(struct table *table, int64_t until_us);
/* Ends the drain, if there is one. The waiters continue in their order. */
void table_end_drain(struct table *table);
/* When the drain ends; 0: there is none. */
int64_t table_drain_until_us(const struct table *table);

/* What is left of a drain. If n_owned and n_busy are 0, they stay 0 without an exempt request. */
struct drain_progress {
	unsigned n_owned;    /* locks that end with a connection or a process */
	unsigned n_detached; /* locks without an owner */
	/* Mutexes with a request that may still be granted, or with an unconfirmed release. */
	unsigned n_busy;
};

struct drain_progress table_drain_progress(const struct table *table);

/* Changes is_exempt of an ACQUIRE that waits in a queue. */
void request_set_exempt(struct lock_request *request, bool is_exempt);

#endif
