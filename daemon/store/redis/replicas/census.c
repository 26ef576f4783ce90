/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/replicas/census.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "util/keyed_hash.h"

/* Return: the text after @key in a line, or "". */
static const char *line_value(const char *line, const char *key)
{
	const char *at = strstr(line, key);

	return at ? at + strlen(key) : "";
}

static int64_t line_number(const char *line, const char *key)
{
	return max_i64(strtoll(line_value(line, key), NULL, 10), 0);
}

uint64_t census_hash_address(const char *host, size_t len, int64_t port)
{
	return keyed_hash(host, len) ^ keyed_hash(&port, sizeof(port));
}

static bool replica_is_excused(const struct census_replica *replica)
{
	return replica->is_copying || replica->lag_s >= REPLICA_PATIENCE_S;
}

static bool replica_is_in_step(const struct census_replica *replica)
{
	return !replica->is_copying && replica->lag_s <= REPLICA_LAG_S;
}

/* @n: 1 adds the replica to the counts, and -1 takes it out again */
static void counts_change(struct replica_counts *counts, const struct census_replica *replica,
			  int n)
{
	counts->n_listed += n;
	if (replica_is_in_step(replica)) {
		counts->n_in_step += n;
		counts->in_step_hash += n * replica->hash;
	}
	if (replica->is_unreported)
		counts->n_unreported += n;
	if (replica_is_excused(replica))
		counts->n_excused += n;
	else
		counts->unexcused_hash += n * replica->hash;
}

/*
 * If a replica reconnects, the master may list its old connection until that times out, ahead of
 * the new one. A connection that is in step stays, since replicas behind a NAT share an address.
 */
static void census_drop_old_connection(struct census *census, const char *address)
{
	for (unsigned i = 0; i < census->n_named; i++) {
		struct census_replica *old = &census->named[i];

		if (!replica_is_in_step(old) && strcmp(old->address, address) == 0) {
			counts_change(&census->counts, old, -1);
			*old = census->named[--census->n_named];
			return;
		}
	}
}

/* @line: as "slave0:ip=10.0.0.2,port=6379,state=online,offset=123,lag=0" */
static void census_add(struct census *census, const char *line)
{
	const char *host = line_value(line, "ip=");
	const int host_len = (int)strcspn(host, ",");
	const long long port = line_number(line, ",port=");
	/* Kvrocks lists only replicas that are online, with no state, and with a lag in writes. */
	const bool has_state = strstr(line, ",state=") != NULL;
	const bool is_online = !has_state || strstr(line, ",state=online");
	struct census_replica replica = {
		.lag_s = has_state ? line_number(line, ",lag=") : 0,
		.offset = line_number(line, ",offset="),
		.hash = census_hash_address(host, host_len, port),
	};

	census->has_placeholder |= port == 0 && strncmp(host, "0.0.0.0,", 8) == 0;
	/* A tool such as `redis-cli --replica` confirms nothing, and cannot be promoted. */
	if (port == 0 && replica.offset == 0)
		return;
	snprintf(replica.address, sizeof(replica.address),
		 memchr(host, ':', host_len) ? "[%.*s]:%lld" : "%.*s:%lld", host_len, host, port);
	/*
	 * While it loads the data, a replica is online with the offset 0, and sends signs of life.
	 * If those stop, it may have all data, and only its first report is missing. So a replica
	 * whose link stalls just before that report can miss the locks of REPLICA_LAG_S + 1
	 * seconds.
	 */
	replica.is_unreported = is_online && replica.offset == 0 && census->offset > 0 &&
				replica.lag_s <= REPLICA_LAG_S;
	replica.is_copying = replica.is_unreported || !is_online;
	census_drop_old_connection(census, replica.address);
	counts_change(&census->counts, &replica, 1);
	if (census->n_named < CENSUS_NAMED_MAX)
		census->named[census->n_named++] = replica;
}

void census_read(struct census *census, const char *info)
{
	const char *at = strstr(info, "connected_slaves:");

	*census = (struct census){
		.has_info = true,
		.is_known = at != NULL,
		.offset = line_number(info, "\nmaster_repl_offset:"),
	};
	if (!at)
		return;
	while ((at = strstr(at, "\nslave"))) {
		char line[512];

		at++;
		snprintf(line, sizeof(line), "%.*s", (int)strcspn(at, "\r\n"), at);
		if (strstr(line, ",lag="))
			census_add(census, line);
	}
	for (unsigned i = 0; i < census->n_named; i++) {
		const struct census_replica *replica = &census->named[i];

		if (replica_is_excused(replica))
			continue;
		replica_set_add(&census->counts.unexcused, replica->hash);
		if (!replica_is_in_step(replica))
			replica_set_add(&census->counts.late, replica->hash);
	}
}

bool census_names(const struct census *census, const char *address)
{
	for (unsigned i = 0; i < census->n_named; i++) {
		if (strcmp(census->named[i].address, address) == 0)
			return true;
	}
	return false;
}

const char *census_find_departed(const struct census *before, const struct census *after)
{
	for (unsigned i = 0; i < before->n_named; i++) {
		if (!census_names(after, before->named[i].address))
			return before->named[i].address;
	}
	return NULL;
}

bool census_blame(const struct census *census, unsigned n_confirmed, char *text, size_t size)
{
	/* An excused replica is to blame only if all others have confirmed the lock. */
	const bool blames_excused =
		census->counts.n_listed - census->counts.n_excused <= n_confirmed;
	const struct census_replica *last = NULL;

	for (unsigned i = 0; i < census->n_named; i++) {
		const struct census_replica *replica = &census->named[i];

		if (replica_is_excused(replica) != blames_excused)
			continue;
		if (!last || replica->offset < last->offset)
			last = replica;
	}
	if (!last)
		return false;
	if (last->is_copying)
		snprintf(text, size, "replica %s is still copying the data", last->address);
	else
		snprintf(text, size, "replica %s lags by %llds and %lld bytes", last->address,
			 (long long)last->lag_s,
			 (long long)max_i64(census->offset - last->offset, 0));
	return true;
}
