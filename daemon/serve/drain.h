/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_DRAIN_H
#define REDMUTEXD_SERVE_DRAIN_H
/* The course of a drain, and what it means for each client. core/table_drain.h has the rule. */
#include "serve/holders/lineage.h"
#include "serve/state.h"

/* Takes up a drain that the table has from the previous process. Call it before the first tick. */
void drain_take_over(struct server *server);
/* Begins a drain, or moves its end. @ttl_ms: 0: at least the default time */
void drain_start(struct session *session, int64_t ttl_ms);
void drain_stop(struct session *session);
/* Declares a waiting drain done, if nothing is left but @n_enclosing locks. */
void drain_try_finish(struct server *server, unsigned n_enclosing);
/* Advances a drain that no client asks about. Return: true if there is more to do in this tick. */
bool drain_continue(struct server *server);
/* When drain_continue() is needed next, or CLOCK_NEVER. */
int64_t drain_due_us(const struct server *server);

/* Sets is_exempt of a new ACQUIRE, or tells its client why it waits. Call it during a drain. */
void drain_admit(struct call *call);

/* Reads the processes whose locks cannot end while this ACQUIRE waits. */
void drain_read_lineage(struct lineage *lineage, const struct call *call);

/* Visits the locks that the processes of a lineage hold. It finds none without a drain. */
struct drain_walk {
	const struct table *table;
	const struct lineage *lineage;
	unsigned n_processes_seen, n_locks_seen; /* 0 at first */
};

/* Return: the next lock, or NULL. */
const struct lock *drain_walk_next(struct drain_walk *walk);

#endif
