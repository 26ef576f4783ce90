/* SPDX-License-Identifier: MIT */
/*
 * The rule of store/redis/replica_rule.h, with a master, its replicas, the judges and some daemons.
 *
 * A run has bursts of faults with calm times between them. In the last burst, a replica is
 * promoted, after the master has died or was cut off, or by force. Three things are checked:
 *
 * - The promoted replica has each lock that the old master has granted or renewed, before or after
 *   the promotion. Otherwise the new master would grant that lock again.
 * - Soon after the judges have lost the master, it grants nothing that a known replica lacks,
 *   even a dead one. That replica may have started again beyond a split.
 * - In a calm time, no lock fails, however many replicas are dead.
 *
 * The faults stay within what safety.md calls safe. No lag lasts for REPLICA_PATIENCE_S, and the
 * promoted replica has been connected to the master for some seconds before the burst. In that
 * burst, no replica starts that the judges have never seen. In some runs, the promoted replica has
 * only just copied the data, and the network then splits silently.
 */
#include "config.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/clock.h"
#include "proto/basics.h"
#include "store/redis/replica_rule.h"
#include "tests/sim/random.h"
#include "tests/sim/replay.h"

enum { REPLICAS_MAX = 3, N_DAEMONS = 3 };

constexpr int64_t TICK_US = 50 * MS_US;
constexpr int64_t TIMEOUT_US = SECOND_US;	    /* command_timeout_ms */
constexpr int64_t BURST_MAX_US = 20 * SECOND_US;    /* less than REPLICA_PATIENCE_S */
constexpr int64_t SETTLED_US = 8 * SECOND_US;	    /* after this much calm, locks must work */
constexpr int64_t REPL_TIMEOUT_US = 60 * SECOND_US; /* the master then drops a silent replica */
constexpr int64_t LOADING_US = SECOND_US;	    /* the last part of a copy */
constexpr int64_t UNVOUCHED_US = 10 * SECOND_US;    /* how long a master goes on without judges */
/* No judge misses a silent replica sooner: a cluster's masters need 1 s, and a sentinel 5 s. */
constexpr int64_t NOTICE_MIN_US = SECOND_US;

struct replica {
	bool is_alive;
	bool is_known;		 /* to the judges */
	bool is_listed;		 /* by the master */
	bool is_with_master;	 /* in a split */
	bool has_reported;	 /* that it has the data */
	int64_t lag_us;		 /* CLOCK_NEVER: nothing gets through */
	int64_t copied_us;	 /* when it has or will have all data */
	int64_t has_until_us;	 /* it has the master's writes up to this time */
	int64_t reported_us;	 /* to the master */
	int64_t judged_until_us; /* the judges take it for alive until then */
};

/* What the judges have answered to one daemon. */
struct opinion {
	int64_t asked_us;
	bool vouches;
	unsigned n_alive;
};

struct daemon {
	struct replica_rule rule;
	int64_t pause_max_us; /* between its locks */
	bool reaches_judges;  /* in a split */
	unsigned n_known;
	struct opinion opinion;
	bool is_asking;
	int64_t counted_us, next_lock_us, next_probe_us;

	/* The open lock, if written_us is not 0. */
	int64_t written_us;
	unsigned n_asked;
	bool counts_after_wait;
	int64_t wait_began_us, wait_ends_us;
};

struct world {
	uint64_t seed;
	bool traces;
	struct random random;
	int64_t now_us;
	int64_t calm_since_us; /* CLOCK_NEVER: a burst is under way */
	bool is_cluster;       /* its judges count a replica that is still copying */
	int64_t notice_us;     /* the time that the judges need to miss a silent server */
	bool are_judges_down, is_split, is_master_dead, is_failing_over;
	int64_t vouched_until_us; /* the judges take the master for alive until then */
	const struct replica *promoted;
	int64_t last_grant_us; /* when the latest lock that was granted has been written */
	unsigned n_replicas;
	struct replica replicas[REPLICAS_MAX];
	struct daemon daemons[N_DAEMONS];
};

#define EACH_REPLICA(replica, world)                                                               \
	for (struct replica *replica = (world)->replicas;                                          \
	     replica < (world)->replicas + (world)->n_replicas; replica++)

__attribute__((format(printf, 2, 3))) static void trace(const struct world *world,
							const char *format, ...)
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

static void fail(const struct world *world, const char *text)
{
	printf("FAIL: seed %" PRIu64 ": %s", world->seed, text);
	replay_print_program();
	printf(" --seeds %" PRIu64 "-%" PRIu64 " --trace\n", world->seed, world->seed);
	exit(1);
}

static int64_t up_to(struct world *world, int64_t max)
{
	return random_range(&world->random, 0, max);
}

static bool one_in(struct world *world, int64_t n)
{
	return random_below(&world->random, n) == 0;
}

/* ------------------------------------------------------------------ servers and judges */

static bool replica_is_reached(const struct world *world, const struct replica *replica)
{
	return replica->is_alive && replica->is_listed && replica->lag_us != CLOCK_NEVER &&
	       replica != world->promoted && !world->is_master_dead &&
	       (!world->is_split || replica->is_with_master);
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

static void replica_step(struct world *world, struct replica *replica)
{
	const int64_t now_us = world->now_us;

	if (replica_is_reached(world, replica)) {
		replica->reported_us = now_us;
		if (now_us >= replica->copied_us)
			replica->has_until_us =
				max_i64(replica->has_until_us, now_us - TICK_US - replica->lag_us);
		replica->has_reported |= replica->has_until_us && is_report_due(world);
		if (!world->are_judges_down && !world->is_split && now_us % (5 * SECOND_US) == 0)
			replica->is_known = true;
	} else if (now_us - replica->reported_us > REPL_TIMEOUT_US) {
		replica->is_listed = false;
	}
	if (replica->is_alive && !(world->is_split && replica->is_with_master))
		replica->judged_until_us = now_us + max_i64(world->notice_us, NOTICE_MIN_US);
}

static struct replica_counts master_count(struct world *world)
{
	struct replica_counts counts = {0};

	EACH_REPLICA(replica, world)
	{
		const int64_t lag_s = (world->now_us - replica->reported_us) / SECOND_US;

		if (!replica->is_listed)
			continue;
		counts.n_listed++;
		if (replica->copied_us - LOADING_US > replica->reported_us ||
		    lag_s >= REPLICA_PATIENCE_S) {
			counts.n_excused++;
		} else if (!replica->has_reported && lag_s <= REPLICA_LAG_S) {
			counts.n_excused++;
			counts.n_unreported++;
		} else {
			counts.n_in_step += lag_s <= REPLICA_LAG_S;
			counts.unexcused_hash += 1u << (replica - world->replicas);
		}
	}
	return counts;
}

static unsigned master_n_confirmed(struct world *world, int64_t written_us)
{
	unsigned n = 0;

	EACH_REPLICA(replica, world)
	n += replica->is_listed && replica->has_reported && replica->has_until_us >= written_us;
	return n;
}

static unsigned judges_n_known(struct world *world)
{
	unsigned n = 0;

	EACH_REPLICA(replica, world)
	n += replica->is_known;
	return n;
}

static void judges_answer(struct world *world, struct daemon *daemon)
{
	daemon->is_asking = false;
	if (world->are_judges_down || (world->is_split && !daemon->reaches_judges))
		return;
	daemon->n_known = judges_n_known(world);
	daemon->opinion = (struct opinion){
		.asked_us = world->now_us,
		.vouches = !world->is_failing_over && world->now_us <= world->vouched_until_us,
	};
	EACH_REPLICA(replica, world)
	{
		if (replica->is_known && world->now_us <= replica->judged_until_us)
			daemon->opinion.n_alive += world->is_cluster || replica->has_until_us;
	}
}

/* ------------------------------------------------------------------ daemons */

/* These functions use the rule as store/redis/replicas.c and confirm.c do. */

static void daemon_consult(struct world *world, struct daemon *daemon)
{
	const unsigned n_before = daemon->rule.n_needed;
	int64_t since_us;

	if (!replica_rule_wants_verdict(&daemon->rule, world->now_us, &since_us))
		return;
	if (daemon->opinion.asked_us < since_us || !daemon->opinion.vouches) {
		daemon->is_asking = true;
		return;
	}
	replica_rule_take_verdict(&daemon->rule, daemon->opinion.n_alive, world->now_us);
	if (daemon->rule.n_needed != n_before)
		trace(world, "daemon %td: N falls to %u", daemon - world->daemons,
		      daemon->rule.n_needed);
	if (replica_rule_wants_verdict(&daemon->rule, world->now_us, &since_us))
		daemon->is_asking = true;
}

static void daemon_count(struct world *world, struct daemon *daemon)
{
	const struct replica_counts counts = master_count(world);

	replica_rule_take_known(&daemon->rule, daemon->n_known, world->now_us);
	replica_rule_take_counts(&daemon->rule, &counts, world->now_us);
	daemon_consult(world, daemon);
	daemon->counted_us = world->now_us;
	daemon->next_probe_us = world->now_us + 2 * SECOND_US + up_to(world, 2 * SECOND_US);
}

static void daemon_start(struct world *world, struct daemon *daemon)
{
	static const int64_t pauses_us[] = {0, 2 * SECOND_US, 40 * SECOND_US, 200 * SECOND_US};
	const struct replica_counts counts = master_count(world);

	trace(world, "daemon %td starts", daemon - world->daemons);
	*daemon = (struct daemon){
		.pause_max_us = pauses_us[up_to(world, ARRAY_SIZE(pauses_us) - 1)],
		.counted_us = world->now_us,
		.reaches_judges = one_in(world, 2),
		.n_known = judges_n_known(world), /* even a judge that is cut off knows them */
	};
	judges_answer(world, daemon);
	replica_rule_init(&daemon->rule, REPLICAS_JUDGED, &counts, daemon->n_known, world->now_us);
	daemon_consult(world, daemon);
}

static int64_t daemon_left_us(const struct world *world, const struct daemon *daemon)
{
	return daemon->written_us + TIMEOUT_US - world->now_us;
}

static void daemon_wait(struct world *world, struct daemon *daemon, bool is_repeat)
{
	daemon->n_asked = replica_rule_begin_wait(&daemon->rule, world->now_us);
	daemon->wait_began_us = world->now_us;
	daemon->wait_ends_us =
		world->now_us + replica_rule_wait_us(&daemon->rule, TIMEOUT_US,
						     daemon_left_us(world, daemon), is_repeat);
}

static void daemon_write_lock(struct world *world, struct daemon *daemon)
{
	const bool is_census_due = world->now_us - daemon->counted_us >= SECOND_US;

	daemon->written_us = world->now_us;
	replica_rule_take_known(&daemon->rule, daemon->n_known, world->now_us);
	if (!is_census_due)
		daemon_consult(world, daemon);
	daemon_wait(world, daemon, false);
	daemon->counts_after_wait = is_census_due || replica_rule_doubts_counts(&daemon->rule);
}

/* Beside a replica that has just joined, a silent one counts until it is excused. */
static bool may_wait_for_silent(struct world *world, const struct daemon *daemon)
{
	const int64_t excused_us = (REPLICA_PATIENCE_S + 2) * SECOND_US;

	EACH_REPLICA(replica, world)
	{
		if (!replica->is_alive && replica->is_listed &&
		    world->now_us - replica->reported_us < excused_us)
			return daemon->rule.joined_us > replica->reported_us - 2 * SETTLED_US;
	}
	return false;
}

static void daemon_end_lock(struct world *world, struct daemon *daemon, bool is_granted)
{
	if (is_granted && daemon->written_us > world->vouched_until_us + UNVOUCHED_US &&
	    master_n_confirmed(world, daemon->written_us) < daemon->n_known)
		fail(world, "a master that is cut off goes on without a replica");
	if (is_granted)
		world->last_grant_us = max_i64(world->last_grant_us, daemon->written_us);
	else if (daemon->written_us - SETTLED_US >= world->calm_since_us &&
		 !may_wait_for_silent(world, daemon))
		fail(world, "a lock has failed in a calm time");
	if (!is_granted || world->promoted)
		trace(world, "daemon %td: a lock is %s with N = %u", daemon - world->daemons,
		      is_granted ? "granted" : "refused", daemon->rule.n_needed);
	daemon->written_us = 0;
	daemon->next_lock_us = world->now_us + up_to(world, daemon->pause_max_us);
}

static void daemon_continue_lock(struct world *world, struct daemon *daemon)
{
	struct replica_rule *rule = &daemon->rule;
	unsigned n_confirmed = 0;

	if (daemon->n_asked > 0) {
		n_confirmed = master_n_confirmed(world, daemon->written_us);
		if (n_confirmed < daemon->n_asked && world->now_us < daemon->wait_ends_us)
			return;
		replica_rule_take_wait(rule, n_confirmed, world->now_us - daemon->wait_began_us,
				       world->now_us);
	}
	if (n_confirmed < rule->n_needed || daemon->counts_after_wait)
		daemon_count(world, daemon);
	daemon->counts_after_wait = true;
	if (n_confirmed >= rule->n_needed)
		daemon_end_lock(world, daemon, true);
	else if (daemon->n_asked < rule->n_needed || daemon_left_us(world, daemon) > TIMEOUT_US / 2)
		daemon_wait(world, daemon, true);
	else
		daemon_end_lock(world, daemon, false);
}

static void daemon_step(struct world *world, struct daemon *daemon)
{
	/* A daemon asks the sentinels every 2 s, and a cluster for its map every 10 s. */
	if (world->now_us % ((world->is_cluster ? 10 : 2) * SECOND_US) == 0 &&
	    !world->are_judges_down && !world->is_split)
		daemon->n_known = judges_n_known(world);
	if (daemon->is_asking)
		judges_answer(world, daemon);
	if (daemon->written_us)
		daemon_continue_lock(world, daemon);
	else if (world->now_us >= daemon->next_lock_us)
		daemon_write_lock(world, daemon);
	else if (replica_rule_misses_replicas(&daemon->rule) &&
		 world->now_us >= daemon->next_probe_us &&
		 replica_rule_begin_probe(&daemon->rule, world->now_us))
		daemon_count(world, daemon);
}

/* ------------------------------------------------------------------ faults */

static void run_for(struct world *world, int64_t us)
{
	for (const int64_t end_us = world->now_us + us; world->now_us < end_us;) {
		world->now_us += TICK_US;
		if (!world->is_split && !world->is_master_dead)
			world->vouched_until_us = world->now_us + world->notice_us;
		EACH_REPLICA(replica, world)
		replica_step(world, replica);
		for (unsigned i = 0; i < N_DAEMONS && !world->is_master_dead; i++)
			daemon_step(world, &world->daemons[i]);
		if (world->promoted && world->last_grant_us > world->promoted->has_until_us)
			fail(world, "two holders: the promoted replica lacks a granted lock");
	}
}

static void replica_start(struct world *world, struct replica *replica)
{
	*replica = (struct replica){
		.is_alive = true,
		.is_known = replica->is_known,
		.is_listed = true,
		.copied_us = world->now_us + 2 * SECOND_US + up_to(world, 3 * SECOND_US),
		.reported_us = world->now_us,
	};
}

/* The process is killed, which closes its connections; or its host falls silent. */
static void replica_stop(struct world *world, struct replica *replica, bool is_silent)
{
	replica->is_alive = false;
	if (!is_silent) {
		replica->is_listed = false;
		replica->judged_until_us = 0;
	}
	trace(world, "replica %td %s", replica - world->replicas, is_silent ? "is silent" : "dies");
}

static void split(struct world *world, const struct replica *successor, bool resets)
{
	trace(world, "the network splits%s", resets ? ", and resets connections" : "");
	world->is_split = true;
	EACH_REPLICA(replica, world)
	{
		replica->is_with_master = replica != successor && one_in(world, 2);
		if (resets && replica->is_with_master)
			replica->judged_until_us = 0;
		else if (resets)
			replica->is_listed = false;
	}
	if (resets)
		world->vouched_until_us = world->now_us - 1;
}

/* @spared: in the last burst, the replica that will be promoted; otherwise NULL */
static void add_fault(struct world *world, const struct replica *spared)
{
	static const int64_t lags_us[] = {0, 250 * MS_US, 800 * MS_US, CLOCK_NEVER, CLOCK_NEVER};
	struct replica *replica = &world->replicas[up_to(world, world->n_replicas - 1)];

	switch (up_to(world, 5)) {
	case 0:
	case 1:
		replica->lag_us = lags_us[up_to(world, ARRAY_SIZE(lags_us) - 1)];
		trace(world, "replica %td lags by %g s", replica - world->replicas,
		      (double)replica->lag_us / SECOND_US);
		break;
	case 2:
	case 3:
		if (replica == spared || world->is_split)
			break;
		if (replica->is_alive) {
			replica_stop(world, replica, one_in(world, 2));
		} else if (replica->is_known || !spared) {
			trace(world, "replica %td starts", replica - world->replicas);
			replica_start(world, replica);
		}
		break;
	case 4:
		world->are_judges_down = !world->are_judges_down;
		trace(world, "the judges are %s", world->are_judges_down ? "down" : "back");
		break;
	default:
		daemon_start(world, &world->daemons[up_to(world, N_DAEMONS - 1)]);
	}
}

static void run_faults(struct world *world, int64_t us, const struct replica *spared)
{
	const int64_t n_faults = 1 + up_to(world, 4);

	world->calm_since_us = CLOCK_NEVER;
	for (int64_t i = 0; i < n_faults; i++) {
		add_fault(world, spared);
		run_for(world, up_to(world, us / n_faults));
	}
}

static void run_calm(struct world *world)
{
	trace(world, "calm");
	world->calm_since_us = world->now_us;
	world->are_judges_down = world->is_split = false;
	EACH_REPLICA(replica, world)
	{
		replica->lag_us = 0;
		replica->is_listed |= replica->is_alive;
	}
	run_for(world, 2 * SETTLED_US + up_to(world, 30 * SECOND_US));
}

/* Return: a replica that the judges may promote, or NULL. */
static struct replica *choose_successor(struct world *world)
{
	const int64_t first = up_to(world, world->n_replicas - 1);

	for (unsigned i = 0; i < world->n_replicas; i++) {
		struct replica *replica = &world->replicas[(first + i) % world->n_replicas];

		if (replica->is_alive && replica->is_known)
			return replica;
	}
	return NULL;
}

static void end_master(struct world *world, const struct replica *successor)
{
	run_faults(world, BURST_MAX_US, successor);
	switch (up_to(world, 3)) {
	case 0:
		trace(world, "the master dies");
		world->is_master_dead = true;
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
	world->calm_since_us = CLOCK_NEVER;
	replica_start(world, successor);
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

static void run_failover(struct world *world, struct replica *successor)
{
	if (one_in(world, 8))
		split_after_copy(world, successor);
	else
		end_master(world, successor);
	trace(world, "replica %td is promoted", successor - world->replicas);
	world->is_failing_over = true;
	world->promoted = successor;
	if (!world->is_split)
		successor->is_listed = false;
	/* The old master may go on for a long time. */
	run_faults(world, 4 * BURST_MAX_US, successor);
	run_for(world, 2 * BURST_MAX_US);
}

/* Return: whether a replica was promoted. */
static bool run(uint64_t seed, bool traces)
{
	struct world world = {.seed = seed, .traces = traces, .now_us = 1000 * SECOND_US};
	struct replica *successor;

	random_seed(&world.random, seed);
	world.is_cluster = one_in(&world, 2);
	world.notice_us = up_to(&world, 2 * SECOND_US);
	world.n_replicas = 1 + (unsigned)up_to(&world, REPLICAS_MAX - 1);
	world.vouched_until_us = world.now_us;
	EACH_REPLICA(replica, &world)
	{
		if (!one_in(&world, 5))
			replica_start(&world, replica);
	}
	for (unsigned i = 0; i < N_DAEMONS; i++)
		daemon_start(&world, &world.daemons[i]);
	run_calm(&world);
	for (int64_t n_bursts = up_to(&world, 3); n_bursts > 0; n_bursts--) {
		if (one_in(&world, 4))
			split(&world, NULL, one_in(&world, 2));
		run_faults(&world, BURST_MAX_US, NULL);
		run_calm(&world);
	}
	successor = choose_successor(&world);
	if (successor)
		run_failover(&world, successor);
	return successor != NULL;
}

int main(int argc, char **argv)
{
	uint64_t first = 1, last = 1000, n_promotions = 0;
	bool traces = false;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--trace") == 0) {
			traces = true;
		} else if (strcmp(argv[i], "--seeds") != 0 || ++i == argc ||
			   sscanf(argv[i], "%" SCNu64 "-%" SCNu64, &first, &last) != 2) {
			fprintf(stderr, "usage: %s [--seeds FIRST-LAST] [--trace]\n", argv[0]);
			return 64;
		}
	}
	for (uint64_t seed = first; seed <= last; seed++)
		n_promotions += run(seed, traces);
	printf("%" PRIu64 " runs, %" PRIu64 " promotions\n", last - first + 1, n_promotions);
	return 0;
}
