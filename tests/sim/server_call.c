/* SPDX-License-Identifier: MIT */
/* The way of a command to a simulated server, and of its answer and messages back. */
#include "config.h"

#include <stdio.h>

#include "server.h"

void server_call_init(struct server_call *call, const struct store_op *op)
{
	*call = (struct server_call){0};
	call->queuing = op->queuing;
	call->verb = op->verb;
	call->key = key_index(op->key->key);
	call->pttl_ms = -2;
	call->contenders = call->receivers = -1;
	memcpy(call->value, op->value, TOKEN_SIZE);
	memcpy(call->next, op->next, TOKEN_SIZE);
	if (op->announce)
		snprintf(call->announce, sizeof(call->announce), "%s", op->announce);
	call->ttl_ms = op->ttl_ms + op->margin_ms;
	call->floor = op->fence.floor;
	call->fenced = op->fence.wanted;
	call->proposed = op->fence.proposed;
	call->plain = op->acquire.plain;
	call->want = op->want;
	call->quiet = op->release.quiet;
	call->foreign = op->release.foreign;
	call->seeks_listener = op->acquire.seeks_listener;
	call->keeps_flag = op->fence.is_flagged;
	call->restores = op->extend.restores;
	call->arms = op->fence.arms;
	call->released_fence = op->release.fence;
	call->only_period = op->only_period;
	call->unannounced = op->unannounced;
	call->shared = op->shared;
	call->repeated = op->repeated;
	call->writer_ms = op->writer_ms;
	call->n_slots = op->slots.n;
	call->slot_limit = op->slots.limit;
	call->slots = op->slots.selected;
}

void server_call_answer(struct server_call *call, struct store_op *op)
{
	op->acquire.plain = call->plain;
	op->fence.value = call->fence;
	op->fence.is_new = call->fence_is_new;
	op->acquire.has_listener = call->has_listener;
	op->acquire.other = call->other;
	op->acquire.is_foreign = call->other_is_foreign;
	op->kind = call->kind;
	op->period = call->period;
	op->pttl_ms = call->pttl_ms;
	op->contenders = call->contenders;
	op->receivers = call->receivers;
	op->writer_waits = call->writer_waits;
	op->queued = call->queued;
	op->acquire.slot_no = call->slot;
	if (op->verb == STORE_LOOK && op_is_answered(op)) {
		for (unsigned i = 0; i < MAX_SLOTS; i++)
			call->found[i].holder = *call->holders[i] ? call->holders[i] : NULL;
		op->look.taken = call->taken;
		op->look.cooling = call->cooling;
		op->look.found = call->found;
	}
	op->broken = call->broken[0] ? call->broken : NULL;
}

bool server_listens(const struct sim_server *server, int key, const struct sim_host *host)
{
	return server->world->daemons[host->daemon].n_born == host->born &&
	       server->keys[key].subscribers & 1u << host->daemon;
}

int64_t server_publish(struct sim_server *server, int key, enum store_message what, int from)
{
	const struct world *world = server->world;
	int64_t n = 0;

	for (int i = 0; i < world->traits.n_daemons; i++) {
		const struct sim_host to = {.daemon = i, .born = world->daemons[i].n_born};

		n += i != from && server_tell(server, key, what, &to);
	}
	return n;
}
