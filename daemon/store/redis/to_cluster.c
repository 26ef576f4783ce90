/* SPDX-License-Identifier: MIT */
/*
 * A server behind redis:// may turn out to be a node of a cluster, since providers give out the
 * same kind of url for both. The core already has pointers to the store. So the store stays, closes
 * its own connections, and forwards all calls to a cluster's store.
 */
#include "config.h"

#include "store/redis/redis_private.h"

static const struct redis *const_redis_of(const struct store *store)
{
	return container_of(store, const struct redis, store);
}

static void forward_submit(struct store *store, struct store_op *op)
{
	store_submit(redis_of(store)->cluster, op);
}

static void forward_watch(struct store *store, struct store_watch *watch)
{
	store_watch(redis_of(store)->cluster, watch);
}

static void forward_unwatch(struct store *store, struct store_watch *watch)
{
	store_unwatch(redis_of(store)->cluster, watch);
}

static bool forward_flush(struct store *store)
{
	return store_flush(redis_of(store)->cluster);
}

static const char *forward_refusal(struct store *store, const struct store_key *key)
{
	return store_refusal(redis_of(store)->cluster, key);
}

static void forward_warnings(const struct store *store, store_warning_fn *fn, void *arg)
{
	store_warnings(const_redis_of(store)->cluster, fn, arg);
}

static int forward_n_confirming(const struct store *store)
{
	return store_n_confirming(const_redis_of(store)->cluster);
}

/* @other has the same url, so it will find the cluster, too. */
static bool forward_take_login(struct store *store, const struct store *other)
{
	struct store *cluster = redis_of(store)->cluster;
	const struct store *from = const_redis_of(other)->cluster;

	return from && cluster->class->take_login(cluster, from);
}

static void forward_free(struct store *store)
{
	store_free(redis_of(store)->cluster);
	redis_free(store);
}

static const struct store_class forward_class = {
	.submit = forward_submit,
	.watch = forward_watch,
	.unwatch = forward_unwatch,
	.flush = forward_flush,
	.refusal = forward_refusal,
	.warnings = forward_warnings,
	.n_confirming = forward_n_confirming,
	.take_login = forward_take_login,
	.free = forward_free,
};

/* May the server still carry out a command after all links are closed? */
static bool leaves_late_commands(struct redis *redis)
{
	for (unsigned i = 0; i < redis->setup.n_links; i++) {
		if (!TAILQ_EMPTY(&redis->links[i].sent))
			return true;
	}
	return !redis_is_settled(&redis->store);
}

void redis_become_cluster(struct redis *redis)
{
	struct store *store = &redis->store;

	event_del(&redis->cluster_timer);
	replicas_deinit(&redis->replicas);
	redis->cluster = redis->open_cluster(redis->setup.env, &redis->settings, store,
					     leaves_late_commands(redis));
	store->class = &forward_class;
	store->has_hash_slots = store->has_judges = true;
	store->failover_risk = FAILOVER_RISK_NONE; /* the other masters may be judges */
	watcher_pass_on(&redis->watcher, redis->cluster);
	/* The waiting ops go first: the answers to ops in flight may cause later ones. */
	for (unsigned i = 0; i < redis->setup.n_links; i++)
		link_forward_waiting_ops(&redis->links[i], redis->cluster);
	for (unsigned i = 0; i < redis->setup.n_links; i++)
		link_deinit(&redis->links[i]);
	redis->setup.n_links = 0;
}
