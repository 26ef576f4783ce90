/* SPDX-License-Identifier: MIT */
/* The queue of a link's ops: their order, their deadlines, and their return to the owner. */
#include "config.h"

#include "store/redis/link/link_private.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"
#include "store/message.h"
#include "util/histogram.h"

/* ------------------------------------------------------------------ answers */

void link_answer(struct link *link, struct store_op *op)
{
	op->settled = link_is_settled(link);
	link->setup->class->done(link, op);
}

void link_fail_op(struct store_op *op, enum store_status status, bool lasting, const char *text)
{
	store_op_clear(op);
	op->status = status;
	op->lasting = lasting;
	op->text = text;
}

void link_answer_failure(struct link *link, struct store_op *op, enum store_status status,
			 bool lasting, const char *why)
{
	message_format(link->text, sizeof(link->text), "%s: %s", link->setup->name, why);
	link_fail_op(op, status, lasting, link->text);
	link_answer(link, op);
}

void link_count_reply(struct link *link, const struct store_op *op)
{
	struct store_stats *stats = link->setup->stats;
	const int64_t latency_us = link_now_us(link) - op->submitted_us;

	HISTOGRAM_COUNT(stats->latency_buckets, stats->latency_us_sum, latency_us);
	stats->replies++;
}

void link_answer_unconfirmed(struct link *link, const char *failure)
{
	struct store_op *op;

	while ((op = TAILQ_FIRST(&link->unconfirmed))) {
		TAILQ_REMOVE(&link->unconfirmed, op, entry);
		link_count_reply(link, op);
		/* A promoted replica leaves its master, so a lag puts no release in doubt. */
		if (failure &&
		    !(op->release.awaits_replicas && link->confirmation.outcome.is_lag)) {
			message_format(link->text, sizeof(link->text), "%s: %s", link->setup->name,
				       failure);
			link_fail_op(op, STORE_UNKNOWN, false, link->text);
			op->is_unreplicated = true;
			link->setup->stats->errors++;
		}
		link_answer(link, op);
	}
}

bool link_answer_all(struct link *link, struct link_ops *ops, enum store_status status,
		     bool lasting, const char *why)
{
	struct link_ops now = TAILQ_HEAD_INITIALIZER(now);
	bool any = !TAILQ_EMPTY(ops);
	struct store_op *op;

	TAILQ_CONCAT(&now, ops, entry);
	while ((op = TAILQ_FIRST(&now))) {
		TAILQ_REMOVE(&now, op, entry);
		link_answer_failure(link, op, status, lasting, why);
	}
	return any;
}

/* ------------------------------------------------------------------ deadlines */

/* Return: the earliest deadline. Checks all ops, since a cluster resubmits older ops. */
static int64_t link_first_deadline_us(const struct link_ops *ops)
{
	const struct store_op *op;
	int64_t first_us = CLOCK_NEVER;

	TAILQ_FOREACH (op, ops, entry)
		first_us = min_i64(first_us, op->deadline_us);
	return first_us;
}

int64_t link_batch_deadline_us(const struct link *link)
{
	return min_i64(link_first_deadline_us(&link->unconfirmed),
		       link_first_deadline_us(&link->sent));
}

/* Return: the earliest deadline of the commands in flight. */
static int64_t link_reply_deadline_us(const struct link *link)
{
	const int64_t first_us = link_batch_deadline_us(link);

	if (link->phase != PHASE_COMMAND && first_us == CLOCK_NEVER)
		return link->phase_deadline_us;
	return first_us;
}

static void link_wake_at(struct link *link, int64_t deadline_us)
{
	link->wake_us = deadline_us;
	timer_in_us(&link->deadline_timer, deadline_us - link_now_us(link));
}

void link_arm_deadline(struct link *link)
{
	const int64_t first_us =
		min_i64(link_reply_deadline_us(link), link_first_deadline_us(&link->waiting));

	if (first_us != CLOCK_NEVER)
		link_wake_at(link, first_us);
}

void link_expect(struct link *link, enum link_phase phase)
{
	link->phase = phase;
	link->phase_deadline_us = link_now_us(link) + link->setup->command_timeout_ms * MS_US;
}

bool link_refuse_late(struct link *link, int64_t until_us)
{
	const struct link_setup *setup = link->setup;
	const long long ms = (long long)setup->command_timeout_ms;
	struct store_op *op;
	bool any = false;

	while ((op = TAILQ_FIRST(&link->waiting)) && op->deadline_us <= until_us) {
		char text[LINK_TEXT_SIZE];

		if (link->failed)
			snprintf(text, sizeof(text), "%s", link->last_failure);
		else if (link->state == LINK_CONNECTING && link->conn.is_overdue)
			conn_describe_timeout(&link->conn, text, sizeof(text));
		else if (link->state == LINK_UP && setup->replicas->refusal)
			snprintf(text, sizeof(text), "%s", setup->replicas->failure);
		else if (link->state == LINK_UP && setup->replicas->rule.n_needed > 0)
			snprintf(text, sizeof(text),
				 "earlier locks have been waiting for replicas for more than %lld "
				 "ms",
				 ms);
		else
			snprintf(text, sizeof(text), "%s within %lld ms",
				 link->hung ? "no reply" : "not connected", ms);
		TAILQ_REMOVE(&link->waiting, op, entry);
		if (!op->fails_fast)
			setup->stats->timeouts++;
		link_answer_failure(link, op, STORE_REFUSED, link->lasting, text);
		any = true;
	}
	return any;
}

/* Closes the connection, since a reply is overdue. */
static void link_time_out(struct link *link)
{
	char text[LINK_TEXT_SIZE];

	link->setup->stats->timeouts++;
	snprintf(text, sizeof(text), "no reply within %lld ms",
		 (long long)link->setup->command_timeout_ms);
	/* An idle Redis ends a WAIT up to 100 ms late, which may be after the op's deadline. */
	if (link->phase == PHASE_CONFIRM && TAILQ_EMPTY(&link->sent)) {
		const bool is_granted =
			confirmation_abandon(&link->confirmation, link->state == LINK_UP);

		link_answer_unconfirmed(link, is_granted ? NULL : text);
	}
	link->hung = true;
	link_fail(link, text, false);
}

void link_deadline_cb(evutil_socket_t, short, void *arg)
{
	struct link *link = arg;
	int64_t now_us;

	store_env_tick(link->setup->env);
	if (link_reply_deadline_us(link) <= link_now_us(link))
		conn_poll(&link->conn);
	now_us = link_now_us(link);
	if (link_reply_deadline_us(link) <= now_us)
		link_time_out(link);
	link_refuse_late(link, now_us);
	link_arm_deadline(link);
}

/* ------------------------------------------------------------------ the queue */

void link_prepare_op(const struct link_setup *setup, struct store_op *op)
{
	memset(&op->link, 0, sizeof(op->link));
	op->submitted_us = clock_now_us(setup->env->clock);
	op->deadline_us = op->submitted_us + setup->command_timeout_ms * 1000;
}

/* True after two failures in a row. A single one may only have closed an idle connection. */
static bool link_is_in_outage(const struct link *link)
{
	return link->failed && link->down_since_us > link->failing_since_us;
}

void link_submit(struct link *link, struct store_op *op)
{
	struct store_op *before = TAILQ_LAST(&link->waiting, link_ops);

	if (op->fails_fast && link_is_in_outage(link))
		op->deadline_us = link_now_us(link);
	/* Keep the order of deadlines: an op that a cluster submits again is older than others. */
	while (before && before->deadline_us > op->deadline_us && !before->link.again)
		before = TAILQ_PREV(before, link_ops, entry);
	if (before)
		TAILQ_INSERT_AFTER(&link->waiting, before, op, entry);
	else
		TAILQ_INSERT_HEAD(&link->waiting, op, entry);
	if (!evtimer_pending(&link->deadline_timer, NULL) || link->wake_us > op->deadline_us)
		link_wake_at(link, op->deadline_us);
	if (link->state == LINK_UP)
		return;
	if (op->verb == STORE_EXTEND && (!link->lease_ms || op->ttl_ms < link->lease_ms))
		link->lease_ms = op->ttl_ms;
	link_hurry(link);
}

void link_requeue(struct link *link, struct store_op *op)
{
	struct store_op *next = TAILQ_FIRST(&link->waiting);

	while (next && next->link.again)
		next = TAILQ_NEXT(next, entry);
	op->written = false;
	op->link.again = true;
	if (next)
		TAILQ_INSERT_BEFORE(next, op, entry);
	else
		TAILQ_INSERT_TAIL(&link->waiting, op, entry);
}

void link_take_waiting_ops(struct link *link, struct link *from)
{
	assert(link != from && TAILQ_EMPTY(&link->waiting));
	TAILQ_CONCAT(&link->waiting, &from->waiting, entry);
	link->hung |= from->hung;
	link_arm_deadline(link);
}

void link_forward_waiting_ops(struct link *link, struct store *store)
{
	struct store_op *op;

	while ((op = TAILQ_FIRST(&link->waiting))) {
		TAILQ_REMOVE(&link->waiting, op, entry);
		store_submit(store, op);
	}
}

bool link_has_no_ops(const struct link *link)
{
	return link_nothing_in_flight(link) && TAILQ_EMPTY(&link->waiting);
}

bool link_has_op_for_mutex(const struct link *link, const struct store_op *op)
{
	const struct store_op *other;

	TAILQ_FOREACH (other, &link->sent, entry) {
		if (ops_share_mutex(other, op))
			return true;
	}
	TAILQ_FOREACH (other, &link->unconfirmed, entry) {
		if (ops_share_mutex(other, op))
			return true;
	}
	TAILQ_FOREACH (other, &link->waiting, entry) {
		if (ops_share_mutex(other, op))
			return true;
	}
	return false;
}
