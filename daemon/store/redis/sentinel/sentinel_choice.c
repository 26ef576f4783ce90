/* SPDX-License-Identifier: MIT */
/* Chooses the master from the opinions of the sentinels. */
#include "config.h"

#include "store/redis/sentinel/sentinel_choice.h"

#include <string.h>

#include "core/data/clock.h"

static unsigned count_voters(const struct opinion *opinions, unsigned n)
{
	unsigned n_voters = 0;

	for (unsigned i = 0; i < n; i++)
		if (opinions[i].state != OPINION_VACANT && opinions[i].state != OPINION_SPARE)
			n_voters++;
	return n_voters;
}

static unsigned count_votes(const struct opinion *opinions, unsigned n,
			    const struct named_server *master)
{
	unsigned n_votes = 0;

	for (unsigned i = 0; i < n; i++)
		if (opinions[i].state == OPINION_GIVEN &&
		    named_server_equals(&opinions[i].master, master))
			n_votes++;
	return n_votes;
}

/* Return: the opinion with the highest epoch, and among those with the most votes; or NULL. */
static const struct opinion *find_best(const struct opinion *opinions, unsigned n)
{
	const struct opinion *best = NULL;
	unsigned n_best_votes = 0;

	for (unsigned i = 0; i < n; i++) {
		const struct opinion *opinion = &opinions[i];
		unsigned n_votes;

		if (opinion->state != OPINION_GIVEN || (best && opinion->epoch < best->epoch))
			continue;
		n_votes = count_votes(opinions, n, &opinion->master);
		if (!best || opinion->epoch > best->epoch || n_votes > n_best_votes) {
			best = opinion;
			n_best_votes = n_votes;
		}
	}
	return best;
}

bool choice_awaits_opinion(const struct opinion *opinions, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (opinions[i].state == OPINION_AWAITED)
			return true;
	return false;
}

bool choice_doubts(struct choice *choice, const struct opinion *opinions, unsigned n,
		   const struct opinion *answer, bool is_master_up, int64_t now_us)
{
	const bool is_outdated = is_master_up && answer->epoch < choice->epoch;
	const bool is_weak =
		answer->is_alone || (is_outdated && count_voters(opinions, n) < answer->quorum);

	if (!choice->answered_us)
		choice->answered_us = now_us;
	if (!is_weak) {
		choice->weak_us = 0;
		return false;
	}
	if (!choice->weak_us)
		choice->weak_us = now_us;
	if (!choice->is_made)
		return now_us - choice->weak_us < CHOICE_FIRST_MS * MS_US;
	if (answer->epoch > choice->epoch || named_server_equals(&answer->master, &choice->master))
		return false;
	return now_us - choice->weak_us < CHOICE_DOUBT_MS * MS_US;
}

/* @best: names another master than the chosen one */
static bool choice_may_follow(const struct choice *choice, const struct opinion *opinions,
			      unsigned n, const struct opinion *best, int64_t now_us)
{
	if (count_votes(opinions, n, &best->master) > count_voters(opinions, n) / 2)
		return true;
	if (!choice->is_made)
		return !choice_awaits_opinion(opinions, n) ||
		       now_us - choice->answered_us >= CHOICE_FIRST_MS * MS_US;
	/* With equal epochs, keep the master as long as any sentinel still names it. */
	if (best->epoch == choice->epoch)
		return !best->is_alone && count_votes(opinions, n, &choice->master) == 0;
	return best->epoch > choice->epoch;
}

/* @best: names the chosen master */
static void choice_confirm(struct choice *choice, const struct opinion *best)
{
	/* A sentinel that has lost its state must not make earlier failovers look new. */
	if (!best->is_alone || best->epoch > choice->epoch)
		choice->epoch = best->epoch;
	if (*best->run_id)
		memcpy(choice->run_id, best->run_id, sizeof(choice->run_id));
}

bool choice_update(struct choice *choice, const struct opinion *opinions, unsigned n,
		   int64_t now_us)
{
	const struct opinion *best = find_best(opinions, n);

	if (!best)
		return false;
	if (choice->is_made && named_server_equals(&best->master, &choice->master)) {
		choice_confirm(choice, best);
		return false;
	}
	if (!choice_may_follow(choice, opinions, n, best, now_us))
		return false;
	choice->is_made = true;
	choice->master = best->master;
	choice->epoch = best->epoch;
	memcpy(choice->run_id, best->run_id, sizeof(choice->run_id));
	return true;
}
