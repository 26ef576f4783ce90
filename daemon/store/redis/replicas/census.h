/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REPLICAS_CENSUS_H
#define REDMUTEXD_STORE_REDIS_REPLICAS_CENSUS_H
/* A census is the list of a master's replicas, from its reply to INFO. */
#include <stddef.h>
#include <stdint.h>

#include "store/redis/replicas/replica_rule.h"

constexpr int CENSUS_NAMED_MAX = 8;
constexpr int CENSUS_ADDRESS_SIZE = 64;

struct census_replica {
	char address[CENSUS_ADDRESS_SIZE];
	uint64_t hash; /* of the address, even if that is too long for the text */
	bool is_copying;
	bool is_unreported; /* the master has sent it all data, so the copy may be complete */
	int64_t lag_s;	    /* since its last report */
	int64_t offset;
};

struct census {
	bool has_info;	      /* the server has answered INFO */
	bool is_known;	      /* false: the server does not tell its replicas */
	bool has_placeholder; /* a proxy shows one line, whether or not there are replicas */
	struct replica_counts counts;
	int64_t offset; /* of the master */
	unsigned n_named;
	struct census_replica named[CENSUS_NAMED_MAX]; /* the first replicas */
};

void census_read(struct census *census, const char *info);
/* The hashes in struct replica_counts are sums of these. */
uint64_t census_hash_address(const char *host, size_t len, int64_t port);
bool census_names(const struct census *census, const char *address);
/* Return: the address of a replica that @before lists and @after does not, or NULL. */
const char *census_find_departed(const struct census *before, const struct census *after);
/*
 * Names the replica that has probably kept a lock from getting more than @n_confirmed
 * confirmations, as in "replica 10.0.0.2:6379 lags by 4s and 312 bytes".
 * Return: false if all listed replicas have confirmed the lock.
 */
bool census_blame(const struct census *census, unsigned n_confirmed, char *text, size_t size);

#endif
