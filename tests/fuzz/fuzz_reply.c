/* SPDX-License-Identifier: MIT */
/* Reads the input as the answers of a Redis server. The first byte chooses the command. */
#include "config.h"

#include "fuzz.h"

#include <hiredis/hiredis.h>
#include <string.h>

#include "serve/report/elsewhere.h"
#include "store/cluster/cluster.h"
#include "store/redis/commands/script.h"
#include "store/redis/conn/server_error.h"
#include "store/redis/replicas/topology.h"
#include "store/redis/sentinel/sentinel_opinion.h"

static char own[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

static bool holds(const redisReply *reply, const char *text)
{
	if (reply->str == text)
		return true;
	for (size_t i = 0; i < reply->elements; i++) {
		if (holds(reply->element[i], text))
			return true;
	}
	return false;
}

/* @how: 0: one lock; 1: a shared one; 2: slots */
static void try_reply(uint8_t asked, unsigned how, const redisReply *reply)
{
	static struct store_key keys[3];
	static struct script_room room;
	struct store_history history = {0};
	struct store_op op = {
		.verb = (enum store_verb)(asked % (STORE_SCAN + 1)),
		.key = keys,
		.history = &history,
		.fence.wanted = asked & 0x10,
		.acquire.plain = (asked & 0x30) == 0x20 && how == 0,
		.want = asked & 0x40,
		.queuing.on = asked & 0x80,
		.queuing.ask = (asked & 0xc0) == 0xc0,
		.lists_hosts = asked & 0x20,
		.ttl_ms = 1000,
		.shared = how == 1,
		.slots.n = how == 2 ? 3 : 0,
	};

	for (unsigned i = 0; i < 3 && !keys[i].key; i++)
		store_key_init_slot(&keys[i], "k", i + 1);

	if (op.verb == STORE_SCAN && how == 2)
		op.verb = STORE_HISTORY;
	op.is_glance = op.verb == STORE_LOOK && how == 1;
	op.glances_at_queue = op.is_glance && reply->type == REDIS_REPLY_INTEGER;
	strcpy(op.value, own);
	if (reply->type == REDIS_REPLY_ERROR) {
		CHECK(server_error_classify(reply->str) <= SERVER_ERROR_REDIRECT);
		return;
	}
	if (!script_read(&op, reply, &room)) {
		script_room_deinit(&room);
		return;
	}
	CHECK(op.status == STORE_OK || op.status == STORE_HELD || op.status == STORE_GONE);
	CHECK(op.fence.value >= 0 && (op.fence.value > 0 || !op.fence.is_new) &&
	      op.fence.value < INT64_C(1) << 53);
	CHECK(op.pttl_ms >= -2 && op.pttl_ms <= INT64_C(315360000000));
	CHECK(op.contenders >= -1 && op.receivers >= -1);
	CHECK(op.acquire.slot_no <= 3 && op.look.taken < 8 &&
	      (op.look.cooling & ~op.look.taken) == 0);
	CHECK((op.look.found != NULL) == (op.verb == STORE_LOOK && !op.glances_at_queue));
	for (unsigned i = 0; op.look.found && i < (how == 2 ? 3 : 1); i++)
		CHECK(!op.look.found[i].holder || holds(reply, op.look.found[i].holder));
	CHECK(!history.lines || holds(reply, history.lines));
	if (op.fence.wanted && op.status == STORE_OK && op.verb <= STORE_REPLACE)
		CHECK(op.fence.value > 0);
	script_room_deinit(&room);
}

static void check_server(const struct named_server *server)
{
	CHECK(memchr(server->host, '\0', sizeof(server->host)) != NULL);
	CHECK(server->port >= 1 && server->port <= 65535);
}

static void try_opinion(const redisReply *reply)
{
	struct opinion opinion = {0};

	opinion_read_sentinels(&opinion, reply);
	opinion_read_replicas(&opinion, reply);
	opinion_read_address(&opinion, reply);
	opinion_read_master(&opinion, reply);
	if (opinion.state == OPINION_GIVEN) {
		check_server(&opinion.master);
		CHECK(opinion.master.host[0] != '\0');
	}
	CHECK(opinion.epoch == 0 || reply->elements >= 2);
	CHECK(opinion.n_sentinels > 0);
	CHECK(opinion.view.n_replicas_alive <= opinion.view.n_replicas_shown);
}

/* The same reply from a sentinel, and from a node of a cluster. */
static void try_topology(const redisReply *reply)
{
	struct hash_slot_range range;
	struct named_server server;

	try_opinion(reply);
	CHECK(!topology_is_announcement(reply) || reply->elements == 3);
	if (reply->type == REDIS_REPLY_ERROR && topology_read_redirection(reply->str, &server))
		check_server(&server);
	for (size_t i = 0; i < reply->elements; i++) {
		if (!topology_read_range(reply->element[i], N_HASH_SLOTS, &range))
			continue;
		check_server(&range.master);
		for (unsigned k = 0; k < range.n_replicas; k++)
			if (topology_read_replica(reply->element[i], k, &server))
				check_server(&server);
		CHECK(range.first <= range.last && range.last < N_HASH_SLOTS);
	}
}

/* hiredis allocates memory for as many members as an answer announces. */
static bool announces_too_much(const uint8_t *data, size_t size)
{
	size_t n_digits = 0;
	bool counts = false;

	for (size_t i = 0; i < size; i++) {
		if (data[i] == '*') {
			counts = true;
			n_digits = 0;
		} else if (data[i] < '0' || data[i] > '9') {
			counts = counts && (data[i] == '+' || data[i] == '-');
		} else if (counts && ++n_digits > 4) {
			return true;
		}
	}
	return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	redisReader *reader;
	void *reply;

	if (size == 0 || announces_too_much(data, size))
		return 0;
	/* The same bytes as the list of hosts in the answer to a LOOK. */
	CHECK(elsewhere_count((struct span){(const char *)data, size}, 1000) >= 0);
	reader = redisReaderCreate();
	CHECK(reader != NULL);
	/* In two pieces, as they may arrive. */
	for (int half = 0; half < 2; half++) {
		const size_t middle = 1 + (size - 1) / 2;
		const size_t from = half ? middle : 1, to = half ? size : middle;

		if (to > from && redisReaderFeed(reader, (const char *)data + from, to - from))
			break;
		while (redisReaderGetReply(reader, &reply) == REDIS_OK && reply) {
			for (unsigned how = 0; how < 3; how++)
				try_reply(data[0], how, reply);
			try_topology(reply);
			freeReplyObject(reply);
		}
	}
	redisReaderFree(reader);
	return 0;
}
