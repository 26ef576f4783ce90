/* SPDX-License-Identifier: MIT */
/*
 * Situations that random faults reach only once in thousands of runs, or never. Each script begins
 * with well servers and busy daemons, and replica 0 is promoted at its end. The checks are those of
 * failover.c, but they excuse only what the script says.
 */
#include "config.h"

#include "tests/sim/failover.h"

#include <string.h>

#include "proto/basics.h"

constexpr int64_t LATE_US = (REPLICA_LAG_S + 1) * SECOND_US + 4 * TICK_US;
constexpr int64_t IDLE_US = 100 * SECOND_US; /* after this, a daemon renews no verdict */

enum split_kind { SILENT, RESETTING };
enum reach { OLD_SIDE, BOTH_SIDES };

/* ------------------------------------------------------------------ steps */

static void start_daemons_with(struct world *world, const char *url, enum reach reach)
{
	const struct daemon_setup setup = {.url = url, .reaches_both_sides = reach == BOTH_SIDES};

	for (unsigned i = 0; i < N_DAEMONS; i++)
		daemon_start_as(world, &world->daemons[i], &setup);
}

/* Their URL leads to each sentinel. */
static void start_daemons(struct world *world, enum reach reach)
{
	char url[] = "0123456";

	url[world->n_sentinels] = '\0';
	start_daemons_with(world, url, reach);
}

/* Lets the open locks end. The daemons take no further ones until resume_locks(). */
static void pause_locks(struct world *world)
{
	for (unsigned n_open = N_DAEMONS; n_open > 0; run_for(world, TICK_US)) {
		n_open = 0;
		for (unsigned i = 0; i < N_DAEMONS; i++) {
			world->daemons[i].next_lock_us = CLOCK_NEVER;
			n_open += world->daemons[i].written_us != 0;
		}
	}
}

static void resume_locks(struct world *world)
{
	for (unsigned i = 0; i < N_DAEMONS; i++)
		world->daemons[i].next_lock_us = 0;
}

/* @replicas, @sentinels: the numbers of those that stay with the master, as in "02" */
static void split_off(struct world *world, const char *replicas, const char *sentinels,
		      enum split_kind kind)
{
	for (int i = 0; i < REPLICAS_MAX; i++)
		world->replicas[i].host.is_with_master = strchr(replicas, '0' + i) != NULL;
	for (int i = 0; i < SENTINELS_MAX; i++)
		world->sentinels[i].host.is_with_master = strchr(sentinels, '0' + i) != NULL;
	begin_split(world, kind == RESETTING);
}

static void empty_sentinels(struct world *world, const char *numbers)
{
	for (; *numbers; numbers++)
		restart_sentinel(world, &world->sentinels[*numbers - '0'], RESTART_EMPTY);
}

static void stall_successor(struct world *world)
{
	trace(world, "replica 0 stalls");
	world->replicas[0].lag_us = CLOCK_NEVER;
}

/* The replica stays away from the master until reconnect(). */
static void disconnect(struct world *world, unsigned i)
{
	trace(world, "replica %u loses its connection", i);
	world->replicas[i].is_listed = false;
	world->replicas[i].connect_us = CLOCK_NEVER;
}

static void reconnect(struct world *world, unsigned i)
{
	world->replicas[i].connect_us = 0;
}

/* The successor may lack the locks that were granted while it was down. */
static void restart_successor(struct world *world)
{
	replica_start(world, &world->replicas[0], true);
	world->last_grant_us = 0;
}

static void expect_locks(struct world *world)
{
	world->calm_since_us = world->now_us;
	run_for(world, 3 * SETTLED_US);
	world->calm_since_us = CLOCK_NEVER;
}

/* ------------------------------------------------------------------ replicas that come and go */

/* The judges reach one replica, and one confirms. New daemons have not seen the latter join. */
static void stall_beside_newcomer(struct world *world)
{
	stall_successor(world);
	run_for(world, LATE_US);
	add_replica(world, true);
	run_for(world, 2 * TICK_US);
	start_daemons(world, OLD_SIDE);
	run_for(world, SETTLED_US);
}

static void stall_beside_newcomer_behind_nat(struct world *world)
{
	world->has_nat = true;
	start_daemons(world, OLD_SIDE);
	stall_successor(world);
	run_for(world, LATE_US);
	add_replica(world, true);
	run_for(world, SETTLED_US);
}

/* The newcomer confirms the next lock at once, before a census is due. */
static void add_replica_between_locks(struct world *world)
{
	pause_locks(world);
	add_replica(world, true);
	run_for(world, 2 * TICK_US);
	resume_locks(world);
	run_for(world, SETTLED_US);
}

/* Locks have failed, but the master still shows the successor as in step. */
static void newcomer_early_in_stall(struct world *world)
{
	stall_successor(world);
	run_for(world, SECOND_US);
	add_replica_between_locks(world);
}

/* The daemons have seen that the successor is late, but no lock has failed. */
static void newcomer_before_first_lock(struct world *world)
{
	stall_successor(world);
	run_for(world, LATE_US);
	start_daemons(world, OLD_SIDE);
	add_replica_between_locks(world);
}

static void newcomer_in_split(struct world *world)
{
	split_off(world, "", "0", RESETTING);
	run_for(world, LATE_US);
	add_replica_between_locks(world);
}

static void newcomer_after_long_absence(struct world *world)
{
	replica_stop(world, &world->replicas[0], false);
	run_for(world, SETTLED_US);
	split_off(world, "", "", RESETTING);
	restart_successor(world);
	excuse_first_seconds(world);
	add_replica(world, false);
	run_for(world, 3 * SETTLED_US);
}

/* The judges vouch once more, since they have yet to notice the split. */
static void newcomer_as_split_begins(struct world *world)
{
	start_daemons(world, BOTH_SIDES);
	run_for(world, SECOND_US);
	split_off(world, "", "", SILENT);
	excuse_first_seconds(world);
	replica_stop(world, &world->replicas[0], false);
	add_replica(world, true);
	run_for(world, LATE_US);
	restart_successor(world);
	run_for(world, 3 * SETTLED_US);
}

/* The verdict that has left out the silent replica is still valid when that one returns. */
static void silent_replica_returns_in_split(struct world *world)
{
	replica_stop(world, &world->replicas[1], true);
	run_for(world, SETTLED_US);
	split_off(world, "1", "0", SILENT);
	run_for(world, LATE_US);
	replica_start(world, &world->replicas[1], true);
	run_for(world, SETTLED_US);
}

/* Locks stop waiting for the replica, and wait for it again once it has caught up. */
static void long_stall(struct world *world)
{
	world->replicas[0].lag_us = 800 * MS_US;
	run_for(world, REPLICA_PATIENCE_S * SECOND_US);
	expect_locks(world);
	world->replicas[0].lag_us = 0;
	run_for(world, 2 * SETTLED_US);
	stall_successor(world);
	run_for(world, SETTLED_US);
}

/* The other sentinels see only that the replica has no link. */
static void slow_forced_failover(struct world *world)
{
	world->leader = &world->sentinels[0];
	disconnect(world, 0);
	run_for(world, 2 * SETTLED_US);
}

/* ------------------------------------------------------------------ the first seconds of a split
 */

/* The successor is down, the daemons have no verdict, and then the network splits. */
static void split_while_idle(struct world *world)
{
	replica_stop(world, &world->replicas[0], false);
	run_for(world, SETTLED_US);
	pause_locks(world);
	run_for(world, IDLE_US);
	EACH_SENTINEL (sentinel, world)
		sentinel_ping_first(world, sentinel, NULL);
	split_off(world, "", "0", RESETTING);
	restart_successor(world);
}

static void daemon_notices_split_first(struct world *world)
{
	split_while_idle(world);
	resume_locks(world);
	run_for(world, SETTLED_US);
}

/* The far sentinels are disconnected from the master, but its last answers are recent. */
static void sentinels_notice_split_first(struct world *world)
{
	start_daemons(world, BOTH_SIDES);
	split_while_idle(world);
	run_for(world, SECOND_US + 2 * TICK_US);
	resume_locks(world);
	run_for(world, SETTLED_US);
}

/* The far sentinels learn from the replica that its link is down, and still reach the master. */
static void replica_notices_split_first(struct world *world)
{
	split_off(world, "", "", RESETTING);
	EACH_SENTINEL (sentinel, world) {
		sentinel->replicas.at[0].next_info_us = 0;
		sentinel_ping_first(world, sentinel, &world->replicas[0].host);
	}
	start_daemons(world, BOTH_SIDES);
	run_for(world, SETTLED_US);
}

/* The sentinels have lost the master's replica, but not yet the master. */
static void sentinels_reach_other_replica(struct world *world)
{
	start_daemons(world, BOTH_SIDES);
	run_for(world, SECOND_US);
	EACH_SENTINEL (sentinel, world)
		sentinel_ping_first(world, sentinel, &world->replicas[1].host);
	split_off(world, "1", "", RESETTING);
	run_for(world, SETTLED_US);
}

/* Sentinels 0 and 1 vouch, and each knows only the replica on its side. */
static void only_old_sentinel_notices_split(struct world *world)
{
	start_daemons(world, BOTH_SIDES);
	disconnect(world, 1);
	empty_sentinels(world, "1");
	run_for(world, LATE_US);
	reconnect(world, 1);
	run_for(world, 2 * SECOND_US);
	sentinel_ping_first(world, &world->sentinels[1], NULL);
	sentinel_ping_first(world, &world->sentinels[2], &world->master);
	split_off(world, "1", "0", RESETTING);
	empty_sentinels(world, "0");
	run_for(world, SETTLED_US);
}

/* ------------------------------------------------------------------ emptied sentinels */

/* Afterwards, neither the master nor its only sentinel knows a replica. */
static void split_and_forget_replicas(struct world *world)
{
	disconnect(world, 1);
	split_off(world, "1", "0", RESETTING);
	empty_sentinels(world, "0");
	run_for(world, SECOND_US);
}

static void replica_returns_to_emptied_sentinel(struct world *world)
{
	split_and_forget_replicas(world);
	reconnect(world, 1);
	run_for(world, SECOND_US);
	start_daemons(world, OLD_SIDE);
	run_for(world, SETTLED_US);
}

static void replica_returns_after_emptied_sentinel_died(struct world *world)
{
	split_and_forget_replicas(world);
	start_daemons(world, OLD_SIDE);
	run_for(world, LATE_US);
	stop_sentinel(world, &world->sentinels[0], false);
	run_for(world, LATE_US);
	reconnect(world, 1);
	run_for(world, SETTLED_US);
}

static void emptied_sentinel_on_each_side(struct world *world)
{
	stop_sentinel(world, &world->sentinels[1], false);
	split_off(world, "", "0", RESETTING);
	empty_sentinels(world, "02");
	start_daemons(world, BOTH_SIDES);
	run_for(world, SETTLED_US);
}

/* The sentinel on the old side knows only one of the others. */
static void two_emptied_sentinels_beyond_split(struct world *world)
{
	stop_sentinel(world, &world->sentinels[1], false);
	empty_sentinels(world, "2");
	run_for(world, LATE_US);
	split_off(world, "", "2", RESETTING);
	empty_sentinels(world, "01");
	start_daemons(world, BOTH_SIDES);
	run_for(world, SETTLED_US);
}

static void three_emptied_sentinels_of_seven(struct world *world)
{
	split_off(world, "", "012", RESETTING);
	empty_sentinels(world, "012");
	run_for(world, LATE_US);
	start_daemons(world, OLD_SIDE);
	run_for(world, SETTLED_US);
}

static void sentinel_is_emptied_often_on_redis_6(struct world *world)
{
	world->keeps_old_ids = true;
	for (int i = 0; i < 3; i++) {
		empty_sentinels(world, "0");
		run_for(world, LATE_US);
	}
	stop_sentinel(world, &world->sentinels[0], false);
	replica_stop(world, &world->replicas[1], false);
	expect_locks(world);
}

/* ------------------------------------------------------------------ unusual setups */

/* The only sentinel that answers knows three, and the URL has six addresses. */
static void two_addresses_for_each_sentinel(struct world *world)
{
	stop_sentinel(world, &world->sentinels[1], false);
	stop_sentinel(world, &world->sentinels[2], false);
	start_daemons_with(world, "001122", OLD_SIDE);
	expect_locks(world);
}

static void replica_dies_without_channel(struct world *world)
{
	world->denies_channel = true;
	empty_sentinels(world, "012");
	start_daemons(world, OLD_SIDE);
	expect_locks(world);
	replica_stop(world, &world->replicas[1], false);
	expect_locks(world);
}

/* The sentinels show the replica as disconnected, although it answers them. */
static void link_breaks_without_channel(struct world *world)
{
	world->denies_channel = true;
	disconnect(world, 0);
	start_daemons(world, OLD_SIDE);
	run_for(world, 2 * SECOND_US);
}

/* ------------------------------------------------------------------ a run */

static const struct script {
	const char *name;
	void (*run)(struct world *world);
	unsigned n_replicas;
	unsigned n_sentinels; /* 0: a cluster */
} scripts[] = {
#define SCRIPT(function, n_replicas, n_sentinels) {#function, function, n_replicas, n_sentinels}
	SCRIPT(stall_beside_newcomer, 1, 3),
	SCRIPT(stall_beside_newcomer, 1, 0),
	SCRIPT(stall_beside_newcomer_behind_nat, 1, 3),
	SCRIPT(newcomer_early_in_stall, 1, 3),
	SCRIPT(newcomer_before_first_lock, 1, 3),
	SCRIPT(newcomer_in_split, 1, 3),
	SCRIPT(newcomer_in_split, 1, 0),
	SCRIPT(newcomer_after_long_absence, 1, 3),
	SCRIPT(newcomer_as_split_begins, 1, 0),
	SCRIPT(silent_replica_returns_in_split, 2, 3),
	SCRIPT(long_stall, 1, 3),
	SCRIPT(slow_forced_failover, 1, 3),
	SCRIPT(daemon_notices_split_first, 1, 3),
	SCRIPT(sentinels_notice_split_first, 1, 3),
	SCRIPT(replica_notices_split_first, 1, 3),
	SCRIPT(sentinels_reach_other_replica, 2, 3),
	SCRIPT(only_old_sentinel_notices_split, 2, 3),
	SCRIPT(replica_returns_to_emptied_sentinel, 2, 3),
	SCRIPT(replica_returns_after_emptied_sentinel_died, 2, 3),
	SCRIPT(emptied_sentinel_on_each_side, 1, 3),
	SCRIPT(two_emptied_sentinels_beyond_split, 1, 3),
	SCRIPT(three_emptied_sentinels_of_seven, 1, 7),
	SCRIPT(sentinel_is_emptied_often_on_redis_6, 2, 3),
	SCRIPT(two_addresses_for_each_sentinel, 1, 3),
	SCRIPT(replica_dies_without_channel, 2, 3),
	SCRIPT(link_breaks_without_channel, 1, 3),
#undef SCRIPT
};

static void run_script(const struct script *script, uint64_t seed, bool traces)
{
	struct world world;

	world_init(&world, seed, traces);
	world.script = script->name;
	world.n_sentinels = script->n_sentinels;
	world.quorum = 2;
	world.notice_us = SECOND_US;
	trace(&world, "the script '%s' begins, with %u sentinels", script->name, world.n_sentinels);
	while (world.n_replicas < script->n_replicas)
		add_replica(&world, true);
	EACH_SENTINEL (sentinel, &world)
		sentinel_start(&world, sentinel, RESTART_REPLACED);
	start_daemons(&world, OLD_SIDE);
	expect_locks(&world);
	script->run(&world);
	trace(&world, "the master dies, and replica 0 is promoted");
	world.master.is_alive = false;
	world.promoted = &world.replicas[0];
	run_for(&world, TICK_US);
}

unsigned run_scripts(uint64_t seed, bool traces)
{
	for (size_t i = 0; i < ARRAY_SIZE(scripts); i++)
		run_script(&scripts[i], seed, traces);
	return ARRAY_SIZE(scripts);
}
