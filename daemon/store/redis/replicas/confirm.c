/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/replicas/confirm.h"

#include <stdio.h>
#include <string.h>

#include "proto/basics.h"
#include "store/redis/conn/server_error.h"

/* The timeout of a WAIT behind another one. They add up if a replica fails. */
constexpr int64_t FURTHER_WAIT_US = 50 * MS_US;

/* ------------------------------------------------------------------ commands */

static void expect(struct confirmation *confirmation, enum confirm_command command)
{
	if (confirmation->next == CONFIRM_NOTHING)
		confirmation->next = command;
	else
		confirmation->after_next = command;
	confirmation->stats->commands++;
}

static void write_info(struct confirmation *confirmation)
{
	resp_command(confirmation->out, "INFO replication", 0);
	expect(confirmation, CONFIRM_INFO);
}

static void write_wait(struct confirmation *confirmation, unsigned n_replicas, int64_t wait_us)
{
	resp_command(confirmation->out, "WAIT", 2);
	resp_integer(confirmation->out, n_replicas);
	resp_integer(confirmation->out, max_i64(wait_us / MS_US, 1)); /* 0 means no timeout */
	expect(confirmation, CONFIRM_WAIT);
	confirmation->n_asked = n_replicas;
}

/* Return: the number for a WAIT that only counts. Redis answers at once if it is 0. */
static unsigned n_for_counting(const struct confirmation *confirmation)
{
	return confirmation->replicas->refuses_zero ? 1 : 0;
}

static int64_t timeout_us(const struct confirmation *confirmation)
{
	return confirmation->replicas->setup.command_timeout_ms * MS_US;
}

/* Writes a WAIT, unless the rule needs no replica. */
static void ask_replicas(struct confirmation *confirmation, int64_t now_us, int64_t left_us,
			 bool is_repeat)
{
	struct replica_rule *rule = &confirmation->replicas->rule;
	const unsigned n = replica_rule_begin_wait(rule, now_us);
	int64_t wait_us = replica_rule_wait_us(rule, timeout_us(confirmation), left_us, is_repeat);

	if (confirmation->n_passed > 0)
		wait_us = min_i64(wait_us, FURTHER_WAIT_US);
	else
		confirmation->blocked_us = now_us;
	if (n > 0)
		write_wait(confirmation, n, wait_us);
}

static void reset(struct confirmation *confirmation, bool is_probe)
{
	confirmation->next = confirmation->after_next = CONFIRM_NOTHING;
	confirmation->is_probe = is_probe;
	confirmation->n_asked = confirmation->n_confirmed = 0;
	confirmation->n_required = replica_rule_n_required(&confirmation->replicas->rule);
	confirmation->outcome = (struct replicas_outcome){0};
}

void confirmation_begin(struct confirmation *confirmation, int64_t now_us, int64_t left_us)
{
	const struct replicas *replicas = confirmation->replicas;

	reset(confirmation, false);
	ask_replicas(confirmation, now_us, left_us, false);
	if (replicas_want_census(replicas, now_us))
		write_info(confirmation);
}

bool confirmation_begin_probe(struct confirmation *confirmation, bool is_in_outage)
{
	reset(confirmation, true);
	/*
	 * Asked for no replicas, Redis answers at once, and sends nothing to the replicas. WAIT
	 * goes first: before Redis 7.2, it counts those that have all writes up to the last
	 * command.
	 */
	if (is_in_outage)
		write_wait(confirmation, n_for_counting(confirmation), 0);
	if (confirmation->replicas->census.is_known)
		write_info(confirmation);
	return confirmation->next != CONFIRM_NOTHING;
}

/* ------------------------------------------------------------------ replies */

/* A WAIT also fails on a master that has become a replica, and that server does support it. */
static bool means_unsupported(const redisReply *reply, const char *error)
{
	enum server_error class;

	if (reply->type != REDIS_REPLY_ERROR)
		return true;
	class = server_error_classify(error);
	if (class == SERVER_ERROR_OTHER)
		return !strstr(error, "UNBLOCKED") && !strstr(error, "cannot be used with") &&
		       !strstr(error, "only be executed on master");
	return class == SERVER_ERROR_DENIED || class == SERVER_ERROR_NO_COMMAND;
}

/* Kvrocks supports WAIT, but not for no replicas. Return: whether the reply says so. */
static bool note_refused_zero(struct confirmation *confirmation, const redisReply *reply,
			      const char *error)
{
	if (reply->type != REDIS_REPLY_ERROR || !strstr(error, "should be a positive integer"))
		return false;
	confirmation->replicas->refuses_zero = true;
	return true;
}

static void take_wait_error(struct confirmation *confirmation, const redisReply *reply,
			    const char *error, bool is_current)
{
	const bool is_error = reply->type == REDIS_REPLY_ERROR;

	confirmation->n_confirmed = 0;
	if (note_refused_zero(confirmation, reply, error))
		return;
	if (means_unsupported(reply, error) && confirmation->replicas->setup.is_auto) {
		if (is_current)
			replicas_give_up(confirmation->replicas);
		confirmation->n_required = 0;
		return;
	}
	snprintf(confirmation->failure, sizeof(confirmation->failure),
		 "cannot wait for replicas: %s", is_error ? reply->str : "expected an integer");
	confirmation->outcome.failure = confirmation->failure;
	confirmation->outcome.is_refused = true;
}

/* Does the result of the WAIT show how well the replicas keep up? */
static bool wait_is_telling(const struct confirmation *confirmation, bool has_locks)
{
	const struct replica_rule *rule = &confirmation->replicas->rule;

	/* The writes that a probe asks about are seconds old, so even a slow replica has them. */
	if (confirmation->is_probe)
		return confirmation->n_confirmed < replica_rule_n_required(rule);
	return has_locks || rule->mode == REPLICAS_OPTIONAL;
}

static unsigned count_of(const redisReply *reply)
{
	return (unsigned)min_i64(max_i64(reply->integer, 0), INT32_MAX);
}

static void take_wait(struct confirmation *confirmation, const redisReply *reply,
		      const struct confirm_facts *facts)
{
	confirmation->n_confirmed = count_of(reply);
	if (facts->is_current && wait_is_telling(confirmation, facts->has_locks))
		replicas_take_wait(confirmation->replicas, confirmation->n_confirmed,
				   facts->now_us - confirmation->blocked_us);
}

/* Writes the next command for a batch that lacks confirmations, if there is any. */
static void go_on(struct confirmation *confirmation, enum confirm_command answered,
		  const struct confirm_facts *facts)
{
	const struct replicas *replicas = confirmation->replicas;

	if (answered == CONFIRM_WAIT) {
		if (replicas->census.is_known && facts->left_us > 2 * facts->round_trip_us)
			write_info(confirmation);
		return;
	}
	/* The ops that queue behind the batch need the second half of the timeout. */
	if (confirmation->n_asked < confirmation->n_required ||
	    (replicas->setup.is_auto && facts->left_us > timeout_us(confirmation) / 2)) {
		ask_replicas(confirmation, facts->now_us, facts->left_us, true);
		write_info(confirmation);
	}
}

bool confirmation_take(struct confirmation *confirmation, const redisReply *reply,
		       const char *error, const struct confirm_facts *facts)
{
	struct replicas *replicas = confirmation->replicas;
	const enum confirm_command answered = confirmation->next;
	const bool is_text = reply->type == REDIS_REPLY_STRING;

	confirmation->next = confirmation->after_next;
	confirmation->after_next = CONFIRM_NOTHING;
	if (answered == CONFIRM_WAIT && reply->type == REDIS_REPLY_INTEGER)
		take_wait(confirmation, reply, facts);
	else if (answered == CONFIRM_WAIT)
		take_wait_error(confirmation, reply, error, facts->is_current);
	else if (facts->is_current)
		replicas_take_census(replicas, is_text ? reply->str : NULL);
	if (facts->is_current)
		confirmation->n_required = replica_rule_n_required(&replicas->rule);
	if (confirmation->next != CONFIRM_NOTHING)
		return false;

	confirmation->outcome.is_for_lock = facts->has_locks;
	if (confirmation->outcome.failure || confirmation->n_confirmed >= confirmation->n_required)
		return true;
	if (facts->has_locks && facts->is_current)
		go_on(confirmation, answered, facts);
	if (confirmation->next != CONFIRM_NOTHING)
		return false;
	replicas_describe_shortfall(replicas, confirmation->n_confirmed, confirmation->n_required,
				    confirmation->failure);
	confirmation->outcome.failure = confirmation->failure;
	/* An earlier census may list a replica that has been promoted since. */
	if (answered == CONFIRM_INFO && facts->is_current)
		confirmation->outcome.is_lag =
			replicas->census.counts.n_listed >= confirmation->n_required;
	return true;
}

bool confirmation_abandon(struct confirmation *confirmation, bool is_current)
{
	struct replicas *replicas = confirmation->replicas;

	/* Perhaps a proxy cannot cope with WAIT. Without judges, that must not fail every lock. */
	if (is_current && replicas->rule.mode == REPLICAS_OPTIONAL &&
	    confirmation->next == CONFIRM_WAIT)
		replicas_take_wait(replicas, 0, 0);
	confirmation->next = confirmation->after_next = CONFIRM_NOTHING;
	return confirmation->n_confirmed >= confirmation->n_required;
}

/* ------------------------------------------------------------------ headcounts */

void confirmation_write_headcount(struct confirmation *confirmation)
{
	resp_command(confirmation->out, "WAIT", 2);
	resp_integer(confirmation->out, n_for_counting(confirmation));
	resp_integer(confirmation->out, 1);
}

void confirmation_take_headcount(struct confirmation *confirmation, const redisReply *reply,
				 const char *error)
{
	if (reply->type == REDIS_REPLY_INTEGER)
		replicas_take_headcount(confirmation->replicas, count_of(reply));
	else if (note_refused_zero(confirmation, reply, error))
		replicas_take_headcount(confirmation->replicas, 0);
	else if (means_unsupported(reply, error))
		replicas_give_up(confirmation->replicas);
}

/* ------------------------------------------------------------------ passed WAITs */

bool confirmation_is_one_wait(const struct confirmation *confirmation)
{
	return confirmation->next == CONFIRM_WAIT && confirmation->after_next == CONFIRM_NOTHING &&
	       !confirmation->is_probe;
}

void confirmation_pass(struct confirmation *confirmation)
{
	confirmation->next = CONFIRM_NOTHING;
	confirmation->n_passed++;
}

bool confirmation_take_passed(struct confirmation *confirmation, const redisReply *reply,
			      const struct confirm_facts *facts)
{
	struct replicas *replicas = confirmation->replicas;

	confirmation->n_passed--;
	if (reply->type != REDIS_REPLY_INTEGER)
		return false; /* a later WAIT gets the same error */
	if (facts->is_current && facts->has_locks)
		replicas_take_wait(replicas, count_of(reply),
				   facts->now_us - confirmation->blocked_us);
	if (facts->is_current)
		confirmation->n_required = replica_rule_n_required(&replicas->rule);
	return count_of(reply) >= confirmation->n_required;
}

void confirmation_resume(struct confirmation *confirmation)
{
	confirmation->n_asked = 0; /* so that a WAIT follows, if one is still needed */
	write_info(confirmation);
}
