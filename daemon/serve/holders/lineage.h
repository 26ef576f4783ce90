/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_LINEAGE_H
#define REDMUTEXD_SERVE_HOLDERS_LINEAGE_H
/*
 * A client's process and its ancestors, and how they are related to the holder of a lock.
 *
 * The holder of a job's lock, its guard, adopts the job's orphans. It does not wait for those that
 * are detached: see process_is_detached(). The job's command may look detached too, as under
 * nohup(1), so a guard that exempts detached processes names its command with JOB child=.
 */
#include "common/process.h"
#include "serve/state.h"

constexpr int ANCESTORS_MAX = 64;

/* A process, followed by its ancestors as far as the daemon's /proc shows them. */
struct lineage {
	unsigned n; /* 0: the daemon can't see the process */
	struct process processes[ANCESTORS_MAX];
};

void lineage_read(struct lineage *lineage, pid_t pid);

/* True if the process is view_lock_holder_pid(), and not a later one with the same pid. */
bool process_holds(const struct process *process, const struct lock *lock);

/* True if an ancestor holds the lock, or the process itself holds it as a job. */
bool lineage_holds(const struct lineage *lineage, const struct lock *lock);

/*
 * True if the job that holds the lock does not wait for the process: it is a detached process or
 * part of one, or it does not descend from the job at all. False if the daemon can't be sure of
 * that.
 */
bool lineage_is_outside_job(const struct lineage *lineage, const struct server *server,
			    const struct lock *lock);

/*
 * True if the job that holds the lock cannot end before the process does. False if the daemon can't
 * be sure of that.
 */
bool lineage_is_awaited(const struct lineage *lineage, const struct lock *lock);

#endif
