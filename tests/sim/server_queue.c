/* SPDX-License-Identifier: MIT */
/* The queue of hosts of a simulated server. */
#include "config.h"

#include "server_queue.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"

constexpr int64_t GAP_US = STORE_TURN_MS * INT64_C(1000);
constexpr int64_t GAP_EVERY_US = 5000000;

static int64_t now_us(const struct sim_server *server)
{
	return server_us(server, server->world->now_us);
}

static struct sim_queue *queue_of(struct sim_server *server, const struct server_call *call)
{
	return &server->keys[key_base(call->key)].queue;
}

static bool is_sender(const struct sim_host *host, const struct server_call *call)
{
	return host->daemon == call->daemon && host->born == call->born;
}

/* Return: the index of the sender's entry, or queue->n if it has none. */
static unsigned find(const struct sim_queue *queue, const struct server_call *call)
{
	unsigned i = 0;

	while (i < queue->n && !is_sender(&queue->hosts[i], call))
		i++;
	return i;
}

static bool is_gap_first(const struct sim_queue *queue)
{
	return queue->gap_us && (!queue->n || queue->gap_us < queue->hosts[0].since_us);
}

static void remove_entry(struct sim_queue *queue, unsigned i)
{
	if (i < queue->n)
		memmove(&queue->hosts[i], &queue->hosts[i + 1],
			(--queue->n - i) * sizeof(*queue->hosts));
}

void hosts_expire_if_empty(struct sim_server *server, const struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);

	if (!queue->n)
		queue->expire_us = now_us(server) + 1000000;
}

static void drop(struct sim_server *server, const struct server_call *call, unsigned i)
{
	remove_entry(queue_of(server, call), i);
	hosts_expire_if_empty(server, call);
}

static void turn_value(char value[TOKEN_SIZE], int daemon, unsigned born)
{
	memset(value, 0, TOKEN_SIZE);
	snprintf(value, TOKEN_SIZE, "~turn.%d.%u", daemon, born);
}

void hosts_open(struct sim_server *server, struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);
	const int64_t now = now_us(server);

	if (!call->queuing.on)
		return;
	call->has_read_queue = true;
	if (now >= queue->expire_us)
		*queue = (struct sim_queue){.turn = queue->turn};
	if (queue->gap_us < 0 && (-queue->gap_us <= now || -queue->gap_us > now + GAP_US))
		queue->gap_us = now + GAP_EVERY_US;
	else if (call->queuing.gap && queue->n && queue->gap_us > now)
		queue->gap_us = now;
}

void hosts_answer(struct sim_server *server, struct server_call *call)
{
	const struct sim_queue *queue = queue_of(server, call);
	const unsigned i = find(queue, call);

	if (!call->has_read_queue)
		return;
	call->queued.position =
		i < queue->n ? (unsigned char)min_i64(i + 1, STORE_POSITION_FAR) : 0;
	call->queued.others = queue->n > (i < queue->n ? 1 : 0);
}

bool hosts_any(struct sim_server *server, const struct server_call *call)
{
	return call->queuing.on && queue_of(server, call)->n > 0;
}

bool hosts_is_first(struct sim_server *server, const struct server_call *call)
{
	return hosts_any(server, call) && find(queue_of(server, call), call) == 0;
}

bool hosts_is_own_turn(const struct server_call *call, const struct sim_key *key)
{
	char value[TOKEN_SIZE];

	turn_value(value, call->daemon, call->born);
	return call->queuing.on && key_is(key, value);
}

bool hosts_may_take(struct sim_server *server, const struct server_call *call,
		    const struct sim_key *key)
{
	if (key->stands)
		return hosts_is_own_turn(call, key) || (call->queuing.called && key_is_turn(key));
	return !hosts_any(server, call) || call->queuing.called ||
	       (hosts_is_first(server, call) &&
		(call->queuing.freed || !is_gap_first(queue_of(server, call))));
}

void hosts_end_gap(struct sim_server *server, const struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);

	if (call->queuing.on && queue->gap_us < 0)
		queue->gap_us = now_us(server) + GAP_EVERY_US;
}

void hosts_enter(struct sim_server *server, const struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);
	const int64_t since_us = now_us(server) - call->queuing.waited_us;
	unsigned i;

	if (queue->n && !is_sender(queue->hosts, call) &&
	    now_us(server) - queue->hosts[0].since_us > 1000000 &&
	    !server_listens(server, key_base(call->key), queue->hosts))
		hosts_tell_first(server, call, STORE_MESSAGE_FIRST);
	i = queue->n;
	queue->expire_us = now_us(server) + 60000000;
	if (!queue->gap_us)
		queue->gap_us = now_us(server) + GAP_EVERY_US;
	if (find(queue, call) < queue->n) {
		if (call->queuing.turn_ms)
			queue->hosts[find(queue, call)].turn_ms = call->queuing.turn_ms;
		return;
	}
	assert(queue->n < MAX_QUEUED);
	server->keys[key_base(call->key)].entered_us[call->daemon] =
		server->world->now_us - call->queuing.waited_us;
	server->keys[key_base(call->key)].entry_delay_us[call->daemon] =
		server->world->now_us - call->submitted_us;
	for (; i > 0 && queue->hosts[i - 1].since_us > since_us; i--)
		queue->hosts[i] = queue->hosts[i - 1];
	queue->hosts[i] =
		(struct sim_host){call->daemon, call->born, since_us, call->queuing.turn_ms};
	if (queue->n++ == 0)
		server_publish(server, key_base(call->key), STORE_MESSAGE_ENTER, call->daemon);
}

bool hosts_tell_first(struct sim_server *server, const struct server_call *call,
		      enum store_message message)
{
	struct sim_queue *queue = queue_of(server, call);

	while (hosts_any(server, call) &&
	       !server_tell(server, key_base(call->key), message, &queue->hosts[0]))
		drop(server, call, 0);
	return hosts_any(server, call);
}

void hosts_leave(struct sim_server *server, const struct server_call *call,
		 enum store_message message, bool had_turn)
{
	struct sim_queue *queue = queue_of(server, call);
	const bool was_first = hosts_is_first(server, call);

	if (!call->queuing.on)
		return;
	drop(server, call, find(queue, call));
	if (was_first || had_turn)
		hosts_tell_first(server, call, message);
}

static void note_served(struct server_call *call, int64_t ms)
{
	call->queued.served_ms = (uint16_t)max_i64(call->queued.served_ms, ms);
}

/* Notes a turn of the first host in the answer. Return: its length in ms. */
static int64_t begin_turn(struct server_call *call, const struct sim_queue *queue)
{
	const int64_t ms = max_i64(queue->hosts[0].turn_ms, STORE_TURN_MS);

	note_served(call, ms);
	return ms;
}

static void open_gap(struct sim_server *server, struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);

	note_served(call, STORE_TURN_MS);
	if (queue->gap_us < 0)
		return;
	TRACE(server->world, "server%d: a gap for k%d", server->node, call->key);
	queue->gap_us = -(now_us(server) + GAP_US);
	server->keys[key_base(call->key)].last_gap_us = server->world->now_us;
	server_publish(server, key_base(call->key), STORE_MESSAGE_GAP, call->daemon);
}

static unsigned n_taken(struct sim_server *server, const struct server_call *call)
{
	unsigned n = 0;

	for (unsigned i = 1; i <= call->n_slots; i++)
		n += server_key(server, slot_key(call->key, i))->stands;
	return n;
}

/* The next key that the command may give as a turn; -1: there is none. */
static int free_key(struct sim_server *server, const struct server_call *call)
{
	if (!call->n_slots)
		return server->keys[call->key].stands ? -1 : call->key;
	if (n_taken(server, call) >= call->slot_limit || key_is_shared(&server->keys[call->key]))
		return -1;
	for (unsigned i = 0; i < call->n_slots; i++)
		if (call->slots >> i & 1 && !server->keys[slot_key(call->key, i + 1)].stands)
			return slot_key(call->key, i + 1);
	return -1;
}

/* Keeps a free key for the first host. */
static void set_turn(struct sim_server *server, struct server_call *call, int key)
{
	const struct sim_queue *queue = queue_of(server, call);
	char value[TOKEN_SIZE];

	turn_value(value, queue->hosts[0].daemon, queue->hosts[0].born);
	server_set(server, key, value, begin_turn(call, queue), false);
	server->keys[key].turn_watch =
		(struct sim_host){call->daemon, call->born, server->world->now_us, 0};
	server->keys[key_base(key)].passes = 0;
}

bool hosts_hand_over(struct sim_server *server, struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);
	const int base = key_base(call->key);

	if (!call->queuing.expected || call->queuing.gap || call->queuing.enter)
		return false;
	if (now_us(server) >= queue->expire_us || !queue->n || is_gap_first(queue))
		return false;
	if (queue->n > 1 && !server_tell(server, base, STORE_MESSAGE_FIRST, &queue->hosts[1]))
		return false;
	if (!server_tell(server, base, STORE_MESSAGE_TURN, &queue->hosts[0]))
		return false;
	server->keys[base].last_deferred_us = server->world->now_us;
	set_turn(server, call, call->key);
	remove_entry(queue, 0);
	return true;
}

void hosts_serve(struct sim_server *server, struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);
	bool gave = false;

	for (int key; (key = free_key(server, call)) >= 0;) {
		if (hosts_any(server, call))
			server->keys[key_base(key)].last_deferred_us = server->world->now_us;
		if (hosts_any(server, call) && is_gap_first(queue)) {
			open_gap(server, call);
			break;
		}
		if (!hosts_tell_first(server, call, STORE_MESSAGE_TURN))
			break;
		set_turn(server, call, key);
		drop(server, call, 0);
		gave = true;
	}
	if (gave)
		hosts_tell_first(server, call, STORE_MESSAGE_FIRST);
}

/* ------------------------------------------------------------------ advice for a quorum */
static bool has_turn(struct sim_server *server, const struct server_call *call)
{
	return now_us(server) < queue_of(server, call)->turn.since_us;
}

static void give_advised_turn(struct sim_server *server, struct server_call *call)
{
	struct sim_queue *queue = queue_of(server, call);

	if (hosts_any(server, call) && is_gap_first(queue)) {
		open_gap(server, call);
	} else if (hosts_tell_first(server, call, STORE_MESSAGE_TURN)) {
		queue->turn = queue->hosts[0];
		queue->turn.since_us = now_us(server) + begin_turn(call, queue) * 1000;
		drop(server, call, 0);
		hosts_tell_first(server, call, STORE_MESSAGE_FIRST);
	}
}

/* Enters the queue. Return: whether the sender may try to acquire the lock. */
static bool ask(struct sim_server *server, struct server_call *call, bool is_free)
{
	const struct sim_queue *queue = queue_of(server, call);
	const bool was_alone = hosts_is_first(server, call) && queue->n == 1;

	hosts_enter(server, call);
	if (has_turn(server, call) && is_sender(&queue->turn, call))
		return true;
	if (was_alone)
		server_publish(server, key_base(call->key), STORE_MESSAGE_ENTER, call->daemon);
	if (has_turn(server, call))
		return false;
	return hosts_is_first(server, call) &&
	       (!is_free || !is_gap_first(queue) || call->queuing.freed);
}

void hosts_advise(struct sim_server *server, struct server_call *call)
{
	const struct store_queuing *queuing = &call->queuing;
	struct sim_queue *queue = queue_of(server, call);
	const struct sim_key *key = server_key(server, call->key);
	const bool is_free = queuing->vacated || free_key(server, call) >= 0;
	bool had_turn;

	hosts_open(server, call);
	call->status = STORE_OK;
	if ((queuing->vacated || queuing->leave) && is_sender(&queue->turn, call))
		queue->turn.since_us = 0;
	if (queuing->leave)
		hosts_leave(server, call, STORE_MESSAGE_FIRST, false);
	if (queuing->call)
		hosts_tell_first(server, call, STORE_MESSAGE_TURN);
	if (queuing->ask && ask(server, call, is_free))
		return;
	if (!queuing->ask && queuing->enter && hosts_any(server, call))
		hosts_enter(server, call);
	hosts_expire_if_empty(server, call);
	had_turn = has_turn(server, call);
	if (is_free && !had_turn)
		give_advised_turn(server, call);
	if (queuing->ask) {
		call->status = STORE_HELD;
		call->other = store_other(is_free || had_turn ? "~turn." : key->value);
		if (has_turn(server, call)) {
			call->pttl_ms = (queue->turn.since_us - now_us(server)) / 1000;
		} else if (!is_free && key->stands) {
			call->kind = store_kind(key->value);
			call->period = token_period(key->value);
			call->pttl_ms = key->expire_ms - now_us(server) / 1000;
		}
	} else if (queuing->vacated && !has_turn(server, call)) {
		call->status = STORE_GONE;
		server_publish(server, key_base(call->key),
			       call->queued.served_ms || queuing->gap ? STORE_MESSAGE_GAP
								      : STORE_MESSAGE_FREE,
			       call->daemon);
	}
}

bool hosts_is_gap_open(const struct sim_server *server, int key)
{
	return -server->keys[key].queue.gap_us > now_us(server);
}
