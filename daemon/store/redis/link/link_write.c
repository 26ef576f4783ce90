/* SPDX-License-Identifier: MIT */
/* Writes a link's ops, with the commands that go before and after them. */
#include "config.h"

#include "store/redis/link/link_private.h"

#include <assert.h>

#include "proto/basics.h"
#include "util/keyed_hash.h"

constexpr int BATCH_MAX = 2048; /* the most ops that share one WAIT */
constexpr int BATCH_FILTER_BITS = 8 * BATCH_MAX;

/* Notes whether the server will count this daemon among the channel's subscribers. */
static void link_note_listens(struct link *link, struct store_op *op)
{
	if (op->verb == STORE_REPLACE || op->verb == STORE_EXTEND || op->verb == STORE_RELEASE ||
	    op->want || op->queuing.on)
		op->link.listens = link->setup->class->listens(link, op->key);
}

static enum script_form op_form(const struct store_op *op)
{
	switch (op->link.how) {
	case LINK_PLAINLY:
		return op->link.again ? SCRIPT_WHOLE : SCRIPT_SHORT;
	case LINK_LOCATING:
		return SCRIPT_LOCATE;
	default:
		return SCRIPT_ALONE;
	}
}

/* Writes ASKING before an op for the node to which its hash slot moves. */
static void link_write_prefix(struct link *link, struct store_op *op)
{
	if (op->link.how != LINK_ASKING)
		return;
	resp_command(&link->conn.out, "ASKING", 0);
	op->link.n_ahead++;
}

static void link_write_headcount(struct link *link, struct store_op *op)
{
	op->link.follows_headcount = replicas_begin_headcount(
		link->setup->replicas, op->verb == STORE_LOOK, link_now_us(link));
	if (!op->link.follows_headcount)
		return;
	confirmation_write_headcount(&link->confirmation);
	op->link.n_ahead++;
}

static void link_write_probe(struct link *link, const struct store_key *key)
{
	resp_command(&link->conn.out, "SET", 3);
	resp_joined(&link->conn.out, key->stem, store_key_suffix(key, STORE_CHANNEL));
	resp_text(&link->conn.out, "");
	resp_text(&link->conn.out, "XX");
}

void link_send_probe(struct link *link, const struct store_key *key)
{
	assert(link->state == LINK_UP && link_has_no_ops(link));
	link_write_probe(link, key);
	link_expect(link, PHASE_PROBE);
	link_arm_deadline(link);
	conn_flush_later(&link->conn);
}

static struct script_caller link_caller(const struct link *link)
{
	return (struct script_caller){
		.names = &link->shake.names,
		.daemon_id = link->setup->env->daemon_id,
		.db = link->setup->db,
		.is_in_cluster = link->setup->n_nodes && *link->setup->n_nodes > 1,
		.round_trip_us = link->round_trip_us,
	};
}

void link_probe_replicas(struct link *link, bool is_in_outage)
{
	if (link->state != LINK_UP || !link_has_no_ops(link) ||
	    !confirmation_begin_probe(&link->confirmation, is_in_outage))
		return;
	link_expect(link, PHASE_CONFIRM);
	link_arm_deadline(link);
	conn_flush_later(&link->conn);
}

static void link_write_first(struct link *link)
{
	struct store_op *op = TAILQ_FIRST(&link->waiting);
	const enum script_form form = op_form(op);
	struct script_caller caller = link_caller(link);

	TAILQ_REMOVE(&link->waiting, op, entry);
	link_note_listens(link, op);
	link_write_headcount(link, op);
	link_write_pubsub_probes(link, op);
	link_write_prefix(link, op);
	if (link_probes(op)) {
		link_write_probe(link, op->key);
		op->link.n_ahead++;
	}
	if (op->fence.wanted)
		link_prepare_fence(link, op, form);
	if (op->fence.wanted || op->verb == STORE_RAISE || op->release.fence ||
	    op->extend.restores) {
		op->link.counter_ttl = counters_choose(link->setup->counters, link_now_us(link));
		caller.counter_ttl_ms = counter_ttls_ms[op->link.counter_ttl];
	}
	caller.probes_write = link_probes_write(link, op);
	if (caller.probes_write)
		op->link.n_ahead += SCRIPT_N_QUEUED;
	script_write(&link->conn.out, op, &caller, form);
	op->written = true;
	TAILQ_INSERT_TAIL(&link->sent, op, entry);
	link->setup->stats->commands++;
}

/* A bit for each mutex with an op that waits for the replicas. It saves most searches. */
struct batch_filter {
	uint8_t bits[BATCH_FILTER_BITS / 8];
};

static size_t filter_bit(const struct store_op *op)
{
	return keyed_hash(op->key->stem, strlen(op->key->stem)) % BATCH_FILTER_BITS;
}

static void filter_add(struct batch_filter *filter, size_t bit)
{
	filter->bits[bit / 8] |= 1u << bit % 8;
}

static void filter_add_all(struct batch_filter *filter, const struct link_ops *ops)
{
	const struct store_op *op;

	TAILQ_FOREACH (op, ops, entry) {
		if (op->link.waits)
			filter_add(filter, filter_bit(op));
	}
}

/* Would the op's answer overtake that of one of @ops, which waits for the replicas? */
static bool op_would_overtake(const struct store_op *op, const struct link_ops *ops)
{
	const struct store_op *other;

	TAILQ_FOREACH (other, ops, entry) {
		if (other->link.waits && ops_share_mutex(other, op))
			return true;
	}
	return false;
}

/* Writes waiting ops, and then the commands by which the replicas confirm their locks. */
static void link_write_batch(struct link *link)
{
	const int64_t now_us = link_now_us(link);
	struct batch_filter filter = {0};
	struct store_op *op;
	unsigned n = 0;

	if (link_is_confirming(link)) {
		filter_add_all(&filter, &link->unconfirmed);
		filter_add_all(&filter, &link->sent);
	}
	while ((op = TAILQ_FIRST(&link->waiting)) && n < BATCH_MAX) {
		const size_t bit = filter_bit(op);

		if ((filter.bits[bit / 8] & 1u << bit % 8) &&
		    (op_would_overtake(op, &link->sent) ||
		     op_would_overtake(op, &link->unconfirmed)))
			break;
		op->link.waits = script_needs_replicas(op) || op->verb == STORE_COOLDOWN ||
				 op->release.awaits_replicas;
		if (op->link.waits) {
			filter_add(&filter, bit);
			n++;
		}
		if (link->phase == PHASE_CONFIRM)
			link_pass_wait(link, op);
		link_write_first(link);
		if (link->hung)
			break;
	}
	if (n == 0)
		return;
	confirmation_begin(&link->confirmation, now_us, link_batch_deadline_us(link) - now_us);
	link_expect(link, PHASE_CONFIRM);
}

static void link_write(struct link *link)
{
	if (link_is_confirming(link) && !link_may_pass_wait(link))
		return;
	/*
	 * After a timeout, the server may hang: each lock that it grants late has to be removed
	 * again, so it gets only one op until it answers.
	 *
	 * Before ops are written again, wait for the answers to all ops in flight. The server may
	 * lack their scripts, too. Then these ops are written again as well, in the original order.
	 */
	if ((link->hung || link_has_again(link)) && !link_nothing_in_flight(link))
		return;
	if (replicas_prepare(link->setup->replicas, link_now_us(link))) {
		if (link->phase != PHASE_PROBE)
			link_write_batch(link);
		return;
	}
	do {
		TAILQ_FIRST(&link->waiting)->link.waits = false;
		link_write_first(link);
	} while (!TAILQ_EMPTY(&link->waiting) && !link->hung);
}

/*
 * The time that an op must have left when it is written: for a round trip, and for the replicas to
 * confirm it. An op with less time is refused, since its timeout would close the connection.
 */
static int64_t link_least_time_us(const struct link *link)
{
	const int64_t timeout_us = link->setup->command_timeout_ms * MS_US;
	const int64_t least_us = min_i64(link->round_trip_us * 5 / 4, timeout_us / 2);

	if (replica_rule_n_required(&link->setup->replicas->rule) == 0)
		return least_us;
	return max_i64(least_us, timeout_us / 8);
}

bool link_flush(struct link *link)
{
	const struct link_setup *setup = link->setup;
	const uint64_t disconnects = setup->stats->disconnects;
	bool any = false;

	if (link->state == LINK_UP && !TAILQ_EMPTY(&link->waiting)) {
		any = link_refuse_late(link, link_now_us(link) + link_least_time_us(link));
		if (!TAILQ_EMPTY(&link->waiting))
			link_write(link);
		conn_flush(&link->conn);
		return any || setup->stats->disconnects != disconnects;
	}
	if (link->state == LINK_DRAINING && link_nothing_in_flight(link)) {
		link_end_drained(link);
		return true;
	}
	/* The link stays down until an administrator acts, so refuse the waiting ops now. */
	if (link->state == LINK_DOWN && link->lasting)
		return link_answer_all(link, &link->waiting, STORE_REFUSED, true,
				       link->last_failure);
	/* The deadline's timer could run after the replies of a quorum's other servers. */
	if (!TAILQ_EMPTY(&link->waiting) && TAILQ_FIRST(&link->waiting)->fails_fast)
		return link_refuse_late(link, link_now_us(link));
	return false;
}
