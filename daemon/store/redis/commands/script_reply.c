/* SPDX-License-Identifier: MIT */
/* Turns replies into answers. Nothing that a server sends is trusted. */
#include "config.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/error_texts.h"

#include "proto/basics.h"
#include "store/redis/commands/script.h"
#include "store/slots.h"
#include "util/alloc.h"

/* Ten years. A longer time is cut to this. */
static const int64_t PTTL_MAX_MS = INT64_C(315360000000);

constexpr int HOLDER_MAX = 1024;
constexpr int BROKEN_MAX = 512;
constexpr int HOSTS_MAX = 1 << 18;
constexpr int KEY_MAX = 1024;
constexpr int HISTORY_MAX = 1 << 18;

/* Reads member i of an array. Return: false unless it is an integer or a string of digits. */
static bool reply_integer(const redisReply *reply, size_t i, int64_t *integer)
{
	const redisReply *member;
	char *end;

	if (i >= reply->elements)
		return false;
	member = reply->element[i];
	if (member->type == REDIS_REPLY_INTEGER) {
		*integer = member->integer;
		return true;
	}
	if (member->type != REDIS_REPLY_STRING || member->len == 0)
		return false;
	*integer = strtoll(member->str, &end, 10);
	return *end == '\0';
}

/* Return: member i if it is a string and not empty; else NULL. */
static const char *reply_text(const redisReply *reply, size_t i)
{
	const redisReply *member = i < reply->elements ? reply->element[i] : NULL;

	return member && member->type == REDIS_REPLY_STRING && member->len > 0 ? member->str : NULL;
}

/* Return: member i if it is a string of up to @max printable ASCII characters; else NULL. */
static const char *reply_words(const redisReply *reply, size_t i, size_t max)
{
	const char *text = reply_text(reply, i);

	for (size_t at = 0; text && text[at]; at++)
		if (at == max || text[at] < ' ' || text[at] > '~')
			return NULL;
	return text;
}

/* Return: member i if it is a string of up to @max bytes; else NULL. Its lines are not checked. */
static const char *reply_lines(const redisReply *reply, size_t i, size_t max)
{
	const char *text = reply_text(reply, i);

	return text && (size_t)reply->element[i]->len <= max ? text : NULL;
}

static bool reply_pttl(const redisReply *reply, size_t i, int64_t *pttl_ms)
{
	if (!reply_integer(reply, i, pttl_ms))
		return false;
	if (*pttl_ms > PTTL_MAX_MS)
		*pttl_ms = PTTL_MAX_MS;
	if (*pttl_ms < -2)
		*pttl_ms = -2;
	return true;
}

/*
 * Return: the number of subscribers, or -1 if that is not known. Valkey 9.1 answers PUBSUB NUMSUB
 * with an impossible number for some channels. That is tolerated, since the number is only a hint
 * that other daemons wait.
 */
static int64_t count_of(int64_t number)
{
	return number >= 0 && number <= INT_MAX ? number : -1;
}

static bool reply_count(const redisReply *reply, size_t i, int64_t *count)
{
	const bool is_integer = reply_integer(reply, i, count);

	*count = count_of(*count);
	return is_integer;
}

/* Reads a number other than 0 as true. */
static bool reply_flag(const redisReply *reply, size_t i, bool *flag)
{
	int64_t number = 0;

	if (!reply_integer(reply, i, &number))
		return false;
	*flag = number != 0;
	return true;
}

/* Reads the reply to SET NX: OK, or nil if the key is taken. No other status is valid. */
static bool script_read_plain(struct store_op *op, const redisReply *reply)
{
	op->status = reply->type == REDIS_REPLY_NIL ? STORE_HELD : STORE_OK;
	return reply->type == REDIS_REPLY_NIL ||
	       (reply->type == REDIS_REPLY_STATUS && strcmp(reply->str, "OK") == 0);
}

static bool is_fence(int64_t number)
{
	return number >= 1 && number < STORE_FENCE_LIMIT;
}

/* Reads the reply to EXEC. The fence stays 0 if INCR answers too little: the counter was lost. */
static bool script_read_transaction(struct store_op *op, const redisReply *reply)
{
	int64_t fence;

	if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
	    !script_read_plain(op, reply->element[0]))
		return false;
	if (op->status == STORE_OK && reply_integer(reply, 1, &fence) && fence > op->fence.floor &&
	    is_fence(fence))
		op->fence.value = fence;
	return true;
}

/* Reads the reply to the GET of a CHECK. */
static bool script_read_check(struct store_op *op, const redisReply *reply)
{
	if (reply->type == REDIS_REPLY_NIL) {
		op->status = STORE_GONE;
		return true;
	}
	if (reply->type != REDIS_REPLY_STRING)
		return false;
	if ((size_t)reply->len == strlen(op->value) &&
	    memcmp(reply->str, op->value, (size_t)reply->len) == 0) {
		op->status = STORE_OK;
	} else {
		op->status = STORE_HELD;
		op->kind = store_kind(reply->str);
	}
	return true;
}

/* Reads the reply to the EXISTS of a LOOK. */
static bool script_read_queue_glance(struct store_op *op, const redisReply *reply)
{
	if (reply->type != REDIS_REPLY_INTEGER)
		return false;
	op->look.hosts = reply->integer == 0 ? "" : NULL;
	op->status = STORE_GONE;
	return true;
}

/* Reads the reply to the GETRANGE of a LOOK. */
static bool script_read_glance(struct store_op *op, const redisReply *reply,
			       struct script_room *room)
{
	if (reply->type != REDIS_REPLY_STRING)
		return false;
	room->found[0] = (struct store_slot){
		.taken = reply->len > 0,
		.kind = store_kind(reply->str),
		.pttl_ms = -2,
	};
	op->look.found = room->found;
	op->status = slots_sum_up(op, room->found);
	return true;
}

/* Could this data be a lock after all? See lua/functions/find_data.lua. @type: NULL: not known */
static bool is_expiring_string(const char *type)
{
	return type && strcmp(type, SCRIPT_EXPIRING_STRING) == 0;
}

/* Sets op->text: the key of this slot is not a lock. @type: NULL: not known */
static void script_set_text(struct store_op *op, struct script_room *room, unsigned slot,
			    const char *type)
{
	if (is_expiring_string(type))
		type = PROTO_TEXT_EXPIRING_STRING;
	snprintf(room->text, sizeof(room->text), "the key %.100s holds %s%.32s" PROTO_TEXT_NO_LOCK,
		 op->key[slot].key, type ? "a " : "a value of the wrong type", type ? type : "");
	op->text = room->text;
}

/* Reads the reply to a LOOK, which has three members for each slot: see lua/look.lua. */
static bool script_read_look(struct store_op *op, const redisReply *reply, struct script_room *room)
{
	const unsigned n_slots = slots_of(op).n;

	if (reply->elements != 2 + 3 * (size_t)n_slots + op->lists_hosts ||
	    !reply_count(reply, 1, &op->receivers))
		return false;
	for (unsigned i = 0; i < n_slots; i++) {
		const size_t at = 2 + 3 * (size_t)i;
		const char *there = reply_text(reply, at + 1);
		const char *text = reply_words(reply, at + 2, HOLDER_MAX);
		struct store_slot *slot = &room->found[i];

		*slot = (struct store_slot){.kind = store_kind(there ? there : ""), .holder = text};
		slot->period = there ? token_period(there) : 0;
		if (reply->element[at + 1]->type == REDIS_REPLY_INTEGER) {
			*slot = (struct store_slot){.kind = STORE_KIND_OTHER};
			if (!is_expiring_string(text))
				script_set_text(op, room, i, text);
		}
		if (!reply_pttl(reply, at, &slot->pttl_ms))
			return false;
		slot->taken = slot->pttl_ms != -2;
	}
	op->look.found = room->found;
	if (op->lists_hosts)
		op->look.hosts = reply_lines(reply, reply->elements - 1, HOSTS_MAX);
	op->status = slots_sum_up(op, room->found);
	return true;
}

/* Reads the reply to an ACQUIRE that found the key taken. */
static bool script_read_held(struct store_op *op, const redisReply *reply)
{
	const char *there = reply_text(reply, 3);

	op->acquire.other = there ? store_other(there) : 0;
	op->acquire.is_foreign = there && store_value_is_foreign(there);
	op->kind = there ? store_kind(there) : STORE_KIND_LOCK;
	op->period = there ? token_period(there) : 0;
	return reply_pttl(reply, 1, &op->pttl_ms) && reply_count(reply, 2, &op->receivers) &&
	       (!op->shared || reply_flag(reply, 6, &op->writer_waits));
}

static bool script_read_fence(struct store_op *op, const redisReply *reply)
{
	const size_t at = op->verb == STORE_ACQUIRE && op->status == STORE_HELD ? 4 : 1;
	const size_t new_at = at == 4 ? 5 : 3;

	if (!op->fence.wanted || (op->verb != STORE_ACQUIRE && op->verb != STORE_REPLACE))
		return true;
	if (!reply_integer(reply, at, &op->fence.value) || !is_fence(op->fence.value))
		return false;
	return reply_flag(reply, new_at, &op->fence.is_new);
}

/* Reads the bare number by which frequent scripts report success. */
static bool script_read_number(struct store_op *op, int64_t number)
{
	op->status = STORE_OK;
	switch (op->verb) {
	case STORE_ACQUIRE:
		if (slots_of(op).n > 1 || number <= -STORE_FENCE_LIMIT)
			return false;
		op->fence.is_new = number < 0;
		op->fence.value = number < 0 ? -number : number;
		return op->fence.wanted ? is_fence(op->fence.value) : number == 0;
	case STORE_REPLACE:
		op->contenders = count_of(number);
		return !op->fence.wanted;
	case STORE_EXTEND:
		if (op->shared)
			return false;
		[[fallthrough]];
	case STORE_RELEASE:
		op->contenders = count_of(number);
		return true;
	default:
		return false;
	}
}

/* May this key of a SCAN belong to a held lock? Fence counters outlive their locks. */
static bool is_worth_listing(const redisReply *key)
{
	const char *suffix;

	if (key->type != REDIS_REPLY_STRING || key->len > KEY_MAX)
		return false;
	for (size_t i = 0; i < (size_t)key->len; i++) {
		if ((unsigned char)key->str[i] < ' ')
			return false;
	}
	suffix = strrchr(key->str, ':');
	return !suffix || strcmp(suffix, ":fence") != 0 || !strchr(key->str, '}');
}

void script_room_deinit(struct script_room *room)
{
	free(room->keys);
	room->keys = NULL;
}

static bool script_read_scan(struct store_op *op, const redisReply *reply, struct script_room *room)
{
	const redisReply *keys;
	const char *cursor;
	size_t size = 1;
	char *end;

	if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
	    !(cursor = reply_text(reply, 0)) || reply->element[1]->type != REDIS_REPLY_ARRAY)
		return false;
	keys = reply->element[1];
	for (size_t i = 0; i < keys->elements; i++)
		size += is_worth_listing(keys->element[i]) ? (size_t)keys->element[i]->len + 1 : 0;
	script_room_deinit(room);
	room->keys = end = xcalloc(size, 1);
	for (size_t i = 0; i < keys->elements; i++) {
		if (is_worth_listing(keys->element[i]))
			end = stpcpy(stpcpy(end, keys->element[i]->str), "\n");
	}
	op->status = STORE_OK;
	op->scan.keys = room->keys;
	op->scan.position.cursor = strtoull(cursor, &end, 10);
	op->scan.position.is_at_end = op->scan.position.cursor == 0;
	return *end == '\0';
}

static bool script_read_done(struct store_op *op, const redisReply *reply, struct script_room *room)
{
	int64_t slot_no;

	switch (op->verb) {
	case STORE_ACQUIRE:
		if (slots_of(op).n == 1 || !reply_integer(reply, 2, &slot_no) || slot_no < 1 ||
		    slot_no > op->slots.n)
			return false;
		op->acquire.slot_no = (unsigned)slot_no;
		return true;
	case STORE_LOOK:
		return script_read_look(op, reply, room);
	case STORE_REPLACE:
		return reply_count(reply, 2, &op->contenders);
	case STORE_BREAK:
		op->broken = reply_words(reply, 1, BROKEN_MAX);
		return true;
	case STORE_EXTEND:
	case STORE_CHECK:
		if (op->extend.restores &&
		    !(reply_integer(reply, 3, &op->fence.value) && is_fence(op->fence.value)))
			return false;
		return op->shared && reply_count(reply, 1, &op->contenders) &&
		       reply_flag(reply, 2, &op->writer_waits);
	case STORE_HISTORY:
		op->history->lines = reply_lines(reply, 1, HISTORY_MAX);
		op->history->unwritable = reply_words(reply, 2, sizeof(room->text));
		return true;
	case STORE_RAISE:
	case STORE_OFFER:
	case STORE_COOLDOWN:
	case STORE_SERVE:
		return true;
	default:
		return false;
	}
}

void script_read_other_type(struct store_op *op, struct script_room *room, const char *type)
{
	op->status = STORE_HELD;
	op->kind = STORE_KIND_OTHER;
	script_set_text(op, room, 0, type);
}

/* Converts a script's number to store_queued.served_ms. */
static uint16_t served_ms_of(int64_t number)
{
	return (uint16_t)max_i64(min_i64(number, STORE_TURN_MAX_MS), 0);
}

/*
 * Sets op->queued from the reply.
 * Return: the script's usual answer in it, or NULL if the reply is malformed.
 */
static const redisReply *script_read_queued(struct store_op *op, const redisReply *reply)
{
	int64_t outcome, position, served_ms;

	/* A bare number: the script has only given or taken a turn, or has not used the queue. */
	if (reply->type == REDIS_REPLY_INTEGER) {
		if (op->verb == STORE_RELEASE && reply->integer < -1)
			op->queued.served_ms =
				served_ms_of(-max_i64(reply->integer, -STORE_TURN_MAX_MS));
		op->queued.others = op->verb == STORE_ACQUIRE;
	}
	if (reply->type != REDIS_REPLY_ARRAY || !reply_integer(reply, 0, &outcome) ||
	    outcome != SCRIPT_QUEUED)
		return reply;
	if (!reply_integer(reply, 2, &position) || position < 0 || position > STORE_POSITION_FAR ||
	    !reply_flag(reply, 3, &op->queued.others) || !reply_integer(reply, 4, &served_ms))
		return NULL;
	op->queued.position = (unsigned char)position;
	op->queued.served_ms = served_ms_of(served_ms);
	return reply->element[1];
}

/*
 * Reads what an ACQUIRE has noted.
 * Return: the script's usual answer, or NULL if the reply is malformed.
 */
static const redisReply *script_read_noted(struct store_op *op, const redisReply *reply)
{
	int64_t outcome, n_slots;

	if (reply->type != REDIS_REPLY_ARRAY || !reply_integer(reply, 0, &outcome) ||
	    outcome != SCRIPT_NOTED)
		return reply;
	if (!reply_flag(reply, 2, &op->acquire.has_listener))
		return NULL;
	if (reply_integer(reply, 3, &n_slots) && n_slots > 0 && n_slots <= STORE_SLOTS_MAX)
		op->acquire.rival_n_slots = (uint8_t)n_slots;
	if (reply->elements > 4) {
		const char *holder = reply_words(reply, 4, HOLDER_MAX);

		op->acquire.holder = holder ? holder : "";
	}
	return reply->element[1];
}

bool script_read(struct store_op *op, const redisReply *reply, struct script_room *room)
{
	int64_t outcome;

	store_op_clear(op);
	if (script_is_transaction(op))
		return script_read_transaction(op, reply);
	if (op->verb == STORE_ACQUIRE && op->acquire.plain && !op->fence.wanted)
		return script_read_plain(op, reply);
	if (op->verb == STORE_CHECK && !op->shared)
		return script_read_check(op, reply);
	if (op->glances_at_queue)
		return script_read_queue_glance(op, reply);
	if (op->is_glance)
		return script_read_glance(op, reply, room);
	if (op->verb == STORE_SCAN)
		return script_read_scan(op, reply, room);
	if (op->queuing.on && !(reply = script_read_queued(op, reply)))
		return false;
	if (op->verb == STORE_ACQUIRE && !(reply = script_read_noted(op, reply)))
		return false;
	if (reply->type == REDIS_REPLY_INTEGER)
		return script_read_number(op, reply->integer);
	if (reply->type != REDIS_REPLY_ARRAY || !reply_integer(reply, 0, &outcome))
		return false;
	if ((op->verb == STORE_LOOK || op->verb == STORE_HISTORY) && outcome != SCRIPT_DONE)
		return false;
	switch (outcome) {
	case SCRIPT_DONE:
		op->status = STORE_OK;
		return script_read_fence(op, reply) && script_read_done(op, reply, room);
	case SCRIPT_HELD:
		op->status = STORE_HELD;
		return script_read_fence(op, reply) &&
		       ((op->verb != STORE_ACQUIRE && !op->queuing.ask) ||
			script_read_held(op, reply));
	case SCRIPT_GONE:
		op->status = STORE_GONE;
		return op->verb != STORE_ACQUIRE && script_read_fence(op, reply);
	case SCRIPT_OTHER:
		script_read_other_type(op, room, reply_words(reply, 1, sizeof(room->text)));
		return op->verb != STORE_RAISE && reply_pttl(reply, 2, &op->pttl_ms);
	default:
		return false;
	}
}
