/* SPDX-License-Identifier: MIT */
/* Matches the server's replies with a link's ops. */
#include "config.h"

#include "store/redis/link/link_private.h"

#include "store/slots.h"
#include "util/log.h"

/* ------------------------------------------------------------------ probes */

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
	if (op->link.follows_headcount) {
		op->link.follows_headcount = false;
		if (link->state == LINK_UP)
			confirmation_take_headcount(&link->confirmation, reply,
						    link->conn.error.raw);
		return true;
	}
	if (link_takes_pubsub_reply(link, op, reply))
		return true;
	if (reply->type == REDIS_REPLY_ERROR)
		link->declined = link->conn.error;
	if (link_probes(op))
		link_probe_reply(link, reply);
	return true;
}

/* ------------------------------------------------------------------ ops out of order */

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

/* ------------------------------------------------------------------ subscribers */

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

/* ------------------------------------------------------------------ replies */

static void link_op_reply(struct link *link, const redisReply *reply)
{
	struct store_op *op = TAILQ_FIRST(&link->sent);
	bool in_transaction = script_is_transaction(op), is_error, is_read, waits;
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
	TAILQ_REMOVE(&link->sent, op, entry);
	if (link_is_confirming(link))
		link_time_batch_reply(link, op);
	/* A success is answered after the replicas have confirmed it, other answers at once. */
	waits = op->link.waits && is_read &&
		(op->status == STORE_OK || op->release.awaits_replicas);
	if (!waits)
		link_count_reply(link, op);
	if (link_has_again(link) && !is_error && link_overtakes(link, op, is_read))
		return;
	if (is_error && in_transaction) {
		link_transaction_error(link, op, error);
	} else if (is_error) {
		link_op_error(link, op, error);
	} else if (waits) {
		TAILQ_INSERT_TAIL(&link->unconfirmed, op, entry);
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

/* Handles the reply to an INFO or a WAIT. After the last one, the batch is answered. */
static void link_confirmation_reply(struct link *link, const redisReply *reply)
{
	struct confirmation *confirmation = &link->confirmation;
	const int64_t now_us = link_now_us(link);
	const struct confirm_facts facts = {
		.now_us = now_us,
		.left_us = link_batch_deadline_us(link) - now_us,
		.round_trip_us = link->round_trip_us,
		.has_locks = !TAILQ_EMPTY(&link->unconfirmed),
		.is_current = link->state == LINK_UP,
	};

	if (!confirmation_take(confirmation, reply, link->conn.error.raw, &facts)) {
		if (resp_len(&link->conn.out) > 0)
			conn_flush_later(&link->conn);
		return;
	}
	link->phase = PHASE_COMMAND;
	replicas_note_outcome(link->setup->replicas, link, &confirmation->outcome);
	link_answer_unconfirmed(link, confirmation->outcome.failure);
}

void link_command_reply(struct link *link, const redisReply *reply)
{
	link->hung = false;
	if (link->phase == PHASE_PROBE) {
		link->phase = PHASE_COMMAND;
		link_probe_reply(link, reply);
	} else if (TAILQ_EMPTY(&link->sent)) {
		link_confirmation_reply(link, reply);
	} else if (TAILQ_FIRST(&link->sent)->link.follows_wait) {
		link_passed_wait_reply(link, reply);
	} else {
		link_op_reply(link, reply);
	}
}
