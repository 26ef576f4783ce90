/* SPDX-License-Identifier: MIT */
/*
 * Finds out which node of a cluster serves which hash slot. One node after the other is asked,
 * until one answers: at the start, every REFRESH_INTERVAL_MS, and soon after a connection was lost
 * or a node has answered that it does not serve a hash slot.
 */
#include "config.h"

#include "store/cluster/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/message.h"
#include "store/redis/replicas/topology.h"

/*
 * While a node is down, each daemon asks up to ten times a second. With hundreds of daemons, a new
 * connection each time would overload the other nodes. So the connection to a node with many
 * clients is reused, but not for long, since that node may have an outdated map.
 */
constexpr int REUSE_PER_CLIENT_MS = 10;
constexpr int REUSE_MAX_MS = 3000;

/* CRC16 with polynomial 0x1021, start value 0, most significant bit first; four bits at a time. */
static uint16_t crc16(const char *bytes, size_t len)
{
	static const uint16_t table[16] = {
		0x0000, 0x1021, 0x2042, 0x3063, 0x4084, 0x50a5, 0x60c6, 0x70e7,
		0x8108, 0x9129, 0xa14a, 0xb16b, 0xc18c, 0xd1ad, 0xe1ce, 0xf1ef,
	};
	uint16_t crc = 0;

	for (size_t i = 0; i < len; i++) {
		unsigned byte = (unsigned char)bytes[i];

		crc = (uint16_t)(crc << 4 ^ table[crc >> 12 ^ byte >> 4]);
		crc = (uint16_t)(crc << 4 ^ table[crc >> 12 ^ (byte & 15)]);
	}
	return crc;
}

unsigned hash_slot_of_key(const char *key)
{
	const char *open = strchr(key, '{');
	const char *close = open ? strchr(open, '}') : NULL;

	if (close && close > open + 1)
		return crc16(open + 1, (size_t)(close - open - 1)) % N_HASH_SLOTS;
	return crc16(key, strlen(key)) % N_HASH_SLOTS;
}

void cluster_refresh(struct cluster *cluster)
{
	int64_t ms = REFRESH_SOON_MS - (cluster_now_us(cluster) - cluster->round_ended_us) / 1000;

	if (cluster->in_round || cluster->ending)
		return;
	cluster->is_wanted = true;
	conn_wake_in(&cluster->scout, ms);
}

/*
 * Chooses the next node to ask for the map: first the connected nodes, then the nodes of the url.
 * Each round begins with a different connected node. Return: false if none is left.
 */
static bool cluster_choose(struct cluster *cluster)
{
	const unsigned n = min_i64(cluster->n_nodes, CANDIDATES_MAX);
	const struct node *node;

	free(cluster->asked.host);
	cluster->asked.host = NULL;
	cluster->reuse_ms = 0;
	while (!cluster->asked.host && cluster->n_asked < n) {
		unsigned skip = (cluster->n_rounds + cluster->n_asked++) % cluster->n_nodes;

		node = LIST_FIRST(&cluster->nodes);
		while (skip-- > 0)
			node = LIST_NEXT(node, entry);
		if (!redis_is_up(node->store))
			continue;
		cluster->asked = (struct url_host){xstrdup(node->host), node->port};
		if (cluster->is_wanted)
			cluster->reuse_ms = REUSE_PER_CLIENT_MS *
					    min_i64(max_i64(redis_n_clients(node->store), 0),
						    REUSE_MAX_MS / REUSE_PER_CLIENT_MS);
	}
	if (!cluster->asked.host && cluster->n_asked < n + cluster->url.n_hosts) {
		cluster->asked = cluster->url.hosts[cluster->n_asked++ - n];
		cluster->asked.host = xstrdup(cluster->asked.host);
	}
	return cluster->asked.host;
}

/* Called after the nodes were asked for the map. Refuses the ops of hash slots without a node. */
static void cluster_refuse_homeless(struct cluster *cluster)
{
	struct redirect *redirect;

	/* done() may append detours to this list, but it never frees one. */
	TAILQ_FOREACH (redirect, &cluster->closed, entry) {
		char why[LINK_TEXT_SIZE];

		if (redirect->hash_slot->node || redirect->hash_slot->n_ops > 0)
			continue;
		if (*cluster->failure)
			snprintf(why, sizeof(why), "%s", cluster->failure);
		else
			snprintf(why, sizeof(why), "no node serves hash slot %u (CLUSTERDOWN)",
				 (unsigned)(redirect->hash_slot - cluster->hash_slots));
		redirect_refuse_all(cluster, redirect, why, cluster->lasting);
	}
}

static int64_t scout_reuse_left_ms(const struct cluster *cluster)
{
	const struct conn *scout = &cluster->scout;

	if (!scout->established)
		return 0;
	return cluster->reuse_ms - (cluster_now_us(cluster) - scout->established_us) / MS_US;
}

/* Closes the connection between two rounds, and sets the timer for the next one. */
static void scout_rest(struct cluster *cluster)
{
	conn_close(&cluster->scout);
	conn_wake_in(&cluster->scout, *cluster->failure ? ROUND_RETRY_MS : REFRESH_INTERVAL_MS);
	if (cluster->is_wanted)
		cluster_refresh(cluster);
}

/* Ends a round of asking for the map, whether a node has sent it or not. */
static void cluster_end_round(struct cluster *cluster)
{
	const bool changed = cluster->changed;

	cluster->in_round = false;
	cluster->node_wait_ms =
		2 * cluster->scout.patience.outage_ms / max_i64(cluster->n_asked, 1);
	cluster->round_ended_us = cluster_now_us(cluster);
	cluster->is_wanted = false;
	if (scout_reuse_left_ms(cluster) > REFRESH_SOON_MS)
		conn_wake_in(&cluster->scout, scout_reuse_left_ms(cluster));
	else
		scout_rest(cluster);
	if (!*cluster->failure)
		log_throttle_end(&cluster->log_throttle);
	else if (log_throttle_note(&cluster->log_throttle, cluster->failure,
				   cluster->round_ended_us))
		store_log(&cluster->store, cluster->lasting ? LOG_LEVEL_ERROR : LOG_LEVEL_WARNING,
			  "%s", cluster->failure);
	cluster->sweep = true;
	cluster->changed = false;
	cluster_refuse_homeless(cluster);
	if (changed) {
		log_info("%s: some hash slots moved to another master", cluster->store.name);
		cluster_notify(cluster, STORE_EVENT_CHANGED);
		cluster_notify(cluster, STORE_EVENT_UP);
	}
}

static void map_replicas(struct node *node, const redisReply *range, unsigned n_replicas)
{
	node->n_replicas = n_replicas;
	for (unsigned i = 0; i < n_replicas && i < ASKED_REPLICAS_MAX; i++) {
		struct named_server replica = {0};

		if (topology_read_replica(range, i, &replica) && !*replica.host)
			snprintf(replica.host, sizeof(replica.host), "%s",
				 node->cluster->asked.host);
		node_name_replica(node, i, &replica);
	}
}

static void map_range(struct cluster *cluster, struct node **map, const redisReply *reply)
{
	struct hash_slot_range range;
	const char *host;
	struct node *node;

	if (!topology_read_range(reply, N_HASH_SLOTS, &range))
		return;
	host = *range.master.host ? range.master.host : cluster->asked.host;
	node = cluster_node(cluster, host, range.master.port);
	if (!node)
		return;
	map_replicas(node, reply, range.n_replicas);
	snprintf(node->id, sizeof(node->id), "%s", range.master_id);
	/* Stop at an overlap. Thousands of overlapping ranges would hold up the event loop. */
	for (unsigned i = range.first; i <= range.last && !map[i]; i++)
		map[i] = node;
}

static void cluster_map(struct cluster *cluster, const redisReply *hash_slots)
{
	struct node **map = xcalloc(N_HASH_SLOTS, sizeof(struct node *));

	for (size_t i = 0; i < hash_slots->elements; i++)
		map_range(cluster, map, hash_slots->element[i]);
	for (unsigned i = 0; i < N_HASH_SLOTS; i++)
		hash_slot_assign(cluster, &cluster->hash_slots[i], map[i]);
	free(map);
	if (!cluster->known)
		log_info("%s: discovered a cluster with %u master%s", cluster->store.name,
			 cluster->n_nodes, cluster->n_nodes == 1 ? "" : "s");
	cluster->known = true;
}

/* Called if the node that was asked has not sent the map. Asks the next node, or ends the round. */
static void cluster_not_told(struct cluster *cluster, const char *error, bool lasting)
{
	char *host = cluster_shown_host(cluster, cluster->asked.host);
	char reason[LINK_TEXT_SIZE];

	conn_close(&cluster->scout);
	server_error_with_hint(cluster->scout.error.raw, error, reason, sizeof(reason));
	message_format(cluster->failure, sizeof(cluster->failure),
		       "cannot get the hash slot map from node %s:%d: %s", host,
		       cluster->asked.port, reason);
	free(host);
	cluster->lasting = lasting || url_has_no_valid_host(&cluster->url);
	if (cluster_choose(cluster))
		conn_wake_in(&cluster->scout, 0);
	else
		cluster_end_round(cluster);
}

static void scout_opened(struct conn *conn)
{
	resp_command(&conn->out, "CLUSTER SLOTS", 0);
}

static void scout_reply(struct conn *conn, const redisReply *reply)
{
	struct cluster *cluster = container_of(conn, struct cluster, scout);

	if (!cluster->in_round) {
		scout_rest(cluster);
	} else if (reply->type == REDIS_REPLY_ERROR) {
		cluster_not_told(cluster, reply->str, server_error_is_lasting(conn->error.raw));
	} else if (reply->type != REDIS_REPLY_ARRAY) {
		cluster_not_told(cluster, "invalid reply to CLUSTER SLOTS", false);
	} else if (reply->elements == 0) {
		cluster_not_told(cluster, "the node has no hash slots; it has not joined a cluster",
				 false);
	} else {
		if (!conn->established)
			conn_established(conn);
		cluster->failure[0] = '\0';
		cluster->lasting = false;
		cluster_map(cluster, reply);
		cluster_end_round(cluster);
	}
}

static void scout_closed(struct conn *conn, const char *why)
{
	struct cluster *cluster = container_of(conn, struct cluster, scout);

	if (cluster->in_round)
		cluster_not_told(cluster, why, conn->lasting);
	else
		scout_rest(cluster);
}

/*
 * A late node is usually skipped. But if no node has answered in the last round, they may all be
 * busy with handshakes. Then each round waits longer, until some node is known to answer.
 */
static bool scout_gives_up(struct conn *conn)
{
	const struct cluster *cluster = container_of(conn, struct cluster, scout);
	const bool has_node_answered = cluster->front->stats.connects != cluster->n_connects;

	return has_node_answered || conn->patience.step_ms >= cluster->node_wait_ms;
}

/*
 * The wait for one node can last for minutes, and another node may come back meanwhile. So the
 * probes try the url's nodes in turn. A probe that gets an answer ends the wait.
 */
static void scout_aim_probe(struct conn *conn, struct conn_address *address)
{
	struct cluster *cluster = container_of(conn, struct cluster, scout);

	if (conn->is_probing)
		cluster->probed_seed = (cluster->probed_seed + 1) % cluster->url.n_hosts;
	address->host = cluster->url.hosts[cluster->probed_seed].host;
	address->port = cluster->url.hosts[cluster->probed_seed].port;
}

/* Handles the timer of a connection that has stayed open after a round. */
static void scout_continue(struct cluster *cluster)
{
	struct conn *conn = &cluster->scout;
	const int64_t timeout_ms = cluster->settings.connect_timeout_ms;

	if (cluster->in_round) {
		conn_fail(conn, "no reply within %lld ms", (long long)timeout_ms);
	} else if (cluster->is_wanted) {
		cluster->in_round = true;
		cluster->n_asked = 0;
		conn_wake_in(conn, timeout_ms);
		scout_opened(conn);
		conn_flush(conn);
	} else {
		scout_rest(cluster);
	}
}

static void scout_woken(struct conn *conn)
{
	struct cluster *cluster = container_of(conn, struct cluster, scout);
	struct conn_address address = {.tls = cluster->tls};

	if (conn->established) {
		scout_continue(cluster);
		return;
	}
	if (!cluster->in_round) {
		cluster->in_round = true;
		cluster->n_rounds++;
		cluster->n_asked = 0;
		cluster_choose(cluster);
	}
	address.host = cluster->asked.host;
	address.port = cluster->asked.port;
	cluster->n_connects = cluster->front->stats.connects;
	conn_open(conn, &address, cluster->settings.connect_timeout_ms);
}

static const struct conn_class scout_class = {
	.opened = scout_opened,
	.reply = scout_reply,
	.closed = scout_closed,
	.woken = scout_woken,
	.gives_up = scout_gives_up,
	.aim_probe = scout_aim_probe,
};

void cluster_map_init(struct cluster *cluster)
{
	conn_init(&cluster->scout, cluster->env, &cluster->setup.login, &scout_class);
	cluster->scout.n_hosts = cluster->url.n_hosts;
	cluster->round_ended_us = cluster_now_us(cluster);
	conn_wake_in(&cluster->scout, 0);
}
