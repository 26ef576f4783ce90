/* SPDX-License-Identifier: MIT */
/*
 * The commands of Redis for each verb of a store. The scripts are in lua/.
 * doc/internals/redis.md describes the keys. A new command needs a word in the ACL rule of
 * redmutexd(8).
 */
#include "config.h"

#include "store/redis/commands/script.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/number.h"

#include "core/data/clock.h"
#include "proto/basics.h"
#include "store/slots.h"
#include "util/alloc.h"

/* No key has this name, so it is not an auxiliary suffix, and other locks may have it. */
#define LOSS_SUFFIX ":lost"

/* ------------------------------------------------------------------ words of a script */

/* The keys and arguments of a script. Collected first, since RESP begins with their number. */
struct words {
	size_t n, n_keys, n_numbers;
	struct {
		const char *text, *rest; /* the two parts of the word */
	} at[2 * STORE_SLOTS_MAX + 20];
	char numbers[10][NUMBER_LEN_MAX + 1];
	char channel[32], loss_channel[32], mask[STORE_SLOTS_MAX + 1],
		mode[sizeof("expected,gap,called,freed,leave,ask,vacated,call,list,")];
	char details[(STORE_WAITERS_TIMED + 2) * (NUMBER_LEN_MAX + 1) + 1];
};

static void add(struct words *words, const char *text, const char *rest)
{
	words->at[words->n].text = text;
	words->at[words->n++].rest = rest;
}

/* Return: the digits, which stay valid as long as @words. */
static const char *number_text(struct words *words, int64_t number)
{
	char *text = words->numbers[words->n_numbers++];

	text[number_print(number, text)] = '\0';
	return text;
}

static void add_number(struct words *words, int64_t number)
{
	add(words, number_text(words, number), "");
}

static void add_auxiliary(struct words *words, const struct store_key *key,
			  enum store_auxiliary auxiliary)
{
	add(words, key->stem, store_key_suffix(key, auxiliary));
}

/* Return: the part of the channel's name after the stem {K}, such as ":free" or ":free:3". */
static const char *channel_suffix(const char *suffix, int db, char *text, size_t size)
{
	if (db == 0)
		return suffix;
	snprintf(text, size, "%s:%d", suffix, db);
	return text;
}

char *script_channel(const struct store_key *key, int db)
{
	char text[32];

	return xasprintf(
		"%s%s", key->stem,
		channel_suffix(store_key_suffix(key, STORE_CHANNEL), db, text, sizeof(text)));
}

char *script_loss_channel(const struct store_key *key, int db)
{
	char text[32];

	return xasprintf("%s%s", key->stem, channel_suffix(LOSS_SUFFIX, db, text, sizeof(text)));
}

/* Adds the name of the loss channel, or an empty word. */
static void add_loss_channel(struct words *words, const struct store_op *op,
			     const struct script_caller *caller)
{
	if (op->verb == STORE_BREAK || op->acquire.seeks_listener || op->release.foreign)
		add(words, op->key->stem,
		    channel_suffix(LOSS_SUFFIX, caller->db, words->loss_channel,
				   sizeof(words->loss_channel)));
	else
		add(words, "", "");
}

static void add_channel(struct words *words, const struct store_op *op,
			const struct script_caller *caller)
{
	add(words, op->key->stem,
	    channel_suffix(store_key_suffix(op->key, STORE_CHANNEL), caller->db, words->channel,
			   sizeof(words->channel)));
}

/* Adds the details of this daemon's entry: the length of its turn, and who waits. */
static void add_details(struct words *words, const struct store_op *op)
{
	const struct store_queuing *queuing = &op->queuing;
	char *at = words->details;

	at += number_print(queuing->turn_ms ? queuing->turn_ms : STORE_TURN_MS, at);
	if (queuing->n_waiters) {
		*at++ = ' ';
		at += number_print(queuing->n_waiters, at);
		for (unsigned i = 0; i < queuing->n_waiters && i < STORE_WAITERS_TIMED; i++) {
			*at++ = i == 0 ? ' ' : ',';
			at += number_print(queuing->waited_ms[i], at);
		}
		*at++ = ' ';
	}
	*at = '\0';
	add(words, words->details, queuing->n_waiters && op->announce ? op->announce : "");
}

/* Adds the queue's arguments (lua/README.md), if the queue is used. */
static void add_queuing(struct words *words, const struct store_op *op,
			const struct script_caller *caller)
{
	const struct store_queuing *queuing = &op->queuing;
	const struct {
		bool is_set;
		const char *word;
	} flags[] = {
		{queuing->expected, "expected,"}, {queuing->gap, "gap,"},
		{queuing->called, "called,"},	  {queuing->freed, "freed,"},
		{queuing->leave, "leave,"},	  {queuing->ask, "ask,"},
		{queuing->vacated, "vacated,"},	  {queuing->call, "call,"},
		{queuing->list, "list,"},
	};
	char *mode = words->mode;

	if (!queuing->on)
		return;
	*mode = '\0';
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		if (flags[i].is_set)
			mode = stpcpy(mode, flags[i].word);
	/* See lua/functions/publish.lua. */
	if (caller->is_in_cluster && !*words->mode && !queuing->enter)
		strcpy(mode, "cluster,");
	add(words, words->mode, "");
	add_auxiliary(words, op->key, STORE_HOST_QUEUE);
	add(words, caller->daemon_id, "");
	if (!queuing->enter && !queuing->list)
		return;
	add_number(words, queuing->waited_us);
	if (queuing->turn_ms || queuing->n_waiters || queuing->list)
		add_details(words, op);
}

/* Adds the name of the channel, and the message that the mutex is free. */
static void add_free(struct words *words, const struct store_op *op,
		     const struct script_caller *caller)
{
	if (op->release.quiet)
		return;
	add_channel(words, op, caller);
	add(words, op->want ? "free,want " : "free ", caller->daemon_id);
	add_queuing(words, op, caller);
}

/* If a client waits, adds the channel, and the message "want" that tells other daemons. */
static void add_want(struct words *words, const struct store_op *op,
		     const struct script_caller *caller)
{
	if (!op->want && !op->queuing.on)
		return;
	add_channel(words, op, caller);
	add(words, "want ", caller->daemon_id);
	add_queuing(words, op, caller);
}

/*
 * Adds two arguments: the number that the fence must exceed, and the ttl of the fence counter. If
 * the number is negative, the script need not read the clock. If the ttl is negative, the script
 * must not create a missing counter. If no fence is wanted, the two arguments are empty.
 */
static void add_fence(struct words *words, const struct store_op *op, int64_t ttl_ms)
{
	if (op->fence.wanted) {
		add_number(words, op->fence.origin ? -op->fence.floor : op->fence.floor);
		add_number(words, op->fence.proposed ? -ttl_ms : ttl_ms);
	} else {
		add(words, "", "");
		add(words, "", "");
	}
}

/* ------------------------------------------------------------------ scripts */

static int64_t expiry_ms(const struct store_op *op)
{
	return op->ttl_ms + op->margin_ms;
}

/* Adds the keys and arguments of the script for an op on a shared lock. Return: the script. */
static enum script_id add_shared(struct words *words, const struct store_op *op,
				 const struct script_caller *caller)
{
	add(words, op->key->key, "");
	add_auxiliary(words, op->key, STORE_SHARED);
	add_auxiliary(words, op->key, STORE_WRITER);
	if (op->verb == STORE_ACQUIRE)
		add_auxiliary(words, op->key, STORE_FENCE);
	/* The last ACQUIRE may have been followed by an OFFER, which never goes to a quorum. */
	if (op->verb == STORE_ACQUIRE && op->repeated && op->fence.wanted && !op->fence.proposed)
		add(words, op->key->stem, STORE_SHARED_OFFERS_SUFFIX);
	words->n_keys = words->n;
	add(words, op->value, "");
	switch (op->verb) {
	case STORE_ACQUIRE:
		add_number(words, expiry_ms(op));
		add(words, STORE_MARKER, "");
		add_fence(words, op, caller->counter_ttl_ms);
		add(words, op->announce ? op->announce : "", "");
		add_loss_channel(words, op, caller);
		add_want(words, op, caller);
		return SCRIPT_ACQUIRE_SHARED;
	case STORE_RELEASE:
		add(words, STORE_MARKER, "");
		add_free(words, op, caller);
		return SCRIPT_RELEASE_SHARED;
	default: /* EXTEND, CHECK */
		add(words, STORE_MARKER, "");
		add_number(words, op->writer_ms);
		if (op->verb == STORE_EXTEND) {
			add_number(words, expiry_ms(op));
			add_channel(words, op, caller);
		}
		return SCRIPT_EXTEND_SHARED;
	}
}

/* Does the script use {K}:holder, the key with the announcement of the holder? */
static bool is_announced(const struct store_op *op)
{
	if (op->verb == STORE_ACQUIRE || op->verb == STORE_REPLACE)
		return op->announce;
	if (op->verb == STORE_RAISE || op->verb == STORE_SERVE)
		return false;
	return op->verb == STORE_LOOK || op->verb == STORE_BREAK || !op->unannounced ||
	       op->release.fence;
}

/* Adds the number of slots, and a text with a digit for each: 1 if it is selected, otherwise 0. */
static void add_mask(struct words *words, struct store_slots slots)
{
	for (unsigned i = 0; i < slots.n; i++)
		words->mask[i] = slots.selected >> i & 1 ? SCRIPT_SELECTED : '0';
	words->mask[slots.n] = '\0';
	add_number(words, slots.n);
	add(words, words->mask, "");
}

static enum script_id acquire_script(const struct store_op *op)
{
	return slots_of(op).n > 1  ? SCRIPT_ACQUIRE_SLOT
	       : op->writer_ms > 0 ? SCRIPT_ACQUIRE_WRITER
				   : SCRIPT_ACQUIRE;
}

/* Is the fence counter among the keys of the script? */
static bool has_counter(const struct store_op *op)
{
	if (op->verb == STORE_ACQUIRE)
		return op->fence.wanted || acquire_script(op) != SCRIPT_ACQUIRE;
	return op->verb == STORE_RAISE || (op->verb == STORE_REPLACE && op->fence.wanted);
}

/* Adds the keys of an op whose lock is exclusive. */
static void add_keys(struct words *words, const struct store_op *op, unsigned n_slots)
{
	for (unsigned i = 0; i < n_slots && op->verb != STORE_RAISE; i++)
		add(words, op->key[i].key, "");
	if (op->verb == STORE_ACQUIRE && acquire_script(op) == SCRIPT_ACQUIRE_WRITER) {
		add_auxiliary(words, op->key, STORE_SHARED);
		add_auxiliary(words, op->key, STORE_WRITER);
	}
	if (has_counter(op))
		add_auxiliary(words, op->key, STORE_FENCE);
	for (unsigned i = 0; i < n_slots && is_announced(op); i++)
		add_auxiliary(words, &op->key[i], STORE_HOLDER);
	if (op->release.fence)
		add_auxiliary(words, op->key, STORE_FENCE);
	if (op->verb == STORE_BREAK)
		add_auxiliary(words, op->key, STORE_SHARED);
	words->n_keys = words->n;
}

static enum script_id add_acquire(struct words *words, const struct store_op *op,
				  const struct script_caller *caller)
{
	const enum script_id id = acquire_script(op);

	if (id == SCRIPT_ACQUIRE_SLOT) {
		add_mask(words, slots_of(op));
		add_number(words, op->slots.limit);
	}
	add(words, op->value, "");
	add_number(words, expiry_ms(op));
	if (id == SCRIPT_ACQUIRE_WRITER) {
		add(words, STORE_MARKER, "");
		add_number(words, op->writer_ms);
	}
	add_fence(words, op, caller->counter_ttl_ms);
	add(words, op->announce ? op->announce : "", "");
	add_loss_channel(words, op, caller);
	add_want(words, op, caller);
	return id;
}

/* Only the script for slots can tell a holder of the release, so that the usual one stays fast. */
static enum script_id add_release(struct words *words, const struct store_op *op,
				  const struct script_caller *caller)
{
	if (slots_of(op).n > 1 || op->release.foreign) {
		add_number(words, slots_of(op).n);
		add(words, op->value, "");
		add_loss_channel(words, op, caller);
		add_free(words, op, caller);
		if (op->release.foreign)
			add_auxiliary(words, op->key, STORE_FENCE);
		return SCRIPT_RELEASE_SLOT;
	}
	add(words, op->value, "");
	add_free(words, op, caller);
	if (op->release.fence) {
		add_number(words, op->release.fence);
		add_number(words, caller->counter_ttl_ms);
	}
	return SCRIPT_RELEASE;
}

static enum script_id add_look(struct words *words, const struct store_op *op,
			       const struct script_caller *caller)
{
	add_number(words, slots_of(op).n);
	add_auxiliary(words, op->key, STORE_SHARED);
	if (op->lists_hosts)
		add_auxiliary(words, op->key, STORE_HOST_QUEUE);
	else
		add(words, "", "");
	add(words, caller->daemon_id, "");
	add_channel(words, op, caller);
	if (op->want)
		add(words, "want ", caller->daemon_id);
	return SCRIPT_LOOK;
}

/* Adds the keys and arguments of the script for an op on an exclusive lock. Return: the script. */
static enum script_id add_exclusive(struct words *words, const struct store_op *op,
				    const struct script_caller *caller)
{
	const struct store_slots slots = slots_of(op);

	add_keys(words, op, slots.n);
	switch (op->verb) {
	case STORE_ACQUIRE:
		return add_acquire(words, op, caller);
	case STORE_REPLACE:
		add(words, op->value, "");
		add(words, op->next, "");
		add_number(words, expiry_ms(op));
		add_channel(words, op, caller);
		add_fence(words, op, caller->counter_ttl_ms);
		add(words, op->announce ? op->announce : "", "");
		return SCRIPT_REPLACE;
	case STORE_RELEASE:
		return add_release(words, op, caller);
	case STORE_EXTEND:
		add(words, op->value, "");
		add_number(words, expiry_ms(op));
		add_channel(words, op, caller);
		if (op->fence.keep)
			add_auxiliary(words, op->key, STORE_FENCE);
		return SCRIPT_EXTEND;
	case STORE_COOLDOWN:
		add(words, op->value, "");
		add(words, op->next, "");
		add_number(words, op->ttl_ms);
		add_channel(words, op, caller);
		add(words, "done ", caller->daemon_id);
		add_queuing(words, op, caller);
		return SCRIPT_COOLDOWN;
	case STORE_RAISE:
		add(words, op->fence.is_flagged ? "0" : "", number_text(words, op->fence.floor));
		add_number(words, caller->counter_ttl_ms);
		return SCRIPT_RAISE;
	case STORE_BREAK:
		add_mask(words, slots);
		add_number(words, op->forced);
		add_number(words, op->only_period);
		add(words, STORE_MARKER, "");
		add_auxiliary(words, op->key, STORE_FENCE);
		add_loss_channel(words, op, caller);
		add_free(words, op, caller);
		return SCRIPT_BREAK;
	case STORE_SERVE:
		add_mask(words, slots);
		add_number(words, slots.limit);
		add_free(words, op, caller);
		return op->queuing.advice ? SCRIPT_ADVISE : SCRIPT_SERVE;
	default:
		return add_look(words, op, caller);
	}
}

/* Adds the keys and arguments for an OFFER, or for the EXTEND that may take it up. */
static enum script_id add_offer_or_restore(struct words *words, const struct store_op *op,
					   const struct script_caller *caller)
{
	add(words, op->key->key, "");
	add_auxiliary(words, op->key, STORE_FENCE);
	add(words, op->key->stem, STORE_OFFER_SUFFIX);
	if (op->shared || op->extend.restores)
		add(words, op->key->stem, STORE_SHARED_OFFERS_SUFFIX);
	if (op->extend.restores)
		add_auxiliary(words, op->key, STORE_SHARED);
	if (op->extend.restores && (op->shared || op->announce))
		add_auxiliary(words, op->key, op->shared ? STORE_WRITER : STORE_HOLDER);
	words->n_keys = words->n;
	add(words, op->value, "");
	if (op->verb == STORE_OFFER) {
		add_number(words, op->fence.floor);
		return SCRIPT_OFFER;
	}
	add_number(words, expiry_ms(op));
	add(words, STORE_MARKER, "");
	add_channel(words, op, caller);
	add_number(words, op->fence.floor);
	add_number(words, caller->counter_ttl_ms);
	add(words, op->announce ? op->announce : "", "");
	add_number(words, op->shared);
	return SCRIPT_RESTORE;
}

static enum script_id add_words(struct words *words, const struct store_op *op,
				const struct script_caller *caller)
{
	if (op->verb == STORE_OFFER || op->extend.restores)
		return add_offer_or_restore(words, op, caller);
	if (op->shared)
		return add_shared(words, op, caller);
	return add_exclusive(words, op, caller);
}

/* ------------------------------------------------------------------ commands */

/*
 * A prefix for a script that is sent with the lock's key as its only declared key. The other keys
 * are sent as arguments, and this text moves them to KEYS. %zu: the number of keys; %s: the script
 */
static const char take_keys[] = "local KEYS = {KEYS[1]}\n"
				"for i = 2, %zu do KEYS[i] = table.remove(ARGV, 1) end\n%s";

/*
 * A script that asks a node whether it has any of the op's keys. It tries to read each key. That
 * fails for keys that were moved to another node. The script declares no keys, since a node refuses
 * a script if some of the declared keys were moved.
 */
static const char locate_keys[] =
	"for i = 1, %zu do\n"
	"  local left = redis.pcall('PTTL', ARGV[i])\n"
	"  local gone = type(left) == 'table' and string.find(left.err, 'non local key')\n"
	"  if not gone then\n"
	"    return redis.error_reply('TRYAGAIN the lock is being migrated to another node')\n"
	"  end\n"
	"end\n"
	"return redis.error_reply('ASK the lock has moved to another node')\n";

/*
 * Return: the op without the writes that no lock depends on. While a hash slot moves, the op does
 * not wait for these keys. If it created one that the old node still has, the move would fail.
 */
static struct store_op without_optional_keys(const struct store_op *op)
{
	struct store_op reduced = *op;

	reduced.queuing.on = false;
	reduced.release.fence = 0;
	if (op->shared)
		reduced.announce = NULL;
	return reduced;
}

static void write_script(struct resp *out, const struct store_op *op,
			 const struct script_caller *caller, enum script_form form)
{
	struct words words; /* not zeroed, since it is large */
	struct store_op reduced;
	size_t n_declared;
	char *text = NULL;
	enum script_id id;

	words.n = words.n_numbers = 0;
	if (form == SCRIPT_ALONE) {
		reduced = without_optional_keys(op);
		op = &reduced;
	}
	id = add_words(&words, op, caller);
	n_declared = words.n_keys;
	if (form == SCRIPT_ALONE) {
		text = xasprintf(take_keys, words.n_keys, script_texts[id]);
		n_declared = 1;
	} else if (form == SCRIPT_LOCATE) {
		text = xasprintf(locate_keys, words.n_keys);
		n_declared = 0;
	}
	if (form == SCRIPT_SHORT && *caller->names->sha[id]) {
		resp_command(out, "EVALSHA", 2 + words.n);
		resp_bytes(out, caller->names->sha[id], SCRIPT_SHA_LEN);
	} else {
		resp_command(out, "EVAL", 2 + words.n);
		resp_text(out, text ? text : script_texts[id]);
	}
	free(text);
	resp_integer(out, (int64_t)n_declared);
	for (size_t i = 0; i < words.n; i++)
		resp_joined(out, words.at[i].text, words.at[i].rest);
}

/* Writes SET NX PX. */
static void write_plain(struct resp *out, const struct store_op *op)
{
	resp_encoded(out, "*6\r\n$3\r\nSET\r\n");
	resp_text(out, op->key->key);
	resp_text(out, op->value);
	resp_encoded(out, "$2\r\nNX\r\n$2\r\nPX\r\n");
	resp_integer(out, expiry_ms(op));
}

/* Tests for the two keys in which describe_queue.lua finds hosts. */
static void write_queue_glance(struct resp *out, const struct store_op *op)
{
	char *queue = store_key_auxiliary(op->key, STORE_HOST_QUEUE);

	resp_command(out, "EXISTS", 2);
	resp_text(out, queue);
	resp_joined(out, queue, ":local");
	free(queue);
}

/* Reads the beginning of the value. The key may hold the application's data, of any size. */
static void write_glance(struct resp *out, const struct store_op *op)
{
	resp_command(out, "GETRANGE", 3);
	resp_text(out, op->key->key);
	resp_integer(out, 0);
	resp_integer(out, SCRIPT_PREFIX_LEN - 1);
}

/*
 * The number of keys that one SCAN visits. A server needs about a microsecond for each, and serves
 * nobody else meanwhile. With a distant server, larger batches save most of the time.
 */
constexpr int SCAN_COUNT_MIN = 1000;
constexpr int SCAN_COUNT_MAX = 10000;

static void write_scan(struct resp *out, const struct store_op *op, int64_t round_trip_us)
{
	char cursor[NUMBER_LEN_MAX + 2];

	snprintf(cursor, sizeof(cursor), "%" PRIu64, op->scan.position.cursor);
	resp_command(out, "SCAN", 5);
	resp_text(out, cursor);
	resp_text(out, "MATCH");
	resp_text(out, op->scan.pattern);
	resp_text(out, "COUNT");
	resp_integer(out, min_i64(max_i64(round_trip_us, SCAN_COUNT_MIN), SCAN_COUNT_MAX));
}

static void write_arming_check(struct resp *out, const struct store_op *op)
{
	resp_command(out, "EVAL", 5);
	resp_text(out, script_texts[SCRIPT_ARM]);
	resp_integer(out, 1);
	resp_text(out, op->key->key);
	resp_text(out, op->value);
	resp_joined(out, op->key->stem, store_key_suffix(op->key, STORE_FENCE));
}

static void write_history(struct resp *out, const struct store_op *op)
{
	const enum script_id other = op->history->is_successes ? SCRIPT_SUCCESSES : SCRIPT_HISTORY;

	resp_command(out, "EVAL", 6);
	resp_text(out, script_texts[op->history->is_records ? SCRIPT_RECORDS : other]);
	resp_integer(out, 1);
	resp_text(out, op->key->key);
	resp_text(out, op->history->name ? op->history->name : "");
	resp_text(out, op->history->added ? op->history->added : "");
	resp_integer(out, op->history->now_ms);
}

bool script_is_transaction(const struct store_op *op)
{
	return op->acquire.plain && op->fence.wanted && op->fence.origin;
}

/* Writes SET NX PX and INCR in one transaction, which costs half as much as a script. */
static void write_transaction(struct resp *out, const struct store_op *op)
{
	resp_encoded(out, "*1\r\n$5\r\nMULTI\r\n");
	write_plain(out, op);
	resp_encoded(out, "*2\r\n$4\r\nINCR\r\n");
	resp_joined(out, op->key->stem, store_key_suffix(op->key, STORE_FENCE));
	resp_encoded(out, "*1\r\n$4\r\nEXEC\r\n");
}

void script_write(struct resp *out, const struct store_op *op, const struct script_caller *caller,
		  enum script_form form)
{
	if (op->fence.arms) {
		write_arming_check(out, op);
	} else if (op->verb == STORE_CHECK && !op->shared) {
		resp_command(out, "GET", 1);
		resp_text(out, op->key->key);
	} else if (script_is_transaction(op)) {
		write_transaction(out, op);
	} else if (op->acquire.plain && !op->fence.wanted) {
		write_plain(out, op);
	} else if (op->glances_at_queue) {
		write_queue_glance(out, op);
	} else if (op->is_glance) {
		write_glance(out, op);
	} else if (op->verb == STORE_SCAN) {
		write_scan(out, op, caller->round_trip_us);
	} else if (op->verb == STORE_HISTORY) {
		write_history(out, op);
	} else if (caller->probes_write) {
		/*
		 * The ZREM changes nothing, but as a write it makes the server check
		 * min-replicas-to-write. If the key has a lock, only the ZREM fails, and the other
		 * commands are carried out. A cluster wants all keys in one hash slot, so ZREM uses
		 * the lock's key.
		 */
		resp_command(out, "MULTI", 0);
		resp_command(out, "ZREM", 2);
		resp_text(out, op->key->key);
		resp_text(out, "");
		write_script(out, op, caller, form);
		resp_command(out, "EXEC", 0);
	} else {
		write_script(out, op, caller, form);
	}
}

const redisReply *script_probed_reply(const redisReply *reply)
{
	return reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 ? reply->element[1] : reply;
}

bool script_needs_replicas(const struct store_op *op)
{
	return op->verb == STORE_ACQUIRE || op->verb == STORE_REPLACE || op->verb == STORE_EXTEND;
}
