/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_CLUSTER_CLUSTER_H
#define REDMUTEXD_STORE_CLUSTER_CLUSTER_H
/*
 * Locks in Redis Cluster
 * (https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/): a store for each
 * master, and a map from hash slots to masters.
 */
#include "core/data/store.h"
#include "store/env.h"
#include "store/settings.h"

struct url;

constexpr int N_HASH_SLOTS = 16384;

/*
 * hash_slot_of_key - the hash slot of a key
 *
 * This is the CRC16 (XMODEM) of the key, or of its hash tag if it has one, modulo N_HASH_SLOTS. See
 * https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#key-distribution-model
 */
unsigned hash_slot_of_key(const char *key);

/* @url: a cluster's url; the store takes over its strings, and leaves it empty */
[[nodiscard]] struct store *cluster_open(const struct store_env *env,
					 const struct store_settings *settings, struct url *url,
					 struct store_listener *listener);
/* Puts a new cluster behind another store. See redis_cluster_fn for the parameters. */
void cluster_set_front(struct store *store, struct store *front, bool unsettled);

#endif
