/* SPDX-License-Identifier: MIT */
/*
 * Keeps track of the members that have a value, or may still get it by an open command.
 *
 * A round is answered before its slowest members have answered. Without footprints, nearly each
 * release and each failed attempt would need a second RELEASE to all members. Measured by
 * bench/run host-fairness with three and five servers, that costs 34 to 42 % more commands, and one
 * simulated run in a hundred still leaves a value that nobody holds. Repeating the RELEASE until
 * the value has expired more than triples the commands.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "store/quorum/internal.h"

struct footprint *footprint_find(const struct quorum *quorum, const char *value)
{
	struct footprint *footprint;

	HASH_FIND_STR(quorum->footprints, value, footprint);
	return footprint;
}

/* Removes a footprint from the hash table without freeing it: rounds may still use it. */
static void footprint_hide(struct quorum *quorum, struct footprint *footprint)
{
	if (footprint->hidden)
		return;
	footprint->hidden = true;
	if (quorum->swept == footprint)
		quorum->swept = footprint->hh.next;
	HASH_DEL(quorum->footprints, footprint);
}

void footprint_free(struct quorum *quorum, struct footprint *footprint)
{
	footprint_hide(quorum, footprint);
	free(footprint);
}

/*
 * Checks two footprints, and frees those that have expired. Called for each new footprint, so there
 * are never many expired ones.
 */
static void footprint_sweep(struct quorum *quorum, int64_t at_us)
{
	for (int i = 0; i < 2; i++) {
		struct footprint *footprint = quorum->swept ? quorum->swept : quorum->footprints;

		if (!footprint)
			return;
		quorum->swept = footprint->hh.next;
		if (footprint->n_rounds == 0 && footprint->until_us <= at_us)
			footprint_free(quorum, footprint);
	}
}

/* Return: when the value has surely expired, even if a command is late and a clock is slow. */
static int64_t expired_us(const struct quorum *quorum, int64_t ttl_ms)
{
	return now_us(quorum) + 2 * ttl_ms * MS_US + SECOND_US;
}

static bool any_open(const uint16_t *n_open)
{
	unsigned n = 0;

	for (unsigned i = 0; i < QUORUM_MEMBERS_MAX; i++)
		n += n_open[i];
	return n > 0;
}

bool footprint_may_follow(const struct footprint *footprint)
{
	return footprint->appears || any_open(footprint->n_setting);
}

bool footprint_is_left(const struct footprint *footprint)
{
	return footprint && (footprint->stands || footprint_may_follow(footprint) ||
			     any_open(footprint->n_removing));
}

bool footprint_is_left_on(const struct footprint *footprint, const struct part *part)
{
	return (footprint->stands | footprint->appears) & bit_of(part) ||
	       footprint->n_setting[part->index] > 0;
}

/*
 * Finds or creates the footprint of @value, and takes a reference to it for the round.
 * @stands: for a new footprint, a mask of the members that may have the value
 *
 * Return: NULL if the footprint belongs to another key.
 */
static struct footprint *footprint_take(const struct round *round, const char *value,
					uint16_t stands)
{
	struct quorum *quorum = round->quorum;
	struct footprint *footprint = footprint_find(quorum, value);

	/* The value may have been set at another slot's key, or at the key from before a reload. */
	if (footprint && strcmp(footprint->key, round->ask.key->key) != 0) {
		if (!footprint->dead || footprint_is_left(footprint))
			return NULL;
		/* The value was at another slot, and was removed there. Make a new footprint. */
		footprint_hide(quorum, footprint);
		footprint = NULL;
	}
	if (!footprint) {
		footprint_sweep(quorum, now_us(quorum));
		footprint = xcalloc(1, sizeof(*footprint) + strlen(round->ask.key->key) + 1);
		strcpy(footprint->value, value);
		strcpy(footprint->key, round->ask.key->key);
		footprint->stands = stands;
		footprint->strange = round->ask.verb == STORE_RELEASE;
		HASH_ADD_STR(quorum->footprints, value, footprint);
	}
	footprint->n_rounds++;
	footprint->until_us = max_us(footprint->until_us, expired_us(quorum, round->ask.ttl_ms));
	if (round->ask.verb != STORE_CHECK)
		footprint->round = round->number;
	return footprint;
}

void footprint_drop(struct quorum *quorum, struct footprint *footprint)
{
	if (!footprint || --footprint->n_rounds)
		return;
	if (footprint->strange || (footprint->dead && !footprint_is_left(footprint)))
		footprint_free(quorum, footprint);
}

/* Does the verb remove the command's `value`? */
static bool removes(enum store_verb verb)
{
	return verb == STORE_RELEASE || replaces(verb);
}

/* Return: the footprint of the value that a command of the round sets; NULL: none. */
static struct footprint *footprint_set_by(const struct round *round, enum store_verb verb)
{
	if (verb != STORE_ACQUIRE && !replaces(verb))
		return NULL;
	/* After a REPLACE or COOLDOWN, an ACQUIRE gives `next` to a member that has lost it. */
	return replaces(round->ask.verb) ? round->next_footprint : round->value_footprint;
}

void footprints_begin(struct round *round)
{
	const struct store_op *ask = &round->ask;
	const uint16_t all = (uint16_t)((1 << round->quorum->n) - 1);
	struct footprint *value = NULL, *set;

	if (replaces(ask->verb))
		round->next_footprint = footprint_take(round, ask->next, 0);
	if (ask->verb == STORE_RELEASE && ask->slots.n > 1) {
		/* The value may be at any slot, so the key of the footprint does not matter. */
		value = footprint_find(round->quorum, ask->value);
		if (value)
			value->n_rounds++;
	} else if (removes(ask->verb) || ask->verb == STORE_EXTEND || ask->verb == STORE_CHECK) {
		value = footprint_take(round, ask->value, all);
	} else if (ask->verb == STORE_ACQUIRE) {
		value = footprint_take(round, ask->value, 0);
	}
	round->value_footprint = value;
	set = footprint_set_by(round, ask->verb);
	if (set)
		set->ending = set->dead = set->strange = false;
	if (value && removes(ask->verb))
		value->ending = true;
}

void footprints_note_sent(const struct part *part, enum store_verb verb)
{
	struct footprint *value = part->round->value_footprint;
	struct footprint *set = footprint_set_by(part->round, verb);

	if (set)
		set->n_setting[part->index]++;
	if (value && removes(verb))
		value->n_removing[part->index]++;
}

/* Notes whether a lost command may still shorten the expiry of the value. */
static void footprint_note_time(struct footprint *footprint, const struct part *part,
				const struct store_op *op)
{
	if (op->status == STORE_UNKNOWN) {
		if (!footprint->may_shorten || op->ttl_ms < footprint->cut_ms)
			footprint->cut_ms = op->ttl_ms;
		footprint->may_shorten |= bit_of(part);
	} else if (status_is_answer(op->status) && op->settled) {
		footprint->may_shorten &= (uint16_t)~bit_of(part);
	}
}

/* Updates the footprint after an answer to a command that sets the value. */
static void footprint_note_set(struct footprint *footprint, const struct part *part,
			       const struct store_op *op)
{
	footprint->n_setting[part->index]--;
	if (op->status == STORE_OK) {
		footprint->stands |= bit_of(part);
	} else if (op->status == STORE_UNKNOWN) {
		footprint->appears |= bit_of(part);
		footprint->appears_us = now_us(part->round->quorum) + STORE_UNSETTLED_US;
	}
	footprint_note_time(footprint, part, op);
}

/* Updates the footprint after an answer to a command that acts only if the member has the value. */
static void footprint_note_compared(struct footprint *footprint, const struct part *part,
				    const struct store_op *op)
{
	if (!status_is_answer(op->status))
		return;
	if (op->status == STORE_OK)
		footprint->strange = false;
	if (op->status == STORE_OK && (op->verb == STORE_EXTEND || op->verb == STORE_CHECK)) {
		footprint->stands |= bit_of(part);
		return;
	}
	footprint->stands &= (uint16_t)~bit_of(part);
	/* Keep `appears` after an unsettled answer: a late command may still set the value. */
	if (op->settled || now_us(part->round->quorum) >= footprint->appears_us)
		footprint->appears &= (uint16_t)~bit_of(part);
}

void footprints_note(const struct part *part, const struct store_op *op)
{
	struct footprint *value = part->round->value_footprint;
	struct footprint *set = footprint_set_by(part->round, op->verb);

	if (set)
		footprint_note_set(set, part, op);
	if (!value)
		return;
	if (removes(op->verb))
		value->n_removing[part->index]--;
	if (removes(op->verb) || op->verb == STORE_EXTEND || op->verb == STORE_CHECK)
		footprint_note_compared(value, part, op);
	if (op->verb == STORE_EXTEND)
		footprint_note_time(value, part, op);
}

void footprints_end(const struct round *round)
{
	if (round->value_is_dead && round->value_footprint)
		round->value_footprint->ending = round->value_footprint->dead = true;
	if (round->next_is_dead && round->next_footprint)
		round->next_footprint->ending = round->next_footprint->dead = true;
	/* A cooldown ends by itself, so footprint_sweep() need not wait for that. */
	if (round->ask.verb == STORE_COOLDOWN && round->granted && round->next_footprint)
		round->next_footprint->until_us = 0;
}
