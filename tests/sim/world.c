/* SPDX-License-Identifier: MIT */
/*
 * A run of the simulation: its traits, its faults, and its end, when everything has to come to
 * rest.
 */
#include "config.h"

#include "world.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "drain.h"
#include "fleet.h"
#include "jobs.h"
#include "losses.h"
#include "nodes.h"
#include "proto/basics.h"
#include "restart.h"
#include "util/alloc.h"

constexpr int64_t MS = 1000;
#define SECOND (1000 * MS)

/* ------------------------------------------------------------------ faults */
static struct daemon *some_daemon(struct world *world)
{
	struct daemon *daemon =
		&world->daemons[random_below(&world->random, world->traits.n_daemons)];

	return daemon->up && !daemon->frozen && !daemon->stopping ? daemon : NULL;
}

static struct sim_store *some_store(struct daemon *daemon)
{
	const int n = daemon->world->traits.n_nodes;

	return daemon_store(daemon, n ? (int)random_below(&daemon->world->random, n) : -1);
}

static struct sim_server *some_server(struct world *world)
{
	const int n = world->traits.n_nodes;

	return n ? &world->nodes[random_below(&world->random, n)] : &world->server;
}

static void server_mends(struct world *world, struct event *event)
{
	struct sim_server *server = container_of(event, struct sim_server, event);
	bool loses = server->node >= 0 ? server->loses : world->traits.data_loss;

	if (server->state == SERVER_STOPPED) {
		server_continue(server);
		return;
	}
	if (server->state != SERVER_DOWN)
		return;
	loses = !world->calm && loses && (server->node >= 0 || chance(world, 5000));
	server_up(server, loses);
	if (!loses && !world->calm && world->traits.failovers)
		server_fail_over(server);
}

static void server_suffers(struct world *world)
{
	const struct traits *traits = &world->traits;
	struct sim_server *server = some_server(world);
	int64_t us = random_below(&world->random,
				  traits->forgetful ? 500 * MS : 3 * traits->timeout_ms * MS);

	if (server->state != SERVER_UP)
		return;
	switch (traits->forgetful ? 1 : random_below(&world->random, 3)) {
	case 0:
		server_stop(server);
		break;
	case 1:
		server_down(server);
		if (traits->failovers && traits->upgrades)
			upgrade_a_daemon(world);
		server->loses = server->node >= 0 && traits->data_loss && chance(world, 5000);
		/* Stay down until all leases are over. EXTEND doubles a lease at most. */
		if (server->loses && !traits->prompt_loss)
			us += 2 * traits->ttl_ms * MS + traits->ttl_ms * 40 + 100 * MS;
		break;
	default:
		TRACE(world, "server%d: refuses for %d us", server->node, us);
		server->refuse_until_us = world->now_us + us;
		server->refuse_lasting = chance(world, 3000);
		server->refuse_writes_only = chance(world, 3000);
		return;
	}
	event_set(world, &server->event, world->now_us + us);
}

static void replicas_leave(struct world *world, struct event *event)
{
	const struct traits *traits = &world->traits;
	const int64_t away_us = random_below(&world->random, 4 * traits->timeout_ms * MS);
	const int64_t pause_us = random_below(&world->random, 20 * traits->hold_us + 100 * MS);

	if (world->calm)
		return;
	for (int i = 0; i <= traits->n_nodes / 2; i++) {
		struct sim_server *server = some_server(world);

		TRACE(world, "server%d: its replicas are away for %d us", server->node, away_us);
		server->replicas_back_us = world->now_us + away_us;
	}
	event_set(world, event, world->now_us + away_us + pause_us);
}

static void mishap(struct world *world, struct event *event)
{
	struct traits *traits = &world->traits;
	struct daemon *daemon = some_daemon(world);
	int64_t lot = random_below(&world->random, 100);

	if (world->calm)
		return;
	/* The loss of a fence counter only shows at the next grant, so let servers fail often. */
	if (traits->n_nodes && traits->data_loss)
		lot /= 3;
	if (traits->flushes && world->server.state == SERVER_UP && chance(world, 5000))
		server_flush(&world->server);
	event_set(world, event,
		  world->now_us + random_below(&world->random,
					       traits->forgetful ? SECOND
								 : (world->slow_jobs ? 5 : 40) *
										   traits->hold_us +
									   100 * MS));
	if (lot < 20 && traits->server_faults) {
		server_suffers(world);
	} else if (!daemon) {
		return;
	} else if (lot < 35 && traits->freezes) {
		daemon_freeze(daemon,
			      random_below(&world->random,
					   chance(world, 5000)
						   ? 2 * traits->timeout_ms * MS
						   : 2 * traits->ttl_ms * MS % (10 * SECOND) + 1));
	} else if (restart_is_due(daemon)) {
		daemon_stop(daemon, STOP_RESTART);
	} else if (world->stops && lot >= 60 && lot < 90) {
		daemon_stop(daemon, restart_choose_stop(world));
	} else if (lot < 50 && traits->crashes) {
		daemon_crash(daemon);
	} else if (lot < 60 && traits->stops) {
		daemon_stop(daemon, restart_choose_stop(world));
	} else if (lot < 75 && traits->reloads) {
		daemon_reload(daemon);
	} else if (lot < 85 && traits->cut) {
		sim_store_cut(some_store(daemon));
	} else if (lot < 90 && traits->sub_cut) {
		sim_store_cut_watches(some_store(daemon));
	} else if (lot >= 90 && traits->upgrades) {
		daemon_upgrade(daemon);
	}
}

/* Plays programs that lock the same keys without a daemon. */
static void foreigner(struct world *world, struct event *event)
{
	struct traits *traits = &world->traits;
	int index = (int)random_below(&world->random, traits->n_exact);
	struct sim_key *key;
	char value[TOKEN_SIZE];

	if (world->calm && !world->ending) {
		/* These programs end, and remove their locks. */
		for (int i = 0; i < N_KEYS && world->server.state == SERVER_UP; i++) {
			key = server_key(&world->server, i);
			if (key->stands && key->foreign)
				server_remove(&world->server, i, REMOVED_RELEASED, world->now_us);
		}
		if (world->server.state != SERVER_UP)
			event_set(world, event, world->now_us + 10 * MS);
		return;
	}
	event_set(world, event, world->now_us + random_below(&world->random, 6 * traits->hold_us));
	if (world->server.state != SERVER_UP)
		return;
	key = server_key(&world->server, index);
	if (key->stands && key->foreign && chance(world, 5000)) {
		server_remove(&world->server, index, REMOVED_RELEASED, world->now_us);
	} else if (key->stands && traits->rude && chance(world, 300)) {
		if (!key_is_shared(key))
			oracle_deleting(world, index);
		server_remove(&world->server, index, REMOVED_VANISHED, world->now_us);
	} else if (!key->stands) {
		token_make(&world->daemons[0].entropy, value);
		value[0] = '!';
		server_set(&world->server, index, value,
			   traits->rude && chance(world, 1000)
				   ? 0
				   : random_of(world, 10, 4 * traits->hold_us / MS + 20),
			   true);
	}
}

static void check(struct world *world, struct event *event)
{
	if (!world->nested)
		oracle_check(world);
	oracle_check_drains(world);
	event_set(world, event, world->now_us + 97 * MS);
}

/* ------------------------------------------------------------------ start */
static int64_t pick(struct world *world, const int64_t *of, size_t n)
{
	return of[random_below(&world->random, (int64_t)n)];
}

#define PICK(world, ...)                                                                           \
	pick(world, (const int64_t[]){__VA_ARGS__},                                                \
	     sizeof((const int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

static void choose_settings(struct world *world)
{
	struct traits *traits = &world->traits;
	int64_t linger = chance(world, 3000) ? PICK(world, 5, 50, 500) : 0;
	bool local = chance(world, 3500), fence = chance(world, 7500);
	bool announce = chance(world, 2000), mixed = chance(world, 2000);
	uint32_t max_waiters = chance(world, 2000) ? 2 : 1000;
	bool renew = chance(world, 3000);
	/* A mutex has no hold if it lingers. */
	int64_t held = !linger && chance(world, 2000) ? PICK(world, 5, 50, 500) : 0;
	const bool slots = chance(world, 3000);

	for (int m = 0; m < N_MUTEXES; m++) {
		uint32_t limit = (uint32_t)PICK(world, 1, 2, 5, 100);
		const unsigned n_slots = slots ? (unsigned)random_of(world, 1, MAX_SLOTS) : 1;

		for (int d = 0; d < MAX_DAEMONS; d++) {
			struct mutex_settings *settings = &world->daemons[d].settings[m];

			if (m > N_EXACT) {
				*settings = world->daemons[d].settings[N_EXACT];
				continue;
			}
			settings->ttl_ms = traits->ttl_ms;
			settings->host_timeout_ms = traits->host_timeout_ms;
			settings->renew = renew;
			settings->fence = fence;
			settings->listen_for_loss = !(traits->outsiders & 1u << d);
			settings->handoff = (mixed ? chance(world, 5000) : local) ? HANDOFF_LOCAL
										  : HANDOFF_STORE;
			settings->handoff_limit = limit;
			settings->linger_ms = linger;
			settings->hold_ms = held < traits->ttl_ms / 2 ? held : 0;
			settings->command_timeout_ms = traits->timeout_ms;
			settings->announce = announce;
			settings->max_waiters = max_waiters;
			settings->n_slots = n_slots;
			settings->turns = traits->order == ORDER_TURNS ? TURNS_USERS : TURNS_NONE;
			if (m < N_EXACT)
				world->daemons[d].known_slots[m] = n_slots;
		}
	}
}

static void choose_traits(struct world *world)
{
	struct traits *t = &world->traits;
	int64_t fast_ppm = 200;

	t->order = world->seed % 8 > 4 ? world->seed % 8 - 4 : ORDER_PLAIN;
	t->n_daemons = (int)PICK(world, 1, 2, 2, 3, 4);
	t->n_clients = (int)random_of(world, 1, MAX_CLIENTS);
	t->n_exact = (int)random_of(world, 1, N_EXACT);
	t->n_members = chance(world, 4000) ? (int)random_of(world, 1, N_IN_FAMILY) : 0;
	t->latency_us = PICK(world, 50, 200, 1000);
	t->timeout_ms = PICK(world, 50, 200, 1000);
	t->ttl_ms = PICK(world, 3600000, 3600000, 60000, 5000, 1000, 300, 50);
	t->hold_us = PICK(world, 100, 1000, 10000, 100000);
	t->think_us = PICK(world, 10, 1000, 20000);
	if (t->timeout_ms >= 200 && t->ttl_ms >= 1000 && world->seed % 5 == 0)
		t->distance_us[0] = 3 * MS;
	t->busy = (unsigned)PICK(world, 0, 500, 3000);
	t->short_ttls = chance(world, 3000);
	if (t->short_ttls && t->ttl_ms >= 5000 && world->seed % 3 > 0)
		t->host_timeout_ms = world->seed % 3 == 1 ? 300 : 1000;
	t->breaks = chance(world, 2000);
	t->patient = chance(world, 2000);
	t->shares = (unsigned)PICK(world, 0, 0, 3000, 9000);
	t->foreign = chance(world, 3000);
	t->freezes = chance(world, 4000);
	t->faultless = chance(world, 2500);
	if (t->faultless)
		t->freezes = t->breaks = false;
	if (!t->faultless) {
		t->slow = (unsigned)PICK(world, 0, 20, 300);
		t->slow_us = PICK(world, 5 * MS, t->timeout_ms * MS, 2 * t->timeout_ms * MS);
		t->cut = (unsigned)PICK(world, 0, 10, 100);
		t->sub_cut = PICK(world, 0, 1);
		t->late_us = PICK(world, 100, 10 * MS, SECOND);
		t->forbids_kill = world->seed % 7 < 2;
		t->server_faults = chance(world, 4000);
		t->data_loss = t->server_faults && chance(world, 4000);
		t->crashes = chance(world, 4000);
		t->stops = chance(world, 3000);
		t->resumes = (t->crashes || t->stops) && world->seed % 5 < 3;
		if (world->stops)
			t->crashes = t->stops = t->resumes = true;
		/*
		 * A start after a crash needs the section of each mutex, so reloads must not remove
		 * any.
		 */
		t->reloads = !t->crashes && !t->stops && chance(world, 3000);
		t->rude = t->foreign && chance(world, 4000);
		t->upgrades = chance(world, 3000);
		/* A value is released again only at the same key, and not after a restart. */
		t->failovers = t->server_faults && !t->crashes && !t->stops && !t->reloads &&
			       chance(world, 5000);
	}
	if (chance(world, 3000))
		t->outsiders = (unsigned)random_below(&world->random, 1 << MAX_DAEMONS);
	if (t->ttl_ms <= 5000)
		fast_ppm = PICK(world, 200, 4000);
	world->server.ppm = random_of(world, -fast_ppm, fast_ppm);
	for (int i = 0; i < t->n_daemons; i++)
		world->daemons[i].ppm = random_of(world, -fast_ppm, fast_ppm);
}

static void slow_down(struct world *world)
{
	struct traits *t = &world->traits;

	t->n_clients = (int)random_of(world, 1, 3);
	t->n_exact = 1;
	t->n_members = t->n_members > 0;
	t->hold_us = PICK(world, SECOND, 3 * SECOND);
	t->think_us = PICK(world, 20 * MS, SECOND);
	t->ttl_ms = max_i64(t->ttl_ms, 1000);
	t->flushes = !t->faultless && chance(world, 5000);
}

/* The first daemon always has wait_replicas. In half of the runs, others may lack it. */
static void add_replicas(struct world *world)
{
	const unsigned all = (1 << MAX_DAEMONS) - 1;

	world->traits.replica_waiters =
		chance(world, 5000) ? all : 1 | (unsigned)random_of(world, 0, all);
	world->traits.faultless = false;
	world->replica_outage.run = replicas_leave;
	event_set(world, &world->replica_outage, world->now_us + 10 * world->traits.hold_us);
}

static void world_init(struct world *world, uint64_t seed, uint64_t steps, int nodes)
{
	struct event_queue queue = world->queue;
	const bool verbose = world->verbose, nested = world->nested;
	const bool only_fleets = world->only_fleets, slow_jobs = world->slow_jobs;
	const bool once = world->once, replicas = world->replicas, drains = world->drains;
	const bool stops = world->stops, has_losses = world->has_losses;

	memset(world, 0, sizeof(*world));
	world->queue = queue;
	world->verbose = verbose;
	world->nested = nested;
	world->only_fleets = only_fleets;
	world->slow_jobs = slow_jobs;
	world->once = once;
	world->replicas = replicas;
	world->drains = drains;
	world->stops = stops;
	world->has_losses = has_losses;
	world->seed = seed;
	world->steps = steps;
	random_seed(&world->random, seed);
	world->now_us = 10 * SECOND;
	TAILQ_INIT(&world->orphans);
	server_init(world, &world->server, -1);
	for (int i = 0; i < MAX_DAEMONS; i++)
		daemon_init(world, i);
	choose_traits(world);
	if (slow_jobs)
		slow_down(world);
	if (has_losses)
		losses_choose_traits(world);
	choose_settings(world);
	if (has_losses)
		losses_begin(world);
	if (only_fleets)
		fleet_init(world);
	world->traits.n_nodes = nodes;
	nodes_init(world);
	if (replicas)
		add_replicas(world);
	if (drains)
		drains_begin(world);
	if (nested) {
		world->traits.n_clients = 0;
		world->traits.reloads = false;
		jobs_begin(world);
	}
	world->server.event.run = server_mends;
	for (int i = 0; i < nodes; i++)
		world->nodes[i].event.run = server_mends;
	world->check.run = check;
	world->mishap.run = mishap;
	world->foreigner.run = foreigner;
	for (int i = 0; i < world->traits.n_daemons; i++) {
		for (int j = 0; j < world->traits.n_clients; j++)
			client_new(&world->daemons[i]);
		daemon_start(&world->daemons[i]);
	}
	event_set(world, &world->check, world->now_us);
	if (!world->traits.faultless)
		event_set(world, &world->mishap, world->now_us);
	if (world->traits.foreign)
		event_set(world, &world->foreigner, world->now_us);
}

/* ------------------------------------------------------------------ run */
static void step(struct world *world)
{
	struct event *event = event_pop(world);

	assert(event && event->at_us >= world->now_us);
	world->step++;
	world->now_us = event->at_us;
	if (event->daemon)
		daemon_receive(event->daemon, event);
	else
		event->run(world, event);
}

static void server_recovers(struct sim_server *server)
{
	server->refuse_until_us = 0;
	server->replicas_back_us = 0;
	if (server->state != SERVER_UP)
		event_set(server->world, &server->event, server->world->now_us);
}

/* Ends all faults and all clients. Asserts that everything comes to rest within a limited time. */
static void come_to_rest(struct world *world)
{
	struct traits *traits = &world->traits;
	const char *why = "";
	int64_t until, look = 0;

	TRACE(world, "calm");
	world->calm = true;
	server_recovers(&world->server);
	for (int i = 0; i < traits->n_nodes; i++)
		server_recovers(&world->nodes[i]);
	for (int i = 0; i < traits->n_daemons; i++) {
		struct client *client;

		world->daemons[i].stop_polls = 0;
		if (world->daemons[i].life.location != EVENT_NOWHERE)
			event_set(world, &world->daemons[i].life, world->now_us);
		TAILQ_FOREACH (client, &world->daemons[i].clients, entry) {
			if (client->session_open)
				event_set(world, &client->event, world->now_us);
			else if (client->process_event.location == EVENT_QUEUED)
				event_set(world, &client->process_event, world->now_us);
		}
	}
	until = world->now_us + 12 * SECOND + 6 * traits->timeout_ms * MS + 2 * traits->late_us;
	if (traits->order == ORDER_KEEP) /* the lock of a stand-in outlives its daemon */
		until += 35 * SECOND;
	/* For a minute, a command of the previous process or of a lost connection may arrive. */
	if (traits->upgrades || traits->crashes || traits->stops || traits->n_nodes ||
	    traits->forbids_kill || (world->stops && !traits->faultless))
		until += 70 * SECOND;
	/* With --losses, a daemon can be upgraded without that trait. */
	for (int i = 0; i < traits->n_daemons; i++)
		if (world->daemons[i].upgraded_us)
			until = max_i64(until, world->daemons[i].upgraded_us + 70 * SECOND);
	while (world->now_us < look || !oracle_at_rest(world, &why) || !jobs_at_rest(world)) {
		if (world->now_us >= until)
			world_fail(world, "does not come to rest: %s", why);
		look = world->now_us + 50 * MS;
		while (world->now_us < look)
			step(world);
	}
	TRACE(world, "at rest");
	world->ending = true;
	for (int i = 0; i < traits->n_daemons; i++)
		daemon_stop(&world->daemons[i], STOP_PLAIN);
	for (bool any = true; any;) {
		any = false;
		for (int i = 0; i < traits->n_daemons; i++)
			any = any || world->daemons[i].up;
		if (any)
			step(world);
	}
}

static void world_deinit(struct world *world)
{
	event_cancel(world, &world->check);
	event_cancel(world, &world->mishap);
	event_cancel(world, &world->foreigner);
	event_cancel(world, &world->replica_outage);
	drains_end(world);
	losses_end(world);
	jobs_end(world);
	for (int i = 0; i < N_SLOT_KEYS; i++) {
		struct sim_lock *held;

		while ((held = TAILQ_FIRST(&world->server.keys[i].locks)))
			oracle_end(held);
	}
	server_deinit(&world->server);
	nodes_deinit(world);
	for (int i = 0; i < MAX_DAEMONS; i++)
		daemon_deinit(&world->daemons[i]);
	for (struct event *event; (event = event_pop(world));) {
		/* These are messages, which free themselves. */
		event->run(world, event);
	}
	strings_deinit(&world->vanished);
	strings_deinit(&world->lost);
	strings_deinit(&world->expired);
	strings_deinit(&world->written_late);
	strings_deinit(&world->left);
	strings_deinit(&world->unreplicated);
	strings_deinit(&world->released_elsewhere);
	strings_deinit(&world->succeeded);
}

uint64_t world_run(struct world *world, uint64_t seed, uint64_t steps, int nodes)
{
	world_init(world, seed, steps, nodes);
	while (world->traits.fleet ? fleet_is_running(world) : world->step < steps)
		step(world);
	if (world->traits.fleet)
		fleet_check(world);
	come_to_rest(world);
	world_deinit(world);
	return world->step;
}
