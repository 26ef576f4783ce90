/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_TABLE_DRAIN_H
#define REDMUTEXD_CORE_TABLE_DRAIN_H
/*
 * A drain has two phases (promise 13).
 *
 * While it WAITS, all requests are served, because a running job may need any of them to finish.
 * Only a waiter with once= gives other hosts a head start. The drain waits for owned locks, for
 * waiters and releases (park.h), and for a quiet time after the last lock (drain_locks.h).
 *
 * When it is DONE, the table grants no new lock that another host could take instead. Locks in an
 * in-process store are not affected, and neither are child locks and requests with is_exempt.
 * park.h describes what happens to the others.
 *
 * The core knows no processes, so the caller finds out which locks enclose the client that drains.
 */
#include "core/data/lock_request.h"

struct table;

/* Begins a drain that ends at until_us, or moves the end of the present drain. */
void table_drain(struct table *table, int64_t until_us);
/* Continues the drain of the previous process, unless it is over. Call it before loading locks. */
void table_drain_restore(struct table *table, int64_t until_us, bool is_waiting);
/* Declares a waiting drain done. */
void table_drain_finish(struct table *table);
/* Ends the drain, if there is one. The waiters continue in their order. */
void table_drain_end(struct table *table);
/* When the drain ends; 0: there is none. */
int64_t table_drain_until_us(const struct table *table);
bool table_drain_is_waiting(const struct table *table);

/* What is left of a drain. */
struct drain_progress {
	unsigned n_owned;    /* locks that end with a connection or a process */
	unsigned n_detached; /* locks without an owner */
	/* Mutexes with a request to wait for (see park.h), or with an unconfirmed release. */
	unsigned n_busy;
	bool is_quiet;		       /* no client is expected to ask for its next lock */
	const struct ended_lock *last; /* whose client is expected; NULL: none is known */
};

struct drain_progress table_drain_progress(const struct table *table);
/* True if a waiting drain has nothing left but @n_enclosing owned locks, which it must ignore. */
bool table_drain_can_finish(const struct table *table, unsigned n_enclosing);

#endif
