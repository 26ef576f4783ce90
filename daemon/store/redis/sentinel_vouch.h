/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_SENTINEL_VOUCH_H
#define REDMUTEXD_STORE_REDIS_SENTINEL_VOUCH_H
/*
 * Decides from the opinions of the sentinels whether a master may do without a replica. No I/O.
 *
 * To the master, a dead replica looks the same as a network split in which that replica is about to
 * be promoted. The sentinels can tell the difference. They vouch for the master if enough of them
 * still reach it, so that the others cannot replace it.
 */
#include "store/redis/sentinel_opinion.h"

/* Return: how many replicas the master may have, dead or alive. */
unsigned opinions_count_replicas(const struct opinion *opinions, unsigned n);

/*
 * opinions_vouch - do the sentinels vouch for this master?
 * @since_us: views that were asked for earlier don't count
 * @n_listed: the replicas that the master lists. They stand in for those that are not shown.
 * @n_alive: out; the most replicas that one of the vouching sentinels could promote
 */
bool opinions_vouch(const struct opinion *opinions, unsigned n, const struct named_server *master,
		    int64_t since_us, unsigned n_listed, unsigned *n_alive);

#endif
