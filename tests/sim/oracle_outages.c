/* SPDX-License-Identifier: MIT */
/*
 * At the end of a wait, an outage is reported while it lasts, and only then.
 *
 * The oracle sees the answers of single servers, so these checks don't cover a quorum.
 */
#include "config.h"

#include "oracle.h"

#include <string.h>

#include "proto/error_texts.h"

/* When the outage ends that has made this command fail; 0: only its connection has failed. */
static int64_t outage_end_us(const struct sim_server *server, const struct store_op *op)
{
	if (op->is_unreplicated)
		return server->replicas_back_us;
	if (server->state != SERVER_UP)
		return server->event.at_us;
	return op->status == STORE_REFUSED ? server->refuse_until_us : 0;
}

/* A full server still answers releases. The daemon takes that for a recovery. */
static bool feigns_recovery(const struct world *world, const struct store_op *op)
{
	return op->verb == STORE_RELEASE && op_is_answered(op) &&
	       world->now_us < world->server.refuse_until_us;
}

void oracle_note_outage(struct daemon *daemon, const struct store_op *op, int key)
{
	const bool is_attempt = op->verb == STORE_ACQUIRE || op->verb == STORE_REPLACE;
	struct sim_request *request;

	if (daemon->world->traits.n_nodes)
		return;
	TAILQ_FOREACH (request, &daemon->requests, entry) {
		if (request->key != key || request->request.state != REQUEST_WAITING)
			continue;
		if (op->verb == STORE_ACQUIRE && op->status == STORE_HELD)
			request->has_met_holder = op->pttl_ms >= 0;
		if (feigns_recovery(daemon->world, op))
			request->outage_end_us = 0;
		if (op_is_answered(op))
			continue;
		request->has_met_holder = false;
		/* If the value expires, the daemon forgets this failure at the next answer. */
		if (op->verb == STORE_ACQUIRE && op->is_unreplicated &&
		    oracle_may_be_in_grace(daemon, key, op->value))
			continue;
		request->has_lacked_replicas |= op->is_unreplicated;
		if (is_attempt)
			request->outage_end_us = outage_end_us(&daemon->world->server, op);
		else if (op->status == STORE_REFUSED && op->written)
			request->outage_end_us = 0; /* the server has begun another outage */
	}
}

/* A daemon learns of missing replicas only from a command of its own. */
static bool has_outage(const struct sim_request *request)
{
	const struct world *world = request->daemon->world;
	const struct sim_server *server = &world->server;

	return server->state != SERVER_UP || world->now_us < server->refuse_until_us ||
	       (request->has_lacked_replicas && world->now_us < server->replicas_back_us);
}

/* A waiter whose own attempt has failed is not told "locked" while that outage lasts. */
static void check_outage_reported(const struct sim_request *request)
{
	struct world *world = request->daemon->world;

	/* Outages end early when the world calms down. An upgraded daemon has a new store. */
	if (world->calm || request->was)
		return;
	/* The store has shown a mark, which ends the wait early. oracle_once.c checks that. */
	if (strcmp(request->request.text, PROTO_TEXT_OTHER_SCHEDULE) == 0)
		return;
	/* A shorter outage may have replaced the one that the request has met. */
	if (world->now_us < request->outage_end_us && has_outage(request))
		world_fail(world, "d%d: %s was refused as locked during an outage",
			   request->daemon->index, mutex_word(request->mutex));
}

/* After the recovery, a waiter behind another host's lock is not told "unavailable". */
static void check_outage_forgotten(const struct sim_request *request)
{
	struct daemon *daemon = request->daemon;

	/* The lock was granted, but has ended before the answer, perhaps with its owner. */
	if (strstr(request->request.text, "before it could be granted"))
		return;
	if (request->has_met_holder && !sim_store_lacks_replicas(daemon->stores[0]))
		world_fail(daemon->world, "d%d: %s was refused as unavailable after the recovery",
			   daemon->index, mutex_word(request->mutex));
}

void oracle_check_outage(const struct sim_request *request)
{
	/* A try, or a waiter that has become a try, is answered by the result of one attempt. */
	if (!request->request.wait_us)
		return;
	if (request->request.outcome == OUTCOME_ALREADY_LOCKED)
		check_outage_reported(request);
	else if (request->request.outcome == OUTCOME_UNAVAILABLE)
		check_outage_forgotten(request);
}
