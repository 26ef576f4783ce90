/* SPDX-License-Identifier: MIT */
/* Decides whether the sentinels vouch for a master. */
#include "config.h"

#include "store/redis/sentinel/sentinel_vouch.h"

#include "core/data/clock.h"
#include "proto/basics.h"

/* A sentinel needs this long to miss another one. */
constexpr int64_t NOTICE_US = 2200 * MS_US;

/* Numbers of sentinels. Each counts once, even if several addresses lead to it. */
struct turnout {
	unsigned n_addressed; /* that the daemon tries to ask */
	unsigned n_heard;     /* that have given an opinion */
	unsigned n_all;	      /* that there are, as far as anybody knows */
};

/* Twins are two opinions that seem to come from the same sentinel. */
static bool are_twins(const struct opinion *a, const struct opinion *b)
{
	return a->state == OPINION_GIVEN && b->state == OPINION_GIVEN && a->view.sender &&
	       a->view.sender == b->view.sender;
}

static bool has_earlier_twin(const struct opinion *opinions, unsigned i)
{
	for (unsigned k = 0; k < i; k++)
		if (are_twins(&opinions[k], &opinions[i]))
			return true;
	return false;
}

static bool opinion_supports(const struct opinion *opinion, const struct named_server *master,
			     int64_t since_us)
{
	const int64_t reached_us = opinion->view.asked_us - opinion->silence_ms * MS_US;

	if (!named_server_equals(&opinion->master, master))
		return false;
	if (opinion->reaches_master && !opinion->view.is_refused)
		return true;
	/* Otherwise, only an answer after the question shows that the master is not cut off. */
	return (opinion->reaches_master || opinion->hears_master) && reached_us >= since_us;
}

/*
 * Two sentinels that have lost their files can have the same list, and so pass for one. Unless both
 * support the master, one of them may be beyond a split, so they count as two.
 */
static bool are_false_twins(const struct opinion *a, const struct opinion *b,
			    const struct named_server *master, int64_t since_us)
{
	if (!a->is_alone && a->n_sentinels >= SENTINELS_MIN)
		return false;
	return !opinion_supports(a, master, since_us) || !opinion_supports(b, master, since_us);
}

/* Has an earlier opinion been counted for the sender of opinions[i]? */
static bool is_repeat(const struct opinion *opinions, unsigned i, const struct named_server *master,
		      int64_t since_us)
{
	for (unsigned k = 0; k < i; k++)
		if (are_twins(&opinions[k], &opinions[i]) &&
		    !are_false_twins(&opinions[k], &opinions[i], master, since_us))
			return true;
	return false;
}

/*
 * A sentinel remembers each one that was replaced since its start, so the youngest knows best how
 * many there are. But one that has started in a split knows only its own side.
 *
 * If that side has three or more, and the URL has no more addresses, such a list still passes. And
 * if one pod was replaced several times, only that pod has the right number, so locks that lack a
 * replica can stop while it is away.
 */
static bool opinion_knows_all(const struct opinion *opinion, unsigned n_addressed)
{
	return opinion->state == OPINION_GIVEN && !opinion->is_alone &&
	       opinion->n_sentinels >= max_i64(n_addressed, SENTINELS_MIN);
}

static struct turnout count_turnout(const struct opinion *opinions, unsigned n,
				    const struct named_server *master, int64_t since_us)
{
	struct turnout turnout = {0};

	for (unsigned i = 0; i < n; i++) {
		if (opinions[i].state == OPINION_SPARE || is_repeat(opinions, i, master, since_us))
			continue;
		turnout.n_addressed++;
		turnout.n_heard +=
			opinions[i].state == OPINION_GIVEN && !has_earlier_twin(opinions, i);
		turnout.n_all = (unsigned)max_i64(turnout.n_all, opinions[i].n_sentinels);
	}
	turnout.n_all = (unsigned)max_i64(turnout.n_all, turnout.n_addressed);
	for (unsigned i = 0; i < n; i++)
		if (opinion_knows_all(&opinions[i], turnout.n_addressed))
			turnout.n_all = (unsigned)min_i64(turnout.n_all, opinions[i].n_sentinels);
	return turnout;
}

/* Does the sentinel know half of all? With a quorum of 1, it may never have had any. */
static bool opinion_is_informed(const struct opinion *opinion, unsigned n_all)
{
	if (opinion->n_sentinels == 0 || opinion->is_alone)
		return false;
	/* Half will do, since the URL may have two addresses for each sentinel. */
	if (opinion->n_sentinels >= SENTINELS_MIN && 2 * opinion->n_sentinels == n_all)
		return true;
	return opinion->quorum <= 1 || 2 * opinion->n_sentinels > n_all;
}

unsigned opinions_count_remembered(const struct opinion *opinions, unsigned n)
{
	unsigned n_replicas = 0;

	/* The last answer of a sentinel that is out of reach counts, too. */
	for (unsigned i = 0; i < n; i++)
		n_replicas = (unsigned)max_i64(n_replicas, opinions[i].n_replicas);
	return n_replicas;
}

unsigned opinions_count_replicas(const struct opinion *opinions, unsigned n,
				 const struct named_server *master, unsigned n_listed)
{
	const struct turnout turnout = count_turnout(opinions, n, master, 0);
	const unsigned n_replicas = opinions_count_remembered(opinions, n);
	unsigned n_answered = 0;
	bool is_informed = false;

	for (unsigned i = 0; i < n; i++) {
		n_answered += opinions[i].n_sentinels > 0;
		is_informed |= opinion_is_informed(&opinions[i], turnout.n_all);
	}

	const unsigned n_sources = turnout.n_heard > 0 ? turnout.n_heard : n_answered;

	/*
	 * A sentinel that lost its state in a split has forgotten the replicas beyond the split. It
	 * may not know all those on its own side yet either. If it goes down, the doubt stays.
	 */
	if (!is_informed && n_sources > 0 && 2 * n_sources < turnout.n_all)
		return (unsigned)max_i64(n_replicas, n_listed) + 1;
	return n_replicas;
}

/* A sentinel that has only just lost the master may be the first to notice a split. */
static bool opinion_suggests_split(const struct opinion *opinion, const struct named_server *master)
{
	return !opinion->reaches_master && opinion->silence_ms <= JUST_LOST_MS &&
	       named_server_equals(&opinion->master, master);
}

/*
 * Is the sentinel in touch with half of all sentinels? Without a view, that is assumed. The view
 * shows a split up to 2 s late, so a daemon that hears only this sentinel can get a verdict then.
 */
static bool opinion_is_in_touch(const struct opinion *opinion, unsigned n_all)
{
	if (opinion->view.is_refused)
		return !opinion->is_alone;
	return 2 * opinion->view.n_sentinels_alive >= n_all;
}

bool opinions_want_another(const struct opinion *opinions, unsigned n,
			   const struct opinion *opinion)
{
	const struct turnout turnout = count_turnout(opinions, n, &opinion->master, 0);

	return turnout.n_addressed == 1 && opinion->state == OPINION_GIVEN &&
	       opinion->view.n_sentinels_alive > 1 && !opinion_is_in_touch(opinion, turnout.n_all);
}

bool opinions_are_alone(const struct opinion *opinions, unsigned n)
{
	bool is_any_given = false;

	for (unsigned i = 0; i < n; i++) {
		if (opinions[i].state != OPINION_GIVEN)
			continue;
		if (!opinions[i].is_alone)
			return false;
		is_any_given = true;
	}
	return is_any_given;
}

/* Is the view too old to miss a sentinel that the daemon has lost? */
static bool view_is_early(const struct sentinel_view *view, const struct opinion *opinions,
			  unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (opinions[i].lost_us && view->asked_us < opinions[i].lost_us + NOTICE_US)
			return true;
	return false;
}

static unsigned opinion_count_alive(const struct opinion *opinion, unsigned n_listed)
{
	const struct sentinel_view *view = &opinion->view;

	if (view->is_refused || view->n_replicas_shown < opinion->n_replicas)
		return (unsigned)max_i64(view->n_replicas_alive, n_listed);
	return view->n_replicas_alive;
}

/* Return: how many replicas the master had just before the view, if one has left it; or else 0. */
static unsigned count_before_departure(const struct sentinel_view *view,
				       const struct replica_departure *departure)
{
	return view->asked_us <= departure->seen_us + JUST_LOST_MS * MS_US ? departure->n_before
									   : 0;
}

struct sentinel_verdict opinions_vouch(const struct opinion *opinions, unsigned n,
				       const struct named_server *master, int64_t since_us,
				       const struct replica_counts *counts)
{
	const struct turnout turnout = count_turnout(opinions, n, master, since_us);
	struct sentinel_verdict verdict = {.kind = VERDICT_TOO_FEW, .n_all = turnout.n_all};
	unsigned n_in_touch = 0, n_lately_alive = 0, n_lately_listed = 0;
	unsigned n_compared = turnout.n_heard;
	bool sees_others = false; /* a sentinel reaches other replicas than the master does */
	bool suspects_split = false;

	for (unsigned i = 0; i < n; i++) {
		const struct opinion *opinion = &opinions[i];
		unsigned n_alive;

		if (opinion->state != OPINION_GIVEN)
			continue;
		/* One sentinel can force a failover, and the others learn of it only later. */
		if (opinion->view.asked_us < since_us || opinion->leads_failover)
			return (struct sentinel_verdict){.kind = VERDICT_OPEN};
		/* Without views, the silent sentinels may be the ones beyond a split. */
		if (opinion->view.is_refused)
			n_compared = turnout.n_addressed;
		suspects_split |= opinion_suggests_split(opinion, master);
		if (!opinion_supports(opinion, master, since_us))
			continue;
		/* A sentinel without the channel shows each living replica as just lost. */
		sees_others |= !opinion->reaches_master;
		if (is_repeat(opinions, i, master, since_us))
			continue;
		verdict.n_for++;
		n_alive = opinion_count_alive(opinion, counts->n_listed);
		sees_others |= opinion->view.alive_hash != counts->in_step_hash;
		verdict.n_alive = (unsigned)max_i64(verdict.n_alive, n_alive);
		verdict.n_alive = (unsigned)max_i64(
			verdict.n_alive, replica_counts_cover(counts, &opinion->view.reached));
		n_lately_alive =
			(unsigned)max_i64(n_lately_alive, n_alive + opinion->view.n_replicas_lost);
		n_lately_listed = (unsigned)max_i64(
			n_lately_listed,
			count_before_departure(&opinion->view, &counts->departure));
		n_in_touch += opinion_is_in_touch(opinion, turnout.n_all) &&
			      !view_is_early(&opinion->view, opinions, n);
	}
	/*
	 * A sentinel notices its broken connections one by one. So a replica that it has only just
	 * lost may be the first sign of a split, unless half of the sentinels see just
	 * what the master sees.
	 */
	if (2 * verdict.n_for < verdict.n_all || sees_others)
		verdict.n_alive = (unsigned)max_i64(verdict.n_alive, n_lately_alive);
	/*
	 * A few sentinels may have lost a replica long before a split took it from the master. And
	 * if one has noticed a split, the others may be too young to know that replica.
	 */
	if (2 * verdict.n_for < verdict.n_all || suspects_split)
		verdict.n_alive = (unsigned)max_i64(verdict.n_alive, n_lately_listed);
	/*
	 * Half of all sentinels are enough, since the others cannot elect a leader. The daemon may
	 * not reach that many, as behind a load balancer. Then most of those that it hears will do,
	 * if they are in touch with the rest.
	 */
	if (verdict.n_for > 0 &&
	    (2 * verdict.n_for >= verdict.n_all || 2 * n_in_touch > n_compared))
		verdict.kind = VERDICT_VOUCHED;
	return verdict;
}
