/* SPDX-License-Identifier: MIT */
/* The commands on a connection: waiting, in flight, answered. */
#include "config.h"

#include "store/redis/link_private.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/message.h"
#include "store/slots.h"
#include "util/alloc.h"
#include "util/histogram.h"
#include "util/log.h"

/* ------------------------------------------------------------------ answers */

static void link_answer(struct link *link, struct store_op *op)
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

/* Answers REFUSED or UNKNOWN. */
static void link_answer_failure(struct link *link, struct store_op *op, enum store_status status,
				bool lasting, const char *why)
{
	message_format(link->text, sizeof(link->text), "%s: %s", link->setup->name, why);
	link_fail_op(op, status, lasting, link->text);
	link_answer(link, op);
}

/*
 * Answers an op that the master has carried out, but not enough replicas. The value must not be
 * removed from here: only the core knows whether it will send the same value again.
 */
static void link_answer_unreplicated(struct link *link, struct store_op *op, const char *why)
{
	message_format(link->text, sizeof(link->text), "%s: %s", link->setup->name, why);
	link_fail_op(op, STORE_UNKNOWN, false, link->text);
	op->is_unreplicated = true;
	link_answer(link, op);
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

/* ------------------------------------------------------------------ commands */

/* Return: the earliest deadline. Checks all ops, since a cluster resubmits older ops. */
static int64_t link_first_deadline_us(const struct link_ops *ops)
{
	const struct store_op *op;
	int64_t first_us = CLOCK_NEVER;

	TAILQ_FOREACH (op, ops, entry)
		first_us = min_i64(first_us, op->deadline_us);
	return first_us;
}

/* Return: the earliest deadline of the commands in flight. */
static int64_t link_reply_deadline_us(const struct link *link)
{
	if (link->phase != PHASE_COMMAND && TAILQ_EMPTY(&link->sent))
		return link->phase_deadline_us;
	return link_first_deadline_us(&link->sent);
}

static void link_wake_at(struct link *link, int64_t deadline_us)
{
	link->wake_us = deadline_us;
	timer_in_us(&link->deadline_timer, deadline_us - link_now_us(link));
}

/* Sets the timer for the first deadline of all ops, if there is any. */
static void link_arm_deadline(struct link *link)
{
	const int64_t first_us =
		min_i64(link_reply_deadline_us(link), link_first_deadline_us(&link->waiting));

	if (first_us != CLOCK_NEVER)
		link_wake_at(link, first_us);
}

/* Notes that the next reply is to a WAIT or a lone probe. */
static void link_expect(struct link *link, enum link_phase phase)
{
	link->phase = phase;
	link->phase_deadline_us = link_now_us(link) + link->setup->command_timeout_ms * MS_US;
}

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

/* Are both ops for the same mutex? All keys of a mutex have the same stem. */
static bool ops_share_mutex(const struct store_op *a, const struct store_op *b)
{
	return strcmp(a->key->stem, b->key->stem) == 0;
}

bool link_has_op_for_mutex(const struct link *link, const struct store_op *op)
{
	const struct store_op *other;

	TAILQ_FOREACH (other, &link->sent, entry) {
		if (ops_share_mutex(other, op))
			return true;
	}
	TAILQ_FOREACH (other, &link->waiting, entry) {
		if (ops_share_mutex(other, op))
			return true;
	}
	return false;
}

/* Refuses the waiting ops with a deadline up to @until_us. Return: whether there were any. */
static bool link_refuse_late(struct link *link, int64_t until_us)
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
		else if (link->state == LINK_UP && setup->wait_replicas > 0)
			snprintf(text, sizeof(text),
				 "all connections (pool_size = %u) have been waiting for replicas "
				 "for more than %lld ms",
				 setup->n_links, ms);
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
	struct store_op *op = TAILQ_FIRST(&link->sent);
	char text[LINK_TEXT_SIZE];

	link->setup->stats->timeouts++;
	snprintf(text, sizeof(text), "no reply within %lld ms",
		 (long long)link->setup->command_timeout_ms);
	/* An idle Redis ends a WAIT up to 100 ms late, which may be after the op's deadline. */
	if (op && link->phase == PHASE_WAIT) {
		TAILQ_REMOVE(&link->sent, op, entry);
		link_answer_unreplicated(link, op, text);
	}
	link->hung = true;
	link_fail(link, text, false);
}

void link_deadline_cb(evutil_socket_t fd, short what, void *arg)
{
	struct link *link = arg;
	int64_t now_us;

	(void)fd;
	(void)what;
	store_env_tick(link->setup->env);
	if (link_reply_deadline_us(link) <= link_now_us(link))
		conn_poll(&link->conn);
	now_us = link_now_us(link);
	if (link_reply_deadline_us(link) <= now_us)
		link_time_out(link);
	link_refuse_late(link, now_us);
	link_arm_deadline(link);
}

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

/*
 * Is a test write (probe) sent before the op? A LOOK alone would not show that a server is full or
 * read-only, and so grants no locks. The probe is a SET XX, which such a server refuses. It changes
 * nothing, since its key has the name of the channel and never exists.
 */
static bool link_probes(const struct store_op *op)
{
	return op->verb == STORE_LOOK && !op->is_glance && op->link.how == LINK_PLAINLY;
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

/* Reconnects all links. The host name or the sentinels may lead to a new master by now. */
static void link_leave_replica(struct link *link, const struct error_reply *error)
{
	if (link->state != LINK_UP)
		return;
	link->conn.shun = true;
	link_drain(link, error->shown);
	link->setup->class->demoted(link);
}

static void link_probe_reply(struct link *link, const redisReply *reply)
{
	const struct error_reply *error =
		reply->type == REDIS_REPLY_ERROR ? &link->conn.error : NULL;

	link->setup->class->wrote(link->setup, error);
	if (!error || server_error_classify(error->raw) != SERVER_ERROR_REPLICA)
		return;
	if (link_now_us(link) >= link->setup->stays_until_us)
		link_leave_replica(link, error);
}

/* Consumes a reply that comes before the op's own reply. Return: false if none is left. */
static bool link_takes_reply_ahead(struct link *link, struct store_op *op, const redisReply *reply)
{
	if (op->link.n_ahead == 0)
		return false;
	op->link.n_ahead--;
	if (link_takes_pubsub_reply(link, op, reply))
		return true;
	if (reply->type == REDIS_REPLY_ERROR)
		link->declined = link->conn.error;
	if (link_probes(op))
		link_probe_reply(link, reply);
	return true;
}

/*
 * Must the op's script be sent in a transaction with a dummy write (script_caller.probes_write)?
 * Old servers ignore min-replicas-to-write for scripts, so a master that has lost its replicas
 * would grant locks.
 */
static bool link_probes_write(const struct link *link, const struct store_op *op)
{
	return handshake_scripts_evade_replicas(&link->shake) && script_needs_replicas(op) &&
	       !op->acquire.plain && op->link.how != LINK_LOCATING &&
	       handshake_allows_transactions(&link->shake);
}

/* ------------------------------------------------------------------ fences */

/*
 * Each fence must be larger than all earlier ones (promise 9), even if the server has lost the
 * fence counter or has an old copy of it. So a script raises the counter to the server's clock in
 * microseconds. The clock is ahead of all earlier fences, since no mutex is granted a million times
 * a second. After that, a bare INCR is enough for the next fences, and costs less. The script is
 * used again when the counter may have gone back:
 *
 *  - INCR answers less than the daemon has seen: the counter was deleted, or has expired.
 *  - The connection is new: the server may be another one, or have restarted with older data.
 *  - ORIGIN_US have passed: within that time, no master loses data and keeps its connections.
 *
 * A member of a quorum misses some grants, so quorum.c has further rules.
 */
#define ORIGIN_US (10 * INT64_C(1000000))

/*
 * Return: the token for store_fence.origin. It changes with each connection, and every
 * ORIGIN_US. If the last fence of a mutex came with the same token, the server still has the fence
 * counter, so an INCR gives the next fence. Otherwise, a script first raises the counter to the
 * server's clock.
 */
static uint32_t link_fence_origin(struct link *link)
{
	static uint32_t last;
	const int64_t now_us = link_now_us(link);

	if (now_us >= link->origin_until_us) {
		link->origin = ++last ? last : ++last;
		link->origin_until_us = now_us + ORIGIN_US;
	}
	return link->origin;
}

/*
 * Clears fence.origin if the counter may be lost, or if the op can't be sent as a transaction with
 * an INCR. Then a script gives the fence, and compares the counter with the server's clock.
 */
static void link_prepare_fence(struct link *link, struct store_op *op, enum script_form form)
{
	const uint32_t origin = link_fence_origin(link);

	if (op->fence.origin != origin || form != SCRIPT_SHORT ||
	    !handshake_allows_transactions(&link->shake))
		op->fence.origin = 0;
	if (script_is_transaction(op))
		op->link.n_ahead += SCRIPT_N_QUEUED;
	else
		op->acquire.plain = false;
}

/* Sets fence.origin in the answer: the token that lets the next op use a bare INCR. */
static void link_note_fence_origin(const struct link *link, struct store_op *op)
{
	/* A daemon that waits in the queue of hosts keeps its old token, for use in its turn. */
	if (op->status == STORE_HELD && op->queuing.on)
		return;
	if (op->status != STORE_OK || !op->fence.value)
		op->fence.origin = 0;
	else if (!op->fence.origin)
		op->fence.origin = link->origin;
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

static bool link_waits_for_replicas(const struct link *link, const struct store_op *op)
{
	return link->setup->wait_replicas > 0 && script_needs_replicas(op);
}

static void link_write_wait(struct link *link, unsigned n_replicas, int64_t wait_ms)
{
	resp_command(&link->conn.out, "WAIT", 2);
	resp_integer(&link->conn.out, n_replicas);
	resp_integer(&link->conn.out, wait_ms > 0 ? wait_ms : 1); /* 0: no timeout */
	link->setup->stats->commands++;
}

static void link_write_first(struct link *link)
{
	struct store_op *op = TAILQ_FIRST(&link->waiting);
	const enum script_form form = op_form(op);
	struct script_caller caller = link_caller(link);

	TAILQ_REMOVE(&link->waiting, op, entry);
	link_note_listens(link, op);
	link_write_pubsub_probes(link, op);
	link_write_prefix(link, op);
	if (link_probes(op)) {
		link_write_probe(link, op->key);
		op->link.n_ahead++;
	}
	if (op->fence.wanted)
		link_prepare_fence(link, op, form);
	if (op->fence.wanted || op->verb == STORE_RAISE || op->release.fence) {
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
	if (link_waits_for_replicas(link, op)) {
		/* Only half of the time, since a missed deadline closes the connection. */
		const int64_t wait_ms = (op->deadline_us - link_now_us(link)) / 2 / MS_US;

		link_write_wait(link, link->setup->wait_replicas, wait_ms);
	}
}

/* Do any ops wait to be resent with their script's text? Such ops are first in the queue. */
static bool link_has_again(const struct link *link)
{
	return !TAILQ_EMPTY(&link->waiting) && TAILQ_FIRST(&link->waiting)->link.again;
}

/* A glance has no WAIT, and a LIST may send thousands. So the next op need not await its answer. */
static bool link_may_follow_glance(const struct link *link)
{
	return !link->hung && TAILQ_LAST(&link->sent, link_ops)->is_glance;
}

static void link_write(struct link *link)
{
	/*
	 * In two cases, only one op is written before the next answer. With wait_replicas, a WAIT
	 * blocks the connection. After a timeout, the server may hang: each lock that it grants
	 * late has to be removed again, so it gets no more ops until it answers.
	 */
	const bool one_by_one = link->setup->wait_replicas > 0 || link->hung;

	/*
	 * Before ops are written again, wait for the answers to all ops in flight. The server may
	 * lack their scripts, too. Then these ops are written again as well, in the original order.
	 */
	if ((one_by_one || link_has_again(link)) && !link_nothing_in_flight(link))
		return;
	do
		link_write_first(link);
	while (!TAILQ_EMPTY(&link->waiting) && (!one_by_one || link_may_follow_glance(link)));
}

/*
 * The time that an op must have left when it is written: for a round trip, and for the replicas to
 * confirm it. An op with less time is refused, since its timeout would close the connection.
 */
static int64_t link_least_time_us(const struct link *link)
{
	const int64_t timeout_us = link->setup->command_timeout_ms * MS_US;
	const int64_t least_us = min_i64(link->round_trip_us * 5 / 4, timeout_us / 2);

	return link->setup->wait_replicas > 0 ? max_i64(least_us, timeout_us / 8) : least_us;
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
	return false;
}

/* Takes the first op out of `sent`, and counts its reply. */
static inline struct store_op *link_take_sent(struct link *link)
{
	struct store_stats *stats = link->setup->stats;
	struct store_op *op = TAILQ_FIRST(&link->sent);
	const int64_t latency_us = link_now_us(link) - op->submitted_us;

	TAILQ_REMOVE(&link->sent, op, entry);
	HISTOGRAM_COUNT(stats->latency_buckets, stats->latency_us_sum, latency_us);
	stats->replies++;
	return op;
}

/*
 * Called when the server has done nothing, for example because it lacks the op's script. Queues the
 * op again. It will be written with the script's text when all ops in flight are answered.
 */
static void link_requeue(struct link *link, struct store_op *op)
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

static bool op_only_reads(const struct store_op *op)
{
	return op->verb == STORE_CHECK || op->verb == STORE_LOOK || op->verb == STORE_SCAN;
}

/*
 * Called for an op whose script was missing, after a later op of the same mutex was carried out.
 * @was_free: the key was free when the later op was carried out
 */
static void link_overtaken(struct link *link, struct store_op *op, bool was_free)
{
	const bool is_gone = was_free && op->verb != STORE_ACQUIRE && slots_of(op).n == 1;

	/* A RAISE, or an op that only reads, does no harm after the later op. Leave it queued. */
	if (op->verb == STORE_RAISE || (op_only_reads(op) && !is_gone))
		return;
	TAILQ_REMOVE(&link->waiting, op, entry);
	if (is_gone) {
		link_fail_op(op, STORE_GONE, false, NULL);
		link_answer(link, op);
	} else {
		link_answer_failure(link, op, STORE_REFUSED, false,
				    "command out of order after a script cache flush");
	}
}

/*
 * Called when an op was carried out ahead of earlier ops whose scripts were missing. If the op has
 * changed nothing, it is queued again behind the earlier ops of its mutex. Otherwise these earlier
 * ops go to link_overtaken().
 * @is_read: the reply was understood, and the op has its answer
 * Return: whether the op was queued again.
 */
static bool link_overtakes(struct link *link, struct store_op *op, bool is_read)
{
	const bool changed = !is_read || (op->status == STORE_OK && !op_only_reads(op));
	struct store_op *other, *next;

	for (other = TAILQ_FIRST(&link->waiting); other && other->link.again; other = next) {
		next = TAILQ_NEXT(other, entry);
		if (!ops_share_mutex(other, op))
			continue;
		if (!changed) {
			link_requeue(link, op);
			return true;
		}
		/* If a bare SET NX has succeeded, the key was free. */
		link_overtaken(link, other, is_read && op->acquire.plain);
	}
	return false;
}

/* Handles MOVED, ASK or TRYAGAIN: a node of a cluster has not carried out the op. */
static void link_redirected(struct link *link, struct store_op *op, const struct error_reply *error)
{
	const bool names_node = server_error_names_node(error->raw);
	char text[LINK_TEXT_SIZE];

	if (link->setup->class->redirected(link, op, error))
		return;
	if (!names_node) {
		link_answer_failure(link, op, STORE_REFUSED, false, error->shown);
		return;
	}
	/* The map can be read, so the store becomes a cluster, which takes over the waiting ops. */
	if (link->shake.n_masters > 0) {
		link_requeue(link, op);
		return;
	}
	message_format(text, sizeof(text), "the server is a cluster node, which requires %s: %s",
		       link->setup->detects_cluster ? "+cluster|slots in the ACL rule"
						    : "a redis-cluster:// url",
		       error->shown);
	link->setup->class->denied(link->setup, text);
	link_answer_failure(link, op, STORE_REFUSED, true, text);
}

/* A former master has refused the op, so the op gets one more connection. */
static void link_follow_failover(struct link *link, struct store_op *op,
				 const struct error_reply *error)
{
	op->link.returned = true;
	link_requeue(link, op);
	link_leave_replica(link, error);
}

static void link_op_error(struct link *link, struct store_op *op, const struct error_reply *error)
{
	const enum server_error class = server_error_classify(error->raw);
	const bool needs_scripts = server_error_is_about_scripts(error->raw);
	char text[LINK_TEXT_SIZE];
	bool lasting;

	if (op->verb == STORE_CHECK && strncmp(error->raw, "WRONGTYPE", 9) == 0) {
		link_fail_op(op, STORE_HELD, false, NULL);
		script_read_other_type(op, &link->room, NULL);
		link_answer(link, op);
		return;
	}
	if (class == SERVER_ERROR_NO_SCRIPT) {
		link_requeue(link, op);
		return;
	}
	/*
	 * The two keys of a glance at the queue may be on different nodes. So the glance is refused
	 * instead of redirected, and a LOOK follows.
	 */
	if (class == SERVER_ERROR_REDIRECT && !op->glances_at_queue) {
		link_redirected(link, op, error);
		return;
	}
	if (class == SERVER_ERROR_REPLICA && !op->link.returned) {
		link_follow_failover(link, op, error);
		return;
	}
	if (server_error_is_cluster_down(error->raw))
		link->setup->class->cluster_down(link);
	/* Locks may work although these commands don't, so the store has not failed. */
	if ((op->verb == STORE_HISTORY || op->is_glance) && class != SERVER_ERROR_REPLICA &&
	    class != SERVER_ERROR_LOGIN) {
		link_answer_failure(link, op, STORE_REFUSED, class != SERVER_ERROR_BUSY,
				    error->shown);
		return;
	}
	link->setup->stats->errors++;
	if (class == SERVER_ERROR_OTHER && !needs_scripts) {
		log_warning("%s: unexpected error: %s", link->setup->name, error->shown);
		link_answer_failure(link, op, STORE_UNKNOWN, false, error->shown);
		return;
	}
	/*
	 * Reconnect. This rereads the password file, and the handshake fails if the user may not
	 * run scripts. On the old connection, a bare SET would acquire locks that nobody could
	 * release.
	 */
	if (class == SERVER_ERROR_REPLICA || class == SERVER_ERROR_LOGIN || needs_scripts) {
		server_error_with_hint(error->raw, error->shown, text, sizeof(text));
		link_drain(link, text);
	}
	lasting = class != SERVER_ERROR_BUSY && class != SERVER_ERROR_REPLICA;
	message_format(text, sizeof(text), "%s", error->shown);
	if (server_error_is_about_keys(error->raw))
		snprintf(text, sizeof(text),
			 "NOPERM the ACL rule must allow the keys %.80s and %.80s:*", op->key->key,
			 op->key->stem);
	if (op->verb == STORE_SCAN && class == SERVER_ERROR_DENIED)
		snprintf(text, sizeof(text),
			 "NOPERM listing all hosts requires +scan in the ACL rule");
	if (lasting)
		link->setup->class->denied(link->setup, text);
	else
		link->setup->class->wrote(link->setup, error);
	link_answer_failure(link, op, STORE_REFUSED, lasting, text);
}

/*
 * Return: how many of n subscribers are other daemons, or -1 if it may be one or none. @before and
 * @now say whether this daemon subscribed when the op was written, and when it was answered.
 */
static int64_t link_others(int64_t n, enum link_listens before, enum link_listens now)
{
	if (n <= 0)
		return n;
	if (before == LINK_UNSURE || before != now)
		return n > 1 ? n - 1 : -1;
	return before == LINK_LISTENS ? n - 1 : n;
}

static void link_count_others(struct link *link, struct store_op *op)
{
	enum link_listens now;

	if (op->contenders <= 0 && op->receivers <= 0)
		return;
	now = link->setup->class->listens(link, op->key);
	op->contenders = link_others(op->contenders, op->link.listens, now);
	op->receivers = link_others(op->receivers, op->link.listens, now);
}

/* Handles an EXECABORT like the error that has caused it. */
static void link_aborted(struct link *link, struct store_op *op, const struct error_reply *error)
{
	static const char because[] = "because of: ";
	const char *mark = strstr(error->raw, because);
	struct error_reply cause = link->declined;

	if (mark) {
		const size_t offset = (size_t)(mark - error->raw) + strlen(because);

		strcpy(cause.raw, error->raw + offset);
		strcpy(cause.shown, error->shown + offset);
	}
	link_op_error(link, op, &cause);
}

/* Handles an error in answer to EXEC. */
static void link_transaction_error(struct link *link, struct store_op *op,
				   const struct error_reply *error)
{
	const bool aborted = strncmp(error->raw, "EXECABORT", 9) == 0;

	/*
	 * No command was carried out: the server has refused one of them, or a node of a cluster
	 * has refused the EXEC because the hash slot has moved meanwhile.
	 */
	if (aborted || server_error_classify(error->raw) == SERVER_ERROR_REDIRECT) {
		if (script_is_transaction(op))
			link_requeue(link, op); /* written again as a script, without MULTI */
		else if (aborted)
			link_aborted(link, op, error);
		else
			link_op_error(link, op, error);
		return;
	}
	/* If MULTI was refused, the other commands may have been carried out: answer UNKNOWN. */
	link->setup->stats->errors++;
	link_drain(link, error->shown);
	link_answer_failure(link, op, STORE_UNKNOWN, false, error->shown);
}

static void link_op_reply(struct link *link, const redisReply *reply)
{
	struct store_op *op = TAILQ_FIRST(&link->sent);
	const bool waits = link_waits_for_replicas(link, op);
	bool in_transaction = script_is_transaction(op), is_error, is_read;
	const struct error_reply *error = &link->conn.error;
	struct error_reply nested;

	if (link_takes_reply_ahead(link, op, reply))
		return;
	if (link_probes_write(link, op)) {
		in_transaction = reply->type == REDIS_REPLY_ERROR;
		reply = script_probed_reply(reply);
		if (!in_transaction && reply->type == REDIS_REPLY_ERROR) {
			error_reply_read(&nested, reply->str, &link->setup->login);
			error = &nested;
		}
	}
	is_error = reply->type == REDIS_REPLY_ERROR;
	op->lasting = false;
	op->text = NULL;
	is_read = !is_error && script_read(op, reply, &link->room);
	if (is_read) {
		link_count_others(link, op);
		if (op->fence.wanted)
			link_note_fence_origin(link, op);
		if (op->status == STORE_OK && op->fence.is_new)
			counters_note_new(link->setup->counters, op->link.counter_ttl,
					  link_now_us(link));
	}
	if (waits)
		link_expect(link, PHASE_WAIT);
	/* A success is answered after the replicas have confirmed it, other answers at once. */
	if (waits && is_read && op->status == STORE_OK)
		return;
	link_take_sent(link);
	if (link_has_again(link) && !is_error && link_overtakes(link, op, is_read))
		return;
	if (is_error && in_transaction) {
		link_transaction_error(link, op, error);
	} else if (is_error) {
		link_op_error(link, op, error);
	} else if (is_read) {
		link_answer(link, op);
	} else {
		/* Later replies may be assigned to wrong commands, too. So close the connection. */
		log_warning("%s: invalid reply to a command of type %d", link->setup->name,
			    op->verb);
		TAILQ_INSERT_HEAD(&link->sent, op, entry);
		link_fail(link, "invalid reply from the server", false);
	}
}

/* ------------------------------------------------------------------ replicas */

void link_count_replicas(struct link *link)
{
	if (link->state != LINK_UP || !link_has_no_ops(link))
		return;
	/* Asked for no replicas, Redis answers at once, and sends nothing to the replicas. */
	link_write_wait(link, 0, 0);
	link_expect(link, PHASE_WAIT);
	link_arm_deadline(link);
	conn_flush(&link->conn);
}

/* Handles the reply to WAIT: the number of replicas that have the lock. */
static void link_wait_reply(struct link *link, const redisReply *reply)
{
	char text[LINK_TEXT_SIZE];
	struct link_wait wait = {
		.failure = text,
		.is_refused = reply->type != REDIS_REPLY_INTEGER,
		.is_for_lock = !TAILQ_EMPTY(&link->sent),
	};

	link->phase = PHASE_COMMAND;
	if (wait.is_refused)
		snprintf(text, sizeof(text), "cannot wait for replicas: %s",
			 reply->type == REDIS_REPLY_ERROR ? reply->str : "expected an integer");
	else if (reply->integer < (long long)link->setup->wait_replicas)
		snprintf(text, sizeof(text), "only %lld of %u replicas confirmed the lock",
			 reply->integer, link->setup->wait_replicas);
	else
		wait.failure = NULL;
	link->setup->class->waited(link, &wait);
	if (!wait.is_for_lock)
		return;
	if (wait.failure) {
		link->setup->stats->errors++;
		link_answer_unreplicated(link, link_take_sent(link), wait.failure);
	} else {
		link_answer(link, link_take_sent(link));
	}
}

void link_command_reply(struct link *link, const redisReply *reply)
{
	link->hung = false;
	switch (link->phase) {
	case PHASE_COMMAND:
		link_op_reply(link, reply);
		break;
	case PHASE_PROBE:
		link->phase = PHASE_COMMAND;
		link_probe_reply(link, reply);
		break;
	case PHASE_WAIT:
		link_wait_reply(link, reply);
		break;
	}
}
