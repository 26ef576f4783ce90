/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/replicas/replica_rule.h"

#include "core/data/clock.h"
#include "proto/basics.h"

/* A short WAIT. An idle Redis may end a WAIT this much late. */
constexpr int64_t SLICE_US = 100 * MS_US;
/* The longest WAIT without judges. */
constexpr int64_t OPTIONAL_US = 400 * MS_US;
/* How long a verdict lets locks do without a replica. That spans two pauses between probes. */
constexpr int64_t VOUCHED_US = 10 * SECOND_US;
/* At this age, a verdict is renewed. */
constexpr int64_t RENEWAL_US = 2 * SECOND_US;
/*
 * A daemon without locks for this long is idle. One with a job each minute is not. While a replica
 * is missing, an idle daemon's next lock waits about 0.3 s for a verdict.
 */
constexpr int64_t IDLE_US = 90 * SECOND_US;
/* What the judges said longer ago does not count. */
constexpr int64_t VERDICT_US = 5 * SECOND_US;
/* What they said this long before the connection to a new master counts. */
constexpr int64_t FIRST_VERDICT_US = 1500 * MS_US;
/*
 * A sentinel may take this long to learn that a replica has its data. Meanwhile a silent replica
 * holds up grants. That protects a late one that the judges know by another address, but only for a
 * daemon that has seen the newcomer join.
 */
constexpr int64_t JOINING_US = 12 * SECOND_US;
/* The pause after a verdict that has changed nothing. Hundreds of daemons may be asking. */
constexpr int64_t VERDICT_PAUSE_US = SECOND_US;
/* The first such verdicts get no pause, since a cluster may show a dead replica as connected. */
constexpr int UNPAUSED_VERDICTS = 3;
/* The pause between the tries of a replica that was too slow. */
constexpr int64_t RETRY_US = 10 * SECOND_US;
/* The most time that counts between two shortfalls, since nobody knows what happened in between. */
constexpr int64_t SHORTFALL_US = 5 * SECOND_US;
/* Shortfalls that are further apart don't add up. */
constexpr int64_t UNRELATED_US = 60 * SECOND_US;

static unsigned n_unexcused(const struct replica_counts *counts)
{
	return counts->n_listed - counts->n_excused;
}

static bool set_contains(const struct replica_set *set, uint64_t hash)
{
	for (unsigned i = 0; i < set->n; i++)
		if (set->hashes[i] == hash)
			return true;
	return false;
}

void replica_set_add(struct replica_set *set, uint64_t hash)
{
	if (set->n < REPLICA_SET_MAX && !set_contains(set, hash))
		set->hashes[set->n++] = hash;
}

unsigned replica_counts_cover(const struct replica_counts *counts,
			      const struct replica_set *reached)
{
	unsigned n_late = 0;

	for (unsigned i = 0; i < counts->late.n; i++)
		n_late += set_contains(reached, counts->late.hashes[i]);
	return n_late > 0 ? counts->n_in_step + n_late : 0;
}

/* Return: the number of replicas that locks wait for without a verdict. */
static unsigned n_all(const struct replica_rule *rule)
{
	/*
	 * The judges' number does not show a departure if they have yet to learn of a newcomer. A
	 * daemon that has never seen the departed replica still takes the newcomer for it.
	 */
	const bool has_one_left = rule->seen.n > rule->counts.unexcused.n;

	return (unsigned)max_i64(rule->n_known, n_unexcused(&rule->counts) + has_one_left);
}

bool replica_rule_misses_replicas(const struct replica_rule *rule)
{
	return rule->mode == REPLICAS_JUDGED && rule->n_needed < n_all(rule);
}

static void set_needed(struct replica_rule *rule, unsigned n)
{
	rule->n_needed = n;
	rule->asked_us = 0;
	rule->n_unpaused = 0;
}

/* ------------------------------------------------------------------ N rises */

static void raise_to(struct replica_rule *rule, unsigned n)
{
	if (n > rule->n_needed)
		set_needed(rule, n);
}

void replica_rule_init_fixed(struct replica_rule *rule, unsigned n_needed)
{
	*rule = (struct replica_rule){.mode = REPLICAS_FIXED, .n_needed = n_needed};
}

void replica_rule_init(struct replica_rule *rule, enum replica_mode mode,
		       const struct replica_counts *counts, unsigned n_known, int64_t now_us)
{
	*rule = (struct replica_rule){.mode = mode, .used_us = now_us};
	replica_rule_take_known(rule, n_known, now_us);
	replica_rule_take_counts(rule, counts, now_us);
	rule->joined_us = 0;
	if (rule->n_needed > counts->n_in_step)
		rule->asked_us = now_us - FIRST_VERDICT_US;
}

void replica_rule_take_known(struct replica_rule *rule, unsigned n_known, int64_t now_us)
{
	const bool has_grown = n_known > rule->n_known;

	if (rule->mode != REPLICAS_JUDGED)
		return;
	rule->n_known = n_known;
	if (has_grown || now_us - rule->vouched_us > VOUCHED_US)
		raise_to(rule, n_all(rule));
}

static void judged_take_counts(struct replica_rule *rule, const struct replica_counts *before,
			       int64_t now_us)
{
	const struct replica_counts *counts = &rule->counts;

	for (unsigned i = 0; i < counts->unexcused.n; i++)
		replica_set_add(&rule->seen, counts->unexcused.hashes[i]);
	/* WAIT only counts, so a newcomer's confirmation could pass for that of another replica. */
	if (counts->unexcused_hash != before->unexcused_hash ||
	    counts->in_step_hash != before->in_step_hash) {
		raise_to(rule, n_all(rule));
		rule->asked_us = 0; /* earlier words of the judges were about other replicas */
	}
	if (n_unexcused(counts) > n_unexcused(before)) {
		rule->joined_us = now_us;
		rule->short_us = 0; /* the newcomer gets the full patience */
	}
	if (counts->n_unreported != before->n_unreported)
		rule->wants_report = counts->n_unreported > 0;
	if (!rule->retry_us)
		raise_to(rule, counts->n_in_step);
	else if (counts->n_in_step <= rule->n_needed)
		rule->retry_us = 0; /* the slow replica has gone */
}

static void optional_take_counts(struct replica_rule *rule, const struct replica_counts *counts,
				 int64_t now_us)
{
	if (counts->are_hidden) {
		if (rule->n_needed == 0 && !rule->retry_us)
			rule->retry_us = now_us;
		return;
	}
	if (counts->n_in_step == 0)
		rule->retry_us = 0;
	/* A second replica would add no certainty, only its delay. */
	rule->n_needed = counts->n_in_step > 0 && !rule->retry_us;
}

void replica_rule_take_counts(struct replica_rule *rule, const struct replica_counts *counts,
			      int64_t now_us)
{
	const struct replica_counts before = rule->counts;

	rule->counts = *counts;
	rule->counts.departure = before.departure;
	if (counts->n_listed < before.n_listed && before.n_in_step > 0 &&
	    counts->in_step_hash != before.in_step_hash)
		rule->counts.departure =
			(struct replica_departure){n_unexcused(&before), rule->counted_us};
	if (rule->mode == REPLICAS_JUDGED)
		judged_take_counts(rule, &before, now_us);
	else if (rule->mode == REPLICAS_OPTIONAL)
		optional_take_counts(rule, counts, now_us);
	rule->counted_us = now_us;
}

bool replica_rule_doubts_counts(const struct replica_rule *rule)
{
	/* If the next WAIT succeeds nevertheless, it may have counted a newcomer. */
	const bool lacks_one = rule->is_short || rule->counts.n_in_step < rule->n_needed;
	/* A proxy may hide the replicas that the judges know. Then no count would show more. */
	const bool lists_any = rule->seen.n > 0;

	return rule->mode == REPLICAS_JUDGED &&
	       (replica_rule_misses_replicas(rule) || (lacks_one && lists_any) ||
		rule->counts.n_excused > 0);
}

bool replica_rule_begin_probe(struct replica_rule *rule, int64_t now_us)
{
	/* A slow replica stays left out, or the next lock would wait for REPLICA_PATIENCE_S. */
	if (now_us - rule->used_us > IDLE_US && !rule->retry_us)
		raise_to(rule, n_all(rule));
	return replica_rule_misses_replicas(rule);
}

/* ------------------------------------------------------------------ WAIT */

unsigned replica_rule_begin_wait(struct replica_rule *rule, int64_t now_us)
{
	const struct replica_counts *counts = &rule->counts;

	rule->used_us = now_us;
	if (rule->wants_report) {
		rule->wants_report = false;
		return (unsigned)max_i64(rule->n_needed, counts->n_in_step + counts->n_unreported);
	}
	if (!rule->retry_us || now_us < rule->retry_us)
		return rule->n_needed;
	rule->retry_us = now_us + RETRY_US;
	return rule->n_needed + 1;
}

/*
 * No WAIT gets more than half of the time, since a missed deadline closes the connection.
 *
 * With judges, the first WAIT is short, so that there is time for a verdict if a replica has died.
 * If all replicas are in step, a long one follows. Many short ones would not do: before Redis 7.2,
 * each waits for all that the master has written by then.
 */
int64_t replica_rule_wait_us(const struct replica_rule *rule, int64_t timeout_us, int64_t left_us,
			     bool is_repeat)
{
	const int64_t usual_us = min_i64(2 * rule->took_us, timeout_us / 3);

	if (rule->mode == REPLICAS_OPTIONAL) {
		const int64_t spare_us = left_us - timeout_us / 2 - SLICE_US;

		return min_i64(spare_us, rule->retry_us ? SLICE_US : OPTIONAL_US);
	}
	if (rule->mode == REPLICAS_FIXED || (is_repeat && rule->counts.n_in_step >= rule->n_needed))
		return left_us / 2;
	return min_i64(left_us / 2, max_i64(usual_us, SLICE_US));
}

int64_t replica_rule_usual_wait_us(const struct replica_rule *rule)
{
	const struct replica_counts *counts = &rule->counts;
	const bool is_well = rule->mode == REPLICAS_JUDGED && !rule->retry_us &&
			     rule->n_needed > 0 && counts->n_in_step >= rule->n_needed &&
			     counts->n_excused == 0;

	return is_well ? rule->took_us : 0;
}

bool replica_rule_fits_timeout(int64_t timeout_us)
{
	return timeout_us >= 4 * SLICE_US;
}

static void note_shortfall(struct replica_rule *rule, unsigned n_confirmed, int64_t now_us)
{
	const int64_t pause_us = now_us - rule->last_short_us;
	/*
	 * The patience was used up on other replicas than the one that fails now. One that fails
	 * shortly before that point gets only the rest of it.
	 */
	const bool is_another =
		rule->short_us >= REPLICA_PATIENCE_S * SECOND_US && n_confirmed < rule->n_confirmed;

	if (pause_us > UNRELATED_US || is_another)
		rule->short_us = 0;
	else if (rule->is_short)
		rule->short_us += min_i64(pause_us, SHORTFALL_US);
	rule->is_short = true;
	rule->n_confirmed = n_confirmed;
	rule->last_short_us = now_us;
	rule->took_us = 0;
}

static void note_success(struct replica_rule *rule, unsigned n_confirmed, int64_t took_us)
{
	rule->is_short = false;
	if (!replica_rule_misses_replicas(rule))
		rule->asked_us = 0;
	rule->n_unpaused = 0;
	rule->took_us = max_i64(took_us, 1);
	if (took_us < SLICE_US && !rule->retry_us)
		rule->short_us = 0; /* the replicas are well again */
	if (rule->retry_us && n_confirmed > rule->n_needed) {
		rule->n_needed++;
		if (rule->n_needed >= rule->counts.n_in_step)
			rule->retry_us = 0;
	}
}

void replica_rule_take_wait(struct replica_rule *rule, unsigned n_confirmed, int64_t took_us,
			    int64_t now_us)
{
	if (rule->mode == REPLICAS_FIXED)
		return;
	if (n_confirmed >= n_unexcused(&rule->counts))
		rule->counted_us = now_us;
	/* A replica has come since the last census, and may be gone again before the next one. */
	if (n_confirmed > rule->counts.n_in_step && n_confirmed >= rule->n_needed)
		rule->counts.departure = (struct replica_departure){n_confirmed, now_us};
	if (rule->mode == REPLICAS_OPTIONAL) {
		rule->n_needed = n_confirmed > 0 && took_us <= SLICE_US;
		rule->retry_us = rule->n_needed > 0 ? 0 : now_us + RETRY_US;
	} else if (n_confirmed < rule->n_needed) {
		note_shortfall(rule, n_confirmed, now_us);
	} else {
		note_success(rule, n_confirmed, took_us);
	}
}

/* ------------------------------------------------------------------ N falls */

static bool has_lost_patience(const struct replica_rule *rule, int64_t now_us)
{
	return rule->is_short && now_us - rule->last_short_us <= SHORTFALL_US &&
	       rule->short_us >= REPLICA_PATIENCE_S * SECOND_US;
}

static bool is_renewal_due(const struct replica_rule *rule, int64_t now_us)
{
	return replica_rule_misses_replicas(rule) && now_us - rule->vouched_us >= RENEWAL_US;
}

bool replica_rule_wants_verdict(struct replica_rule *rule, int64_t now_us, int64_t *since_us)
{
	if (rule->mode != REPLICAS_JUDGED)
		return false;
	if (rule->counts.n_in_step >= rule->n_needed && !has_lost_patience(rule, now_us) &&
	    !is_renewal_due(rule, now_us))
		return false;
	if (!rule->asked_us || now_us - rule->asked_us > VERDICT_US)
		rule->asked_us = now_us;
	*since_us = rule->asked_us;
	return now_us >= rule->asked_us;
}

/* Return: how many replicas could be promoted, as far as the numbers tell. */
static unsigned n_candidates(const struct replica_rule *rule, unsigned n_alive, int64_t now_us)
{
	const struct replica_counts *counts = &rule->counts;
	const bool has_newcomer =
		counts->n_in_step > 0 && rule->joined_us && now_us - rule->joined_us <= JOINING_US;
	/* The judges may not count a newcomer yet. */
	const int64_t n_listed = min_i64(n_alive + has_newcomer, n_unexcused(counts));
	/* What they count may be an excused replica, but also one that has just left the master. */
	const int64_t n_possible = max_i64(rule->n_known, counts->n_listed) - counts->n_excused;
	const int64_t n_reached = max_i64(min_i64(n_alive, n_possible), n_listed);

	return (unsigned)max_i64(counts->n_in_step, n_reached);
}

/*
 * Replicas that have left are forgotten once the master has as many as the judges know. That takes
 * a renewed verdict, because the first one may date from the first moments of a split.
 */
static void note_renewal(struct replica_rule *rule)
{
	rule->asked_us = 0;
	if (n_unexcused(&rule->counts) >= rule->n_known)
		rule->seen = rule->counts.unexcused;
}

void replica_rule_take_verdict(struct replica_rule *rule, unsigned n_alive, int64_t now_us)
{
	const unsigned n = n_candidates(rule, n_alive, now_us);

	rule->vouched_us = rule->asked_us;
	if (n < rule->n_needed) {
		set_needed(rule, n);
		rule->short_us = 0;
		rule->is_short = false;
	} else if (has_lost_patience(rule, now_us)) {
		set_needed(rule, rule->n_confirmed);
		rule->retry_us = now_us + RETRY_US;
		rule->is_short = false;
	} else if (rule->counts.n_in_step >= rule->n_needed) {
		note_renewal(rule);
	} else if (rule->counts.n_listed < rule->n_needed && rule->n_unpaused < UNPAUSED_VERDICTS) {
		rule->n_unpaused++;
		rule->asked_us = now_us;
	} else {
		rule->asked_us = now_us + VERDICT_PAUSE_US;
	}
}
