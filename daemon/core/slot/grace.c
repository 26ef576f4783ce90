/* SPDX-License-Identifier: MIT */
/* Delays the grant of a lock whose last holder may still be at work. */
#include "config.h"

#include "core/slot/grace.h"

#include "core/slot/listen.h"
#include "core/slot/queue.h"
#include "core/slot/task.h"
#include "core/state/view.h"
#include "proto/basics.h"

bool grace_must_arm(const struct slot *slot)
{
	const struct loss_listener *listener = slot->mutex->listener;

	return listener && listener->watch.is_ready && !slot->claim.is_armed &&
	       grace_owns_counter(slot);
}

/* Has the store changed and lost the counter since this daemon saw another daemon's lock? */
static bool has_lost_rival(const struct mutex *mutex, const struct store_op *op)
{
	const int64_t seen_us = mutex->pending->wait.holder_seen_us;

	/* At a quorum, the change of a single member says nothing about the lock. */
	return op->fence.is_new && seen_us && seen_us <= mutex->key_set->store->changed_us &&
	       !store_is_quorum(mutex->key_set->store);
}

/* Return: until when the previous holder of the key that this ACQUIRE has taken may be at work. */
static int64_t work_end_us(const struct mutex *mutex, const struct store_op *op)
{
	const int64_t known_us = max_i64(op->acquire.doubt_until_us, listen_work_end_us(mutex));

	if (!mutex->section->settings.listen_for_loss)
		return 0;
	if (op->acquire.has_listener || has_lost_rival(mutex, op))
		return max_i64(known_us, mutex_now_us(mutex) + GRACE_US);
	return known_us;
}

bool grace_keeps(const struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;
	const bool would_share =
		mutex->pending->wait.attempt->claim.shared && request->options.shared;

	return request == order_first(&mutex->pending->queue) || would_share ||
	       view_slot_limit(mutex) > 1;
}

static bool has_waited_for_holder(const struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;
	const int64_t local_loss_us = listen_work_end_us(mutex) - GRACE_US;

	return queue_has_denied(&mutex->pending->queue, request) ||
	       request->arrived_us < local_loss_us;
}

void grace_tell(const struct lock_request *request)
{
	const struct mutex *mutex = request->mutex;
	const struct wait_state *wait = &mutex->pending->wait;
	const int64_t left_us = wait->grace_until_us - mutex_now_us(mutex);
	const struct holder *session = request->acquirer;

	if (left_us <= 0 || !session || !session->class->delayed || !grace_keeps(request))
		return;
	/* A request that has waited for a holder expects no quick grant. */
	if (!has_waited_for_holder(request))
		session->class->delayed(request, wait->grace_cause, left_us / MS_US);
}

static void begin(struct mutex *mutex, const struct store_op *op)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	struct lock_request *request;

	wait->grace_until_us = work_end_us(mutex, op);
	wait->grace_cause =
		op->acquire.doubt_until_us > mutex_now_us(mutex) ? GRACE_RESTART : GRACE_LOSS;
	TAILQ_FOREACH (request, &mutex->pending->queue.members, entry) {
		if (request_is_try(request))
			timer_set(&mutex->table->timers, &request->timer,
				  request_due_us(request, wait->grace_until_us));
		grace_tell(request);
	}
}

/* A further restart prolongs the period: the holder may not have heard of the first one. */
static bool needs_new_period(const struct mutex *mutex, const struct store_op *op)
{
	const int64_t until_us = mutex->pending->wait.grace_until_us;

	if (until_us && op->acquire.doubt_until_us <= until_us)
		return false;
	return work_end_us(mutex, op) > mutex_now_us(mutex);
}

/* Lets the last holder take the key back, until the ACQUIRE is repeated: see forgotten.h. */
static void offer_key(struct slot *slot)
{
	struct task *task = task_new_for_slot(slot, TASK_OFFER, STORE_OFFER, 0);

	task->op.fence.floor = slot->claim.fence;
	task_submit(task);
}

bool grace_delays(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	const struct store_op *op = slot->main.op;
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	const int64_t now_us = mutex_now_us(mutex), ttl_us = op->ttl_ms * MS_US;

	if (op->status == STORE_HELD) {
		/* A counter or a listener shows that the holder has a daemon, which will stop it.
		 */
		const bool has_daemon = !op->fence.is_new || op->acquire.has_listener;

		wait->holder_seen_us = op->kind == STORE_KIND_LOCK && has_daemon ? now_us : 0;
	}
	if (op->status != STORE_OK)
		return false;
	if (needs_new_period(mutex, op))
		begin(mutex, op);
	wait->holder_seen_us = 0;
	if (now_us >= wait->grace_until_us || !order_first(&mutex->pending->queue))
		return false;
	if (op->fence.wanted && grace_has_key_counter(slot))
		offer_key(slot);
	slot->claim.lease = lease_answered(slot->main.sent_us, now_us, ttl_us);
	slot->main.repeated = true;
	/* Earlier repeats keep a key with a short lease from expiring. */
	slot->main.retry_us = min_i64(wait->grace_until_us, now_us + ttl_us / 2);
	return true;
}

static void refuse_other_tries(struct mutex *mutex)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&mutex->pending->queue.tries); request; request = next) {
		next = TAILQ_NEXT(request, try_entry);
		if (!grace_keeps(request))
			request_answer(request, OUTCOME_ALREADY_LOCKED);
	}
}

void grace_update(struct mutex *mutex)
{
	struct wait_state *wait = &mutex_pending(mutex)->wait;
	const int64_t now_us = mutex_now_us(mutex);

	if (now_us >= wait->grace_until_us)
		return;
	if (order_first(&mutex->pending->queue)) {
		refuse_other_tries(mutex);
		return;
	}
	/* A request that comes before the key is released needs a period of its own. */
	wait->grace_until_us = 0;
	if (!wait->attempt->main.busy)
		wait->attempt->main.retry_us = now_us;
}
