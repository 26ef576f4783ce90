/* SPDX-License-Identifier: MIT */
/* Matches the locks of a mutex with the tokens of a request and the ancestors of its client. */
#include "config.h"

#include "serve/enclosure.h"

#include <string.h>
#include <unistd.h>

#include "common/process.h"

enum { ANCESTORS_MAX = 64 };

/* A process and its ancestors, as far as the daemon's /proc shows them. */
struct lineage {
	unsigned n;
	struct ancestor {
		pid_t pid;
		int64_t born_us;
	} processes[ANCESTORS_MAX];
};

static void lineage_read(struct lineage *lineage, pid_t pid)
{
	struct process process;

	lineage->n = 0;
	while (pid > 0 && lineage->n < ANCESTORS_MAX && process_read(pid, &process)) {
		const int64_t born_us = (int64_t)process.start * (SECOND_US / sysconf(_SC_CLK_TCK));

		/* A parent that is younger than its child has ended, and its pid was reused. */
		if (lineage->n > 0 && born_us > lineage->processes[lineage->n - 1].born_us)
			break;
		lineage->processes[lineage->n++] = (struct ancestor){pid, born_us};
		pid = process.parent;
	}
}

/* The process that holds the lock; 0 or less: there is none, or the daemon can't see it. */
static pid_t holder_pid(const struct lock *lock)
{
	if (lock->job_pid)
		return lock->job_pid;
	if (lock->owner->kind == HOLDER_NOBODY)
		return 0;
	return lock->owner->kind == HOLDER_PID ? lock->owner->pid : lock->credentials.pid;
}

static bool is_held_in(const struct lineage *lineage, const struct lock *lock)
{
	const pid_t pid = holder_pid(lock);

	for (unsigned i = 0; i < lineage->n; i++) {
		/* A connection can outlive the process that opened it, whose pid is then reused. */
		if (lineage->processes[i].pid != pid ||
		    lineage->processes[i].born_us > lock->granted_us)
			continue;
		/* The threads of a process exclude each other. */
		return i > 0 || lock->job || lock->credentials.pid != pid;
	}
	return false;
}

/* The next lock of the mutex, children last; NULL: none. @after: NULL: the first */
static struct lock *next_lock(const struct mutex *mutex, const struct lock *after)
{
	struct lock *lock = after && after->parent ? NULL : mutex_lock_after(mutex, after);

	return lock ? lock : mutex_child_after(mutex, after && after->parent ? after : NULL);
}

static void add(struct enclosure *enclosure, struct lock *lock, bool awaits_client)
{
	if (lock && enclosure->n < ENCLOSING_MAX)
		enclosure->locks[enclosure->n++] = (struct enclosing_lock){lock, awaits_client};
}

static void add_named(struct enclosure *enclosure, const struct mutex *mutex, struct span tokens)
{
	char token[TOKEN_SIZE] = "";

	for (size_t at = 0; at < tokens.len; at += TOKEN_LEN + 1) {
		memcpy(token, tokens.at + at, TOKEN_LEN);
		add(enclosure, mutex_lock_of(mutex, token), true);
	}
}

/* Adds the locks of the process and its ancestors, the newest first: that is the innermost. */
static void add_inherited(struct enclosure *enclosure, const struct mutex *mutex, pid_t pid)
{
	const unsigned first = enclosure->n;
	struct enclosing_lock *locks = enclosure->locks;
	struct lineage lineage;

	lineage_read(&lineage, pid);
	for (struct lock *lock = NULL; lineage.n > 0 && (lock = next_lock(mutex, lock));) {
		if ((!lock->job && enclosure->policy != NEST_ALWAYS) || !is_held_in(&lineage, lock))
			continue;
		add(enclosure, lock, lock->job);
		for (unsigned i = enclosure->n - 1;
		     i > first && locks[i].lock->granted_us > locks[i - 1].lock->granted_us; i--) {
			const struct enclosing_lock newer = locks[i];

			locks[i] = locks[i - 1];
			locks[i - 1] = newer;
		}
	}
}

static enum nest_policy policy_of(const struct session *session, const struct request *request)
{
	if (request_has(request, OPTION_NEST))
		return request->nest ? NEST_ALWAYS : NEST_NEVER;
	return session->server->env.is_private ? NEST_IN_JOBS : NEST_NEVER;
}

const struct enclosure *enclosure_find(const struct session *session, const struct request *request,
				       const struct mutex *mutex, struct enclosure *enclosure)
{
	enclosure->policy = policy_of(session, request);
	enclosure->n = 0;
	/* Most requests need no look at /proc: the mutex is free, or no job holds it. */
	if (mutex_n_locks(mutex) == 0 ||
	    (request->wait_ms == 0 && enclosure->policy != NEST_ALWAYS))
		return NULL;
	add_named(enclosure, mutex, request->parents);
	if (mutex_has_jobs(mutex) || enclosure->policy == NEST_ALWAYS)
		add_inherited(enclosure, mutex, session->peer.pid);
	return enclosure->n > 0 ? enclosure : NULL;
}

bool enclosure_has_holding_ancestor(const struct session *session, const struct mutex *mutex)
{
	struct lineage lineage;

	if (mutex_n_locks(mutex) == 0)
		return false;
	lineage_read(&lineage, session->peer.pid);
	for (const struct lock *lock = NULL; (lock = next_lock(mutex, lock));)
		if (!lock->job && is_held_in(&lineage, lock))
			return true;
	return false;
}
