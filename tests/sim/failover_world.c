/* SPDX-License-Identifier: MIT */
/* The passing of time, and the faults that random and scripted runs share. */
#include "config.h"

#include "tests/sim/failover.h"

/* The judges may still vouch this long after a split, and miss a replica this long after it has
 * joined. */
constexpr int64_t NOTICE_US = 2 * SECOND_US;
/* Then their verdict lasts for 10 s. */
constexpr int64_t UNVOUCHED_US = NOTICE_US + 10 * SECOND_US;

void world_init(struct world *world, uint64_t seed, bool traces)
{
	*world = (struct world){.seed = seed, .traces = traces, .now_us = 1000 * SECOND_US};
	random_seed(&world->random, seed);
	host_start(world, &world->master, true);
	world->master.is_with_master = true;
}

void excuse_first_seconds(struct world *world)
{
	world->excused_until_us = world->now_us + UNVOUCHED_US;
	for (unsigned i = 0; i < N_DAEMONS; i++)
		world->daemons[i].excused_until_us = world->excused_until_us;
}

/* Does a replica confirm locks that the judges may not count yet? */
static bool has_newcomer(struct world *world)
{
	EACH_REPLICA (replica, world) {
		if (replica != world->successor && replica->is_listed &&
		    world->now_us < replica->copied_us + NOTICE_US)
			return true;
	}
	return false;
}

void run_for(struct world *world, int64_t us)
{
	for (const int64_t end_us = world->now_us + us; world->now_us < end_us;) {
		world->now_us += TICK_US;
		if (!world->is_split && world->master.is_alive)
			world->vouched_until_us = world->now_us + world->notice_us;
		EACH_REPLICA (replica, world)
			replica_step(world, replica);
		EACH_SENTINEL (sentinel, world)
			sentinel_step(world, sentinel);
		if (world->now_us < world->cut_us + NOTICE_US && has_newcomer(world))
			excuse_first_seconds(world);
		for (unsigned i = 0; i < N_DAEMONS && world->master.is_alive; i++)
			daemon_step(world, &world->daemons[i]);
		if (world->promoted && world->last_grant_us > world->promoted->has_until_us)
			fail(world, "two holders: the promoted replica lacks a granted lock");
	}
}

void begin_split(struct world *world, bool resets)
{
	trace(world, "the network splits%s", resets ? ", and resets connections" : "");
	world->is_split = true;
	world->split_resets = resets;
	EACH_REPLICA (replica, world) {
		if (resets && replica->host.is_with_master)
			replica->judged_until_us = 0;
		else if (resets)
			replica->is_listed = false;
	}
	EACH_SENTINEL (sentinel, world) {
		if (sentinel->host.is_with_master)
			trace(world, "sentinel %td stays with the master",
			      sentinel - world->sentinels);
	}
	if (resets)
		world->vouched_until_us = world->now_us - 1;
}

void restart_sentinel(struct world *world, struct sentinel *sentinel, enum restart how)
{
	static const char *const texts[] = {"restarts", "is emptied", "is replaced"};

	trace(world, "sentinel %td %s", sentinel - world->sentinels, texts[how]);
	sentinel_start(world, sentinel, how);
}

void stop_sentinel(struct world *world, struct sentinel *sentinel, bool is_silent)
{
	sentinel->host.is_alive = false;
	sentinel->host.is_silent = is_silent;
	trace(world, "sentinel %td %s", sentinel - world->sentinels,
	      sentinel->host.is_silent ? "is silent" : "dies");
}

void add_replica(struct world *world, bool has_data)
{
	struct replica *replica = &world->replicas[world->n_replicas++];

	trace(world, "replica %td is added", replica - world->replicas);
	host_start(world, &replica->host, true);
	replica->host.is_with_master = true;
	replica->has_until_us = has_data ? world->now_us : 0;
}
