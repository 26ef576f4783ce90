/* SPDX-License-Identifier: MIT */
/* The holder of a renewed lock gets time to stop after its lease, before the next holder starts. */
#include "config.h"

#include "oracle.h"

#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "proto/basics.h"

/* A third of the lease, at most 5 s, less what the clocks may drift. */
static int64_t least_margin_us(int64_t ttl_us)
{
	return min_i64(ttl_us / 3, 5 * SECOND) * 95 / 100 - 2 * MS;
}

/* An EXTEND for an earlier holder without a margin may arrive late, and undo that of this one. */
static bool has_lost_margin(const struct sim_lock *held)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	const struct sim_key *key = &world->server.keys[held->at_key];
	const int64_t until_us = daemon_true_us(daemon, held->end_us) + held->margin_us;

	if (world->traits.n_nodes || !view_lock_claim(held->lock)->internal ||
	    oracle_is_clear(daemon, SECOND))
		return false;
	return key_is(key, held->value) &&
	       key_expire_ms(key, held->value) * MS < server_us(&world->server, until_us);
}

void oracle_note_margin(struct sim_lock *held)
{
	const struct claim *claim = view_lock_claim(held->lock);
	const bool is_owed = held->renew && !held->cut_ttl_ms && !claim->is_margin_due;

	held->claim_ttl_us = held->claim_ttl_us ? min_i64(held->claim_ttl_us, claim->lease.ttl_us)
						: claim->lease.ttl_us;
	held->margin_us = is_owed ? least_margin_us(min_i64(held->ttl_us, held->claim_ttl_us)) : 0;
	if (has_lost_margin(held))
		held->margin_us = 0;
}

void oracle_margin_note_extend(struct sim_lock *held, int64_t ttl_ms)
{
	const int64_t ttl_us = ttl_ms * MS;

	if (ttl_us == 0 || ttl_us >= held->claim_ttl_us)
		return;
	held->claim_ttl_us = ttl_us;
	held->margin_us = min_i64(held->margin_us, least_margin_us(ttl_us));
}

static struct sim_stopping stopping_from(const struct sim_lock *held, int64_t from_us)
{
	struct sim_stopping stopping = {
		.from_us = from_us,
		.until_us = held->margin_us > 0 ? from_us + held->margin_us : 0,
		.shared = held->shared,
	};

	strcpy(stopping.value, held->value);
	return stopping;
}

static struct sim_stopping stopping_after_lease(const struct sim_lock *held)
{
	return stopping_from(held, daemon_true_us(held->daemon, held->end_us));
}

void oracle_margin_note_end(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;

	if (!sim_lock_is_valid_at(held, world->now_us))
		world->server.keys[held->at_key].stopping = stopping_after_lease(held);
}

void oracle_loss_declared(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;

	if (held->known && sim_lock_is_valid_at(held, world->now_us))
		world->server.keys[held->at_key].stopping = stopping_from(held, world->now_us);
}

static void check_stopped(const struct sim_lock *held, const struct sim_stopping *last)
{
	struct world *world = held->daemon->world;

	if (world->now_us >= last->until_us || (held->shared && last->shared))
		return;
	if (strings_have(&world->vanished, last->value) ||
	    strings_have(&world->lost, last->value) ||
	    strings_have(&world->released_elsewhere, last->value))
		return;
	/* The margin may be a cooldown, which has a value of its own. */
	if (world->server.keys[held->at_key].last_vanished_us >= last->from_us)
		return;
	world_fail(world, "d%d: k%d was granted %lld us before the margin of %.6s is over",
		   held->daemon->index, held->at_key, (long long)(last->until_us - world->now_us),
		   last->value);
}

void oracle_check_margin(const struct sim_lock *held)
{
	const struct sim_key *key = &held->daemon->world->server.keys[held->at_key];
	const struct sim_lock *other;

	if (held->vanished)
		return;
	check_stopped(held, &key->stopping);
	TAILQ_FOREACH (other, &key->locks, key_entry) {
		const struct sim_stopping stopping = stopping_after_lease(other);

		if (other != held && other->live)
			check_stopped(held, &stopping);
	}
}
