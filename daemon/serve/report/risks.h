/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_RISKS_H
#define REDMUTEXD_SERVE_REPORT_RISKS_H
/*
 * Two defaults that can be risky in Redis: wait_replicas in a store whose failovers it cannot make
 * safe, and the lease of an hour. Writing the key, with any value, accepts the risk.
 *
 * Only `status` and the log name them. They are no warnings of the configuration, which clients and
 * `redmutexd -t` would print.
 */
#include "serve/state.h"

/* Return: a warning, to be freed, if a failover of the store can lose locks; otherwise NULL. */
[[nodiscard]] char *risk_of_failover(const struct server_store *store);

/* The sections whose locks a dead host keeps for an hour, although nobody has chosen that. */
struct long_leases {
	const struct section *first;
	size_t n;
};

/* Counts the section, if it is one of those. */
void long_leases_add(struct long_leases *leases, const struct section *section);
/* Return: one warning for all of them, to be freed, or NULL if there are none. */
[[nodiscard]] char *risk_of_long_leases(const struct long_leases *leases);

/* To be called when the table has got new sections. */
void risks_review(struct server *server);
/* Logs the risks that are new. To be called in each tick. */
void risks_log(struct server *server);

#endif
