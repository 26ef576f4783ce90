/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_ABSENT_H
#define REDMUTEXD_CORE_DATA_ABSENT_H
/*
 * An absent holder has locks from before a restart, but the daemon has neither a connection to it
 * nor a pidfd. Its locks are renewed as usual, and resume.c checks every second whether it lives.
 */
#include "core/data/holder.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"

/* Identifies a holder across restarts. It is a hash key, so it has no padding. */
struct holder_id {
	uint64_t proof; /* see holder.proof; 0: none */
	/* A connection without a proof: when a daemon first found it ended. Otherwise 0. */
	int64_t orphaned_us;
	/* The next three members are 0 unless the holder is a process. An orphan may have a pid. */
	uint64_t pid_namespace; /* the inode of the namespace in which `pid` is valid */
	uint64_t born;		/* see holder.born */
	pid_t pid;		/* -1: not known, so `born` alone identifies the process */
	uid_t uid;		/* of the client that acquired the locks */
};

enum liveness {
	HOLDER_DEAD,
	HOLDER_ALIVE,
	HOLDER_UNSEEN, /* the daemon cannot tell, as for a process in another pid namespace */
};

/* Finds out whether a holder lives. The first member of an implementation's struct. */
struct life_probe {
	enum liveness (*check)(struct life_probe *probe, const struct holder_id *id);
	/* True if a process is exiting. It closes its descriptors before its end is reported. */
	bool (*is_exiting)(pid_t pid);
};

/* The table owns it, and frees it at the first check after its last lock has gone. */
struct absent {
	struct holder holder;
	struct holder_id id;
	struct table *table;
	/* Every check since then has answered HOLDER_UNSEEN; 0: the last has not. */
	int64_t unseen_us;
	int64_t pause_us; /* between the last check and the next */
	struct timer timer;
	UT_hash_handle hh; /* in table->absent, by id */
};

/* Return: NULL if the holder is a session, a watched process, or nobody. */
static inline const struct absent *holder_absence(const struct holder *holder)
{
	return holder->is_absent ? container_of(holder, struct absent, holder) : NULL;
}

/* Call it before a lock gets another lease. An unseen holder may use all of that lease. */
static inline void holder_restart_unseen(struct holder *holder, int64_t now_us)
{
	struct absent *absent =
		holder->is_absent ? container_of(holder, struct absent, holder) : NULL;

	if (absent && absent->unseen_us)
		absent->unseen_us = now_us;
}

#endif
