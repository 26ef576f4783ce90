/* SPDX-License-Identifier: MIT */
/*
 * Daemons that take locks. They use the product's decisions as these files of store/redis/ do:
 * sentinel_peer.c, sentinel.c, replicas.c and confirm.c.
 */
#include "config.h"

#include "tests/sim/failover.h"

#include "proto/basics.h"
#include "store/redis/sentinel/sentinel_vouch.h"

constexpr int64_t TIMEOUT_US = SECOND_US; /* command_timeout_ms and connect_timeout_ms */
constexpr int64_t ASK_US = 2 * SECOND_US;
constexpr int64_t ASK_SOON_US = 100 * MS_US;
constexpr int64_t VIEW_US = 5 * SECOND_US;
constexpr int64_t MAP_US = 10 * SECOND_US; /* between two questions for a cluster's map */

/* ------------------------------------------------------------------ sentinels */

static enum path peer_path(const struct world *world, const struct daemon *daemon,
			   const struct peer *peer)
{
	const struct host *host = &peer->sentinel->host;

	/* The URL has host names, which follow a replacement. */
	return path_to(world, !daemon->reaches_both_sides || host->is_with_master, host,
		       host->port);
}

static void peer_take_answer(struct world *world, struct daemon *daemon, unsigned i)
{
	struct peer *peer = &daemon->peers[i];
	const bool with_view = !peer->is_connected || !daemon->choice.is_made ||
			       world->now_us < daemon->view_until_us;
	const struct opinion answer = sentinel_answer(world, peer->sentinel, with_view);

	peer->is_connected = !choice_doubts(&daemon->choice, daemon->opinions, daemon->n_peers,
					    &answer, daemon->is_connected, world->now_us);
	if (peer->is_connected)
		opinion_update(&daemon->opinions[i], &answer);
	else if (daemon->opinions[i].state == OPINION_GIVEN)
		daemon->opinions[i].state = OPINION_MISSING;
	peer->next_us = world->now_us +
			(peer->is_connected && daemon->choice.is_made ? ASK_US : ASK_SOON_US);
}

static void peer_step(struct world *world, struct daemon *daemon, unsigned i)
{
	struct peer *peer = &daemon->peers[i];
	enum path path;

	if (world->now_us < peer->next_us)
		return;
	path = peer_path(world, daemon, peer);
	peer->asked_us = world->now_us;
	if (path == PATH_SILENT && !peer->is_waiting) {
		peer->is_waiting = true;
		peer->next_us = world->now_us + TIMEOUT_US;
		return;
	}
	if (path == PATH_OPEN && !peer->is_waiting) {
		peer_take_answer(world, daemon, i);
	} else {
		opinion_lose(&daemon->opinions[i], OPINION_MISSING, world->now_us);
		peer->is_connected = peer->is_waiting = false;
		peer->next_us = world->now_us + up_to(world, ASK_US);
	}
	choice_update(&daemon->choice, daemon->opinions, daemon->n_peers, world->now_us);
}

static bool sentinels_vouch(struct world *world, struct daemon *daemon, int64_t since_us,
			    unsigned *n_alive)
{
	const struct sentinel_verdict verdict =
		opinions_vouch(daemon->opinions, daemon->n_peers, &daemon->choice.master, since_us,
			       &daemon->rule.counts);

	*n_alive = verdict.n_alive;
	if (verdict.kind == VERDICT_VOUCHED)
		return true;
	daemon->view_until_us = world->now_us + VIEW_US;
	for (struct peer *peer = daemon->peers; peer < daemon->peers + daemon->n_peers; peer++) {
		if (peer->is_connected && !peer->is_waiting)
			peer->next_us = min_i64(peer->next_us, peer->asked_us + ASK_SOON_US);
	}
	return false;
}

/* ------------------------------------------------------------------ either kind of judges */

static void daemon_hear_judges(struct world *world, struct daemon *daemon)
{
	for (unsigned i = 0; i < daemon->n_peers; i++)
		peer_step(world, daemon, i);
	if (world->n_sentinels > 0 || world->are_judges_down ||
	    (world->is_split && !daemon->reaches_both_sides))
		return;
	if (daemon->cluster.is_wanted)
		cluster_answer(world, &daemon->cluster);
	else if (world->now_us % MAP_US == 0)
		daemon->cluster.n_known = cluster_n_known(world);
}

static unsigned daemon_n_known(const struct daemon *daemon, const struct replica_counts *counts)
{
	if (daemon->n_peers == 0)
		return daemon->cluster.n_known;
	return opinions_count_replicas(daemon->opinions, daemon->n_peers, &daemon->choice.master,
				       counts->n_listed);
}

/* If the rule wants a verdict, asks the judges. Return: whether they have vouched. */
static bool daemon_ask_judges(struct world *world, struct daemon *daemon, unsigned *n_alive)
{
	struct cluster_view *view = &daemon->cluster;
	int64_t since_us;

	if (!replica_rule_wants_verdict(&daemon->rule, world->now_us, &since_us))
		return false;
	if (daemon->n_peers > 0)
		return sentinels_vouch(world, daemon, since_us, n_alive);
	*n_alive = (unsigned)max_i64(view->reached.n,
				     replica_counts_cover(&daemon->rule.counts, &view->reached));
	view->is_wanted = view->asked_us < since_us || !view->vouches;
	return !view->is_wanted;
}

static void daemon_consult(struct world *world, struct daemon *daemon)
{
	const unsigned n_before = daemon->rule.n_needed;
	unsigned n_alive;

	if (!daemon_ask_judges(world, daemon, &n_alive))
		return;
	replica_rule_take_verdict(&daemon->rule, n_alive, world->now_us);
	daemon_ask_judges(world, daemon, &n_alive);
	if (daemon->rule.n_needed != n_before)
		trace(world, "daemon %td: N falls to %u", daemon - world->daemons,
		      daemon->rule.n_needed);
}

/* ------------------------------------------------------------------ checks */

/* Beside a replica that has just joined, a silent one counts until it is excused. */
static bool may_wait_for_silent(struct world *world, const struct daemon *daemon)
{
	const int64_t excused_us = (REPLICA_PATIENCE_S + 2) * SECOND_US;

	EACH_REPLICA (replica, world) {
		if (!replica->host.is_alive && replica->is_listed &&
		    world->now_us - replica->reported_us < excused_us &&
		    daemon->rule.joined_us > replica->reported_us - 2 * SETTLED_US)
			return true;
	}
	return false;
}

/* Are half of the sentinels well, among those that one in the URL remembers, if that one knows all?
 */
static bool has_enough_judges(struct world *world, const struct daemon *daemon)
{
	unsigned n_well = 0;

	EACH_SENTINEL (sentinel, world)
		n_well += sentinel->host.is_alive;
	for (unsigned i = 0; i < daemon->n_peers; i++) {
		const struct sentinel *sentinel = daemon->peers[i].sentinel;

		if (sentinel->host.is_alive && sentinel_knows_all(world, sentinel) &&
		    2 * n_well >= 1 + sentinel->peers.n)
			return true;
	}
	return daemon->n_peers == 0;
}

static void check_refusal(struct world *world, const struct daemon *daemon)
{
	if (daemon->written_us - SETTLED_US < world->calm_since_us)
		return;
	if (world->script ||
	    (has_enough_judges(world, daemon) && !may_wait_for_silent(world, daemon)))
		fail(world, "a lock has failed in a calm time");
}

/* Does the daemon hear a sentinel that has lost its file, and has no means of telling? */
static bool is_misinformed(const struct world *world, const struct daemon *daemon)
{
	for (unsigned i = 0; i < daemon->n_peers; i++) {
		const struct sentinel *sentinel = daemon->peers[i].sentinel;

		if (!sentinel_knows_all(world, sentinel) &&
		    (daemon->n_peers == 1 || sentinel->peers.n >= 2))
			return true;
	}
	return false;
}

/* Could the daemon take a new replica for the successor, which it has never seen? */
static bool is_open_to_stranger(const struct world *world, const struct daemon *daemon)
{
	const struct replica *successor = world->successor;

	return world->has_stranger &&
	       daemon->seen_ports[successor - world->replicas] != successor->host.port;
}

static void note_grant(struct world *world, const struct daemon *daemon)
{
	const bool is_misled = !world->script && (is_misinformed(world, daemon) ||
						  is_open_to_stranger(world, daemon));

	if (daemon->written_us > daemon->excused_until_us && !is_misled)
		world->last_grant_us = max_i64(world->last_grant_us, daemon->written_us);
}

/* ------------------------------------------------------------------ locks */

static struct replica_counts daemon_take_census(struct world *world, struct daemon *daemon)
{
	EACH_REPLICA (replica, world) {
		if (replica->is_listed && replica->has_reported &&
		    world->now_us - replica->reported_us < REPLICA_PATIENCE_S * SECOND_US)
			daemon->seen_ports[replica - world->replicas] = replica->host.port;
	}
	return master_count(world);
}

static void daemon_count(struct world *world, struct daemon *daemon)
{
	const struct replica_counts counts = daemon_take_census(world, daemon);

	if (counts.unexcused_hash != daemon->rule.counts.unexcused_hash)
		trace(world, "daemon %td counts %u replicas of %u, %u in step and %u excused",
		      daemon - world->daemons, counts.n_listed, daemon_n_known(daemon, &counts),
		      counts.n_in_step, counts.n_excused);
	replica_rule_take_known(&daemon->rule, daemon_n_known(daemon, &counts), world->now_us);
	replica_rule_take_counts(&daemon->rule, &counts, world->now_us);
	daemon_consult(world, daemon);
	daemon->counted_us = world->now_us;
	daemon->next_probe_us = world->now_us + 2 * SECOND_US + up_to(world, 2 * SECOND_US);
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
	replica_rule_take_known(&daemon->rule, daemon_n_known(daemon, &daemon->rule.counts),
				world->now_us);
	if (!is_census_due)
		daemon_consult(world, daemon);
	daemon_wait(world, daemon, false);
	daemon->counts_after_wait = is_census_due || replica_rule_doubts_counts(&daemon->rule);
}

static void daemon_end_lock(struct world *world, struct daemon *daemon, bool is_granted)
{
	if (!is_granted || world->is_split || world->promoted)
		trace(world, "daemon %td: a lock is %s with N = %u", daemon - world->daemons,
		      is_granted ? "granted" : "refused", daemon->rule.n_needed);
	if (is_granted)
		note_grant(world, daemon);
	else
		check_refusal(world, daemon);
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

/* ------------------------------------------------------------------ the daemon's life */

void daemon_start_as(struct world *world, struct daemon *daemon, const struct daemon_setup *setup)
{
	*daemon = (struct daemon){
		.reaches_both_sides = setup->reaches_both_sides,
		.pause_max_us = setup->pause_max_us,
		.excused_until_us = world->excused_until_us,
		/* Each master has the map. */
		.cluster = {.is_wanted = true, .n_known = cluster_n_known(world)},
	};
	for (const char *digit = setup->url; *digit; digit++)
		daemon->peers[daemon->n_peers++].sentinel = &world->sentinels[*digit - '0'];
	trace(world, "daemon %td starts, with the sentinels '%s'%s", daemon - world->daemons,
	      setup->url, daemon->reaches_both_sides ? ", and reaches both sides" : "");
}

void daemon_start(struct world *world, struct daemon *daemon)
{
	static const int64_t pauses_us[] = {0, 2 * SECOND_US, 40 * SECOND_US, 200 * SECOND_US};
	const bool has_one_address = world->n_sentinels > 0 && one_in(world, 3);
	const int64_t first = has_one_address ? up_to(world, world->n_sentinels - 1) : 0;
	char url[SENTINELS_MAX + 1] = "";
	struct daemon_setup setup = {.url = url};

	for (unsigned i = 0; i < (has_one_address ? 1 : world->n_sentinels); i++)
		url[i] = (char)('0' + first + i);
	setup.pause_max_us = pauses_us[up_to(world, ARRAY_SIZE(pauses_us) - 1)];
	setup.reaches_both_sides = one_in(world, 3);
	daemon_start_as(world, daemon, &setup);
}

static void daemon_connect(struct world *world, struct daemon *daemon)
{
	const struct replica_counts counts = daemon_take_census(world, daemon);

	daemon->is_connected = true;
	daemon->counted_us = world->now_us;
	replica_rule_init(&daemon->rule, REPLICAS_JUDGED, &counts, daemon_n_known(daemon, &counts),
			  world->now_us);
	daemon_consult(world, daemon);
}

void daemon_step(struct world *world, struct daemon *daemon)
{
	daemon_hear_judges(world, daemon);
	if (daemon->n_peers > 0 && daemon->choice.master.port != world->master.port) {
		daemon->is_connected = false;
		daemon->written_us = 0;
		return;
	}
	if (!daemon->is_connected)
		daemon_connect(world, daemon);
	if (daemon->written_us)
		daemon_continue_lock(world, daemon);
	else if (world->now_us >= daemon->next_lock_us)
		daemon_write_lock(world, daemon);
	else if (replica_rule_misses_replicas(&daemon->rule) &&
		 world->now_us >= daemon->next_probe_us &&
		 replica_rule_begin_probe(&daemon->rule, world->now_us))
		daemon_count(world, daemon);
}
