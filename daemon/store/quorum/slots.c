/* SPDX-License-Identifier: MIT */
/*
 * Acquires one of several slots over a quorum. Each slot is a lock with a majority of its own, so
 * this takes several steps: look at all slots, choose one that most members report as free, and
 * acquire it like any other lock. The value, which is random, decides which slot is tried, so
 * daemons that compete try different ones. After a failed attempt, its value is removed from the
 * members before the next slot is tried. So a value is at one slot only.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "store/quorum/internal.h"

/* An ACQUIRE of one of several slots. Freed when the op is answered. */
struct slots {
	struct quorum *quorum;
	struct store_op *op; /* the submitted op */
	struct store_op sub; /* the current step: a LOOK, an ACQUIRE or a RELEASE */
	unsigned at;	     /* the index of the slot that is tried */
	uint64_t untried;
	int64_t end_us; /* no step begins after this time */
};

static void slots_finish(struct slots *slots, enum store_status status)
{
	struct store_op *op = slots->op;
	const struct store_op *sub = &slots->sub;

	op->status = status;
	op->settled = sub->settled && status_is_answer(status);
	op->lasting = sub->lasting;
	op->leftover = sub->leftover && status != STORE_OK;
	op->fence = sub->fence;
	op->acquire.has_listener = sub->acquire.has_listener;
	op->acquire.doubt_until_us = sub->acquire.doubt_until_us;
	op->contenders = sub->contenders;
	op->receivers = sub->receivers;
	op->text = sub->text;
	advice_note_acquire(slots->quorum, op);
	op->done(op);
	free(slots);
}

static bool is_majority_up(const struct quorum *quorum)
{
	unsigned n_down = 0;

	for (unsigned i = 0; i < quorum->n; i++)
		n_down += store_is_down(quorum->members[i]);
	return n_down <= spare(quorum);
}

static void slots_done(struct store_op *sub);

/* Begins a step: a LOOK at all slots, or an ACQUIRE or RELEASE of the slot `at`. */
static void slots_ask(struct slots *slots, enum store_verb verb)
{
	struct store_op *sub = &slots->sub;

	*sub = *slots->op;
	store_op_clear(sub);
	sub->verb = verb;
	sub->fence.origin = 0; /* use the clock: see quorum.c */
	sub->done = slots_done;
	sub->queuing = (struct store_queuing){0};
	sub->release.thorough = verb == STORE_RELEASE;
	/* Otherwise the next step would wait until a member that is down tries to reconnect. */
	sub->fails_fast = verb == STORE_ACQUIRE && is_majority_up(slots->quorum);
	sub->unannounced = !sub->announce;
	sub->want = sub->want && verb == STORE_ACQUIRE;
	if (verb != STORE_LOOK) {
		sub->key += slots->at;
		sub->slots.n = 0;
	}
	quorum_submit_round(slots->quorum, sub);
}

/*
 * Return: the index of a slot where an earlier ACQUIRE may have set the value, or -1 if there is
 * none.
 */
static int slot_of_placement(const struct slots *slots)
{
	const struct placement *placement = placement_find(slots->quorum, slots->op->value);

	for (unsigned i = 0; placement && i < slots->op->slots.n; i++) {
		if (slots->untried >> i & 1 && strcmp(placement->key, slots->op->key[i].key) == 0)
			return (int)i;
	}
	return -1;
}

/* Tries to acquire the next slot. Return: false if no slot is left, or no time. */
static bool slots_try_next(struct slots *slots)
{
	const unsigned n = (unsigned)__builtin_popcountll(slots->untried);
	const int known = slot_of_placement(slots);
	uint64_t rest = slots->untried;

	if (n == 0 || slots->quorum->ending || now_us(slots->quorum) >= slots->end_us)
		return false;
	/* The random value selects the next slot, so that competing daemons try different ones. */
	for (uint64_t skip = store_other(slots->op->value + 2) % n; skip > 0; skip--)
		rest &= rest - 1;
	slots->at = known >= 0 ? (unsigned)known : (unsigned)__builtin_ctzll(rest);
	slots->untried &= ~(UINT64_C(1) << slots->at);
	slots_ask(slots, STORE_ACQUIRE);
	return true;
}

static void slots_looked(struct slots *slots)
{
	struct store_op *op = slots->op;
	const struct store_op *sub = &slots->sub;
	int known;

	if (!status_is_answer(sub->status)) {
		slots_finish(slots, STORE_REFUSED);
		return;
	}
	op->pttl_ms = sub->pttl_ms;
	/* Search all slots: an earlier ACQUIRE may have set the value at an unselected slot. */
	slots->untried = UINT64_MAX >> (STORE_SLOTS_MAX - op->slots.n);
	known = slot_of_placement(slots);
	if (sub->status == STORE_HELD && known < 0) {
		op->kind = sub->kind;
		op->period = sub->period;
		slots_finish(slots, STORE_HELD);
		return;
	}
	slots->untried &= op->slots.selected & ~sub->look.taken;
	if (known >= 0)
		slots->untried |= UINT64_C(1) << known;
	if (slots_try_next(slots))
		return;
	if (slots->untried)
		slots->sub.text = "the servers did not respond in time";
	slots_finish(slots, slots->untried ? STORE_REFUSED : STORE_HELD);
}

/* Continues after a slot could not be acquired: it was taken, or too few members answered. */
static void slots_failed(struct slots *slots, enum store_status status)
{
	if (status == STORE_HELD && !slots->sub.leftover && slots_try_next(slots))
		return;
	slots->op->acquire.contested = status == STORE_HELD;
	slots_finish(slots, status);
}

static void slots_done(struct store_op *sub)
{
	struct slots *slots = container_of(sub, struct slots, sub);

	if (sub->verb == STORE_LOOK) {
		slots_looked(slots);
	} else if (sub->verb == STORE_RELEASE) {
		/* Without an answer, members may still have the value. The core removes it. */
		sub->leftover |= !status_is_answer(sub->status);
		slots_failed(slots, STORE_HELD);
	} else if (sub->status == STORE_OK) {
		slots->op->acquire.slot_no = slots->at + 1;
		slots_finish(slots, STORE_OK);
	} else if (sub->status == STORE_HELD && sub->leftover && !slots->quorum->ending) {
		slots_ask(slots, STORE_RELEASE);
	} else {
		slots_failed(slots, sub->status);
	}
}

void quorum_acquire_slot(struct quorum *quorum, struct store_op *op)
{
	struct slots *slots = xcalloc(1, sizeof(*slots));

	slots->quorum = quorum;
	slots->op = op;
	slots->end_us = now_us(quorum) + quorum->env.timeout_ms * MS_US;
	/* The core must not add requests to the op, since a slot may be chosen already. */
	op->written = true;
	slots_ask(slots, STORE_LOOK);
}
