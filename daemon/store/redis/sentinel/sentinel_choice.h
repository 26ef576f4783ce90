/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_CHOICE_H
#define REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_CHOICE_H
/*
 * Chooses the master from the opinions of the sentinels, which may disagree. No I/O.
 *
 * - The opinion with the highest epoch belongs to the latest failover, and is followed.
 * - A lower epoch is followed only if most sentinels name its master. They may have been set up
 *   anew.
 * - The first choice waits until most sentinels agree, all have been tried, or CHOICE_FIRST_MS
 *   have passed. Otherwise the fastest sentinel would decide, however stale it is.
 * - A weak answer does not even become an opinion; see choice_doubts().
 */
#include "store/redis/sentinel/sentinel_opinion.h"

constexpr int CHOICE_FIRST_MS = 400;   /* how long the first choice waits for better answers */
constexpr int CHOICE_DOUBT_MS = 10000; /* how long a chosen master is kept against weak answers */

/* Starts zeroed. */
struct choice {
	bool is_made;
	struct named_server master;
	int64_t epoch;
	char run_id[SERVER_ID_SIZE]; /* that the master must have; empty: any */
	int64_t answered_us;	     /* when a sentinel first named a master; 0: never */
	int64_t weak_us;	     /* since when all answers have been weak; 0: they are not */
};

/*
 * choice_doubts - must this answer be dropped? To be called for each answer that names a master.
 * @is_master_up: the daemon is connected to the chosen master
 *
 * An answer is weak if its sentinel is alone. It is also weak if it is older than a working master
 * and the daemon has too few sentinels to compare, as behind a load balancer. Weak answers count
 * once there have been no others for a while. A later failover counts at once.
 */
bool choice_doubts(struct choice *choice, const struct opinion *opinions, unsigned n,
		   const struct opinion *answer, bool is_master_up, int64_t now_us);

/* To be called when an opinion has changed. Return: true if another master has been chosen. */
bool choice_update(struct choice *choice, const struct opinion *opinions, unsigned n,
		   int64_t now_us);

/* Is the first attempt to ask some sentinel still under way? */
bool choice_awaits_opinion(const struct opinion *opinions, unsigned n);

#endif
