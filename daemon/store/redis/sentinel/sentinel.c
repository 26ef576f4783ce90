/* SPDX-License-Identifier: MIT */
/*
 * Follows the master that Redis Sentinel names.
 *
 * Each address of a host name counts as a sentinel, and gets a peer (sentinel_peer.h) that keeps
 * its opinion up to date. This file owns the peers and the opinions. The decisions are made
 * elsewhere: sentinel_choice.h chooses the master, and sentinel_vouch.h says whether the sentinels
 * stand by it. The link that connects to the chosen server checks that it is a master.
 */
#include "config.h"

#include "store/redis/sentinel/sentinel.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/message.h"
#include "store/redis/conn/server_error.h"
#include "store/redis/link/warnings.h"
#include "store/redis/sentinel/sentinel_choice.h"
#include "store/redis/sentinel/sentinel_peer.h"
#include "store/redis/sentinel/sentinel_vouch.h"
#include "util/alloc.h"
#include "util/log.h"

#define WARNING_NO_VIEW                                                                            \
	"the sentinels refuse SENTINEL REPLICAS or SENTINEL SENTINELS, so a network split may go " \
	"unnoticed; hint: add +sentinel|replicas +sentinel|sentinels to their ACL rule, see "      \
	"redmutexd(8)"

#define WARNING_TOO_FEW                                                                            \
	"%s, so locks cannot do without a missing replica; hint: check the other sentinels; see "  \
	"troubleshooting.md"

#define WARNING_MISSING \
	"the sentinels remember %u missing replica%s, so locks will stop if most sentinels are " \
	"down, which can include replaced ones; hint: restore each replica; if it is gone for " \
	"good, use SENTINEL RESET as troubleshooting.md describes"

#define WARNING_ALONE \
	"the sentinels that answer have not met enough others for their quorum, so they cannot " \
	"replace the master; hint: check that all sentinels run, and may use the master's " \
	"channel __sentinel__:hello"

constexpr int PEERS_MAX = 2 * URL_HOSTS_MAX;
/* Once views are needed, all questions include them for this long: until the next probe. */
constexpr int VIEW_MS = 5000;
/* Too few votes are reported after this time. Before, a sentinel's PING may be pending. */
constexpr int TOO_FEW_TOLD_MS = 2000;
constexpr int TOO_FEW_KEPT_MS = 15000; /* longer than an idle daemon takes between two verdicts */
constexpr int SEARCH_PAUSE_MAX_MS = 4000;
constexpr int SEARCH_ENDS_MS = 10000; /* after its last step */
constexpr int WHY_SIZE = 256;

/* A time in which too few sentinels vouch for the master. */
struct too_few {
	int64_t since_us, until_us;
	bool is_told;
	char text[64];
};

/* A time in which the daemon reconnects in search of another sentinel behind the same address. */
struct sentinel_search {
	int64_t since_us, last_step_us; /* 0: there has been none */
};

struct sentinel {
	struct sentinel_setup setup;
	struct peer_setup peer_setup;
	struct choice choice;
	struct conn_address address;	/* of the chosen master, for connecting to it */
	char server_id[SERVER_ID_SIZE]; /* of the server that was last met there; empty: none */
	bool is_checked;		/* a server there has had choice.run_id */
	int64_t view_until_us;
	struct too_few too_few;
	struct sentinel_search search;
	bool denial_told;
	char why[WHY_SIZE]; /* the last failure of a peer */
	unsigned n_peers;
	struct sentinel_peer *peers[PEERS_MAX]; /* owned */
	struct opinion opinions[PEERS_MAX];	/* one for each peer */
};

static int64_t sentinel_now_us(const struct sentinel *sentinel)
{
	return clock_now_us(sentinel->setup.env->clock);
}

static struct sentinel *sentinel_of(const struct sentinel_peer *peer)
{
	return container_of(peer->setup, struct sentinel, peer_setup);
}

void sentinel_ask(struct sentinel *sentinel)
{
	for (unsigned i = 0; i < sentinel->n_peers; i++)
		peer_ask_soon(sentinel->peers[i]);
}

/* ------------------------------------------------------------------ addresses */

static void sentinel_add_peer(struct sentinel *sentinel, const struct conn_address *address,
			      bool is_further)
{
	const unsigned i = sentinel->n_peers++;

	sentinel->peers[i] =
		peer_new(&sentinel->peer_setup, address, is_further, &sentinel->opinions[i]);
}

/* Do both serve the same entry of the url? */
static bool are_siblings(const struct sentinel_peer *a, const struct sentinel_peer *b)
{
	return a->address.host == b->address.host;
}

/*
 * Does a sibling use this address? An address of another family counts as used, since it is likely
 * to lead to one of the same sentinels.
 */
static bool sentinel_skips(struct sentinel_peer *peer, const struct sockaddr_storage *address)
{
	const struct sentinel *sentinel = sentinel_of(peer);

	for (unsigned i = 0; i < sentinel->n_peers; i++) {
		const struct conn *other = &sentinel->peers[i]->ask;

		if (other == &peer->ask || !are_siblings(sentinel->peers[i], peer))
			continue;
		if (other->state > CONN_RESOLVING &&
		    memcmp(&other->peer, address, sizeof(*address)) == 0)
			return true;
		if (other->established && other->peer.ss_family != address->ss_family)
			return true;
	}
	return false;
}

/* Adds peers until the host name of this connected one has as many peers as addresses. */
static void sentinel_add_siblings(struct sentinel_peer *peer)
{
	struct sentinel *sentinel = sentinel_of(peer);
	const struct addresses *all = peer->ask.addresses;
	int n_missing = 0;

	for (size_t i = 0; i < all->n; i++)
		n_missing += all->at[i].ss_family == peer->ask.peer.ss_family;
	for (unsigned i = 0; i < sentinel->n_peers; i++)
		n_missing -= are_siblings(sentinel->peers[i], peer);
	while (n_missing-- > 0 && sentinel->n_peers < PEERS_MAX)
		sentinel_add_peer(sentinel, &peer->address, true);
}

/* ------------------------------------------------------------------ vouching */

static void sentinel_ask_views(struct sentinel *sentinel)
{
	sentinel->view_until_us = sentinel_now_us(sentinel) + VIEW_MS * MS_US;
	sentinel_ask(sentinel);
}

/* A new daemon may need the views for its first lock, and has to report if they are refused. */
static bool sentinel_wants_view(struct sentinel_peer *peer)
{
	const struct sentinel *sentinel = sentinel_of(peer);

	if (!sentinel->setup.counts_replicas)
		return false;
	return !peer->ask.established || !sentinel->choice.is_made ||
	       sentinel_now_us(sentinel) < sentinel->view_until_us;
}

static bool sentinel_is_searching(const struct sentinel *sentinel)
{
	const int64_t last_us = sentinel->search.last_step_us;

	return last_us && sentinel_now_us(sentinel) - last_us < SEARCH_ENDS_MS * MS_US;
}

/* The pauses double, since the address may lead to only one sentinel, which all daemons ask. */
static void sentinel_search(struct sentinel_peer *peer)
{
	struct sentinel *sentinel = sentinel_of(peer);
	struct sentinel_search *search = &sentinel->search;
	const int64_t now_us = sentinel_now_us(sentinel);
	const int64_t pause_us =
		min_i64(search->last_step_us - search->since_us, SEARCH_PAUSE_MAX_MS * MS_US);

	if (now_us >= sentinel->view_until_us || now_us < search->last_step_us + pause_us ||
	    !opinions_want_another(sentinel->opinions, sentinel->n_peers, peer->opinion))
		return;
	if (!sentinel_is_searching(sentinel))
		search->since_us = now_us;
	search->last_step_us = now_us;
	peer_reconnect(peer);
}

unsigned sentinel_n_remembered(const struct sentinel *sentinel)
{
	return opinions_count_remembered(sentinel->opinions, sentinel->n_peers);
}

unsigned sentinel_n_replicas(const struct sentinel *sentinel, unsigned n_listed)
{
	return opinions_count_replicas(sentinel->opinions, sentinel->n_peers,
				       &sentinel->choice.master, n_listed);
}

/* Keeps the warning for sentinel_warnings(), and logs it once it has lasted for a while. */
static void sentinel_note_too_few(struct sentinel *sentinel, const struct sentinel_verdict *verdict)
{
	struct too_few *too_few = &sentinel->too_few;
	const int64_t now_us = sentinel_now_us(sentinel);

	if (now_us >= too_few->until_us)
		*too_few = (struct too_few){.since_us = now_us};
	too_few->until_us = now_us + TOO_FEW_KEPT_MS * MS_US;
	snprintf(too_few->text, sizeof(too_few->text),
		 "only %u of %u sentinels vouch for the master", verdict->n_for, verdict->n_all);
	if (!too_few->is_told && now_us - too_few->since_us >= TOO_FEW_TOLD_MS * MS_US) {
		too_few->is_told = true;
		log_warning("%s: " WARNING_TOO_FEW, sentinel->setup.url->name, too_few->text);
	}
}

bool sentinel_vouch(struct sentinel *sentinel, int64_t since_us,
		    const struct replica_counts *counts, unsigned *n_alive)
{
	const struct sentinel_verdict verdict = opinions_vouch(
		sentinel->opinions, sentinel->n_peers, &sentinel->choice.master, since_us, counts);

	if (verdict.kind == VERDICT_VOUCHED) {
		sentinel->too_few.until_us = 0;
		*n_alive = verdict.n_alive;
		return true;
	}
	if (verdict.kind == VERDICT_TOO_FEW)
		sentinel_note_too_few(sentinel, &verdict);
	sentinel_ask_views(sentinel);
	return false;
}

const char *sentinel_objection(const struct sentinel *sentinel)
{
	const struct too_few *too_few = &sentinel->too_few;

	return sentinel_now_us(sentinel) < too_few->until_us ? too_few->text : NULL;
}

static bool sentinel_is_denied(const struct sentinel *sentinel)
{
	for (unsigned i = 0; i < sentinel->n_peers; i++)
		if (sentinel->opinions[i].state == OPINION_GIVEN && sentinel->peers[i]->denies_view)
			return true;
	return false;
}

void sentinel_warnings(struct sentinel *sentinel, unsigned n_missing, const struct store *store,
		       store_warning_fn *fn, void *arg)
{
	const char *objection = sentinel_objection(sentinel);

	if (objection && sentinel->too_few.is_told)
		warning_report(store, fn, arg, STORE_WARNING_OTHER, WARNING_TOO_FEW, objection);
	else if (n_missing > 0)
		warning_report(store, fn, arg, STORE_WARNING_OTHER, WARNING_MISSING, n_missing,
			       n_missing == 1 ? "" : "s");
	if (opinions_are_alone(sentinel->opinions, sentinel->n_peers))
		warning_report(store, fn, arg, STORE_WARNING_OTHER, WARNING_ALONE);
	if (sentinel_is_denied(sentinel)) {
		warning_report(store, fn, arg, STORE_WARNING_OTHER, WARNING_NO_VIEW);
		sentinel_ask_views(sentinel); /* so that the warning does not outlast its cause */
	}
}

/* ------------------------------------------------------------------ the master */

static bool sentinel_has_only_foreign_peers(const struct sentinel *sentinel)
{
	for (unsigned i = 0; i < sentinel->n_peers; i++)
		if (!sentinel->peers[i]->is_foreign)
			return false;
	return true;
}

const struct conn_address *sentinel_where(const struct sentinel *sentinel, const char **why,
					  bool *lasting)
{
	const bool is_open = choice_awaits_opinion(sentinel->opinions, sentinel->n_peers);

	if (sentinel->choice.is_made)
		return &sentinel->address;
	*why = is_open || !*sentinel->why ? NULL : sentinel->why;
	*lasting = sentinel_has_only_foreign_peers(sentinel);
	return NULL;
}

/* One match is enough: after a restart of the master, the sentinels have its old id for 10 s. */
static bool sentinel_accepts_server(struct sentinel *sentinel)
{
	if (sentinel->is_checked || !*sentinel->server_id || !*sentinel->choice.run_id)
		return true;
	sentinel->is_checked = strcmp(sentinel->server_id, sentinel->choice.run_id) == 0;
	*sentinel->server_id = '\0';
	return sentinel->is_checked;
}

const char *sentinel_check_server(struct sentinel *sentinel, const char *run_id)
{
	snprintf(sentinel->server_id, sizeof(sentinel->server_id), "%s", run_id);
	if (sentinel_accepts_server(sentinel))
		return NULL;
	return "the sentinels name a loopback address, where this host has another "
	       "server; " HINT_MONITOR;
}

static void sentinel_decide(struct sentinel *sentinel)
{
	struct choice *choice = &sentinel->choice;
	const struct choice before = *choice;

	if (choice_update(choice, sentinel->opinions, sentinel->n_peers,
			  sentinel_now_us(sentinel))) {
		if (before.is_made)
			log_info("sentinel: the master %s moved to %s:%d from %s:%d",
				 sentinel->peer_setup.name, choice->master.host,
				 choice->master.port, before.master.host, before.master.port);
		sentinel->address.port = choice->master.port;
		sentinel->is_checked = false;
		*sentinel->server_id = '\0';
		sentinel->setup.moved(sentinel->setup.arg);
	} else if (!sentinel_accepts_server(sentinel)) {
		/* The sentinels have learned the master's id only after the daemon connected. */
		sentinel->setup.moved(sentinel->setup.arg);
	}
}

/* ------------------------------------------------------------------ callbacks of the peers */

static bool sentinel_doubts(struct sentinel_peer *peer, const struct opinion *answer,
			    const char **why)
{
	struct sentinel *sentinel = sentinel_of(peer);

	/*
	 * In a split, the search must not end at a sentinel that has forgotten the other side. If
	 * only two sentinels are left for good, it therefore ends only with the daemon.
	 */
	if (sentinel_is_searching(sentinel) && answer->n_sentinels < SENTINELS_MIN) {
		sentinel->search.last_step_us = sentinel_now_us(sentinel);
		*why = "it knows too few other sentinels";
		return true;
	}
	*why = sentinel->choice.is_made ? "it names another master, but seems cut off from the "
					  "other sentinels"
					: NULL;
	return choice_doubts(&sentinel->choice, sentinel->opinions, sentinel->n_peers, answer,
			     sentinel->setup.is_up(sentinel->setup.arg), sentinel_now_us(sentinel));
}

static void sentinel_note_failure(struct sentinel_peer *peer, const char *why)
{
	struct sentinel *sentinel = sentinel_of(peer);
	const char *hint =
		server_error_classify(peer->ask.error.raw) == SERVER_ERROR_LOGIN
			? "; hint: check sentinel_password in the URL, or sentinel_password_file"
			: "";

	message_format(sentinel->why, sizeof(sentinel->why),
		       "cannot get the address of master %s from any sentinel; %s:%d: %s%s",
		       sentinel->peer_setup.name, peer->address.host, peer->address.port, why,
		       hint);
}

static void sentinel_note_opinion(struct sentinel_peer *peer)
{
	struct sentinel *sentinel = sentinel_of(peer);

	if (!sentinel->denial_told && sentinel_is_denied(sentinel)) {
		sentinel->denial_told = true;
		log_warning("%s: " WARNING_NO_VIEW, sentinel->setup.url->name);
	}
	sentinel_decide(sentinel);
	/* There is no timer for the first choice. A later answer ends its wait. */
	if (!sentinel->choice.is_made && peer->opinion->state == OPINION_GIVEN)
		peer_ask_soon(peer);
	sentinel_search(peer);
}

static void sentinel_note_announcement(struct sentinel_peer *peer)
{
	sentinel_ask(sentinel_of(peer));
}

static const struct peer_class sentinel_peer_class = {
	.skips = sentinel_skips,
	.opened = sentinel_add_siblings,
	.wants_view = sentinel_wants_view,
	.doubts = sentinel_doubts,
	.failed = sentinel_note_failure,
	.changed = sentinel_note_opinion,
	.announced = sentinel_note_announcement,
};

/* ------------------------------------------------------------------ creation and end */

struct sentinel *sentinel_new(const struct sentinel_setup *setup)
{
	const struct url *url = setup->url;
	struct sentinel *sentinel = xcalloc(1, sizeof(*sentinel));

	sentinel->setup = *setup;
	sentinel->peer_setup = (struct peer_setup){
		.class = &sentinel_peer_class,
		.env = setup->env,
		.login = setup->login,
		.name = url->master,
		.timeout_ms = setup->connect_timeout_ms,
	};
	sentinel->address.host = sentinel->choice.master.host;
	sentinel->address.tls = setup->tls;
	for (unsigned i = 0; i < url->n_hosts; i++) {
		const struct conn_address address = {
			.host = url->hosts[i].host,
			.port = url->hosts[i].port,
			.tls = url->sentinel_tls ? setup->tls : NULL,
		};

		sentinel_add_peer(sentinel, &address, false);
	}
	return sentinel;
}

void sentinel_free(struct sentinel *sentinel)
{
	if (!sentinel)
		return;
	for (unsigned i = 0; i < sentinel->n_peers; i++)
		peer_free(sentinel->peers[i]);
	free(sentinel);
}
