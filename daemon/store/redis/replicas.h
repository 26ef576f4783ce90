/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REPLICAS_H
#define REDMUTEXD_STORE_REDIS_REPLICAS_H
/*
 * Whether a server's replicas confirm locks. This is only reported; no grant depends on it.
 *
 * An outage begins when the WAIT for a lock fails, and ends when one succeeds. An idle daemon would
 * never see the end, so it probes the server during the outage. WAIT counts the replicas that have
 * the writes of its own connection, so the probes use the link whose write was not confirmed.
 */
#include "store/redis/link.h"

struct replicas {
	const struct store *store;
	struct link *failed_link;     /* NULL: there is no outage */
	const char *refusal;	      /* for store_refusal(); NULL: there is no outage */
	char failure[LINK_TEXT_SIZE]; /* during an outage: the reason, for people */
	struct event probe_timer;
};

void replicas_init(struct replicas *replicas, const struct store *store, struct event_base *base);
void replicas_deinit(struct replicas *replicas);
/* Takes the result of each WAIT, and logs the beginning and the end of an outage. */
void replicas_note_wait(struct replicas *replicas, struct link *link, const struct link_wait *wait);

#endif
