/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "fleet.h"

#include "oracle.h"
#include "proto/basics.h"

/* Hosts first have to connect, subscribe and measure their round trips. */
#define BEGIN_US (14 * SECOND)
constexpr int64_t END_US = BEGIN_US + 30 * SECOND;

/* The least share of a client in percent, the longest wait in fair rounds, and a gap's length. */
enum { SHARE_MIN = 80, ROUNDS_MAX = 3 };
#define GAP_US ((STORE_TURN_MS + 20) * MS)

void fleet_init(struct world *world)
{
	static const int64_t round_trips_us[] = {0, 20 * MS, 150 * MS, 400 * MS};
	const uint64_t seed = world->seed;

	world->traits = (struct traits){
		.fleet = true,
		.faultless = true,
		.patient = true,
		.n_daemons = MAX_DAEMONS,
		.n_clients = seed / 4 % 2 ? 4 : 1,
		.n_exact = 1,
		.latency_us = seed / 8 % 2 ? 100 : 500,
		.hold_us = seed / 16 % 2 ? 50 * MS : 5 * MS,
		.think_us = MS,
		.timeout_ms = 1000,
		.ttl_ms = 3600000,
		.distance_us = {round_trips_us[seed % 4] / 2},
	};
	/* One host in the queue, and one of an earlier release outside it. */
	if (seed / 32 % 2) {
		world->traits.n_daemons = 2;
		world->traits.n_clients = 1;
		world->traits.outsiders = 1u << seed % 2;
		world->traits.distance_us[0] = 0;
	}
	world->server.ppm = 0;
	for (int i = 0; i < MAX_DAEMONS; i++) {
		world->daemons[i].ppm = 0;
		world->daemons[i].known_slots[0] = 1;
		world->daemons[i].settings[0] = (struct mutex_settings){
			.ttl_ms = world->traits.ttl_ms,
			.fence = true,
			.handoff_limit = 100,
			.command_timeout_ms = world->traits.timeout_ms,
			.max_waiters = MAX_CLIENTS,
			.n_slots = 1,
		};
	}
}

bool fleet_is_running(const struct world *world)
{
	return world->now_us < END_US;
}

void fleet_granted(const struct sim_request *request)
{
	const struct world *world = request->daemon->world;
	struct client *client = request->client;

	if (request->arrived_us < BEGIN_US)
		return;
	client->n_grants++;
	client->longest_wait_us =
		max_i64(client->longest_wait_us, world->now_us - request->arrived_us);
}

static void check_client(struct world *world, const struct client *client, int64_t n_average)
{
	const int64_t round_us = (END_US - BEGIN_US) / n_average;

	/* The last request still waits. */
	if (100 * ((int64_t)client->n_grants + 1) < SHARE_MIN * n_average)
		world_fail(world, "a client of d%d got %u locks, and the average client %lld",
			   client->daemon->index, client->n_grants, (long long)n_average);
	if (client->longest_wait_us > ROUNDS_MAX * round_us + GAP_US)
		world_fail(world, "a client of d%d waited %lld ms, and a fair round takes %lld ms",
			   client->daemon->index, (long long)(client->longest_wait_us / MS),
			   (long long)(round_us / MS));
}

void fleet_check(struct world *world)
{
	const struct traits *traits = &world->traits;
	const int n_clients = traits->n_daemons * traits->n_clients;
	const struct client *client;
	int64_t n_grants = 0;

	for (int i = 0; i < traits->n_daemons; i++)
		TAILQ_FOREACH (client, &world->daemons[i].clients, entry)
			n_grants += client->n_grants;
	if (n_grants < n_clients)
		world_fail(world, "%d clients got %lld locks", n_clients, (long long)n_grants);
	for (int i = 0; i < traits->n_daemons; i++)
		TAILQ_FOREACH (client, &world->daemons[i].clients, entry)
			check_client(world, client, n_grants / n_clients);
}
