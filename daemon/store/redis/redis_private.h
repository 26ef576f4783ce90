/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REDIS_PRIVATE_H
#define REDMUTEXD_STORE_REDIS_REDIS_PRIVATE_H
/*
 * Shared by the files of the store for one server:
 *
 *	redis.c		the links and the watcher
 *	to_cluster.c	what becomes of the store if the server is a node of a cluster
 */
#include "store/redis/redis.h"

#include "store/redis/conn/log_throttle.h"
#include "store/redis/link/restart.h"
#include "store/redis/link/watch.h"
#include "store/redis/replicas/replicas.h"
#include "store/url.h"
#include "util/alloc.h"

constexpr int ENDLESS_TOLD_MAX = 256;

struct redis {
	struct store store;
	struct store_settings settings;
	struct url url;
	struct conn_address address;
	struct sockaddr_storage serving; /* address at which a link has reached the master */
	struct tls *own_tls;		 /* NULL: no TLS, or owner.tls is used */
	struct redis_owner owner;	 /* for a node of a cluster; else all NULL */
	struct sentinel *sentinel;	 /* finds the master; NULL: the server is at `address` */
	struct login sentinel_login;
	struct link_setup setup;
	struct handshake shake;	  /* of the link that came up last */
	struct counters counters; /* for setup.counters */
	struct link *links;	  /* an array of setup.n_links links */
	/* Index of the link that gets the ops. If ops are spread: the round-robin position. */
	unsigned current;
	struct watcher watcher;
	struct replicas replicas;
	struct restart restart;
	bool denies[N_LINK_PUBSUB]; /* the server has refused the last such use of Pub/Sub */
	uint64_t endless[ENDLESS_TOLD_MAX]; /* hashes of keys without expiry that were logged */
	unsigned n_endless;
	bool is_one_of_several;	       /* a member of a quorum, or a node of a cluster */
	int64_t quickest_handshake_us; /* of any link, if was_up */
	bool was_up;		       /* a link has been up before */
	bool down_told;		       /* a link has failed, and no link has come up since */
	struct log_throttle log_throttle;
	const char *refusal; /* why the server refuses writes, as a word; NULL: it does not */

	redis_cluster_fn *open_cluster; /* NULL: the store never becomes a cluster */
	bool found_cluster; /* the next flush or `cluster_timer` calls redis_become_cluster() */
	struct event cluster_timer; /* for a store that only tests a login, and is never flushed */
	struct store *cluster;	    /* owned; NULL: the store uses its own links */
};

static inline struct redis *redis_of(struct store *store)
{
	return container_of(store, struct redis, store);
}

/* For store_class.free. */
void redis_free(struct store *store);
/* Hands all ops and watches over to a cluster's store. Not to be called inside a callback. */
void redis_become_cluster(struct redis *redis);

#endif
