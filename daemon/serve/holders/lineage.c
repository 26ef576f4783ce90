/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/holders/lineage.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/grants/job.h"
#include "core/state/view.h"
#include "serve/holders/peer.h"

void lineage_read(struct lineage *lineage, pid_t pid)
{
	for (lineage->n = 0; lineage->n < ANCESTORS_MAX; lineage->n++) {
		struct process *process = &lineage->processes[lineage->n];

		if (pid <= 0 || !process_read(pid, process))
			return;
		/* A parent that is younger than its child has ended, and its pid was reused. */
		if (lineage->n > 0 && process->start > process[-1].start)
			return;
		pid = process->parent;
	}
}

/* ------------------------------------------------------------------ holders */

bool process_holds(const struct process *process, const struct lock *lock)
{
	const int64_t born_us = (int64_t)process->start * (SECOND_US / sysconf(_SC_CLK_TCK));
	const struct credentials *client = &lock->credentials;

	/* A connection can outlive the process that opened it, whose pid is then reused. */
	if (process->pid != view_lock_holder_pid(lock) || born_us > lock->granted_us)
		return false;
	/* Anybody can bind a lock to the pidfd of any process, such as init. */
	return process->pid == client->pid || user_may_name_process(client->uid, process->pid);
}

/* Return: the position of the lock's holder in the lineage, or -1 if it is not there. */
static int find_holder(const struct lineage *lineage, const struct lock *lock)
{
	for (unsigned i = 0; i < lineage->n; i++)
		if (process_holds(&lineage->processes[i], lock))
			return (int)i;
	return -1;
}

bool lineage_holds(const struct lineage *lineage, const struct lock *lock)
{
	const int at = find_holder(lineage, lock);

	/* The threads of a process exclude each other. */
	return at > 0 ||
	       (at == 0 && (lock->job || lock->credentials.pid != view_lock_holder_pid(lock)));
}

/* ------------------------------------------------------------------ detached processes */

/* The session that acquired the lock; NULL: it has ended. */
static const struct session *acquiring_session(const struct lock *lock)
{
	return lock->acquirer ? container_of(lock->acquirer, struct session, holder) : NULL;
}

/* The session that acquired the lock, if it exempts detached processes; otherwise NULL. */
static const struct session *exempting_session(const struct lock *lock)
{
	const struct session *session = acquiring_session(lock);

	return session && session->job.exempts_detached ? session : NULL;
}

static bool exempts_detached(const struct lock *lock)
{
	return lock->job && (lock->command_pid || exempting_session(lock));
}

/* The oldest child of a guard is its command. True also if /proc does not list children. */
static bool is_oldest_child(const struct process *process)
{
	char name[32], children[16];

	snprintf(name, sizeof(name), "task/%d/children", (int)process->parent);
	return process_file(process->parent, name, children, sizeof(children)) == 0 ||
	       strtol(children, NULL, 10) == process->pid;
}

/* True if a child of the lock's holder is the job's command. */
static bool is_command(const struct process *child, const struct lock *lock)
{
	const struct session *session = exempting_session(lock);
	const pid_t command = session ? session->job.command_pid : 0;
	struct pid_view view;

	/* The command may run for a moment before the daemon learns its pid. */
	if (!command && !lock->command_pid)
		return is_oldest_child(child);
	return !process_pid_view(child->pid, &view) ||
	       view.own_pid == (command ? command : lock->command_pid);
}

/* A lock that this guard holds, on any mutex; NULL: none is known. */
static const struct lock *find_lock_of(const struct server *server, const struct process *guard)
{
	const struct session *session;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		const struct lock *lock = TAILQ_FIRST(&session->holder.acquired);

		if (lock && lock->job && process_holds(guard, lock))
			return lock;
	}
	return NULL;
}

/* True if the guard of an inner job has adopted the process, and exempts it. */
static bool is_inner_detached(const struct server *server, const struct process *process,
			      const struct process *parent)
{
	const struct lock *lock;

	if (!parent->is_guard || !process_is_detached(process, parent))
		return false;
	lock = find_lock_of(server, parent);
	if (lock)
		return exempts_detached(lock) && !is_command(process, lock);
	/* After a restart, the detached process may have reconnected before that guard. */
	return table_has_absent(server->table) && !is_oldest_child(process);
}

/* True if the process is below the job's guard, at @guard_at, through a detached process. */
static bool descends_from_detached(const struct lineage *lineage, int guard_at,
				   const struct server *server, const struct lock *lock)
{
	const struct process *guard = &lineage->processes[guard_at], *child = guard - 1;

	if (process_is_detached(child, guard) && !is_command(child, lock))
		return true;
	for (const struct process *process = lineage->processes; process < child; process++)
		if (is_inner_detached(server, process, process + 1))
			return true;
	return false;
}

/* True if the lineage goes back far enough to show that the guard is not among the ancestors. */
static bool predates(const struct lineage *lineage, const struct process *guard)
{
	const struct process *oldest = &lineage->processes[lineage->n - 1];

	return oldest->start < guard->start || (oldest->parent <= 1 && guard->pid != 1);
}

/* @is_descendant: the client descends from the guard, so it can't be in a namespace beside it */
static bool shares_pid_namespace(pid_t client, pid_t guard, bool is_descendant)
{
	struct pid_view of_client, of_guard;

	if (!process_pid_view(client, &of_client) || !process_pid_view(guard, &of_guard) ||
	    of_client.depth != of_guard.depth)
		return false;
	return is_descendant || of_guard.depth == 0 ||
	       (of_guard.inode != 0 && of_guard.inode == of_client.inode);
}

bool lineage_is_outside_job(const struct lineage *lineage, const struct server *server,
			    const struct lock *lock)
{
	struct process guard;
	bool is_outside;
	int guard_at;

	if (lineage->n == 0 || !exempts_detached(lock))
		return false;
	guard_at = find_holder(lineage, lock);
	if (guard_at >= 0)
		is_outside =
			guard_at > 0 && descends_from_detached(lineage, guard_at, server, lock);
	else
		is_outside = process_read(view_lock_holder_pid(lock), &guard) &&
			     process_holds(&guard, lock) && predates(lineage, &guard);
	/* A container has a session of its own, although the job may be waiting for it. */
	return is_outside && shares_pid_namespace(lineage->processes[0].pid,
						  view_lock_holder_pid(lock), guard_at >= 0);
}

/* ------------------------------------------------------------------ awaited processes */

/* True if the process or an ancestor below the guard would count as detached once orphaned. */
static bool may_detach(const struct lineage *lineage, const struct process *guard)
{
	for (const struct process *process = lineage->processes; process < guard; process++)
		if (process_is_detached(process, guard))
			return true;
	return false;
}

bool lineage_is_awaited(const struct lineage *lineage, const struct lock *lock)
{
	const struct session *session = acquiring_session(lock);
	const int guard_at = lock->job ? find_holder(lineage, lock) : -1;
	const struct process *guard;

	if (guard_at < 0)
		return false;
	if (guard_at == 0) /* as with `run -F`, where the command itself owns the lock */
		return lock->owner->kind == HOLDER_PID;
	guard = &lineage->processes[guard_at];
	if (guard_at == 1 && (guard->is_guard || exempts_detached(lock)) &&
	    is_command(lineage->processes, lock))
		return true;
	if (!session || !session->job.covers_background)
		return false;
	return !exempts_detached(lock) || !may_detach(lineage, guard);
}
