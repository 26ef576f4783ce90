/* SPDX-License-Identifier: MIT */
/* Fairness between hosts. */
#include "config.h"

#include "core/data/fairness.h"

#include "core/data/clock.h"
#include "proto/basics.h"

/* After another daemon has asked for the mutex, assume for this time that it still waits. */
constexpr int64_t CONTENDER_US = 3 * SECOND_US;
/* How long this daemon leaves the mutex to others after a release. */
constexpr int64_t YIELD_US = 100 * MS_US;
/* After 1 to 4.8 s of constant use, a mutex is left free for 120 ms, for programs that poll. */
constexpr int64_t PAUSE_AFTER_US = SECOND_US;
constexpr int64_t PAUSE_AFTER_MAX_US = 4800 * MS_US;
constexpr int64_t PAUSE_US = 120 * MS_US;
/*
 * While hosts are in the queue, local clients pass the mutex on for SLICE_US. That keeps short
 * locks fast, since a change of host costs one more round trip than a local pass. Clients that
 * waited when the slice began are served until they have held the mutex for BATCH_US in all. That
 * time excludes round trips, so a distant host serves as many of them as a nearby one.
 */
constexpr int64_t SLICE_US = 10 * MS_US;
constexpr int64_t BATCH_US = 18 * MS_US;

bool fairness_has_outsider(const struct fairness *fairness, int64_t now_us)
{
	return now_us < fairness->contender_us;
}

bool fairness_is_contended(const struct fairness *fairness, int64_t now_us)
{
	return fairness->queued_us || fairness_has_outsider(fairness, now_us);
}

bool fairness_is_yielding(const struct fairness *fairness, int64_t now_us)
{
	return now_us < fairness->yield_until_us;
}

enum fair_choice fairness_choose(const struct fairness *fairness, uint32_t handoff_limit,
				 int64_t now_us)
{
	const int64_t after_us = max_i64(fairness->pause_after_us, PAUSE_AFTER_US);

	if (fairness_is_contended(fairness, now_us) && fairness->passes_in_row > handoff_limit)
		return FAIR_REMOTE;
	if (fairness->busy_us && now_us - fairness->busy_us >= after_us)
		return FAIR_PAUSE;
	return FAIR_LOCAL;
}

bool fairness_is_slice_over(const struct fairness *fairness, int64_t next_queued_us,
			    int64_t pass_us, int64_t now_us)
{
	const int64_t used_us = now_us - fairness->slice_us;

	/* A daemon outside the queue uses all of its handoff_limit, so this one does, too. */
	if (!fairness->queued_us || !fairness->passes_in_row ||
	    fairness_has_outsider(fairness, now_us))
		return false;
	if (next_queued_us > fairness->slice_us)
		return used_us >= SLICE_US;
	return used_us - (fairness->passes_in_row - 1) * pass_us >= BATCH_US;
}

void fairness_note_grant(struct fairness *fairness, int64_t now_us)
{
	if (fairness->passes_in_row++ == 0)
		fairness->slice_us = now_us;
}

void fairness_note_contender(struct fairness *fairness, int64_t now_us)
{
	fairness->contender_us = now_us + CONTENDER_US;
}

void fairness_note_taken(struct fairness *fairness)
{
	if (!fairness->pausing)
		return;
	/* Nobody took the mutex during the pause, so double the time until the next pause. */
	fairness->pause_after_us =
		min_i64(2 * max_i64(fairness->pause_after_us, PAUSE_AFTER_US), PAUSE_AFTER_MAX_US);
	fairness->pausing = false;
}

void fairness_note_others(struct fairness *fairness)
{
	fairness->passes_in_row = 0;
	fairness->busy_us = 0;
	if (fairness->pausing)
		fairness->pause_after_us = PAUSE_AFTER_US;
	fairness->pausing = false;
}

void fairness_note_freed(struct fairness *fairness, enum fair_choice choice, int64_t now_us)
{
	/* If no host took its turn, programs that poll have had no chance either. */
	if (choice != FAIR_REMOTE || fairness_has_outsider(fairness, now_us))
		fairness->busy_us = 0;
	/* Reset the count of local grants if others get a chance now, or if no daemon waits. */
	if (choice != FAIR_LOCAL || !fairness_is_contended(fairness, now_us))
		fairness->passes_in_row = 0;
	/* Do not yield to hosts in the queue of hosts: the store keeps the key for their turn. */
	if (choice == FAIR_LOCAL ||
	    (choice == FAIR_REMOTE && !fairness_has_outsider(fairness, now_us)))
		return;
	fairness->pausing = choice == FAIR_PAUSE;
	fairness->yield_until_us = now_us + (choice == FAIR_PAUSE ? PAUSE_US : YIELD_US);
}
