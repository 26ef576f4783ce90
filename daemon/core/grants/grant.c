/* SPDX-License-Identifier: MIT */
/* Grants exclusive and shared locks. */
#include "config.h"

#include "core/grants/grant.h"

#include <string.h>

#include "core/slot/lock.h"
#include "core/slot/margin.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "util/histogram.h"

/* How long a shared lock stays closed to new clients, so that other hosts can get the mutex. */
constexpr int64_t EMPTYING_US = 500 * MS_US;

/* The fence that clients see: FENCE_STEP explains it. */
static int64_t client_fence(const struct slot *slot)
{
	if (!slot->mutex->section->settings.fence)
		return 0;
	return slot->claim.fence * FENCE_STEP + slot->claim.passes_in_lease;
}

void grant_lock(struct slot *slot, struct lock_request *request, const struct lease *lease)
{
	struct mutex *mutex = slot->mutex;
	struct table *table = mutex->table;
	const int64_t now_us = mutex_now_us(mutex), waited_us = now_us - request->arrived_us;
	const int64_t hold_ms = request_hold_ms(mutex, request);
	struct lock *lock = lock_new(request);

	if (slot->claim.internal)
		token_make(table->env.entropy, lock->token);
	else
		strcpy(lock->token, slot->claim.value);
	lock->fence = client_fence(slot);
	lock->lease = *lease;
	if (hold_ms > 0)
		lock->hold_until_us = lease->from_us + hold_ms * MS_US;
	slot->claim.hold_until_us = lock->hold_until_us;
	if (!slot->n_locks) {
		slot->renewal_retry_us = CLOCK_NEVER;
		slot->renewal_backoff_us = 0;
	}
	slot->admitted = true;
	margin_note_grant(slot, request);
	lock_add_to_slot(slot, lock, request->owner, request->acquirer);
	fairness_note_grant(&mutex->fairness, now_us);
	slot_set_state(slot, MUTEX_HELD);
	if (!lock_journal(lock))
		lock->proof = 0;
	table->stats.grants++;
	HISTOGRAM_COUNT(table->stats.wait_buckets, table->stats.wait_us_sum, waited_us);
	request->lock = lock;
	request_answer(request, OUTCOME_OK);
	lock_rearm_timer(lock);
}

struct lease grant_lease_from_now(const struct mutex *mutex, const struct lock_request *request)
{
	return lease_make(mutex_now_us(mutex), request_ttl_ms(mutex, request) * MS_US);
}

enum fair_choice grant_next_choice(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const struct lock_request *next = order_first(&mutex->pending->queue);
	const int64_t now_us = mutex_now_us(mutex);
	const int64_t pass_us = slot->claim.internal ? 0 : slot->key_set->store->round_trip_us;
	const enum fair_choice choice =
		fairness_choose(&mutex->fairness, mutex->section->settings.handoff_limit, now_us);

	/* The mutex is promised to this request, as when it has returned to its reservation. */
	if (next && next->is_pinned)
		return FAIR_LOCAL;
	/* A shared lock needs no time slice: it closes when a writer waits on another host. */
	if (choice == FAIR_LOCAL && !slot->claim.shared &&
	    fairness_is_slice_over(&mutex->fairness, next ? next->queued_us : CLOCK_NEVER, pass_us,
				   now_us))
		return FAIR_REMOTE;
	return choice;
}

bool grant_awaits_writer(const struct slot *slot)
{
	const struct queue *queue = &slot->mutex->pending->queue;
	const struct lock_request *writer = TAILQ_FIRST(&queue->writers);

	/*
	 * While this daemon announces its own writer, the store cannot show whether writers of
	 * other hosts wait, too. So a request that has overtaken the local writer (by priority, for
	 * example) waits until a renewal without the announcement has checked that.
	 */
	return slot->writer_elsewhere || (slot->writer_announced && writer &&
					  writer->arrived_us < order_first(queue)->arrived_us);
}

/* Can more clients join this shared lock? */
static bool is_open(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const bool is_ending = mutex->leaving || mutex->next_key_set || mutex->table->stopping;

	return slot->claim.shared && !is_ending && !grant_awaits_writer(slot) &&
	       !queue_is_gathering(mutex);
}

/*
 * When new clients can join the shared lock again. They are kept out so that the claim ends with
 * its present holders, and other hosts can get the mutex. The time is limited, since one holder may
 * keep its lock for long.
 */
static int64_t reopens_us(const struct slot *slot)
{
	return TAILQ_FIRST(&slot->locks)->granted_us + EMPTYING_US;
}

/* Is the shared lock closed to new clients for now, so that other hosts can get the mutex? */
static bool is_emptying(const struct slot *slot)
{
	return slot->n_locks > 0 && mutex_now_us(slot->mutex) < reopens_us(slot) &&
	       grant_next_choice(slot) != FAIR_LOCAL;
}

int64_t grant_reopens_us(const struct slot *slot)
{
	const struct lock_request *first = order_first(&slot->mutex->pending->queue);

	if (queue_is_gathering(slot->mutex))
		return slot->mutex->table->gather_until_us;
	return first && first->options.shared && is_open(slot) && is_emptying(slot)
		       ? reopens_us(slot)
		       : CLOCK_NEVER;
}

/*
 * The lease that a new sharer has to be promised at first. While a lost EXTEND limits the claim's
 * lease, a renewed lock makes do with the host timeout, and later renewals give it the rest.
 */
static int64_t first_ttl_ms(const struct slot *slot, const struct lock_request *request)
{
	const int64_t ttl_ms = request_ttl_ms(slot->mutex, request);
	const int64_t timeout_ms = slot->mutex->section->settings.host_timeout_ms;
	const bool is_renewed = request->options.renew && request->owner->kind != HOLDER_NOBODY;

	if (is_renewed && timeout_ms && slot->claim.late_ttl_ms >= timeout_ms)
		return min_i64(ttl_ms, slot->claim.late_ttl_ms);
	return ttl_ms;
}

bool grant_cannot_promise(const struct slot *slot, const struct lock_request *request)
{
	return slot->claim.late_ttl_ms && slot->claim.late_ttl_ms < first_ttl_ms(slot, request);
}

/*
 * How much less than its lease a new sharer may be promised at first. Normally nothing, since the
 * claim is extended beyond that lease. A lost EXTEND may rule that out: see claim.late_ttl_ms.
 */
static int64_t allowed_shortfall_us(const struct slot *slot, const struct lock_request *request)
{
	const int64_t ttl_ms = first_ttl_ms(slot, request);

	if (!slot->claim.late_ttl_ms || grant_cannot_promise(slot, request))
		return 0;
	return min_i64(ttl_ms / 3, SHARED_SLACK_MS) * MS_US + slot->key_set->store->round_trip_us;
}

bool grant_lacks_time(const struct slot *slot, const struct lock_request *request)
{
	if (slot->n_locks == 0)
		return false;
	if (slot->claim.is_guess || slot->claim.missing_us)
		return true; /* this store has promised nothing yet */
	return lease_make(mutex_now_us(slot->mutex), first_ttl_ms(slot, request) * MS_US).end_us >
	       slot->claim.lease.end_us + allowed_shortfall_us(slot, request);
}

void grant_share_out(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct lock_request *request;
	bool later = false;

	/* With several slots there is no shared mode. */
	if (!order_first(&mutex->pending->queue) || view_slot_limit(mutex) > 1)
		return;
	while ((request = queue_first_waiter(mutex)) && request->options.shared && is_open(slot)) {
		const struct lease lease = grant_lease_from_now(mutex, request);

		if (is_emptying(slot)) {
			queue_note_wait_for_holders(mutex);
			later = true;
			break;
		}
		later = grant_lacks_time(slot, request);
		if (later)
			break;
		grant_lock(slot, request, &lease);
	}
	if (!slot_may_be_free(slot))
		queue_refuse_all_tries(mutex, !later);
}
