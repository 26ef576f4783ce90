/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/replicas/replicas.h"

#include <stdio.h>

#include "proto/error_texts.h"
#include "store/backoff.h"
#include "store/message.h"
#include "store/redis/conn/error_reply.h"

/* The longest pause between probes. Half of it exceeds the second in which replicas report. */
constexpr int PROBE_PAUSE_MS = 4000;

/*
 * The pause between two censuses, and the same for a plain server that never had a replica. A
 * replica that has just connected can miss the locks of one such pause. So can one that is replaced
 * within it, unless a lock fails in between.
 */
constexpr int64_t CENSUS_US = SECOND_US;
constexpr int64_t CENSUS_ALONE_US = 60 * SECOND_US;

/*
 * The pause between headcounts doubles. Before Redis 7.2, one misses a replica that has yet to
 * report another client's last write, which takes up to a second. So on a busy server without INFO,
 * a daemon that takes a single lock may never find the replica.
 */
constexpr int64_t HEADCOUNT_MIN_US = SECOND_US;
constexpr int64_t HEADCOUNT_MAX_US = 60 * SECOND_US;

static int64_t replicas_now_us(const struct replicas *replicas)
{
	return clock_now_us(replicas->setup.env->clock);
}

static unsigned replicas_n_known(const struct replicas *replicas)
{
	const struct judges *judges = &replicas->setup.judges;

	return judges->arg ? judges->n_known(judges->arg, replicas->census.counts.n_listed) : 0;
}

static bool replicas_exist(const struct replicas *replicas)
{
	return replicas->has_seen_any || replicas->census.has_placeholder ||
	       replicas_n_known(replicas) > 0;
}

/* May there be replicas of which only WAIT can tell? */
static bool replicas_are_hidden(const struct replicas *replicas)
{
	const struct census *census = &replicas->census;

	if (!census->is_known)
		return replicas_exist(replicas);
	/* Judges that know a replica make up for a placeholder. */
	return census->has_placeholder && census->counts.n_listed == 0 &&
	       replicas_n_known(replicas) == 0;
}

static struct replica_counts replicas_counts(const struct replicas *replicas)
{
	struct replica_counts counts = replicas->census.counts;

	counts.are_hidden = replicas_are_hidden(replicas);
	return counts;
}

/* ------------------------------------------------------------------ probes */

static void replicas_plan_probe(struct replicas *replicas)
{
	struct entropy *entropy = replicas->setup.env->entropy;

	if (replicas->failed_link || replica_rule_misses_replicas(&replicas->rule))
		timer_in_us(&replicas->probe_timer,
			    backoff_spread_ms(entropy, PROBE_PAUSE_MS) * MS_US);
	else
		event_del(&replicas->probe_timer);
}

static void replicas_probe_cb(evutil_socket_t, short, void *arg)
{
	struct replicas *replicas = arg;

	store_env_tick(replicas->setup.env);
	if (!replicas->failed_link &&
	    !replica_rule_begin_probe(&replicas->rule, replicas_now_us(replicas)))
		return;
	replicas_plan_probe(replicas);
	replicas->setup.probe(replicas->setup.arg, replicas->failed_link);
}

void replicas_init(struct replicas *replicas, const struct replicas_setup *setup)
{
	*replicas = (struct replicas){.setup = *setup, .census_due_us = CLOCK_NEVER};
	replica_rule_init_fixed(&replicas->rule, setup->n_fixed);
	event_assign(&replicas->probe_timer, setup->env->base, -1, 0, replicas_probe_cb, replicas);
}

void replicas_deinit(struct replicas *replicas)
{
	event_del(&replicas->probe_timer);
}

/* ------------------------------------------------------------------ the rule's events */

/* If the rule wants a verdict, asks the judges. Return: whether they have vouched. */
static bool replicas_ask_judges(struct replicas *replicas, int64_t now_us, unsigned *n_alive)
{
	const struct judges *judges = &replicas->setup.judges;
	int64_t since_us;

	return replica_rule_wants_verdict(&replicas->rule, now_us, &since_us) &&
	       judges->vouch(judges->arg, since_us, &replicas->rule.counts, n_alive);
}

/* Lets the judges lower the number, if the rule wants that. */
static void replicas_consult(struct replicas *replicas)
{
	struct replica_rule *rule = &replicas->rule;
	const unsigned n_before = rule->n_needed;
	const int64_t now_us = replicas_now_us(replicas);
	unsigned n_alive;

	if (!replicas_ask_judges(replicas, now_us, &n_alive))
		return;
	replica_rule_take_verdict(rule, n_alive, now_us);
	replicas_ask_judges(replicas, now_us, &n_alive); /* for the next call */
	if (rule->n_needed == n_before)
		return;
	store_log(replicas->setup.store, LOG_LEVEL_INFO,
		  "a replica is down or too slow, so locks wait for %u instead of %u",
		  rule->n_needed, n_before);
	/* Only a reply to WAIT or INFO ends an outage, and the next lock may need no WAIT. */
	if (replicas->failed_link)
		replicas->census_due_us = 0;
	replicas_plan_probe(replicas);
}

static enum failover_risk replicas_risk(const struct replicas *replicas)
{
	if (!replicas->setup.is_auto || replicas->rule.mode == REPLICAS_JUDGED ||
	    !replicas_exist(replicas))
		return FAILOVER_RISK_NONE;
	if (replicas->refuses_wait)
		return FAILOVER_RISK_NO_WAIT;
	if (replicas->setup.judges.arg && !replicas->census.is_known)
		return FAILOVER_RISK_NO_INFO;
	if (replicas->allows_wait && replicas->census.counts.n_in_step > 0)
		return FAILOVER_RISK_NEEDS_NUMBER;
	return FAILOVER_RISK_NO_JUDGES;
}

/* Of a cluster's masters, the one with the highest risk reports it. */
static void replicas_check_risk(struct replicas *replicas)
{
	const enum failover_risk risk = replicas_risk(replicas);
	enum failover_risk *reported = replicas->setup.risk;

	if (*reported == replicas->risk || *reported < risk)
		*reported = risk;
	replicas->risk = risk;
}

static void replicas_keep_census(struct replicas *replicas, const struct census *census)
{
	const char *departed = census_find_departed(&replicas->census, census);

	if (departed)
		snprintf(replicas->departed, sizeof(replicas->departed), "%s", departed);
	else if (census_names(census, replicas->departed))
		replicas->departed[0] = '\0';
	replicas->census = *census;
	replicas->has_seen_any |= census->counts.n_listed > 0;
}

/* To be called when the rule has taken a census. */
static void replicas_after_census(struct replicas *replicas)
{
	const enum replica_mode mode = replicas->rule.mode;
	const bool is_alone = mode == REPLICAS_OPTIONAL && !replicas->has_seen_any;

	replicas->census_due_us = CLOCK_NEVER;
	if (mode != REPLICAS_FIXED && replicas->census.is_known)
		replicas->census_due_us =
			replicas_now_us(replicas) + (is_alone ? CENSUS_ALONE_US : CENSUS_US);
	replicas_check_risk(replicas);
	replicas_consult(replicas);
	replicas_plan_probe(replicas);
}

static enum replica_mode replicas_choose_mode(const struct replicas *replicas)
{
	const bool are_hidden = replicas_are_hidden(replicas);

	if (replicas->refuses_wait || (!replicas->census.is_known && !are_hidden))
		return REPLICAS_FIXED;
	if (replicas->setup.judges.arg && !are_hidden)
		return REPLICAS_JUDGED;
	if (replica_rule_fits_timeout(replicas->setup.command_timeout_ms * MS_US))
		return REPLICAS_OPTIONAL;
	return REPLICAS_FIXED;
}

static void replicas_start_rule(struct replicas *replicas)
{
	const struct replica_counts counts = replicas_counts(replicas);

	replica_rule_init(&replicas->rule, replicas_choose_mode(replicas), &counts,
			  replicas_n_known(replicas), replicas_now_us(replicas));
}

static void replicas_pass_counts(struct replicas *replicas)
{
	const struct replica_counts counts = replicas_counts(replicas);

	replica_rule_take_counts(&replicas->rule, &counts, replicas_now_us(replicas));
}

/* Can the rule do more than it could when it began? */
static bool replicas_have_better_mode(const struct replicas *replicas)
{
	const enum replica_mode mode = replicas->rule.mode,
				possible = replicas_choose_mode(replicas);

	return mode != possible && (mode == REPLICAS_FIXED || possible == REPLICAS_JUDGED);
}

void replicas_meet(struct replicas *replicas, const struct census *census, bool is_new)
{
	replicas_keep_census(replicas, census);
	if (is_new) {
		replicas->departed[0] = '\0';
		replicas->allows_wait = replicas->refuses_wait = replicas->refuses_zero = false;
		replicas->headcount_due_us = replicas->headcount_pause_us = 0;
	}
	if (!replicas->setup.is_auto)
		return;
	if (is_new || replicas_have_better_mode(replicas))
		replicas_start_rule(replicas);
	else if (census->is_known)
		replicas_pass_counts(replicas);
	replicas_after_census(replicas);
}

bool replicas_want_census(const struct replicas *replicas, int64_t now_us)
{
	return now_us >= replicas->census_due_us || replica_rule_doubts_counts(&replicas->rule);
}

bool replicas_prepare(struct replicas *replicas, int64_t now_us)
{
	if (replicas->rule.mode == REPLICAS_JUDGED) {
		replica_rule_take_known(&replicas->rule, replicas_n_known(replicas), now_us);
		/* A verdict that has come meanwhile may save a WAIT that cannot succeed. */
		if (now_us < replicas->census_due_us)
			replicas_consult(replicas);
	}
	return replicas_want_census(replicas, now_us) ||
	       replica_rule_wants_wait(&replicas->rule, now_us);
}

void replicas_take_census(struct replicas *replicas, const char *info)
{
	const int64_t now_us = replicas_now_us(replicas);
	struct census census;

	census_read(&census, info ? info : "");
	if (census.is_known)
		replicas_keep_census(replicas, &census);
	replica_rule_take_known(&replicas->rule, replicas_n_known(replicas), now_us);
	replicas_pass_counts(replicas);
	replicas_after_census(replicas);
}

void replicas_take_wait(struct replicas *replicas, unsigned n_confirmed, int64_t took_us)
{
	replicas->allows_wait = true;
	replicas->refuses_wait = false;
	replica_rule_take_wait(&replicas->rule, n_confirmed, took_us, replicas_now_us(replicas));
	replicas_check_risk(replicas);
}

static bool replicas_need_headcount(const struct replicas *replicas, bool is_look)
{
	/* Without INFO, nothing else can show a replica. */
	if (!replicas_exist(replicas))
		return !replicas->census.has_info && !replicas->refuses_wait;
	return replicas->refuses_wait || (is_look && !replicas->allows_wait);
}

bool replicas_begin_headcount(struct replicas *replicas, bool is_look, int64_t now_us)
{
	if (!replicas->setup.is_auto || now_us < replicas->headcount_due_us ||
	    !replicas_need_headcount(replicas, is_look))
		return false;
	replicas->headcount_pause_us =
		min_i64(2 * replicas->headcount_pause_us + HEADCOUNT_MIN_US, HEADCOUNT_MAX_US);
	replicas->headcount_due_us = now_us + replicas->headcount_pause_us;
	return true;
}

void replicas_take_headcount(struct replicas *replicas, unsigned n)
{
	replicas->allows_wait = true;
	replicas->refuses_wait = false;
	replicas->has_seen_any |= n > 0;
	if (replicas_have_better_mode(replicas)) {
		replicas_start_rule(replicas);
		if (replicas->census.is_known)
			replicas->census_due_us = 0; /* the last one may be old */
	}
	replicas_check_risk(replicas);
}

void replicas_give_up(struct replicas *replicas)
{
	if (!replicas->setup.is_auto)
		return;
	replica_rule_init_fixed(&replicas->rule, 0);
	replicas->allows_wait = false;
	replicas->refuses_wait = true;
	replicas->headcount_due_us = replicas_now_us(replicas) + HEADCOUNT_MAX_US;
	replicas->census_due_us = CLOCK_NEVER;
	replicas_check_risk(replicas);
}

/* ------------------------------------------------------------------ reports */

/* Return: why the judges have not let N fall, or NULL. */
static const char *replicas_objection(const struct replicas *replicas)
{
	const struct judges *judges = &replicas->setup.judges;

	return replica_rule_awaits_verdict(&replicas->rule) ? judges->objection(judges->arg) : NULL;
}

/* A replica that is only presumed is not missing. */
static unsigned replicas_n_missing(const struct replicas *replicas)
{
	const struct judges *judges = &replicas->setup.judges;
	const int64_t n_remembered = judges->arg ? judges->n_remembered(judges->arg) : 0;

	return (unsigned)max_i64(n_remembered - replicas->census.counts.n_listed, 0);
}

/* Says what a lock lacks if all replicas that the master lists have confirmed it. */
static void replicas_describe_absence(const struct replicas *replicas, char *text, size_t size)
{
	const bool is_presumed =
		replicas->rule.mode == REPLICAS_JUDGED && replicas_n_missing(replicas) == 0;

	if (*replicas->departed)
		snprintf(text, size, "replica %s is not connected", replicas->departed);
	else
		snprintf(text, size,
			 is_presumed ? "a further replica may exist"
				     : "a replica is not connected");
}

void replicas_describe_shortfall(const struct replicas *replicas, unsigned n_confirmed,
				 unsigned n_required, char text[REPLICAS_TEXT_SIZE])
{
	const char *objection = replicas_objection(replicas);
	const char *hint = objection ? "check the others, and that replica"
				     : "check that replica, and its link to the master";
	char cause[2 * CENSUS_ADDRESS_SIZE + 16];

	if (!replicas->census.is_known) {
		snprintf(text, REPLICAS_TEXT_SIZE, "only %u of %u replicas confirmed the lock",
			 n_confirmed, n_required);
		return;
	}
	if (!census_blame(&replicas->census, n_confirmed, cause, sizeof(cause)))
		replicas_describe_absence(replicas, cause, sizeof(cause));
	error_reply_mask(cause, replicas->setup.login);
	message_format(text, REPLICAS_TEXT_SIZE,
		       "only %u of %u replicas confirmed the lock: %s%s%s" PROTO_TEXT_HINT "%s",
		       n_confirmed, n_required, cause, objection ? ", and " : "",
		       objection ? objection : "", hint);
}

void replicas_note_outcome(struct replicas *replicas, struct link *link,
			   const struct replicas_outcome *outcome)
{
	if (!outcome->is_for_lock && link != replicas->failed_link)
		return;
	if (outcome->failure) {
		if (!replicas->failed_link)
			store_log(replicas->setup.store, LOG_LEVEL_ERROR, "%s", outcome->failure);
		replicas->failed_link = link;
		replicas->refusal = outcome->is_refused ? "cannot_wait" : "too_few_replicas";
		snprintf(replicas->failure, sizeof(replicas->failure), "%s", outcome->failure);
		replicas_plan_probe(replicas);
	} else if (replicas->failed_link) {
		store_log(replicas->setup.store, LOG_LEVEL_INFO, "%s",
			  replicas->rule.n_needed > 0 ? "the replicas are confirming locks again"
						      : "locks are granted again");
		replicas->failed_link = NULL;
		replicas->refusal = NULL;
		replicas_plan_probe(replicas);
	}
}

unsigned replicas_check_missing(const struct replicas *replicas)
{
	const unsigned n_missing = replicas_n_missing(replicas);

	if (replicas->rule.mode != REPLICAS_JUDGED || replicas->failed_link || n_missing == 0)
		return 0;
	replicas->setup.probe(replicas->setup.arg, NULL);
	return n_missing;
}

int replicas_n_confirming(const struct replicas *replicas)
{
	const unsigned n = replicas->rule.n_needed;

	return n > 0 || replicas_exist(replicas) ? (int)n : -1;
}
