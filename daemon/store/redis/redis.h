/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REDIS_H
#define REDMUTEXD_STORE_REDIS_REDIS_H
/* One Redis server, or the master that Sentinel names: links for commands, and a watcher. */
#include "store/message.h"
#include "store/redis/conn/error_reply.h"
#include "store/redis/link/link.h"
#include "store/settings.h"

struct url;
struct watcher;

/*
 * The owner of a store that is one node of a cluster. The store calls these functions instead of
 * op->done(). None is called from inside store_submit().
 */
struct redis_owner {
	/* Gives an answered op back. */
	void (*done)(void *arg, struct store_op *op);
	/*
	 * See link_class.redirected. @knows_all: true: if this node answers ASK, it has none of the
	 * command's keys; false: it lacks at least one of them
	 */
	void (*redirected)(void *arg, struct store_op *op, bool knows_all,
			   const struct error_reply *error);
	/* The connection was lost, an attempt to connect failed, or the cluster is down. */
	void (*down)(void *arg);
	void *arg;
	struct store_stats *stats; /* statistics of the whole cluster */
	const unsigned *n_nodes;   /* the number of its nodes */
	struct tls *tls;	   /* borrowed; NULL: no TLS */
	struct judges judges;
	enum failover_risk *failover_risk; /* of the whole cluster */
};

/*
 * @url: the url of one server; the store takes over its strings, and leaves it empty
 * @owner: copied; NULL: the store has only this server; all members NULL: it is one of a quorum
 */
[[nodiscard]] struct store *redis_open(const struct store_env *env,
				       const struct store_settings *settings, struct url *url,
				       struct store_listener *listener,
				       const struct redis_owner *owner);
/*
 * Opens the cluster of which the settings name one node.
 * @front: the store that the core knows; it gets the cluster's events, statistics and `refuses`
 * @unsettled: the node may still carry out earlier commands
 */
typedef struct store *redis_cluster_fn(const struct store_env *env,
				       const struct store_settings *settings, struct store *front,
				       bool unsettled);
/*
 * Lets a new store use the whole cluster if its server turns out to be a node of one. The only
 * master of a cluster is used like any server, since its own address may be unreachable from here.
 */
void redis_detect_cluster(struct store *store, redis_cluster_fn *open_cluster);
/* Submits an op that was parked or redirected. Its deadline and op->link are set already. */
void redis_submit_again(struct store *store, struct store_op *op);
bool redis_is_up(const struct store *store);
/*
 * Return: how many clients the server had when the daemon last connected, or 0 if that is not
 * known.
 */
int64_t redis_n_clients(struct store *store);
/* Can no command that was lost on any link still be carried out? See link_is_settled(). */
bool redis_is_settled(struct store *store);
struct watcher *redis_watcher(struct store *store);

#endif
