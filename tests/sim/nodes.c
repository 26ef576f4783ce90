/* SPDX-License-Identifier: MIT */
/* Several servers, and a quorum of them for each daemon. */
#include "config.h"

#include "nodes.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "oracle.h"
#include "proto/basics.h"
#include "store/quorum/quorum.h"
#include "util/alloc.h"

static int majority(const struct world *world)
{
	return world->traits.n_nodes / 2 + 1;
}

static int spare(const struct world *world)
{
	return world->traits.n_nodes - majority(world);
}

/* ------------------------------------------------------------------ values */
struct sim_key *world_key(struct world *world, int index)
{
	struct sim_key *key = &world->server.keys[index];

	if (!world->traits.n_nodes)
		return server_key(&world->server, index);
	key->stands = false;
	for (int i = 0; i < world->traits.n_nodes; i++) {
		const struct sim_key *copy = server_key(&world->nodes[i], index);

		key->stands |= copy->stands;
		key->last_shared_us =
			max_i64(key->last_shared_us,
				key_is_shared(copy) ? world->now_us : copy->last_shared_us);
	}
	return key;
}

static int count(struct world *world, int index, const char *value)
{
	int n = 0;

	for (int i = 0; i < world->traits.n_nodes; i++)
		n += key_is(server_key(&world->nodes[i], index), value);
	return n;
}

bool world_stands_as(struct world *world, int index, const char *value)
{
	if (!world->traits.n_nodes)
		return key_is(world_key(world, index), value);
	return count(world, index, value) >= majority(world);
}

bool world_stood_as(struct world *world, int index, const char *value, int64_t since_us)
{
	struct sim_key *key = world_key(world, index);
	int n = 0;

	if (!world->traits.n_nodes)
		return key_is(key, value) && key->since_us <= since_us;
	for (int i = 0; i < world->traits.n_nodes; i++) {
		key = server_key(&world->nodes[i], index);
		n += key_is(key, value) && key->since_us <= since_us;
	}
	return n >= majority(world);
}

bool world_stands_anywhere(struct world *world, int index, const char *value)
{
	if (!world->traits.n_nodes)
		return key_is(world_key(world, index), value);
	return count(world, index, value) > 0;
}

/* ------------------------------------------------------------------ events of nodes */
void nodes_removed(struct sim_server *server, int index, const char *value, enum remove_cause cause,
		   int64_t at_us)
{
	struct world *world = server->world;
	struct sim_key *key = &world->server.keys[index];
	int left = 0;

	if (key->last_stood_us < at_us)
		key->last_stood_us = at_us;
	if (cause == REMOVED_VANISHED) {
		oracle_vanished(world, index, value);
		return;
	}
	if (cause == REMOVED_LOST) {
		oracle_partly_lost(world, index, value);
		return;
	}
	if (cause == REMOVED_EXPIRED)
		strings_add(&world->expired, value);
	for (int i = 0; i < world->traits.n_nodes; i++)
		left += &world->nodes[i] != server && key_is(&world->nodes[i].keys[index], value);
	/* The value lost its majority when this node removed it, or before. */
	if (left < majority(world))
		oracle_removed(world, index, value, cause, key->last_stood_us);
}

void nodes_lost_counter(struct sim_server *server, int index)
{
	server->lost_us = server->world->now_us;
	server->keys[index].no_counter = true;
}

/* Has the node no counter that knows the last fence? It never had one, or has lost it. */
static bool is_blank(struct world *world, const struct sim_key *here, int index)
{
	/* The present grant may have written a counter that only equals the last fence. */
	return here->no_counter &&
	       here->fence <= world->server.keys[index].slots_fence_high / FENCE_STEP;
}

static bool is_clear(struct sim_store *store, struct sim_server *server, int64_t for_us)
{
	const struct world *world = server->world;

	return store && server->state == SERVER_UP && sim_store_connected(store) &&
	       world->now_us - sim_store_trouble_us(store) > for_us &&
	       world->now_us >= server->refuse_until_us + for_us;
}

/*
 * Fences grow strictly as long as two kinds of nodes together are a minority: those without a
 * counter, and those that are down or out of reach during the ACQUIRE.
 */
static bool too_few_counters(struct daemon *daemon, int index)
{
	struct world *world = daemon->world;
	const struct traits *traits = &world->traits;
	const int64_t tried_us = traits->timeout_ms * MS + traits->slow_us;
	int n_blank = 0, n_away = 0;

	for (int i = 0; i < traits->n_nodes; i++) {
		struct sim_server *node = &world->nodes[i];

		if (is_blank(world, &node->keys[index], index))
			n_blank++;
		else if (!is_clear(daemon_store(daemon, i), node, tried_us))
			n_away++;
	}
	return n_blank > 0 && n_blank + n_away > spare(world);
}

void nodes_raise(struct sim_server *server, int index, int daemon, int64_t floor)
{
	struct world *world = server->world;
	struct sim_key *here = &server->keys[index], *all = &world->server.keys[index];
	const bool too_few = server->node >= 0 && is_blank(world, here, index) &&
			     too_few_counters(&world->daemons[daemon], index);

	if (here->fence < floor)
		here->fence = floor;
	if (!too_few)
		return;
	/*
	 * Fences that this node proposed before may be too low. Its new counter may still be below
	 * the last fence, but is_blank() does not see that any more.
	 */
	all->fence_mended_us = world->now_us;
	if (is_blank(world, here, index))
		all->fence_is_loose = true;
}

/* ------------------------------------------------------------------ for the oracle */
bool nodes_are_clear(struct daemon *daemon, int64_t for_us)
{
	struct world *world = daemon->world;
	int n = 0;

	for (int i = 0; i < world->traits.n_nodes; i++)
		n += is_clear(daemon_store(daemon, i), &world->nodes[i], for_us);
	return n >= majority(world);
}

bool nodes_of_lock_are_clear(const struct sim_lock *held, int64_t for_us, int64_t before_us)
{
	struct world *world = held->daemon->world;
	int n = 0;

	/* A delayed message also delays those behind it on the connection. */
	for_us += 2 * world->traits.slow_us;
	for (int i = 0; i < world->traits.n_nodes; i++) {
		struct sim_server *node = &world->nodes[i];

		n += key_is(&node->keys[held->at_key], held->value) &&
		     node->keys[held->at_key].since_us < before_us &&
		     is_clear(daemon_store(held->daemon, i), node, for_us);
	}
	return !world->traits.n_nodes || n >= majority(world);
}

bool nodes_fence_is_excused(struct daemon *daemon, int index, int64_t sent_us)
{
	const struct sim_key *key = &daemon->world->server.keys[index];

	return key->fence_is_loose || key->fence_mended_us >= sent_us ||
	       too_few_counters(daemon, index);
}

void nodes_fence_granted(struct world *world, int index, int64_t fence, int64_t arrived_us)
{
	int n_told = 0;

	world->server.keys[index].fence_is_loose = false;
	for (int i = 0; i < world->traits.n_nodes; i++) {
		struct sim_server *node = &world->nodes[i];
		struct sim_key *here = &node->keys[index];
		const bool told = here->fence >= fence / FENCE_STEP;

		here->no_counter = here->no_counter && !told;
		n_told += told || node->lost_us >= arrived_us;
	}
	/* Not after passes inside a lease, since nodes may have lost the fence meanwhile. */
	if (n_told < (world->traits.n_nodes ? majority(world) : 0) && fence % FENCE_STEP == 0)
		world_fail(world, "fence %lld of k%d is known to %d nodes only", (long long)fence,
			   index, n_told);
}

bool nodes_are_free(struct daemon *daemon, int index, int64_t for_us)
{
	struct world *world = daemon->world;
	int n = 0;

	for (int i = 0; i < world->traits.n_nodes; i++) {
		struct sim_server *node = &world->nodes[i];
		struct sim_key *here = server_key(node, index);

		n += !here->stands && world->now_us - here->since_us > for_us &&
		     is_clear(daemon_store(daemon, i), node, for_us);
	}
	return n >= majority(world);
}

bool nodes_have_broken_conns(struct daemon *daemon)
{
	for (int i = 0; i < daemon->world->traits.n_nodes; i++) {
		if (sim_store_has_broken_conns(daemon->stores[i]))
			return true;
	}
	return false;
}

/* A node that came back empty gets the lock again, so that the next node can be restarted. */
static void check_refilled(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;
	const int64_t calm_us = 200 * MS + 2 * world->traits.slow_us;

	if (!held->live || !held->known || held->shared || !oracle_is_clear(held->daemon, calm_us))
		return;
	for (int i = 0; i < world->traits.n_nodes; i++) {
		struct sim_server *node = &world->nodes[i];
		const struct sim_key *key = server_key(node, held->at_key);
		const int64_t empty_us = world->now_us - node->lost_us;
		const bool has_stayed_empty = !key->stands && key->since_us <= node->lost_us;

		if (has_stayed_empty && node->lost_us > held->granted_us &&
		    sim_store_trouble_us(daemon_store(held->daemon, i)) <
			    node->lost_us + 100 * MS &&
		    !world->traits.cut && node->refuse_until_us < node->lost_us &&
		    is_clear(daemon_store(held->daemon, i), node, calm_us) &&
		    nodes_of_lock_are_clear(held, empty_us, node->lost_us))
			world_fail(world, "%.6s of d%d is not stored again on node %d", held->token,
				   held->daemon->index, i);
	}
}

void nodes_check_locks(struct world *world)
{
	for (int i = 0; world->traits.n_nodes && i < N_SLOT_KEYS; i++) {
		struct sim_lock *held;

		TAILQ_FOREACH (held, &world->server.keys[i].locks, key_entry) {
			check_refilled(held);
			if (oracle_relies_on(held) &&
			    count(world, i, held->value) < majority(world))
				world_fail(world, "%.6s of d%d is held, but k%d is that on %d only",
					   held->token, held->daemon->index, i,
					   count(world, i, held->value));
		}
	}
}

bool nodes_at_rest(struct world *world, char *text, size_t size)
{
	for (int i = 0; i < world->traits.n_nodes; i++) {
		for (int j = 0; j < N_SLOT_KEYS; j++) {
			const char *left = key_left(world, server_key(&world->nodes[i], j), j);

			/*
			 * A late command may have extended the value on one node, after it expired
			 * on others. It is in nobody's way there, and will expire.
			 */
			if (!left || (strings_have(&world->expired, left) &&
				      count(world, j, left) < majority(world)))
				continue;
			snprintf(text, size, "k%d of node %d is %.6s, which nobody holds", j, i,
				 left);
			return false;
		}
	}
	return true;
}

/* ------------------------------------------------------------------ start and end */
void nodes_init(struct world *world)
{
	struct traits *t = &world->traits;

	if (!t->n_nodes)
		return;
	/* Programs without a daemon would need a quorum of their own. */
	t->foreign = t->rude = t->failovers = t->flushes = false;
	t->server_faults = !t->faultless && chance(world, 7500);
	t->data_loss = t->server_faults && chance(world, 5000);
	t->prompt_loss = t->data_loss && chance(world, 3000);
	/*
	 * The loss of a counter only shows if it hits certain nodes between two grants. So let
	 * nodes often lose their data, and clients rarely acquire.
	 */
	t->forgetful = !t->faultless && chance(world, 2000);
	if (t->forgetful) {
		t->server_faults = t->data_loss = t->prompt_loss = true;
		t->think_us = SECOND;
		t->hold_us = 1000;
		t->timeout_ms = 50;
		t->slow = t->cut = 0;
		t->n_clients = 2;
		if (t->n_daemons == 1)
			t->n_daemons = 2;
	}
	/* A node that lost its data stays down until all leases are over, so let them be short. */
	if (t->data_loss && !t->prompt_loss)
		t->ttl_ms = chance(world, 5000) ? 1000 : 300;
	for (int d = 0; d < MAX_DAEMONS; d++) {
		for (int m = 0; m < N_MUTEXES; m++) {
			struct mutex_settings *settings = &world->daemons[d].settings[m];

			settings->ttl_ms = t->ttl_ms;
			settings->command_timeout_ms = t->timeout_ms;
			if (settings->hold_ms >= t->ttl_ms / 2)
				settings->hold_ms = 0;
		}
	}
	for (int i = 0; i < t->n_nodes; i++) {
		const int64_t ppm = world->server.ppm < 0 ? -world->server.ppm : world->server.ppm;

		server_init(world, &world->nodes[i], i);
		for (int k = 0; k < N_KEYS; k++)
			world->nodes[i].keys[k].no_counter = true;
		world->nodes[i].ppm = random_of(world, -ppm, ppm);
	}
}

void nodes_deinit(struct world *world)
{
	for (int i = 0; i < world->traits.n_nodes; i++)
		server_deinit(&world->nodes[i]);
}

static void arm(void *arg, int64_t due_us)
{
	struct daemon *daemon = arg;

	if (due_us == CLOCK_NEVER)
		event_cancel(daemon->world, &daemon->quorum_wake);
	else
		event_set(daemon->world, &daemon->quorum_wake, daemon_true_us(daemon, due_us));
}

static void wake_comes(struct world *, struct event *event)
{
	struct daemon *daemon = container_of(event, struct daemon, quorum_wake);

	quorum_run(daemon->base);
}

void daemon_open_store(struct daemon *daemon)
{
	struct world *world = daemon->world;
	const struct quorum_env env = {
		.clock = &daemon->clock,
		.timeout_ms = world->traits.timeout_ms,
		.arm = arm,
		.arg = daemon,
	};

	if (!world->traits.n_nodes) {
		daemon->stores[0] = sim_store_new(daemon, &world->server, &daemon->listener);
		daemon->base = sim_store_base(daemon->stores[0]);
		return;
	}
	daemon->quorum_wake.daemon = daemon;
	daemon->quorum_wake.run = wake_comes;
	daemon->base = quorum_new(&env, "sim", &daemon->listener);
	for (int i = 0; i < world->traits.n_nodes; i++) {
		daemon->stores[i] = sim_store_new(daemon, &world->nodes[i],
						  quorum_member_listener(daemon->base));
		quorum_add(daemon->base, sim_store_base(daemon->stores[i]));
	}
}

void daemon_abandon_store(struct daemon *daemon)
{
	if (daemon->world->traits.n_nodes)
		store_free(daemon->base);
	else
		sim_store_abandon(daemon->stores[0]);
}

void daemon_close_store(struct daemon *daemon)
{
	struct world *world = daemon->world;

	if (!world->traits.n_nodes)
		sim_store_crash(daemon->stores[0]);
	daemon->base = NULL;
	memset(daemon->stores, 0, sizeof(daemon->stores));
	for (int i = 0; i < N_CHANNELS; i++) {
		world->server.keys[i].subscribers &= ~(1u << daemon->index);
		for (int j = 0; j < world->traits.n_nodes; j++)
			world->nodes[j].keys[i].subscribers &= ~(1u << daemon->index);
	}
}
