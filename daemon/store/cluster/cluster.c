/* SPDX-License-Identifier: MIT */
/*
 * Locks in Redis Cluster. Each op goes to the node of its key's hash slot. redirect.c
 * handles ops that a node redirects (MOVED, ASK, TRYAGAIN).
 */
#include "config.h"

#include "store/cluster/internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/redis/conn/tls.h"
#include "store/redis/link/warnings.h"
#include "store/redis/replicas/topology.h"

static struct cluster *cluster_of(struct store *store)
{
	return container_of(store, struct cluster, store);
}

void cluster_notify(struct cluster *cluster, enum store_event event)
{
	if (!cluster->ending)
		store_notify(cluster->front, event);
}

/* ------------------------------------------------------------------ nodes */

static void node_event(struct store_listener *listener, struct store *, enum store_event event)
{
	struct node *node = container_of(listener, struct node, listener);

	cluster_notify(node->cluster, event);
}

static void node_down(void *arg)
{
	struct node *node = arg;

	if (node->n_hash_slots > 0)
		cluster_refresh(node->cluster);
}

/* After the last keys of a node, moves a SCAN to the lowest hash slot of the next node, if any. */
static void scan_next_node(struct cluster *cluster, struct scan_position *position)
{
	struct node *node;

	LIST_FOREACH (node, &cluster->nodes, entry)
		node->is_scanned = false;
	for (unsigned i = 0; i < N_HASH_SLOTS; i++) {
		node = cluster->hash_slots[i].node;
		if (node && !node->is_scanned && i > position->part) {
			*position = (struct scan_position){.part = i};
			return;
		}
		if (node)
			node->is_scanned = true;
	}
}

static void node_done(void *arg, struct store_op *op)
{
	struct node *node = arg;
	struct cluster *cluster = node->cluster;
	struct hash_slot *hash_slot = cluster_hash_slot_of_op(cluster, op);

	assert(hash_slot->n_ops > 0 && node->n_ops > 0);
	hash_slot->n_ops--;
	node->n_ops--;
	if (op->status == STORE_UNKNOWN)
		hash_slot_doubt(cluster, hash_slot, node);
	if (op->status != STORE_REFUSED && hash_slot->redirect)
		redirect_refuse_overtaken(cluster, hash_slot->redirect, op->key);
	if (!hash_slot_is_settled(cluster, hash_slot, node))
		op->settled = false;
	if (op->verb == STORE_SCAN && op->status == STORE_OK && op->scan.position.is_at_end)
		scan_next_node(cluster, &op->scan.position);
	op->done(op);
}

static struct node *cluster_find_node(const struct cluster *cluster, const char *host, int port)
{
	struct node *node;

	LIST_FOREACH (node, &cluster->nodes, entry) {
		if (node->port == port && strcmp(node->host, host) == 0)
			return node;
	}
	return NULL;
}

static void node_redirected(void *arg, struct store_op *op, bool knows_all,
			    const struct error_reply *error);

char *cluster_shown_host(const struct cluster *cluster, const char *host)
{
	char *shown = xstrdup(host);

	for (size_t i = 0; i < cluster->url.n_hosts; i++) {
		if (strcmp(host, cluster->url.hosts[i].host) == 0)
			return shown;
	}
	error_reply_mask(shown, &cluster->setup.login);
	return shown;
}

static struct node *node_open(struct cluster *cluster, const char *host, int port)
{
	struct node *node = xcalloc(1, sizeof(*node));
	struct url url = {.scheme = URL_REDIS, .port = port, .db = cluster->url.db};
	const struct redis_owner owner = {
		.done = node_done,
		.redirected = node_redirected,
		.down = node_down,
		.arg = node,
		.stats = &cluster->front->stats,
		.n_nodes = &cluster->n_nodes,
		.tls = cluster->tls,
		.judges = node_judges(node),
		.failover_risk = &cluster->front->failover_risk,
	};

	node->cluster = cluster;
	node->host = xstrdup(host);
	node->shown_host = cluster_shown_host(cluster, host);
	node->port = port;
	node->listener.event = node_event;
	node->idle_since_us = cluster_now_us(cluster);
	url.host = xstrdup(host);
	url_take_login(&url, &cluster->url);
	url.name = xasprintf(strchr(host, ':') ? "%.*s, node [%s]:%d" : "%.*s, node %s:%d",
			     NAME_SHOWN, cluster->store.name, node->shown_host, port);
	node->store = redis_open(cluster->env, &cluster->settings, &url, &node->listener, &owner);
	LIST_INSERT_HEAD(&cluster->nodes, node, entry);
	cluster->n_nodes++;
	return node;
}

struct node *cluster_node(struct cluster *cluster, const char *host, int port)
{
	struct node *node = cluster_find_node(cluster, host, port);

	if (!node && cluster->n_nodes < NODES_MAX)
		node = node_open(cluster, host, port);
	return node;
}

static void node_close(struct node *node)
{
	struct cluster *cluster = node->cluster;

	LIST_REMOVE(node, entry);
	cluster->n_nodes--;
	for (unsigned i = 0; i < N_HASH_SLOTS; i++) {
		struct hash_slot *hash_slot = &cluster->hash_slots[i];

		if (hash_slot->node == node)
			hash_slot->node = NULL;
		if (hash_slot->redirect && hash_slot->redirect->source == node)
			hash_slot->redirect->source = NULL;
		if (hash_slot->redirect && hash_slot->redirect->target == node)
			hash_slot->redirect->target = NULL;
		if (hash_slot->redirect && hash_slot->redirect->unsettled == node)
			hash_slot->redirect->unsettled = NULL;
	}
	store_free(node->store);
	node_free_judges(node);
	free(node->host);
	free(node->shown_host);
	free(node);
}

/* Closes nodes that have served no hash slot for a while. */
static void cluster_sweep(struct cluster *cluster)
{
	int64_t now_us = cluster_now_us(cluster), keep_us;
	struct node *node, *next;

	for (node = LIST_FIRST(&cluster->nodes); node; node = next) {
		next = LIST_NEXT(node, entry);
		if (node->n_hash_slots > 0 || node->n_ops > 0 ||
		    redis_watcher(node->store)->n_watched > 0)
			continue;
		/* Keep a node with late commands longer: a reconnect can rule them out. */
		keep_us = redis_is_settled(node->store) ? IDLE_NODE_US : STORE_UNSETTLED_US;
		if (now_us - node->idle_since_us >= keep_us)
			node_close(node);
	}
}

/* ------------------------------------------------------------------ redirections */

static struct node *node_of_redirection(struct node *from, const char *error)
{
	struct named_server target;

	if (!topology_read_redirection(error, &target))
		return NULL;
	return cluster_node(from->cluster, *target.host ? target.host : from->host, target.port);
}

/* Does the op's command have only one key? */
static bool op_is_alone(const struct store_op *op)
{
	switch (op->verb) {
	case STORE_CHECK:
		return !op->shared;
	case STORE_LOOK:
		return op->is_glance;
	case STORE_ACQUIRE:
		return op->acquire.plain && !op->fence.wanted;
	default:
		return op->verb == STORE_RAISE || op->verb == STORE_HISTORY;
	}
}

/* Does the op read keys other than that of the lock, or may it create them? */
static bool op_needs_auxiliaries(const struct store_op *op)
{
	const bool takes_lock = op->verb == STORE_ACQUIRE || op->verb == STORE_REPLACE;
	const bool writes_more = op->fence.wanted || op->announce || op->writer_ms > 0;

	if (op->verb == STORE_OFFER || op->extend.restores)
		return true;
	return op->shared || op->slots.n > 1 || (takes_lock && writes_more);
}

/*
 * Chooses how to send an op again while its hash slot moves from one node to another. Until the
 * move is over, a node refuses a command if it lacks some of the declared keys, and neither node
 * has the keys that do not exist yet. So the op declares only the lock's key, and goes to the node
 * that has this key. An op that uses other keys, too, waits until one node has all of them: a key
 * that has not moved yet would seem not to exist, and if the op created it, the move could not
 * finish.
 * @asked: true: the node answered ASK; false: it answered TRYAGAIN
 * @knows_all: true: ASK means that the node has none of the keys; false: ASK means that at least
 *	one is missing, so the node is asked next whether it has any
 * @pause: out; true: the op has to wait
 */
static enum link_how next_how(const struct store_op *op, bool asked, bool knows_all, bool *pause)
{
	const enum link_how how = op->link.how;
	const bool with_all = how == LINK_PLAINLY || how == LINK_LOCATING;

	*pause = false;
	if (asked && how == LINK_PLAINLY && !op_is_alone(op) && !knows_all)
		return LINK_LOCATING;
	if (asked &&
	    (op_is_alone(op) || with_all || (how == LINK_ALONE && !op_needs_auxiliaries(op))))
		return LINK_ASKING;
	/*
	 * LINK_ALONE declares only the lock's key. An op that announces its holder also writes the
	 * key STORE_HOLDER, which could fail after the lock was written, so this op waits.
	 */
	if (with_all && !op_is_alone(op) && !op->announce)
		return LINK_ALONE;
	*pause = true;
	return LINK_PLAINLY;
}

static void node_redirected(void *arg, struct store_op *op, bool knows_all,
			    const struct error_reply *error)
{
	struct node *node = arg, *target = NULL;
	struct cluster *cluster = node->cluster;
	struct hash_slot *hash_slot = cluster_hash_slot_of_op(cluster, op);
	struct redirect *redirect = hash_slot_close(cluster, hash_slot);
	const bool moved = strncmp(error->raw, "MOVED ", 6) == 0;
	const bool asked = strncmp(error->raw, "ASK ", 4) == 0;
	enum link_how how = LINK_PLAINLY;
	bool pause = false;

	assert(hash_slot->n_ops > 0 && node->n_ops > 0);
	hash_slot->n_ops--;
	node->n_ops--;
	snprintf(redirect->why, sizeof(redirect->why), "node %s:%d replied: %.200s",
		 node->shown_host, node->port, error->shown);
	log_debug("%s: %s", cluster->store.name, redirect->why);
	if (moved || asked)
		target = node_of_redirection(node, error->raw);
	if (moved) {
		if (target && hash_slot->node == node)
			hash_slot_assign(cluster, hash_slot, target);
		cluster_refresh(cluster);
	} else if (server_error_is_unserved(error->raw)) {
		/* If the next map names no node for the hash slot, the op is refused. */
		if (hash_slot->node == node)
			hash_slot_assign(cluster, hash_slot, NULL);
		cluster_refresh(cluster);
	} else {
		how = next_how(op, asked, knows_all, &pause);
		if (target)
			redirect_note_ask(redirect, node, target);
		/*
		 * The answer to LINK_LOCATING names no node. If no ASK has named the target before,
		 * send the op to the hash slot's own node again, after a pause.
		 */
		if (how == LINK_ASKING && !redirect->target) {
			how = LINK_PLAINLY;
			pause = true;
		}
	}
	if (target)
		target->idle_since_us = cluster_now_us(cluster);
	op->link.how = how;
	redirect_park_returned(redirect, op);
	if (pause || redirect->n_tries > QUICK_TRIES)
		redirect->not_before_us = cluster_now_us(cluster) + PAUSE_MS * 1000;
}

/* ------------------------------------------------------------------ the store */

static void cluster_submit(struct store *store, struct store_op *op)
{
	struct cluster *cluster = cluster_of(store);
	struct hash_slot *hash_slot = cluster_hash_slot_of_op(cluster, op);

	if (hash_slot->node && !(hash_slot->redirect && hash_slot->redirect->closed)) {
		hash_slot->n_ops++;
		hash_slot->node->n_ops++;
		store_submit(hash_slot->node->store, op);
		return;
	}
	link_prepare_op(&cluster->setup, op);
	hash_slot_close(cluster, hash_slot);
	TAILQ_INSERT_TAIL(&hash_slot->redirect->parked, op, entry);
	if (!hash_slot->node)
		cluster_refresh(cluster);
}

static struct watcher *cluster_watcher(void *arg, const struct store_watch *watch)
{
	struct cluster *cluster = arg;
	const struct hash_slot *hash_slot = cluster_hash_slot(cluster, watch->key);

	return hash_slot->node ? redis_watcher(hash_slot->node->store) : &cluster->unplaced;
}

static void cluster_watch(struct store *store, struct store_watch *watch)
{
	watcher_watch(cluster_watcher(cluster_of(store), watch), watch);
}

/* Moves each subscription to the hash slot's own node, since only that node counts subscribers. */
static void cluster_gather_watches(struct cluster *cluster)
{
	struct node *node;

	cluster->watches_may_move = false;
	watcher_hand_over(&cluster->unplaced, cluster_watcher, cluster);
	LIST_FOREACH (node, &cluster->nodes, entry)
		watcher_hand_over(redis_watcher(node->store), cluster_watcher, cluster);
}

static void cluster_pause_cb(evutil_socket_t, short, void *arg)
{
	struct cluster *cluster = arg;

	/* Only wake the event loop: its next flush sends the parked ops. */
	store_env_tick(cluster->env);
}

static bool cluster_flush(struct store *store)
{
	struct cluster *cluster = cluster_of(store);
	bool any = cluster_continue(cluster);
	struct node *node;

	if (cluster->watches_may_move)
		cluster_gather_watches(cluster);
	LIST_FOREACH (node, &cluster->nodes, entry)
		any = store_flush(node->store) || any;
	if (cluster->sweep) {
		cluster->sweep = false;
		cluster_sweep(cluster);
	}
	if (!TAILQ_EMPTY(&cluster->closed) && !evtimer_pending(&cluster->pause, NULL))
		timer_in_us(&cluster->pause, PAUSE_MS * MS_US);
	return any;
}

static void cluster_free(struct store *store)
{
	struct cluster *cluster = cluster_of(store);
	struct redirect *redirect;

	cluster->ending = true;
	event_del(&cluster->pause);
	conn_deinit(&cluster->scout);
	free(cluster->asked.host);
	while (!LIST_EMPTY(&cluster->nodes))
		node_close(LIST_FIRST(&cluster->nodes));
	while ((redirect = TAILQ_FIRST(&cluster->closed))) {
		redirect_refuse_all(cluster, redirect, "connection no longer in use", false);
		if (!TAILQ_EMPTY(&redirect->parked))
			continue;
		TAILQ_REMOVE(&cluster->closed, redirect, entry);
		redirect->closed = false;
	}
	for (unsigned i = 0; i < N_HASH_SLOTS; i++)
		free(cluster->hash_slots[i].redirect);
	watcher_deinit(&cluster->unplaced);
	if (cluster->tls)
		tls_settings_free(cluster->tls);
	store_settings_deinit(&cluster->settings);
	url_deinit(&cluster->url);
	free(cluster);
}

/* Copies the login of each node in @other to the same node here, once that login has worked. */
static bool cluster_take_login(struct store *store, const struct store *other)
{
	struct cluster *cluster = cluster_of(store);
	const struct cluster *from = container_of(other, const struct cluster, store);
	bool all = from->known;
	struct node *node, *mine, *good = NULL;

	LIST_FOREACH (node, &from->nodes, entry) {
		/*
		 * A node without hash slots may be a replica now. Its links never come up, so they
		 * can't show that the new login works.
		 */
		if (node->n_hash_slots == 0)
			continue;
		good = node;
		mine = cluster_find_node(cluster, node->host, node->port);
		all &= !mine || mine->store->class->take_login(mine->store, node->store);
	}
	if (from->known && !store_settings_same_login(&cluster->settings, &from->settings)) {
		store_settings_take_login(&cluster->settings, &from->settings);
		url_take_login(&cluster->url, &from->url);
		cluster->setup.login = login_of(&cluster->url, &cluster->settings);
	}
	/* Nodes without hash slots get the login, too: a failover may give them hash slots. */
	LIST_FOREACH (mine, &cluster->nodes, entry) {
		node = cluster_find_node(from, mine->host, mine->port);
		if (all && good && (!node || node->n_hash_slots == 0))
			all = mine->store->class->take_login(mine->store, good->store);
	}
	return all;
}

static bool cluster_is_unverified(const struct cluster *cluster)
{
	return cluster->tls && !url_verifies(&cluster->url, cluster->settings.tls_skip_verify);
}

static const char *cluster_refusal(struct store *store, const struct store_key *key)
{
	struct cluster *cluster = container_of(store, struct cluster, store);
	const struct node *node = cluster_hash_slot(cluster, key)->node;

	return node ? store_refusal(node->store, key) : NULL;
}

static void cluster_warnings(const struct store *store, store_warning_fn *fn, void *arg)
{
	const struct cluster *cluster = container_of(store, const struct cluster, store);
	const struct node *node;

	LIST_FOREACH (node, &cluster->nodes, entry) {
		if (node->n_hash_slots > 0)
			store_warnings(node->store, fn, arg);
	}
	if (cluster->refuses_views)
		warning_report(store, fn, arg, STORE_WARNING_OTHER, WARNING_NO_VIEWS);
	if (cluster_is_unverified(cluster))
		warning_report(store, fn, arg, STORE_WARNING_OTHER, WARNING_UNVERIFIED);
}

static int cluster_n_confirming(const struct store *store)
{
	const struct cluster *cluster = container_of(store, const struct cluster, store);
	const struct node *node;
	int n = -1;

	LIST_FOREACH (node, &cluster->nodes, entry) {
		if (node->n_hash_slots > 0)
			n = store_fewer_confirming(n, store_n_confirming(node->store));
	}
	return n;
}

static const struct store_class cluster_class = {
	.n_confirming = cluster_n_confirming,
	.refusal = cluster_refusal,
	.warnings = cluster_warnings,
	.take_login = cluster_take_login,
	.submit = cluster_submit,
	.watch = cluster_watch,
	.unwatch = watcher_unwatch,
	.flush = cluster_flush,
	.free = cluster_free,
};

struct store *cluster_open(const struct store_env *env, const struct store_settings *settings,
			   struct url *url, struct store_listener *listener)
{
	struct cluster *cluster = xcalloc(1, sizeof(*cluster));

	cluster->front = &cluster->store;
	cluster->env = env;
	store_settings_copy(&cluster->settings, settings);
	cluster->url = *url;
	*url = (struct url){0};
	if (cluster->url.tls)
		cluster->tls = tls_settings_new(&cluster->url, &cluster->settings);
	cluster->store = (struct store){
		.class = &cluster_class,
		.listener = listener,
		.name = cluster->url.name,
		.has_queue = true,
		.has_hash_slots = true,
		.has_judges = true,
	};
	cluster->setup = (struct link_setup){
		.env = env,
		.login = login_of(&cluster->url, &cluster->settings),
		.db = cluster->url.db,
		.command_timeout_ms = settings->command_timeout_ms,
	};
	LIST_INIT(&cluster->nodes);
	TAILQ_INIT(&cluster->closed);
	watcher_init(&cluster->unplaced, &cluster->setup);
	event_assign(&cluster->pause, env->base, -1, 0, cluster_pause_cb, cluster);
	cluster_map_init(cluster);
	if (cluster_is_unverified(cluster))
		store_log(&cluster->store, LOG_LEVEL_WARNING, WARNING_UNVERIFIED);
	return &cluster->store;
}

void cluster_set_front(struct store *store, struct store *front, bool unsettled)
{
	struct cluster *cluster = cluster_of(store);

	cluster->front = front;
	if (unsettled)
		cluster->unsettled_us = cluster_now_us(cluster) + STORE_UNSETTLED_US;
}
