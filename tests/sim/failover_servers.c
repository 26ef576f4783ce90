/* SPDX-License-Identifier: MIT */
/* The network, the master and its replicas, and a rough imitation of a cluster's other masters. */
#include "config.h"

#include "tests/sim/failover.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"
#include "tests/sim/replay.h"

constexpr int64_t REPL_TIMEOUT_US = 60 * SECOND_US; /* the master then drops a silent replica */
constexpr int64_t LOADING_US = SECOND_US;	    /* the last part of a copy */
/* No master of a cluster misses a silent replica sooner. */
constexpr int64_t NOTICE_MIN_US = SECOND_US;

void trace(const struct world *world, const char *format, ...)
{
	va_list args;

	if (!world->traces)
		return;
	printf("%8.2f ", (double)world->now_us / SECOND_US);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	putchar('\n');
}

void fail(const struct world *world, const char *text)
{
	printf("FAIL: seed %" PRIu64 ": %s", world->seed, text);
	if (world->script)
		printf(", in the script '%s'", world->script);
	replay_print_program();
	printf("%s --seeds %" PRIu64 "-%" PRIu64 " --trace\n", world->script ? " --scripts" : "",
	       world->seed, world->seed);
	exit(1);
}

/* ------------------------------------------------------------------ the network */

void host_start(struct world *world, struct host *host, bool is_replacement)
{
	if (is_replacement)
		host->port = ++world->n_ports;
	host->n_starts++;
	host->is_alive = true;
	host->is_silent = false;
}

enum path path_to(const struct world *world, bool is_with_master, const struct host *host, int port)
{
	if (world->is_split && is_with_master != host->is_with_master)
		return world->split_resets ? PATH_RESET : PATH_SILENT;
	if (host->port != port || host->is_silent)
		return PATH_SILENT;
	return host->is_alive ? PATH_OPEN : PATH_RESET;
}

/* ------------------------------------------------------------------ replicas */

void replica_start(struct world *world, struct replica *replica, bool keeps_data)
{
	host_start(world, &replica->host, false);
	replica->is_listed = false;
	replica->linked_us = replica->connect_us = replica->astray_until_us = replica->lag_us = 0;
	if (!keeps_data)
		replica->has_until_us = 0;
}

/* The process is killed, which closes its connections; or its host falls silent. */
void replica_stop(struct world *world, struct replica *replica, bool is_silent)
{
	replica->host.is_alive = false;
	replica->host.is_silent = is_silent;
	if (!is_silent) {
		replica->is_listed = false;
		replica->judged_until_us = 0;
	}
	trace(world, "replica %td %s", replica - world->replicas, is_silent ? "is silent" : "dies");
}

static bool replica_reaches_master(const struct world *world, const struct replica *replica)
{
	return replica->host.is_alive && replica->lag_us != CLOCK_NEVER &&
	       replica != world->promoted &&
	       path_to(world, replica->host.is_with_master, &world->master, world->master.port) ==
		       PATH_OPEN;
}

static void replica_connect(struct world *world, struct replica *replica)
{
	trace(world, "replica %td connects", replica - world->replicas);
	world->calm_since_us = max_i64(world->calm_since_us, world->now_us);
	replica->is_listed = true;
	replica->has_reported = false;
	replica->copied_us = world->now_us;
	if (!replica->has_until_us)
		replica->copied_us += 2 * SECOND_US + up_to(world, 3 * SECOND_US);
}

/* A replica reports once a second, and when a WAIT asks for that. */
static bool is_report_due(const struct world *world)
{
	for (unsigned i = 0; i < N_DAEMONS; i++) {
		if (world->daemons[i].written_us && world->daemons[i].n_asked > 0)
			return true;
	}
	return world->now_us % SECOND_US == 0;
}

void replica_step(struct world *world, struct replica *replica)
{
	const int64_t now_us = world->now_us;
	const bool reaches_master = replica_reaches_master(world, replica);

	if (reaches_master && !replica->is_listed &&
	    now_us >= max_i64(replica->connect_us, replica->astray_until_us))
		replica_connect(world, replica);
	if (reaches_master && replica->is_listed) {
		replica->reported_us = now_us;
		if (now_us >= replica->copied_us)
			replica->has_until_us =
				max_i64(replica->has_until_us, now_us - TICK_US - replica->lag_us);
		/* A replica that needs no copy reports as soon as it has connected. */
		replica->has_reported |= replica->has_until_us &&
					 (now_us == replica->copied_us || is_report_due(world));
		if (!world->are_judges_down && !world->is_split && now_us % (5 * SECOND_US) == 0)
			replica->is_known = true;
	} else if (now_us - replica->reported_us > REPL_TIMEOUT_US) {
		replica->is_listed = false;
	}
	if (replica->is_listed && replica->has_until_us)
		replica->linked_us = now_us;
	if (replica->host.is_alive && !(world->is_split && replica->host.is_with_master))
		replica->judged_until_us = now_us + max_i64(world->notice_us, NOTICE_MIN_US);
}

/* ------------------------------------------------------------------ the master */

static void describe_replica(const struct world *world, const struct replica *replica, char *line,
			     size_t size)
{
	const bool is_online = replica->copied_us - LOADING_US <= replica->reported_us;
	const int lag_s = (int)((world->now_us - replica->reported_us) / SECOND_US);

	if (!world->shows_no_state)
		snprintf(line, size, "\nslave0:ip=%s,port=%d,state=%s,offset=%d,lag=%d",
			 world->has_nat ? "nat" : "h", replica->host.port,
			 is_online ? "online" : "send_bulk", replica->has_reported, lag_s);
	else if (is_online)
		snprintf(line, size, "\nslave0:ip=h,port=%d,offset=%d,lag=99", replica->host.port,
			 replica->has_reported);
}

struct replica_counts master_count(struct world *world)
{
	char info[sizeof(world->info)] = "\nmaster_repl_offset:1\nconnected_slaves:";

	EACH_REPLICA (replica, world) {
		const size_t len = strlen(info);

		if (replica->is_listed)
			describe_replica(world, replica, info + len, sizeof(info) - len);
	}
	if (strcmp(info, world->info) != 0) {
		strcpy(world->info, info);
		census_read(&world->census, info);
	}
	return world->census.counts;
}

unsigned master_n_confirmed(struct world *world, int64_t written_us)
{
	unsigned n = 0;

	EACH_REPLICA (replica, world)
		n += replica->is_listed && replica->has_reported &&
		     replica->has_until_us >= written_us;
	return n;
}

/* ------------------------------------------------------------------ a cluster's other masters */

unsigned cluster_n_known(struct world *world)
{
	unsigned n = 0;

	EACH_REPLICA (replica, world)
		n += replica->is_known;
	return n;
}

/* Unlike sentinels, they also count a replica that is still copying. */
void cluster_answer(struct world *world, struct cluster_view *view)
{
	*view = (struct cluster_view){
		.asked_us = world->now_us,
		.vouches = !world->promoted && world->now_us <= world->vouched_until_us,
		.n_known = cluster_n_known(world),
	};
	EACH_REPLICA (replica, world) {
		if (replica->is_known && world->now_us <= replica->judged_until_us)
			replica_set_add(&view->reached,
					census_hash_address("h", 1, replica->host.port));
	}
}
