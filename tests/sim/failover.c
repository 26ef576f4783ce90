/* SPDX-License-Identifier: MIT */
/*
 * How many replicas a lock waits for, with a master, its replicas, the judges and some daemons. The
 * daemons decide with the product's replica_rule.c and census.c. With Sentinel, they also use its
 * sentinel_opinion.c, sentinel_choice.c and sentinel_vouch.c.
 *
 * A run has bursts of faults with calm times between them. In the last burst, a replica is
 * promoted, after the master has died or was cut off, or by force. Two things are checked:
 *
 * - The promoted replica has each lock that the old master has granted or renewed, before or after
 *   the promotion. Otherwise the new master would grant that lock again.
 * - In a calm time, no lock fails, however many replicas are dead. A few sentinels may be down.
 *
 * The first check excuses only what safety.md does: the first seconds of a split, if a replica or
 * two sentinels have only just returned; a daemon whose only sentinel has lost its file; and a
 * daemon that has never seen the promoted replica, if a new one joins the master in a split. No lag
 * lasts for REPLICA_PATIENCE_S.
 *
 * With --scripts, the faults are those of failover_scripts.c. Without options, both kinds run.
 */
#include "config.h"

#include "tests/sim/failover.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"

constexpr int64_t BURST_MAX_US = 20 * SECOND_US; /* less than REPLICA_PATIENCE_S */
constexpr uint64_t SCRIPTED_SEEDS = 20;		 /* in a run without options */

/* ------------------------------------------------------------------ faults */

static bool judges_know(struct world *world, const struct replica *replica)
{
	EACH_SENTINEL (sentinel, world) {
		if (!sentinel_knows(sentinel, replica))
			return false;
	}
	return world->n_sentinels > 0 || replica->is_known;
}

/* @successor: if there is one, it is beyond the split, and so are most sentinels */
static void split(struct world *world, const struct replica *successor, bool resets)
{
	unsigned n_near = 0;

	world->cut_us = successor ? world->now_us : 0;
	EACH_REPLICA (replica, world) {
		replica->host.is_with_master = replica != successor && one_in(world, 2) &&
					       (!successor || judges_know(world, replica));
	}
	EACH_SENTINEL (sentinel, world) {
		sentinel->host.is_with_master =
			(!successor || 2 * (n_near + 1) < world->n_sentinels) && !one_in(world, 3);
		n_near += sentinel->host.is_with_master;
	}
	begin_split(world, resets);
}

static void restart_replica(struct world *world, struct replica *replica, bool may_be_new)
{
	const bool is_replaced = may_be_new && world->n_sentinels > 0 && one_in(world, 3);

	trace(world, "replica %td %s", replica - world->replicas,
	      is_replaced ? "is replaced" : "starts");
	replica_start(world, replica, !is_replaced && one_in(world, 2));
	if (is_replaced)
		host_start(world, &replica->host, true);
}

static void disturb_replica(struct world *world, struct replica *replica, bool is_last_burst)
{
	if (!replica->host.is_alive) {
		if (!is_last_burst || judges_know(world, replica))
			restart_replica(world, replica, !is_last_burst);
	} else if (one_in(world, 3)) {
		trace(world, "replica %td loses its connection", replica - world->replicas);
		replica->is_listed = false;
		replica->connect_us = world->now_us + up_to(world, BURST_MAX_US);
	} else {
		/* Without a lag in seconds, nothing shows that a replica is silent. */
		replica_stop(world, replica, one_in(world, 2) && !world->shows_no_state);
	}
}

static void disturb_judges(struct world *world, bool is_last_burst)
{
	struct sentinel *sentinel;

	if (world->n_sentinels == 0) {
		world->are_judges_down = !world->are_judges_down;
		trace(world, "the judges are %s", world->are_judges_down ? "down" : "back");
		return;
	}
	/* The others would not hear of a forced failover. */
	if (world->leader && !world->is_split)
		return;
	sentinel = &world->sentinels[up_to(world, world->n_sentinels - 1)];
	if (sentinel->host.is_alive && one_in(world, 2))
		stop_sentinel(world, sentinel, one_in(world, 2));
	else if (is_last_burst && world->is_split && !sentinel->host.is_with_master)
		restart_sentinel(world, sentinel, RESTART_WITH_FILE); /* it has to elect a leader */
	else
		restart_sentinel(world, sentinel, (enum restart)up_to(world, RESTART_REPLACED));
}

/* @spared: in the last burst, the replica that will be promoted; otherwise NULL */
static void add_fault(struct world *world, const struct replica *spared)
{
	static const int64_t lags_us[] = {0, 250 * MS_US, 800 * MS_US, CLOCK_NEVER, CLOCK_NEVER};
	struct replica *replica = &world->replicas[up_to(world, world->n_replicas - 1)];

	switch (up_to(world, 3)) {
	case 0:
		replica->lag_us = lags_us[up_to(world, ARRAY_SIZE(lags_us) - 1)];
		trace(world, "replica %td lags by %g s", replica - world->replicas,
		      (double)replica->lag_us / SECOND_US);
		break;
	case 1:
		if (replica != spared)
			disturb_replica(world, replica, spared != NULL);
		break;
	case 2:
		disturb_judges(world, spared != NULL);
		break;
	default:
		daemon_start(world, &world->daemons[up_to(world, N_DAEMONS - 1)]);
	}
}

static void run_faults(struct world *world, int64_t us, const struct replica *spared)
{
	const int64_t n_faults = 1 + up_to(world, 5);

	world->calm_since_us = CLOCK_NEVER;
	for (int64_t i = 0; i < n_faults; i++) {
		add_fault(world, spared);
		run_for(world, up_to(world, us / n_faults));
	}
}

/* As on Kubernetes. Then the next such update begins, and takes one sentinel away. */
static void run_rolling_update(struct world *world)
{
	world->calm_since_us = CLOCK_NEVER;
	EACH_SENTINEL (sentinel, world) {
		restart_sentinel(world, sentinel, RESTART_REPLACED);
		run_for(world, 3 * SECOND_US);
	}
	const int64_t next = up_to(world, world->n_sentinels - 1);

	stop_sentinel(world, &world->sentinels[next], one_in(world, 2));
}

static void run_calm(struct world *world)
{
	unsigned n_down = 0;

	trace(world, "calm");
	world->calm_since_us = world->now_us;
	world->are_judges_down = world->is_split = false;
	EACH_REPLICA (replica, world)
		replica->lag_us = replica->connect_us = 0;
	EACH_SENTINEL (sentinel, world) {
		if (!sentinel->host.is_alive && 2 * ++n_down > world->n_sentinels)
			restart_sentinel(world, sentinel, RESTART_WITH_FILE);
	}
	run_for(world, 2 * SETTLED_US + up_to(world, 20 * SECOND_US));
}

/* ------------------------------------------------------------------ the failover */

/* Return: a replica that the judges may promote, or NULL. */
static struct replica *choose_successor(struct world *world)
{
	const int64_t first = up_to(world, world->n_replicas - 1);

	for (unsigned i = 0; i < world->n_replicas; i++) {
		struct replica *replica = &world->replicas[(first + i) % world->n_replicas];

		if (replica->host.is_alive && replica->is_listed && replica->has_reported &&
		    judges_know(world, replica))
			return replica;
	}
	return NULL;
}

/* Return: a sentinel that can promote a replica, or NULL. */
static struct sentinel *choose_leader(struct world *world)
{
	EACH_SENTINEL (sentinel, world) {
		if (sentinel->host.is_alive && !(world->is_split && sentinel->host.is_with_master))
			return sentinel;
	}
	return NULL;
}

static void end_master(struct world *world, const struct replica *successor)
{
	run_faults(world, BURST_MAX_US, successor);
	switch (up_to(world, 4)) {
	case 0:
		trace(world, "the master dies");
		world->master.is_alive = false;
		break;
	case 1:
		trace(world, "a failover is forced");
		break;
	default:
		split(world, successor, one_in(world, 2));
		run_faults(world, 2 * BURST_MAX_US, successor);
	}
}

/* The split comes just after the replica's first report, or the first locks of new daemons. */
static void split_after_copy(struct world *world, struct replica *successor)
{
	trace(world, "replica %td copies the data again", successor - world->replicas);
	replica_start(world, successor, false);
	while (!successor->has_until_us)
		run_for(world, TICK_US);
	if (one_in(world, 2)) {
		while (!successor->has_reported)
			run_for(world, TICK_US);
	} else {
		for (unsigned i = 0; i < N_DAEMONS; i++)
			daemon_start(world, &world->daemons[i]);
		run_for(world, 4 * TICK_US);
	}
	split(world, successor, false);
	run_for(world, SETTLED_US);
}

static void run_without(struct world *world, struct replica *replica)
{
	replica_stop(world, replica, false);
	run_for(world, up_to(world, BURST_MAX_US));
}

static void split_after_reconnection(struct world *world, struct replica *successor)
{
	const bool resets = one_in(world, 2);
	int64_t connected_us;

	run_without(world, successor);
	replica_start(world, successor, true);
	connected_us = world->now_us + TICK_US;
	run_for(world, 4 * TICK_US + up_to(world, 2 * SECOND_US));
	world->last_grant_us = 0; /* the replica has caught up, except for a lock of this moment */
	split(world, successor, resets);
	/* After a reset, only a daemon can tell that has counted the replica, and then lost some
	 * judges. */
	if (resets)
		excuse_first_seconds(world);
	for (struct daemon *daemon = world->daemons; daemon < world->daemons + N_DAEMONS;
	     daemon++) {
		if (daemon->counted_us >= connected_us && daemon->n_peers != 1 &&
		    !daemon->reaches_both_sides)
			daemon->excused_until_us = 0;
	}
	run_for(world, SETTLED_US);
}

static void split_before_restart(struct world *world, struct replica *successor)
{
	run_without(world, successor);
	split(world, successor, one_in(world, 2));
	world->last_grant_us = 0;
	excuse_first_seconds(world);
	run_faults(world, BURST_MAX_US, successor);
	replica_start(world, successor, true);
}

/* Another replica returns while the successor's link stalls, and then the master dies. */
static void stall_beside_return(struct world *world, struct replica *successor)
{
	struct replica *other =
		&world->replicas[(successor - world->replicas + 1) % world->n_replicas];

	if (other != successor)
		replica_stop(world, other, one_in(world, 2) && !world->shows_no_state);
	run_for(world, up_to(world, SETTLED_US));
	trace(world, "replica %td stalls", successor - world->replicas);
	successor->lag_us = CLOCK_NEVER;
	run_for(world, up_to(world, SETTLED_US));
	if (other != successor)
		restart_replica(world, other, true);
	run_faults(world, BURST_MAX_US - SETTLED_US, successor);
	trace(world, "the master dies");
	world->master.is_alive = false;
}

/* A replica that the judges have never seen joins the master, once that is cut off. */
static void split_with_stranger(struct world *world, const struct replica *successor)
{
	split(world, successor, one_in(world, 2));
	/* The judges may not know yet that the successor has joined this master. */
	if (world->now_us < successor->copied_us + INFO_US)
		excuse_first_seconds(world);
	run_faults(world, BURST_MAX_US, successor);
	add_replica(world, one_in(world, 2));
	world->has_stranger = true;
	run_for(world, SETTLED_US);
}

/* Return: whether the replica was promoted. */
static bool run_failover(struct world *world, struct replica *successor)
{
	struct sentinel *leader;

	world->calm_since_us = CLOCK_NEVER;
	world->successor = successor;
	switch (up_to(world, 9)) {
	case 0:
		split_after_copy(world, successor);
		break;
	case 1:
	case 2:
		split_after_reconnection(world, successor);
		break;
	case 3:
		split_before_restart(world, successor);
		break;
	case 4:
		stall_beside_return(world, successor);
		break;
	case 5:
		split_with_stranger(world, successor);
		break;
	default:
		end_master(world, successor);
	}
	world->leader = leader = choose_leader(world);
	if (!leader && world->n_sentinels > 0)
		return false;
	run_for(world, up_to(world, SECOND_US));
	trace(world, "replica %td is promoted", successor - world->replicas);
	world->promoted = successor;
	if (leader)
		leader->knows_promotion = true;
	if (!world->is_split) {
		successor->is_listed = false;
		world->cut_us = world->now_us;
	}
	/* The old master may go on for a long time. */
	run_faults(world, 3 * BURST_MAX_US, successor);
	run_for(world, BURST_MAX_US);
	return true;
}

/* ------------------------------------------------------------------ a run */

/* The master has just been promoted, and some replicas still follow the former one. */
static void begin_after_failover(struct world *world)
{
	const int64_t until_us = world->now_us + 15 * SECOND_US;

	trace(world, "a failover has just happened");
	host_start(world, &world->former_master, true);
	EACH_REPLICA (replica, world)
		replica->astray_until_us = one_in(world, 2) ? until_us : 0;
	EACH_SENTINEL (sentinel, world)
		sentinel_recall_failover(world, sentinel);
	world->sentinels[0].leads_until_us = until_us;
}

static void begin(struct world *world)
{
	world->n_sentinels = one_in(world, 4) ? 0 : one_in(world, 3) ? 5 : 3;
	world->quorum = one_in(world, 2) ? 2 : world->n_sentinels / 2 + 1;
	world->keeps_old_ids = one_in(world, 4);
	world->shows_no_state = one_in(world, 16);
	world->notice_us = up_to(world, 2 * SECOND_US);
	world->n_replicas = 1 + (unsigned)up_to(world, REPLICAS_MAX - 2); /* one may be added */
	trace(world, "%u replicas, %u sentinels, quorum %u", world->n_replicas, world->n_sentinels,
	      world->quorum);
	EACH_REPLICA (replica, world) {
		host_start(world, &replica->host, true);
		replica->host.is_alive = !one_in(world, 5);
	}
	EACH_SENTINEL (sentinel, world)
		sentinel_start(world, sentinel, RESTART_REPLACED);
	if (world->n_sentinels > 0 && one_in(world, 4))
		begin_after_failover(world);
	for (unsigned i = 0; i < N_DAEMONS; i++)
		daemon_start(world, &world->daemons[i]);
}

/* Return: whether a replica was promoted. */
static bool run(uint64_t seed, bool traces)
{
	struct world world;
	struct replica *successor;

	world_init(&world, seed, traces);
	begin(&world);
	run_calm(&world);
	for (int64_t n_bursts = up_to(&world, 2); n_bursts > 0; n_bursts--) {
		if (one_in(&world, 4))
			split(&world, NULL, one_in(&world, 2));
		else if (world.n_sentinels > 0 && one_in(&world, 3))
			run_rolling_update(&world);
		run_faults(&world, BURST_MAX_US, NULL);
		run_calm(&world);
	}
	successor = choose_successor(&world);
	return successor && run_failover(&world, successor);
}

int main(int argc, char **argv)
{
	uint64_t first = 1, last = 1000, n_runs = 0, n_promotions = 0;
	bool traces = false, is_scripted = false;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--trace") == 0) {
			traces = true;
		} else if (strcmp(argv[i], "--scripts") == 0) {
			is_scripted = true;
		} else if (strcmp(argv[i], "--seeds") != 0 || ++i == argc ||
			   sscanf(argv[i], "%" SCNu64 "-%" SCNu64, &first, &last) != 2) {
			fprintf(stderr, "usage: %s [--scripts] [--seeds FIRST-LAST] [--trace]\n",
				argv[0]);
			return 64;
		}
	}
	for (uint64_t seed = first; seed <= last; seed++) {
		if (is_scripted || (argc == 1 && seed <= SCRIPTED_SEEDS))
			n_runs += run_scripts(seed, traces);
		if (!is_scripted)
			n_promotions += run(seed, traces);
	}
	if (n_runs > 0)
		printf("%" PRIu64 " scripted runs\n", n_runs);
	if (!is_scripted)
		printf("%" PRIu64 " runs, %" PRIu64 " promotions\n", last - first + 1,
		       n_promotions);
	return 0;
}
