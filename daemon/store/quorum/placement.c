/* SPDX-License-Identifier: MIT */
/*
 * Keeps track of the members that have a value, or may still get it by an open command.
 *
 * A round is answered before its slowest members have answered. Without placements, nearly each
 * release and each failed attempt would need a second RELEASE to all members. Measured by
 * bench/run host-fairness with three and five servers, that costs 34 to 42 % more commands, and one
 * simulated run in a hundred still leaves a value that nobody holds. Repeating the RELEASE until
 * the value has expired more than triples the commands.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/quorum/internal.h"

struct placement *placement_find(const struct quorum *quorum, const char *value)
{
	struct placement *placement;

	HASH_FIND_STR(quorum->placements, value, placement);
	return placement;
}

/* Removes a placement from the hash table without freeing it: rounds may still use it. */
static void placement_hide(struct quorum *quorum, struct placement *placement)
{
	if (placement->hidden)
		return;
	placement->hidden = true;
	if (quorum->swept == placement)
		quorum->swept = placement->hh.next;
	HASH_DEL(quorum->placements, placement);
}

void placement_free(struct quorum *quorum, struct placement *placement)
{
	placement_hide(quorum, placement);
	free(placement);
}

/*
 * Checks two placements, and frees those that have expired. Called for each new placement, so there
 * are never many expired ones.
 */
static void placement_sweep(struct quorum *quorum, int64_t at_us)
{
	for (int i = 0; i < 2; i++) {
		struct placement *placement = quorum->swept ? quorum->swept : quorum->placements;

		if (!placement)
			return;
		quorum->swept = placement->hh.next;
		if (placement->n_rounds == 0 && placement->until_us <= at_us)
			placement_free(quorum, placement);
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

bool placement_may_follow(const struct placement *placement)
{
	return placement->appears || any_open(placement->n_setting);
}

bool placement_is_left(const struct placement *placement)
{
	return placement && (placement->stands || placement_may_follow(placement) ||
			     any_open(placement->n_removing));
}

bool placement_is_left_on(const struct placement *placement, const struct part *part)
{
	return (placement->stands | placement->appears) & bit_of(part) ||
	       placement->n_setting[part->index] > 0;
}

/*
 * Finds or creates the placement of @value, and takes a reference to it for the round.
 * @stands: for a new placement, a mask of the members that may have the value
 *
 * Return: NULL if the placement belongs to another key.
 */
static struct placement *placement_take(const struct round *round, const char *value,
					uint16_t stands)
{
	struct quorum *quorum = round->quorum;
	struct placement *placement = placement_find(quorum, value);

	/* The value may have been set at another slot's key, or at the key from before a reload. */
	if (placement && strcmp(placement->key, round->ask.key->key) != 0) {
		if (!placement->dead || placement_is_left(placement))
			return NULL;
		/* The value was at another slot, and was removed there. Make a new placement. */
		placement_hide(quorum, placement);
		placement = NULL;
	}
	if (!placement) {
		placement_sweep(quorum, now_us(quorum));
		placement = xcalloc(1, sizeof(*placement) + strlen(round->ask.key->key) + 1);
		strcpy(placement->value, value);
		strcpy(placement->key, round->ask.key->key);
		placement->stands = stands;
		placement->strange = round->ask.verb == STORE_RELEASE;
		HASH_ADD_STR(quorum->placements, value, placement);
	}
	placement->n_rounds++;
	placement->until_us = max_i64(placement->until_us, expired_us(quorum, round->ask.ttl_ms));
	if (round->ask.verb != STORE_CHECK)
		placement->round = round->number;
	return placement;
}

void placement_drop(struct quorum *quorum, struct placement *placement)
{
	if (!placement || --placement->n_rounds)
		return;
	if (placement->strange || (placement->dead && !placement_is_left(placement)))
		placement_free(quorum, placement);
}

/* Does the verb remove the command's `value`? */
static bool removes(enum store_verb verb)
{
	return verb == STORE_RELEASE || replaces(verb);
}

/* Return: the placement of the value that a command of the round sets, or NULL if there is none. */
static struct placement *placement_set_by(const struct round *round, enum store_verb verb)
{
	if (verb != STORE_ACQUIRE && !replaces(verb))
		return NULL;
	/* After a REPLACE or COOLDOWN, an ACQUIRE gives `next` to a member that has lost it. */
	return replaces(round->ask.verb) ? round->next_placement : round->value_placement;
}

void placements_begin(struct round *round)
{
	const struct store_op *ask = &round->ask;
	const uint16_t all = (uint16_t)((1 << round->quorum->n) - 1);
	struct placement *value = NULL, *set;

	if (replaces(ask->verb))
		round->next_placement = placement_take(round, ask->next, 0);
	if (ask->verb == STORE_RELEASE && ask->slots.n > 1) {
		/* The value may be at any slot, so the key of the placement does not matter. */
		value = placement_find(round->quorum, ask->value);
		if (value)
			value->n_rounds++;
	} else if (removes(ask->verb) || ask->verb == STORE_EXTEND || ask->verb == STORE_CHECK) {
		value = placement_take(round, ask->value, all);
	} else if (ask->verb == STORE_ACQUIRE) {
		value = placement_take(round, ask->value, 0);
	}
	round->value_placement = value;
	set = placement_set_by(round, ask->verb);
	if (set)
		set->ending = set->dead = set->strange = false;
	if (value && removes(ask->verb))
		value->ending = true;
}

void placements_note_sent(const struct part *part, enum store_verb verb)
{
	struct placement *value = part->round->value_placement;
	struct placement *set = placement_set_by(part->round, verb);

	if (set)
		set->n_setting[part->index]++;
	if (value && removes(verb))
		value->n_removing[part->index]++;
}

/* Notes whether a lost command may still shorten the expiry of the value. */
static void placement_note_time(struct placement *placement, const struct part *part,
				const struct store_op *op)
{
	if (op->status == STORE_UNKNOWN) {
		if (!placement->may_shorten || op->ttl_ms < placement->cut_ms)
			placement->cut_ms = op->ttl_ms;
		placement->may_shorten |= bit_of(part);
	} else if (status_is_answer(op->status) && op->settled) {
		placement->may_shorten &= (uint16_t)~bit_of(part);
	}
}

/* Updates the placement after an answer to a command that sets the value. */
static void placement_note_set(struct placement *placement, const struct part *part,
			       const struct store_op *op)
{
	placement->n_setting[part->index]--;
	if (op->status == STORE_OK) {
		placement->stands |= bit_of(part);
	} else if (op->status == STORE_UNKNOWN) {
		placement->appears |= bit_of(part);
		placement->appears_us = now_us(part->round->quorum) + STORE_UNSETTLED_US;
	}
	placement_note_time(placement, part, op);
}

/* Updates the placement after an answer to a command that acts only if the member has the value. */
static void placement_note_compared(struct placement *placement, const struct part *part,
				    const struct store_op *op)
{
	if (!status_is_answer(op->status))
		return;
	if (op->status == STORE_OK)
		placement->strange = false;
	if (op->status == STORE_OK && (op->verb == STORE_EXTEND || op->verb == STORE_CHECK)) {
		placement->stands |= bit_of(part);
		return;
	}
	placement->stands &= (uint16_t)~bit_of(part);
	/* Keep `appears` after an unsettled answer: a late command may still set the value. */
	if (op->settled || now_us(part->round->quorum) >= placement->appears_us)
		placement->appears &= (uint16_t)~bit_of(part);
}

void placements_note(const struct part *part, const struct store_op *op)
{
	struct placement *value = part->round->value_placement;
	struct placement *set = placement_set_by(part->round, op->verb);

	if (set)
		placement_note_set(set, part, op);
	if (!value)
		return;
	if (removes(op->verb))
		value->n_removing[part->index]--;
	if (removes(op->verb) || op->verb == STORE_EXTEND || op->verb == STORE_CHECK)
		placement_note_compared(value, part, op);
	if (op->verb == STORE_EXTEND)
		placement_note_time(value, part, op);
}

void placements_end(const struct round *round)
{
	if (round->value_is_dead && round->value_placement)
		round->value_placement->ending = round->value_placement->dead = true;
	if (round->next_is_dead && round->next_placement)
		round->next_placement->ending = round->next_placement->dead = true;
	/* A cooldown ends by itself, so placement_sweep() need not wait for that. */
	if (round->ask.verb == STORE_COOLDOWN && round->granted && round->next_placement)
		round->next_placement->until_us = 0;
}
