/* SPDX-License-Identifier: MIT */
/*
 * Writes a batch behind the unanswered WAIT of an earlier one, which saves up to a round trip.
 *
 * Redis carries out nothing behind a WAIT until that ends. So this pays only while all WAITs in
 * flight together take less than a round trip. If a replica fails, each of them runs out in turn,
 * so there are only a few.
 *
 * A WAIT covers all earlier writes of its connection. If a *passed* one falls short, its locks join
 * those of the next batch, and only the last WAIT is followed by the steps of confirm.h.
 */
#include "config.h"

#include "store/redis/link/link_private.h"

#include "proto/basics.h"

constexpr int WAITS_MAX = 3;

/* Enough for WAITS_MAX that an idle Redis ends late, and then for a verdict of the judges. */
constexpr int64_t LEAST_LEFT_US = 900 * MS_US;

bool link_may_pass_wait(const struct link *link)
{
	const struct confirmation *confirmation = &link->confirmation;
	const bool ends_with_wait = link->phase == PHASE_CONFIRM;
	const unsigned n_waits = confirmation->n_passed + ends_with_wait;
	const int64_t took_us = replica_rule_usual_wait_us(&link->setup->replicas->rule);
	const int64_t least_us = link_now_us(link) + LEAST_LEFT_US;

	if (ends_with_wait && !confirmation_is_one_wait(confirmation))
		return false;
	if (n_waits >= WAITS_MAX || took_us == 0 || (n_waits + 1) * took_us > link->quickest_us)
		return false;
	return TAILQ_FIRST(&link->waiting)->deadline_us >= least_us &&
	       link_batch_deadline_us(link) >= least_us;
}

void link_pass_wait(struct link *link, struct store_op *op)
{
	op->link.follows_wait = true;
	confirmation_pass(&link->confirmation);
	link->phase = PHASE_COMMAND;
}

void link_time_batch_reply(struct link *link, const struct store_op *op)
{
	const int64_t now_us = link_now_us(link);

	link->confirmation.blocked_us = now_us;
	/* The handshake's round trip is too long for this, since it includes loading the scripts.
	 */
	link->quickest_us = min_i64(link->quickest_us, now_us - op->submitted_us);
}

void link_passed_wait_reply(struct link *link, const redisReply *reply)
{
	const struct confirm_facts facts = {
		.now_us = link_now_us(link),
		.has_locks = !TAILQ_EMPTY(&link->unconfirmed),
		.is_current = link->state == LINK_UP,
	};

	TAILQ_FIRST(&link->sent)->link.follows_wait = false;
	if (confirmation_take_passed(&link->confirmation, reply, &facts)) {
		const struct replicas_outcome outcome = {.is_for_lock = facts.has_locks};

		if (facts.has_locks)
			replicas_note_outcome(link->setup->replicas, link, &outcome);
		link_answer_unconfirmed(link, NULL);
	} else if (facts.has_locks && !link_is_confirming(link)) {
		/* The later ops have needed no WAIT. */
		confirmation_resume(&link->confirmation);
		link_expect(link, PHASE_CONFIRM);
		conn_flush_later(&link->conn);
	}
}
