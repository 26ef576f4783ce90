/* SPDX-License-Identifier: MIT */
/*
 * Keeps track of the members that have a value, or may still get it by an open command.
 *
 * A round is answered before its slowest members are. Without footprints, nearly each release and
 * each failed attempt would need a second RELEASE to all members. Measured by bench/hosts with
 * three and five servers, that costs 34 to 42 % more commands, and one simulation in a hundred
 * keeps a value that nobody holds. Repeating the RELEASE until the value has expired more than
 * triples the commands.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "store/quorum_private.h"
#include "util/alloc.h"

struct footprint *footprint_find(const struct quorum *quorum, const char *key, const char *value)
{
	struct footprint *footprint;

	HASH_FIND_STR(quorum->footprints, value, footprint);
	/* The value may have been stored at another key: of another slot, or before a reload. */
	return footprint && strcmp(footprint->key, key) == 0 ? footprint : NULL;
}

/* Unhashes a footprint that rounds may still use. */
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
	return footprint->stands || footprint_may_follow(footprint) ||
	       any_open(footprint->n_removing);
}

bool footprint_is_left_on(const struct footprint *footprint, const struct part *part)
{
	return (footprint->stands | footprint->appears) & bit_of(part) ||
	       footprint->n_setting[part->index] > 0;
}

/*
 * Finds the footprint of @value, and counts the round as its user.
 * @stands: if there is no footprint, one is made with this value of `stands`; -1: none is made
 *
 * Return: NULL if there is no footprint, or if it belongs to another key.
 */
static struct footprint *footprint_take(const struct round *round, const char *value, int stands)
{
	struct quorum *quorum = round->quorum;
	struct footprint *footprint;

	HASH_FIND_STR(quorum->footprints, value, footprint);
	if (footprint && strcmp(footprint->key, round->ask.key->key) != 0) {
		if (stands < 0 || !footprint->dead || footprint_is_left(footprint))
			return NULL;
		/* The value was at another slot, and was removed there. Make a new footprint. */
		footprint_hide(quorum, footprint);
		footprint = NULL;
	}
	if (!footprint && stands < 0)
		return NULL;
	if (!footprint) {
		footprint_sweep(quorum, now_us(quorum));
		footprint = xcalloc(1, sizeof(*footprint) + strlen(round->ask.key->key) + 1);
		strcpy(footprint->value, value);
		strcpy(footprint->key, round->ask.key->key);
		footprint->stands = (uint16_t)stands;
		footprint->strange = round->ask.verb == STORE_RELEASE;
		HASH_ADD_STR(quorum->footprints, value, footprint);
	}
	footprint->n_rounds++;
	if (stands >= 0) {
		footprint->until_us =
			max_us(footprint->until_us, expired_us(quorum, round->ask.ttl_ms));
		footprint->round = round->number;
	}
	return footprint;
}

void footprint_drop(struct quorum *quorum, struct footprint *footprint)
{
	if (!footprint || --footprint->n_rounds)
		return;
	if (footprint->strange || (footprint->dead && !footprint_is_left(footprint)))
		footprint_free(quorum, footprint);
}

/* Return: the footprint for a RELEASE of a value that may be at any slot; NULL: none. */
static struct footprint *footprint_take_of_slots(const struct round *round)
{
	struct footprint *footprint;

	HASH_FIND_STR(round->quorum->footprints, round->ask.value, footprint);
	if (!footprint)
		return NULL;
	footprint->n_rounds++;
	footprint->ending = true;
	return footprint;
}

void footprints_begin(struct round *round)
{
	const int all = (1 << round->quorum->n) - 1;
	struct footprint *footprint;

	if (slots_of(&round->ask).n > 1) {
		if (round->ask.verb == STORE_RELEASE)
			round->value_footprint = footprint_take_of_slots(round);
		return;
	}
	switch (round->ask.verb) {
	case STORE_ACQUIRE:
		footprint = round->value_footprint = footprint_take(round, round->ask.value, 0);
		if (footprint)
			footprint->ending = footprint->dead = footprint->strange = false;
		break;
	case STORE_REPLACE:
	case STORE_REST:
		footprint = round->next_footprint = footprint_take(round, round->ask.next, 0);
		if (footprint)
			footprint->ending = footprint->dead = footprint->strange = false;
		/* fallthrough */
	case STORE_RELEASE:
		footprint = round->value_footprint = footprint_take(round, round->ask.value, all);
		if (footprint)
			footprint->ending = true;
		break;
	case STORE_EXTEND:
		round->value_footprint = footprint_take(round, round->ask.value, all);
		break;
	case STORE_CHECK:
		round->value_footprint = footprint_take(round, round->ask.value, -1);
		break;
	default:
		break;
	}
}

void footprints_note_sent(const struct part *part, enum store_verb verb)
{
	struct footprint *value = part->round->value_footprint, *next = part->round->next_footprint;

	if (verb == STORE_ACQUIRE && replaces(part->round->ask.verb))
		value = next; /* the member has lost the new value, and gets it again */
	if (value && verb == STORE_ACQUIRE)
		value->n_setting[part->index]++;
	if (next && replaces(verb))
		next->n_setting[part->index]++;
	if (value && (replaces(verb) || verb == STORE_RELEASE))
		value->n_removing[part->index]++;
}

/* Notes whether a lost command may still shorten the expiry of the value. */
static void footprint_note_time(struct footprint *footprint, const struct part *part,
				const struct store_op *op)
{
	if (op->status == STORE_UNKNOWN) {
		if (!footprint->strays || op->ttl_ms < footprint->cut_ms)
			footprint->cut_ms = op->ttl_ms;
		footprint->strays |= bit_of(part);
	} else if (status_is_answer(op->status) && op->settled) {
		footprint->strays &= (uint16_t)~bit_of(part);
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
	struct footprint *value = part->round->value_footprint, *next = part->round->next_footprint;
	const enum store_verb verb = op->verb;

	if (verb == STORE_ACQUIRE && replaces(part->round->ask.verb))
		value = next;
	if (value && verb == STORE_ACQUIRE)
		footprint_note_set(value, part, op);
	if (next && replaces(verb))
		footprint_note_set(next, part, op);
	if (value && (replaces(verb) || verb == STORE_RELEASE)) {
		value->n_removing[part->index]--;
		footprint_note_compared(value, part, op);
	}
	if (value && (verb == STORE_EXTEND || verb == STORE_CHECK))
		footprint_note_compared(value, part, op);
	if (value && verb == STORE_EXTEND)
		footprint_note_time(value, part, op);
}

void footprints_end(const struct round *round)
{
	if (round->value_is_dead && round->value_footprint)
		round->value_footprint->ending = round->value_footprint->dead = true;
	if (round->next_is_dead && round->next_footprint)
		round->next_footprint->ending = round->next_footprint->dead = true;
}
