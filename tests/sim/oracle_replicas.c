/* SPDX-License-Identifier: MIT */
/* A value that too few replicas have confirmed is neither granted nor prolonged. */
#include "config.h"

#include "oracle.h"

#include <string.h>

#include "core/slot/listen.h"

/* The value that the command stores for a new holder; NULL: it is no such command. */
static const char *new_value(const struct store_op *op)
{
	if (op->verb == STORE_ACQUIRE)
		return op->value;
	return op->verb == STORE_REPLACE ? op->next : NULL;
}

bool oracle_may_be_in_grace(struct daemon *daemon, int key, const char *value)
{
	const struct sim_replication *last = &daemon->replication[key];
	const int64_t doubted_us = daemon->world->doubted_us;

	if (strcmp(last->confirmed, value) != 0)
		return false;
	return local_now(daemon) < last->confirmed_us + GRACE_US ||
	       (doubted_us && daemon->world->now_us < doubted_us + 3100 * MS);
}

/* Promise 7: the daemon has had its turn, and begins again at the end of the queue of hosts. */
static void forget_overtakings(struct daemon *daemon, int key)
{
	struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry)
		if (request->key == key)
			memset(request->n_overtaken, 0, sizeof(request->n_overtaken));
}

void oracle_note_replication(struct daemon *daemon, const struct store_op *op, int key)
{
	struct world *world = daemon->world;
	struct sim_replication *last = &daemon->replication[key];
	const char *value = new_value(op);

	if (!value)
		return;
	if (op->status == STORE_OK && strcmp(last->confirmed, value) != 0) {
		strcpy(last->confirmed, value);
		last->confirmed_us = local_now(daemon);
	}
	if (!op->is_unreplicated)
		return;
	last->failed_us = world->now_us;
	forget_overtakings(daemon, key);
	/* The other members of a quorum may have confirmed the value. */
	if (world->traits.n_nodes || oracle_may_be_in_grace(daemon, key, value))
		return;
	strings_add(&world->unreplicated, value);
	last->given_up_us = world->now_us;
}

void oracle_check_turn_used(struct daemon *daemon, const struct store_op *op, int key)
{
	const int64_t given_up_us = daemon->replication[key].given_up_us;
	const int64_t since_us = local_now(daemon) - daemon_local_us(daemon, given_up_us);

	/* Waiters that return after a restart keep the time of their first arrival. */
	if (!given_up_us || daemon->world->traits.resumes ||
	    (daemon->world->nested && daemon->started_us > given_up_us))
		return;
	if (op->queuing.waited_us > since_us + daemon->base->round_trip_us + MS)
		world_fail(daemon->world,
			   "d%d keeps its position for k%d, although it had its turn",
			   daemon->index, key);
}

void oracle_check_prolonging(struct daemon *daemon, const struct store_op *op)
{
	const char *value = op->verb == STORE_EXTEND ? op->value : new_value(op);

	if (value && strings_have(&daemon->world->unreplicated, value))
		world_fail(daemon->world, "d%d prolongs %.6s, which it could not grant",
			   daemon->index, value);
}

void oracle_check_replicated(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;

	if (strings_have(&world->unreplicated, held->value))
		world_fail(world, "d%d has granted %.6s, which the replicas lack",
			   held->daemon->index, held->value);
}
