/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "random_op.h"

#include "proto/basics.h"

#define PICK(source, array) ((array)[random_below(&(source)->random, ARRAY_SIZE(array))])

static const int64_t ttls_ms[] = {50, 400, 2000, 10000};

bool op_source_chance(struct op_source *source, unsigned percent)
{
	return random_chance(&source->random, 100 * percent);
}

void op_source_init(struct op_source *source, uint64_t seed, const struct store_key *keys)
{
	static const unsigned percents[] = {0, 0, 15, 60, 95};

	*source = (struct op_source){.keys = keys, .now_us = INT64_C(1800000000000000)};
	random_seed(&source->random, seed);
	source->is_quorum = op_source_chance(source, 25);
	source->slots_percent = PICK(source, percents);
	source->shared_percent = PICK(source, percents);
	source->queue_percent = source->is_quorum ? 0 : 100 - PICK(source, percents);
}

/* There are few values, so that commands are repeated. Members have values of their own. */
static void choose_value(struct op_source *source, bool is_shared, char value[TOKEN_SIZE])
{
	memset(value, (is_shared ? 'm' : 'a') + (int)random_below(&source->random, 5), TOKEN_LEN);
	value[TOKEN_LEN - 1] = '=';
}

static void choose_slots(struct op_source *source, struct store_op *op)
{
	if (op->shared || !op_source_chance(source, source->slots_percent))
		return;
	op->key = source->keys;
	op->slots.n = (unsigned)random_range(&source->random, 2, MAX_SLOTS);
	op->slots.limit = op->slots.n;
	op->slots.selected = (1u << op->slots.n) - 1;
	if (op_source_chance(source, 30))
		op->slots.limit = (unsigned)random_range(&source->random, 1, op->slots.n);
	if (op_source_chance(source, 30))
		op->slots.selected =
			(uint64_t)random_range(&source->random, 1, (int64_t)op->slots.selected);
}

/* A daemon knows the last fence, an older one, or one from a server whose clock is ahead. */
static int64_t choose_floor(struct op_source *source)
{
	const int64_t last = source->fence ? source->fence : source->now_us;
	const int64_t floors[] = {last,	    last,	    last - 5,
				  last + 1, source->now_us, source->now_us + 300000};

	return PICK(source, floors);
}

static void choose_fence(struct op_source *source, struct store_op *op)
{
	op->fence.wanted = op_source_chance(source, 85);
	if (!op->fence.wanted)
		return;
	op->fence.proposed = source->is_quorum;
	if (op_source_chance(source, 80)) {
		op->fence.floor = choose_floor(source);
		op->fence.origin = op_source_chance(source, 50);
	}
}

/* No two hosts have waited equally long, since the order of those is not defined. */
static void enter_queue(struct op_source *source, int daemon, struct store_queuing *queuing)
{
	queuing->enter = true;
	queuing->waited_us = random_below(&source->random, 1500) * MS_US + daemon + 1;
	queuing->turn_ms = daemon == 0 ? 250 : 0;
}

static void choose_holder(struct op_source *source, struct store_op *op, bool may_share)
{
	const struct store_op *grant = &source->grant;

	if (!grant->key || op_source_chance(source, 30)) {
		op->shared = may_share && op_source_chance(source, source->shared_percent);
		choose_value(source, op->shared, op->value);
	} else {
		op->shared = may_share && grant->shared;
		op->key = grant->key;
		memcpy(op->value, grant->value, TOKEN_SIZE);
	}
}

static void make_acquire(struct op_source *source, int daemon, struct store_op *op)
{
	op->shared = op_source_chance(source, source->shared_percent);
	choose_value(source, op->shared, op->value);
	choose_slots(source, op);
	choose_fence(source, op);
	op->announce = op_source_chance(source, 50) ? "pid=1" : NULL;
	op->want = op_source_chance(source, 40);
	op->queuing.on = op_source_chance(source, source->queue_percent);
	if (op->queuing.on) {
		enter_queue(source, daemon, &op->queuing);
		op->queuing.called = op_source_chance(source, 15);
		op->queuing.freed = op_source_chance(source, 20);
	}
	op->acquire.seeks_listener = op->fence.wanted && op_source_chance(source, 60);
	op->repeated = op->shared && op_source_chance(source, 40);
	if (op->shared)
		return;
	if (op->queuing.on || op_source_chance(source, 50))
		op->writer_ms = PICK(source, ttls_ms);
	if (op->slots.n || source->is_quorum)
		return;
	if (op->want || op->announce || op->writer_ms)
		return;
	if (op->fence.origin || !op->fence.wanted)
		op->acquire.plain = op_source_chance(source, 50);
}

/* The holder's daemon has listened for the loss of its lock. */
static void choose_disarming(struct op_source *source, struct store_op *op)
{
	if (!op->shared && !op->slots.n && !op->release.foreign && op_source_chance(source, 40))
		op->release.fence = source->fence;
}

static void make_release(struct op_source *source, int daemon, struct store_op *op)
{
	choose_holder(source, op, true);
	op->want = op_source_chance(source, 30);
	if (op_source_chance(source, 30)) {
		choose_slots(source, op);
		op->release.quiet = source->is_quorum;
		op->release.foreign = !op->shared && op_source_chance(source, 30);
	} else if (op_source_chance(source, source->queue_percent)) {
		op->queuing.on = true;
		op->queuing.expected = op_source_chance(source, 60);
		op->queuing.gap = op_source_chance(source, 20);
		if (op_source_chance(source, 30))
			enter_queue(source, daemon, &op->queuing);
	}
}

/* An OFFER usually follows the last ACQUIRE, and the key is restored for an earlier holder. */
static void make_offer_or_restore(struct op_source *source, struct store_op *op)
{
	op->fence.floor = choose_floor(source);
	if (op->verb == STORE_OFFER) {
		choose_holder(source, op, true);
		op->fence.floor = op_source_chance(source, 70) ? source->fence : op->fence.floor;
	} else {
		op->shared = op_source_chance(source, source->shared_percent);
		choose_value(source, op->shared, op->value);
		op->extend.restores = true;
		op->announce = op_source_chance(source, 50) ? "pid=3" : NULL;
	}
	op->key = source->keys;
}

static void make_cooldown(struct op_source *source, struct store_op *op)
{
	static const char *const prefixes[] = {"~", TOKEN_MARK_PREFIX,
					       TOKEN_MARK_PREFIX "1234567."};
	const char *prefix;

	choose_holder(source, op, false);
	prefix = op->key == source->keys ? PICK(source, prefixes) : "~"; /* slots have no marks */
	memcpy(op->next, op->value, TOKEN_SIZE);
	memcpy(op->next, prefix, strlen(prefix));
	op->queuing.on = op_source_chance(source, source->queue_percent);
	op->queuing.gap = op->queuing.on && op_source_chance(source, 20);
}

static void make_serve(struct op_source *source, int daemon, struct store_op *op)
{
	struct store_queuing *queuing = &op->queuing;

	choose_slots(source, op);
	queuing->on = true;
	queuing->advice = source->is_quorum;
	if (!queuing->advice || op_source_chance(source, 25)) {
		queuing->leave = op_source_chance(source, 50);
		queuing->call = queuing->advice && op_source_chance(source, 30);
	} else if (op_source_chance(source, 65)) {
		queuing->ask = true;
		enter_queue(source, daemon, queuing);
	} else {
		queuing->vacated = true;
		queuing->gap = op_source_chance(source, 20);
		if (op_source_chance(source, 30))
			enter_queue(source, daemon, queuing);
	}
}

static enum store_verb choose_verb(struct op_source *source)
{
	static const enum store_verb others[] = {
		STORE_REPLACE, STORE_EXTEND, STORE_EXTEND,   STORE_CHECK, STORE_LOOK,
		STORE_BREAK,   STORE_RAISE,  STORE_COOLDOWN, STORE_SERVE, STORE_CHECK,
	};

	if (source->is_quorum && op_source_chance(source, 40))
		return STORE_SERVE;
	if (!source->is_quorum && source->fence && op_source_chance(source, 10))
		return STORE_OFFER;
	if (op_source_chance(source, 45))
		return STORE_ACQUIRE;
	return op_source_chance(source, 40) ? STORE_RELEASE : PICK(source, others);
}

void op_source_next(struct op_source *source, int daemon, struct store_op *op)
{
	*op = (struct store_op){.verb = choose_verb(source), .key = source->keys};
	op->ttl_ms = PICK(source, ttls_ms);
	if (op->verb != STORE_COOLDOWN && op_source_chance(source, 30))
		op->margin_ms = PICK(source, ttls_ms);
	switch (op->verb) {
	case STORE_ACQUIRE:
		make_acquire(source, daemon, op);
		break;
	case STORE_REPLACE:
		choose_holder(source, op, false);
		choose_value(source, false, op->next);
		choose_fence(source, op);
		op->announce = op_source_chance(source, 50) ? "pid=2" : NULL;
		break;
	case STORE_RELEASE:
		make_release(source, daemon, op);
		choose_disarming(source, op);
		break;
	case STORE_OFFER:
		op->verb = op_source_chance(source, 50) ? STORE_OFFER : STORE_EXTEND;
		make_offer_or_restore(source, op);
		break;
	case STORE_EXTEND:
	case STORE_CHECK:
		choose_holder(source, op, true);
		if (op->shared && op_source_chance(source, 20))
			op->writer_ms = PICK(source, ttls_ms);
		op->fence.arms =
			op->verb == STORE_CHECK && !op->shared && op_source_chance(source, 80);
		break;
	case STORE_LOOK:
	case STORE_BREAK:
		choose_slots(source, op);
		op->want = op_source_chance(source, 30);
		if (op->verb == STORE_BREAK && op_source_chance(source, 40))
			op->only_period = op_source_chance(source, 70) ? 1234567 : 123456;
		break;
	case STORE_RAISE:
		op->fence.floor = choose_floor(source);
		op->fence.is_flagged = op_source_chance(source, 20);
		break;
	case STORE_COOLDOWN:
		make_cooldown(source, op);
		choose_disarming(source, op);
		break;
	default:
		make_serve(source, daemon, op);
	}
	store_op_clear(op);
}

void op_source_note_answer(struct op_source *source, const struct store_op *op)
{
	if (op->status != STORE_OK || (op->verb != STORE_ACQUIRE && op->verb != STORE_REPLACE))
		return;
	source->grant = *op;
	if (op->verb == STORE_REPLACE)
		memcpy(source->grant.value, op->next, TOKEN_SIZE);
	if (op->acquire.slot_no)
		source->grant.key += op->acquire.slot_no - 1;
	source->fence = max_i64(source->fence, op->fence.value);
}
