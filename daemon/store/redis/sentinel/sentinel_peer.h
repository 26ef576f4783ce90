/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_PEER_H
#define REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_PEER_H
/*
 * The two connections to one sentinel. One asks for the sentinel's opinion, every two seconds and
 * on demand. The other subscribes to the messages of a failover.
 */
#include "store/redis/conn/conn.h"
#include "store/redis/conn/log_throttle.h"
#include "store/redis/sentinel/sentinel_opinion.h"

#define HINT_MONITOR                                                                               \
	"hint: in 'sentinel monitor', use an address that the master listens on and all hosts "    \
	"can reach"

struct sentinel_peer;

/* Callbacks for the owner. None is called from inside a function of this header. */
struct peer_class {
	/* Return: true if this IP address of the peer's host must not be tried. */
	bool (*skips)(struct sentinel_peer *peer, const struct sockaddr_storage *address);
	/* The peer has connected to one of peer->ask.addresses. */
	void (*opened)(struct sentinel_peer *peer);
	/* Return: true if the next question must include the sentinel's view. */
	bool (*wants_view)(struct sentinel_peer *peer);
	/*
	 * Return: true to drop an answer that names a master. In that case @why is set to the
	 * reason, or to NULL if the doubt will end in a moment.
	 */
	bool (*doubts)(struct sentinel_peer *peer, const struct opinion *answer, const char **why);
	/* Why the sentinel does not name the master. The peer has logged that. */
	void (*failed)(struct sentinel_peer *peer, const char *why);
	/* The peer's opinion may have changed. */
	void (*changed)(struct sentinel_peer *peer);
	/* The sentinel has announced a failover, perhaps late or of another master. */
	void (*announced)(struct sentinel_peer *peer);
};

/* What the peers of one store share. All of it is borrowed. */
struct peer_setup {
	const struct peer_class *class;
	const struct store_env *env;
	const struct login *login;
	const char *name; /* of the master */
	int64_t timeout_ms;
};

/* The commands of a question, in the order of their replies. The first two ask for the view. */
enum peer_step { STEP_SENTINELS, STEP_REPLICAS, STEP_ADDRESS, STEP_MASTER, STEP_NONE };

struct sentinel_peer {
	const struct peer_setup *setup;
	struct conn_address address;
	bool is_further;	 /* it serves a further address of a host name */
	struct opinion *opinion; /* borrowed; the peer keeps it up to date */
	struct conn ask;	 /* its timer reconnects, asks, or times out */
	struct conn ear;	 /* subscribes to the messages */
	enum peer_step step;	 /* the command whose reply comes next */
	struct opinion answer;	 /* the answer that is being read */
	int64_t asked_us;	 /* when the last question was sent */
	bool is_wanted;		 /* peer_ask_soon() was called since then */
	bool denies_view;	 /* the sentinel has refused the last view */
	bool is_foreign; /* the port has last answered in another protocol, and never served */
	bool deaf_told;	 /* it was logged that the sentinel refuses SUBSCRIBE */
	struct log_throttle log_throttle;
};

/* @address: copied; its host is borrowed */
[[nodiscard]] struct sentinel_peer *peer_new(const struct peer_setup *setup,
					     const struct conn_address *address, bool is_further,
					     struct opinion *opinion);
void peer_free(struct sentinel_peer *peer);
/* Asks again, a moment after the last question. Does nothing while there is no connection. */
void peer_ask_soon(struct sentinel_peer *peer);
/* Asks over a new connection, which a load balancer may lead to another sentinel. */
void peer_reconnect(struct sentinel_peer *peer);

#endif
