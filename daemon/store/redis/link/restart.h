/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_RESTART_H
#define REDMUTEXD_STORE_REDIS_LINK_RESTART_H
/*
 * Tells from a handshake whether the server may have lost locks a moment ago, in a restart or a
 * failover. Their holders learn of that only when their daemons have reconnected, and until then no
 * subscription shows that they exist (core/slot/grace.h).
 */
#include "store/redis/link/handshake.h"

struct restart {
	int64_t started_us;	/* see store_op.started_us */
	int64_t doubt_until_us; /* until then, such holders may be at work; 0: there are none */
	bool has_log;		/* the server has kept its recent writes, unless it is empty */
	bool awaits_write;	/* it may still refuse writes, so no holder has got its key back */
	bool is_in_outage;	/* see restart_note_outage() */
};

/* What is known about a new connection. */
struct restart_facts {
	const struct handshake *shake;
	const struct handshake *last; /* of the connection before; NULL: this is the first */
	bool has_failed;	      /* an attempt to connect has failed before this one */
	bool is_remote;		      /* see conn_is_remote() */
	bool may_lack_writes; /* locks are granted even if the replicas have not confirmed them */
	int64_t attempt_us, established_us; /* when the handshake began and ended */
};

/*
 * Notes that an attempt to connect has failed while no link was connected. If the server refuses
 * INFO, that is the only sign of a restart. A closed connection is none: proxies close idle ones.
 */
void restart_note_outage(struct restart *restart);
void restart_note_connection(struct restart *restart, const struct restart_facts *facts);
/* Sets started_us in the answer, and acquire.doubt_until_us in that to an ACQUIRE. */
void restart_note_answer(struct restart *restart, struct store_op *op, int64_t now_us);

#endif
