/* SPDX-License-Identifier: MIT */
/* The server of the simulation, without the world around it. */
#include "config.h"

#include <inttypes.h>

#include "proto/basics.h"
#include "side.h"
#include "tests/sim/nodes.h"
#include "tests/sim/server.h"

static struct world lone_world;
static struct sim_server *const lone_server = &lone_world.server;
static struct sim_key *const first_key = &lone_world.server.keys[0];
static unsigned *heard_by; /* of the present command */

/* ------------------------------------------------------------------ in place of the network */

bool server_tell(struct sim_server *server, int key, enum store_message what,
		 const struct sim_host *to)
{
	if (!server_listens(server, key, to))
		return false;
	heard_by[to->daemon] |= 1u << what;
	return true;
}

/* ------------------------------------------------------------------ in place of the oracle */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-parameter"

void nodes_raise(struct sim_server *server, int index, int daemon, int64_t floor)
{
	server->keys[index].fence = max_i64(server->keys[index].fence, floor);
}

bool oracle_nobody_holds(struct world *world, int at_key, const char *value)
{
	return true;
}

int64_t trace_tag(const char *token)
{
	return 0;
}

void trace_note(struct world *world, const char *format, int64_t a, int64_t b, int64_t c, int64_t d,
		int64_t e)
{
}

void nodes_removed(struct sim_server *server, int key, const char *value, enum remove_cause cause,
		   int64_t at_us)
{
}

void oracle_removed(struct world *world, int at_key, const char *value, enum remove_cause cause,
		    int64_t at_us)
{
}

void oracle_vanished(struct world *world, int at_key, const char *value)
{
}

void oracle_found(struct world *world, int daemon, const char *value)
{
}

void oracle_acquired(struct daemon *daemon, int key)
{
}

void oracle_removing_mark(struct sim_server *server, int at_key)
{
}

void oracle_breaking(struct world *world, int index)
{
}

void oracle_claimed(struct world *world, int index)
{
}

void oracle_marked(struct world *world, int at_key, const char *value, int64_t ttl_ms,
		   int64_t period)
{
}

#pragma GCC diagnostic pop

/* ------------------------------------------------------------------ struct side */

static void reset(void)
{
	if (first_key->stands)
		server_remove(lone_server, 0, REMOVED_VANISHED,
			      lone_world.now_us); /* frees members */
	memset(lone_server, 0, sizeof(*lone_server));
	lone_server->world = &lone_world;
	lone_server->node = -1;
	lone_world.traits.n_daemons = MAX_DAEMONS;
}

static void set_clock(int64_t now_us)
{
	lone_world.now_us = now_us;
}

static void set_listening(int daemon, bool is_for_loss, bool listens)
{
	unsigned *subscribers = &lone_server->keys[is_for_loss ? loss_channel(0) : 0].subscribers;

	*subscribers &= ~(1u << daemon);
	*subscribers |= (unsigned)listens << daemon;
}

static void lose_counter(void)
{
	first_key->fence = 0;
	first_key->prefix = PREFIX_NONE;
}

static void lose_key(void)
{
	if (server_key(lone_server, 0)->stands && !key_is_shared(first_key))
		server_remove(lone_server, 0, REMOVED_VANISHED, lone_world.now_us);
}

static void execute(int daemon, struct store_op *op, unsigned heard[MAX_DAEMONS])
{
	static struct server_call call; /* the answer points into it */

	server_call_init(&call, op);
	call.daemon = daemon;
	call.counts_on = op->fence.origin;
	heard_by = heard;
	server_execute(lone_server, &call);
	op->status = call.status;
	server_call_answer(&call, op);
}

static void print_expiring(FILE *out, const char *name, const char *value, int64_t expire_ms)
{
	const int64_t left_ms = expire_ms - lone_world.now_us / MS_US;

	if (left_ms > 0)
		fprintf(out, " %s=%.12s/%" PRId64, name, value, left_ms);
}

/* Return: the member whose value sorts next after @after, or NULL if there is none. */
static const struct sim_member *next_member(const char *after)
{
	const struct sim_member *member, *next = NULL;

	LIST_FOREACH (member, &first_key->members, entry) {
		if (strcmp(member->value, after) <= 0)
			continue;
		if (!next || strcmp(member->value, next->value) < 0)
			next = member;
	}
	return next;
}

static void print_queue(FILE *out, const struct sim_queue *queue)
{
	const int64_t left_ms = (queue->expire_us - lone_world.now_us) / MS_US;

	if (left_ms <= 0 || !queue->gap_us)
		return;
	for (unsigned i = 0; i < queue->n; i++)
		fprintf(out, " host=%d.0/%" PRId64, queue->hosts[i].daemon,
			queue->hosts[i].since_us);
	fprintf(out, " gap=%" PRId64 "/%" PRId64, queue->gap_us, left_ms);
}

static void print_keys(FILE *out)
{
	static const char *const prefixes[] = {
		[PREFIX_NONE] = "", [PREFIX_FLAGGED] = "0", [PREFIX_ARMED] = "00"};
	const struct sim_member *member;
	char text[32];

	for (unsigned slot_no = 1; slot_no <= MAX_SLOTS; slot_no++) {
		const struct sim_key *key = server_key(lone_server, slot_key(0, slot_no));

		snprintf(text, sizeof(text), "slot%u", slot_no);
		if (key->stands)
			print_expiring(out, text, key->value, key->expire_ms);
	}
	print_expiring(out, "wish", first_key->writer_is_queued ? "~wish.queued" : "~wish",
		       first_key->writer_until_ms);
	snprintf(text, sizeof(text), STORE_TURN_PREFIX "%d.0", first_key->queue.turn.daemon);
	print_expiring(out, "turn", text, first_key->queue.turn.since_us / MS_US);
	for (member = next_member(""); member; member = next_member(member->value))
		print_expiring(out, "member", member->value, member->expire_ms);
	print_queue(out, &first_key->queue);
	fprintf(out, " counter=%s%" PRId64, prefixes[first_key->prefix], first_key->fence);
}

const struct side simulated_side = {reset,    set_clock, set_listening, lose_counter,
				    lose_key, execute,	 print_keys};
