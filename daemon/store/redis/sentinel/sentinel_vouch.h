/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_VOUCH_H
#define REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_VOUCH_H
/*
 * Decides from the opinions of the sentinels whether a master may do without a replica. No I/O.
 *
 * To the master, a dead replica looks the same as a network split in which that replica is about to
 * be promoted. The sentinels can tell the difference. They vouch for the master if enough of them
 * still reach it, so that the others cannot replace it.
 */
#include "store/redis/sentinel/sentinel_opinion.h"

/* Fewer sentinels are no working set-up, but may be one side of a split. */
constexpr unsigned SENTINELS_MIN = 3;

enum verdict_kind {
	VERDICT_OPEN, /* a sentinel has yet to give its view, or leads a failover */
	VERDICT_TOO_FEW,
	VERDICT_VOUCHED,
};

/* The numbers are 0 while the verdict is open. */
struct sentinel_verdict {
	enum verdict_kind kind;
	unsigned n_for, n_all; /* the sentinels that stand by the master, and all of them */
	unsigned n_alive;      /* the most replicas that one of the former could promote */
};

/* Return: how many replicas the sentinels know, dead or alive. */
unsigned opinions_count_remembered(const struct opinion *opinions, unsigned n);
/* Return: that number, or a higher one if they may have forgotten a replica. @n_listed: by @master
 */
unsigned opinions_count_replicas(const struct opinion *opinions, unsigned n,
				 const struct named_server *master, unsigned n_listed);

/*
 * opinions_vouch - do the sentinels vouch for this master?
 * @since_us: views that were asked for earlier don't count
 * @counts: the replicas that the master lists. They replace those that are not shown.
 */
struct sentinel_verdict opinions_vouch(const struct opinion *opinions, unsigned n,
				       const struct named_server *master, int64_t since_us,
				       const struct replica_counts *counts);

/*
 * Could another sentinel vouch where the sender of @opinion cannot? That is so if the daemon hears
 * only this one, and it misses most of its peers but not all. Those may have been replaced, in
 * which case a younger sentinel has never known them.
 */
bool opinions_want_another(const struct opinion *opinions, unsigned n,
			   const struct opinion *opinion);

/* Does each sentinel that answers know too few others for its quorum? False if none answers. */
bool opinions_are_alone(const struct opinion *opinions, unsigned n);

#endif
