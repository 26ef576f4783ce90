/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_OPINION_H
#define REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_OPINION_H
/* What one sentinel says about the master, and how that is read from its replies. No I/O. */
#include "store/redis/link/handshake.h"
#include "store/redis/replicas/topology.h"

/*
 * A sentinel shows a split within this time of a replica's last sign of life. That is the pause
 * between two PINGs, and the 2 s of silence after which a server no longer counts as reached.
 */
constexpr unsigned JUST_LOST_MS = 3200;

enum opinion_state {
	OPINION_AWAITED, /* the first attempt to ask has not ended yet */
	OPINION_GIVEN,
	OPINION_MISSING, /* the sentinel is out of reach, or does not name the master */
	OPINION_VACANT,	 /* a further address of a host name, where no sentinel has ever answered */
	OPINION_SPARE,	 /* the host name has lost the address */
};

/* Which other servers a sentinel reaches. It is asked for that only when the answer is needed. */
struct sentinel_view {
	int64_t asked_us;	    /* 0: it was not asked */
	bool is_refused;	    /* the members below mean nothing */
	uint64_t sender;	    /* the same in all views of one sentinel; 0: not known */
	unsigned n_sentinels_alive; /* including itself */
	unsigned n_former_ids;	    /* of sentinels that it also knows by a new one */
	unsigned n_replicas_shown;  /* a replica with "replica-announced no" is left out */
	unsigned n_replicas_alive;  /* these answer, and follow their master */
	uint64_t alive_hash;	    /* tells which those are, like in_step_hash in replica_rule.h */
	unsigned n_replicas_lost;   /* these did so until a moment ago */
	struct replica_set reached; /* each address of those that are alive or just lost */
	bool reaches_promoted;	    /* the replica that it has chosen in a failover */
};

/* Unless the state is OPINION_GIVEN, the other members are from the last answer, or 0. */
struct opinion {
	enum opinion_state state;
	struct named_server master;
	int64_t epoch;		     /* rises with each failover */
	char run_id[SERVER_ID_SIZE]; /* that the server at that address must have; empty: any */
	unsigned quorum;	     /* how many sentinels must agree that the master is down */
	unsigned n_sentinels;	     /* all that it knows, dead or alive, including itself */
	unsigned n_replicas;	     /* all that it knows, dead or alive */
	bool is_alone; /* it knows too few sentinels for its quorum, as after losing its state */
	bool reaches_master;
	/*
	 * The master has answered it lately, even if one of their two connections is broken. If the
	 * sentinel may not subscribe to __sentinel__:hello there, that state is permanent.
	 */
	bool hears_master;
	bool leads_failover; /* it is about to replace `master` */
	int64_t silence_ms;  /* since the master last answered it */
	int64_t lost_us;     /* when the daemon lost this opinion; 0: it has not */
	struct sentinel_view view;
};

/* Each of these reads the reply to a subcommand of SENTINEL. The reply may be an error. */
void opinion_read_sentinels(struct opinion *opinion, const redisReply *reply);
void opinion_read_replicas(struct opinion *opinion, const redisReply *reply);
/* GET-MASTER-ADDR-BY-NAME. Sets the state to OPINION_GIVEN or OPINION_MISSING. */
void opinion_read_address(struct opinion *opinion, const redisReply *reply);
/* To be called last. */
void opinion_read_master(struct opinion *opinion, const redisReply *reply);

/* The sentinel no longer answers. @state: OPINION_MISSING or OPINION_VACANT */
void opinion_lose(struct opinion *opinion, enum opinion_state state, int64_t now_us);
/* Replaces an opinion with the next answer from the same address. */
void opinion_update(struct opinion *opinion, const struct opinion *answer);

#endif
