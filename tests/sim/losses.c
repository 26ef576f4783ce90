/* SPDX-License-Identifier: MIT */
/* Crashes and failovers in which the server loses its recent writes. */
#include "config.h"

#include "losses.h"

#include <string.h>

#include "oracle.h"
#include "proto/basics.h"

void losses_choose_traits(struct world *world)
{
	struct traits *traits = &world->traits;

	traits->n_daemons = (int)max_i64(traits->n_daemons, 2);
	traits->ttl_ms = max_i64(traits->ttl_ms, 5000);
	traits->shares = chance(world, 3000) ? 0 : traits->shares;
	traits->faultless = traits->failovers = false;
	traits->server_faults = traits->data_loss = true;
	traits->breaks = chance(world, 5000);
	traits->flushes &= chance(world, 3000);
	/* The oracle can demand the most if nothing else goes wrong. */
	if (world->seed % 2 == 0) {
		traits->slow = traits->cut = traits->outsiders = 0;
		traits->freezes = traits->crashes = traits->stops = traits->resumes = false;
		traits->reloads = traits->upgrades = traits->foreign = traits->rude = false;
	} else if (traits->shares) {
		/* A writer's late daemon then finds readers that have been granted the lock. */
		traits->shares = 5000;
		traits->freezes = true;
	}
}

static void save_snapshot(struct world *world)
{
	for (int i = 0; i < N_KEYS; i++) {
		const struct sim_key *key = server_key(&world->server, i);
		struct sim_saved_key *saved = &world->losses.snapshot[i];

		*saved = (struct sim_saved_key){.fence = key->fence, .prefix = key->prefix};
		if (key->stands && !key->foreign && *key->value != '~') {
			strcpy(saved->value, key->value);
			saved->expire_ms = key->expire_ms;
		}
	}
}

static void load_snapshot(struct world *world)
{
	const int64_t now_ms = server_us(&world->server, world->now_us) / MS;

	TRACE(world, "server: loads a snapshot");
	for (int i = 0; i < N_KEYS; i++) {
		const struct sim_saved_key *saved = &world->losses.snapshot[i];

		world->server.keys[i].fence = saved->fence;
		world->server.keys[i].prefix = saved->prefix;
		oracle_work_counter_loaded(world, i);
		/* Sometimes the snapshot is so old that its locks have expired. */
		if (saved->expire_ms <= now_ms || chance(world, 5000))
			continue;
		server_set(&world->server, i, saved->value, saved->expire_ms - now_ms, false);
		strings_add(&world->left, saved->value); /* its daemon may have forgotten it */
		oracle_work_disturbed(world, i, false);
	}
}

/* If that daemon has a holder, it finds the key offered, granted, or taken by somebody else. */
static void delay_a_daemon(struct world *world)
{
	struct daemon *daemon =
		&world->daemons[random_below(&world->random, world->traits.n_daemons)];
	/* Half of the delays end just after the grace period. */
	const int64_t us = chance(world, 5000) ? random_of(world, 3100 * MS, 3500 * MS)
					       : random_of(world, 0, 6 * SECOND);

	if (daemon->up && !daemon->stopping && !daemon->frozen)
		daemon_freeze(daemon, us);
}

static void crash(struct world *world, struct event *event);

static void plan_crash(struct world *world, int64_t in_us)
{
	world->losses.crash.run = crash;
	event_set(world, &world->losses.crash, world->now_us + in_us);
}

/* As with min-replicas-to-write. */
static void await_replicas(struct world *world)
{
	struct sim_server *server = &world->server;
	const int64_t us = random_of(world, 0, 6 * SECOND);

	TRACE(world, "server: refuses writes for %d us", us);
	server->refuse_until_us = server->synced_us = world->now_us + us;
	server->refuse_lasting = false;
}

static void come_back(struct world *world, struct event *)
{
	if (world->calm)
		return;
	server_up(&world->server, true);
	if (world->server.needs_replicas)
		await_replicas(world);
	if (chance(world, 4000))
		load_snapshot(world);
	if (world->traits.freezes && chance(world, 5000))
		delay_a_daemon(world);
	plan_crash(world, random_of(world, 0, chance(world, 1500) ? 3 * SECOND : 30 * SECOND));
}

static void crash(struct world *world, struct event *event)
{
	const bool has_upgrade = chance(world, 2500);

	if (world->calm)
		return;
	if (world->server.state != SERVER_UP) {
		plan_crash(world, SECOND);
		return;
	}
	/* The new process must not take a flush for a crash. */
	if (has_upgrade && world->traits.flushes && chance(world, 5000)) {
		server_flush(&world->server);
		upgrade_a_daemon(world);
		plan_crash(world, 20 * SECOND);
		return;
	}
	server_down(&world->server);
	if (has_upgrade)
		upgrade_a_daemon(world);
	event->run = come_back;
	event_set(world, event,
		  world->now_us + random_of(world, 0, has_upgrade ? 2500 * MS : 500 * MS));
}

/* Another program deletes the key and takes it, while the offer of its former value stands. */
static void take_offered_key(struct world *world, int index)
{
	const struct sim_key *key = server_key(&world->server, index);
	char value[TOKEN_SIZE];

	if (!key_is(key, key->offer.value))
		return;
	oracle_deleting(world, index);
	server_remove(&world->server, index, REMOVED_VANISHED, world->now_us);
	token_make(&world->daemons[0].entropy, value);
	value[0] = '!';
	server_set(&world->server, index, value, random_of(world, 10, 3000), true);
}

static void break_restored_key(struct world *world, struct event *event)
{
	struct daemon *daemon = event->daemon;
	struct client *client = TAILQ_FIRST(&daemon->clients);

	if (world->calm || !daemon->up || daemon->stopping || !client->session_open ||
	    client->is_unaware)
		return;
	for (int mutex = 0; mutex < N_EXACT; mutex++)
		if (daemon_key(daemon, mutex) == world->losses.restored_key)
			client_break(client, mutex);
}

/* Another host breaks the lock at once, so its daemon may hear of that instead of the answer. */
static void plan_break(struct world *world, const struct server_call *restore)
{
	struct event *event = &world->losses.breaker;

	if (event->location != EVENT_NOWHERE)
		return;
	world->losses.restored_key = restore->key;
	event->daemon = &world->daemons[(restore->daemon + 1) % world->traits.n_daemons];
	event->run = break_restored_key;
	event_set(world, event, world->now_us);
}

void losses_note_command(struct world *world, const struct server_call *call)
{
	const bool is_removal = call->verb == STORE_BREAK || call->foreign;

	if (!world->has_losses)
		return;
	oracle_work_note_command(world, call);
	if (chance(world, 500))
		save_snapshot(world);
	if (call->restores && call->status == STORE_OK && world->traits.cut &&
	    world->traits.breaks && chance(world, 3000))
		plan_break(world, call);
	if (call->verb == STORE_OFFER && world->traits.rude && !world->calm && chance(world, 3000))
		take_offered_key(world, call->key);
	/* The holder's daemon then hears of the removal, but its comparison meets the next server.
	 */
	if (is_removal && call->status == STORE_OK && chance(world, 3000))
		plan_crash(world, random_of(world, 0, 2 * world->traits.latency_us));
}

void losses_begin(struct world *world)
{
	const bool has_slots = chance(world, 1000), has_unfenced_host = chance(world, 1500);

	for (int i = 0; i < MAX_DAEMONS; i++) {
		struct daemon *daemon = &world->daemons[i];

		for (int mutex = 0; mutex < N_MUTEXES; mutex++) {
			daemon->settings[mutex].fence = !(has_unfenced_host && i == 0);
			if (!has_slots)
				daemon->settings[mutex].n_slots = 1;
			if (mutex < N_EXACT)
				daemon->known_slots[mutex] = daemon->settings[mutex].n_slots;
		}
	}
	world->server.needs_replicas = chance(world, 2500);
	plan_crash(world, random_of(world, 0, 10 * SECOND));
}

void losses_end(struct world *world)
{
	event_cancel(world, &world->losses.crash);
	event_cancel(world, &world->losses.breaker);
	oracle_work_free_all(world);
}
