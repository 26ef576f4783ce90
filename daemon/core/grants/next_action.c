/* SPDX-License-Identifier: MIT */
/* Decides what happens to a claim without a holder, and carries that out. */
#include "config.h"

#include "core/grants/next_action.h"

#include <string.h>

#include "core/grants/grant.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"

/* How long a claim is kept for a client that sends ACQUIRE directly after its RELEASE. */
constexpr int64_t RETURN_US = MS_US;

/* ------------------------------------------------------------------ keeping a claim */

/*
 * Why a claim stays unchanged in the store after its holder has gone. The next local client then
 * gets the lock without a command. Until that client comes, the slot is MUTEX_LINGERING.
 */
enum keep_reason {
	KEEP_NOT,
	KEEP_HANDOFF, /* handoff = local: the next client waits already */
	KEEP_LINGER,  /* linger_ms: a client may come within this time */
	KEEP_RETURN,  /* the last holder has sent an ACQUIRE directly behind its RELEASE */
};

/* The LOOK of a WAIT would take a lingering shared claim for another host's lock. */
static bool misleads_waits(const struct slot *slot)
{
	return slot->claim.shared && slot->mutex->pending->n_wait_requests > 0;
}

static enum keep_reason keep_reason(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const struct mutex_settings *settings = &mutex->section->settings;

	if (order_first(&mutex->pending->queue))
		return settings->handoff == HANDOFF_LOCAL ? KEEP_HANDOFF : KEEP_NOT;
	if (slot->state != MUTEX_HELD)
		return slot->state == MUTEX_HANDING_ON && slot->reacquired_soon ? KEEP_RETURN
										: KEEP_NOT;
	/* Linger only if other hosts can ask for the mutex, and none has done so lately. */
	if (settings->linger_ms > 0 && slot->claim.internal && mutex->subscription &&
	    mutex->subscription->watch.is_ready && !misleads_waits(slot) &&
	    !fairness_is_contended(&mutex->fairness, mutex_now_us(mutex)))
		return KEEP_LINGER;
	return slot->release_request && slot->release_request->reacquires && !settings->announce
		       ? KEEP_RETURN
		       : KEEP_NOT;
}

/* Lets the claim linger: for linger_ms (KEEP_LINGER), until blocked_us (KEEP_NOT), or RETURN_US. */
static void keep(struct slot *slot, enum keep_reason reason)
{
	const int64_t us = reason == KEEP_LINGER ? slot->mutex->section->settings.linger_ms * MS_US
						 : RETURN_US;

	if (slot->state == MUTEX_LINGERING)
		return;
	slot->linger_us = reason == KEEP_NOT ? 0 : mutex_now_us(slot->mutex) + us;
	slot_set_state(slot, MUTEX_LINGERING);
	if (reason == KEEP_LINGER)
		mutex_wake_waits(slot->mutex);
}

void next_action_keep_while_blocked(struct slot *slot)
{
	keep(slot, KEEP_NOT);
}

void next_action_stop_keeping(struct mutex *mutex, bool only_shared)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (!only_shared || slot->claim.shared)
			slot->linger_us = 0;
}

/* ------------------------------------------------------------------ the next action */

/* Has no client held the claim yet? */
static bool is_new(const struct slot *slot)
{
	return slot->state == MUTEX_ACQUIRING || slot->state == MUTEX_HANDING_ON;
}

/* The lease of a lock that begins with its claim. For a long hold, the claim's lease is longer. */
static struct lease lease_with_claim(const struct slot *slot, const struct lock_request *request)
{
	const struct lease *lease = &slot->claim.lease;
	const int64_t ttl_ms = request_ttl_ms(slot->mutex, request);

	return ttl_ms < slot->claim.ttl_ms
		       ? lease_answered(lease->from_us, lease->by_us, ttl_ms * MS_US)
		       : *lease;
}

/* Is slot->announce the text that other hosts should see for this request? */
static bool is_announced(const struct slot *slot, const struct lock_request *request)
{
	const char *wanted = slot->mutex->section->settings.announce ? request->announce : NULL;

	if (!slot->announce || !wanted)
		return !slot->announce && !wanted;
	return strcmp(slot->announce, wanted) == 0;
}

/* Was the claim acquired for this very request? Then the lock has lease_with_claim(). */
static bool is_made_for(const struct slot *slot, const struct lock_request *request)
{
	const struct claim *claim = &slot->claim;
	const bool is_first_holder = request == slot->requester && claim->passes_in_lease == 0;

	if (request_claim_ttl_ms(slot->mutex, request) != claim->ttl_ms ||
	    !is_announced(slot, request))
		return false;
	if (claim->internal && !is_first_holder)
		return false;
	return lease_with_claim(slot, request).end_us > mutex_now_us(slot->mutex);
}

/*
 * Can the client get the lock in the present lease, without a command? The lease must cover the ttl
 * and the hold. If the mutex has fences, the claim needs one, too.
 */
static bool lease_suffices(const struct slot *slot, const struct lock_request *request)
{
	const struct mutex *mutex = slot->mutex;
	const struct claim *claim = &slot->claim;
	const int64_t hold_us = request_hold_ms(mutex, request) * MS_US;
	const bool has_fence = claim->fence || !mutex->section->settings.fence;

	if (!claim->internal || !has_fence || !is_announced(slot, request))
		return false;
	if (request_ttl_ms(mutex, request) * MS_US > claim->lease.ttl_us)
		return false;
	return hold_us == 0 || mutex_now_us(mutex) + hold_us <= claim->lease.end_us;
}

/* Can the claim serve another local holder? That takes a third of its lease, and a spare fence. */
static bool is_fresh(const struct slot *slot)
{
	const struct claim *claim = &slot->claim;

	return lease_left_us(&claim->lease, mutex_now_us(slot->mutex)) > claim->lease.ttl_us / 3 &&
	       claim->passes_in_lease < FENCE_STEP - 1;
}

static enum next_action next_for_waiter(const struct slot *slot, const struct lock_request *first)
{
	const struct claim *claim = &slot->claim;

	if (first->options.shared != claim->shared)
		return NEXT_RELEASE;
	if (request_n_slots(first) != claim_n_slots(claim))
		return NEXT_RELEASE;
	if (claim->shared)
		return is_new(slot) || is_fresh(slot) ? NEXT_GRANT : NEXT_RELEASE;
	if (slot->state != MUTEX_HELD && is_made_for(slot, first))
		return NEXT_GRANT;
	if (!lease_suffices(slot, first))
		return NEXT_REPLACE;
	if (is_new(slot))
		return NEXT_GRANT;
	return is_fresh(slot) &&
			       (slot->state == MUTEX_LINGERING || keep_reason(slot) == KEEP_HANDOFF)
		       ? NEXT_GRANT
		       : NEXT_REPLACE;
}

static enum next_action next_without_waiter(const struct slot *slot)
{
	if (slot->mutex->drain_phase)
		return NEXT_RELEASE;
	if (slot->state == MUTEX_LINGERING)
		return mutex_now_us(slot->mutex) < slot->linger_us ? NEXT_KEEP : NEXT_RELEASE;
	if (keep_reason(slot) == KEEP_NOT)
		return NEXT_RELEASE;
	/* The last holder knows the value unless it is internal, so the next needs a new one. */
	return slot->state == MUTEX_HELD && !slot->claim.internal ? NEXT_REPLACE : NEXT_KEEP;
}

static bool has_expired(const struct slot *slot)
{
	return lease_left_us(&slot->claim.lease, mutex_now_us(slot->mutex)) == 0;
}

static bool owes_cooldown(const struct slot *slot)
{
	if (slot->claim.is_done)
		return true;
	return claim_hold_left_us(&slot->claim, mutex_now_us(slot->mutex)) > 0;
}

/* Has a reload changed the key or the slots, or does the daemon stop? */
static bool must_move(const struct slot *slot)
{
	return slot->state != MUTEX_ACQUIRING && !next_action_stays_here(slot);
}

static bool is_turn_of_others(const struct slot *slot)
{
	return !is_new(slot) && grant_next_choice(slot) != FAIR_LOCAL;
}

/*
 * The state of the slot tells why nobody holds the claim: the claim is new (ACQUIRING, HANDING_ON),
 * its last holder has released it (HELD), or it was kept (LINGERING). The first matching row
 * decides:
 *
 *	the claim is unwanted (see struct slot)				RELEASE
 *	the last holder may still use the lock				WAIT
 *	the lease of the claim is over					RELEASE
 *	the hold is not over, or the work is done: the mutex cools down	RELEASE
 *	a writer waits on another host					RELEASE
 *	a reload has changed the key or the slots, or the daemon stops	RELEASE
 *	the store is a guess (see adopt.h)				RELEASE
 *	the waiters of the previous daemon are still returning		RELEASE
 *	it is the turn of other hosts, and the claim is not new		RELEASE
 *	a client waits for the other mode (shared or exclusive)		RELEASE
 *	a client waits for another number of slots			RELEASE
 *	a client waits, and the lease suffices for it			GRANT
 *	a client waits, and the lease does not suffice			REPLACE
 *	no client waits, and the daemon is drained			RELEASE
 *	no client waits, but keep_reason() expects one			KEEP
 *	no client wants the mutex					RELEASE
 *
 * With handoff = store, a client that waits when the lock is released gets it by REPLACE, even if
 * the lease suffices.
 */
enum next_action next_action(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const struct lock_request *first = order_first(&mutex->pending->queue);
	const int64_t now_us = mutex_now_us(mutex);

	if (slot->unwanted)
		return NEXT_RELEASE;
	if (now_us < slot->blocked_us)
		return NEXT_WAIT;
	if (has_expired(slot) || owes_cooldown(slot) || slot->writer_elsewhere || must_move(slot))
		return NEXT_RELEASE;
	if (slot->claim.is_guess || queue_is_gathering(mutex) || is_turn_of_others(slot))
		return NEXT_RELEASE;
	return first ? next_for_waiter(slot, first) : next_without_waiter(slot);
}

bool next_action_stays_here(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	/* The mutex may have gained slots and lost them again since this claim was made. */
	const bool has_lost_slots = mutex->key_set->n_keys > mutex_n_slots(mutex);

	return !mutex->leaving && !mutex->next_key_set && !mutex->table->stopping &&
	       !has_lost_slots;
}

/* ------------------------------------------------------------------ carrying out the action */

static void grant_first(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	struct claim *claim = &slot->claim;
	struct lock_request *first = order_first(&mutex->pending->queue);
	struct lease lease = lease_with_claim(slot, first);

	if (claim->shared) {
		grant_share_out(slot);
		if (!slot->n_locks)
			slot_start_release(slot);
		return;
	}
	if (claim->internal && (!is_new(slot) || !is_made_for(slot, first))) {
		/* The lock's lease starts now. If the claim's lease is shorter, it is renewed. */
		claim->passes_in_lease += !is_new(slot);
		lease = grant_lease_from_now(mutex, first);
	}
	grant_lock(slot, first, &lease);
	if (view_is_full(mutex, TAILQ_FIRST(&mutex->pending->queue.tries)))
		queue_refuse_all_tries(mutex, true);
}

static void replace(struct slot *slot)
{
	/* If no client waits, the claim is for the releasing client, whose next ACQUIRE follows. */
	const bool reacquired_soon = !order_first(&slot->mutex->pending->queue);

	if (reacquired_soon)
		slot->claim.ttl_ms = request_claim_ttl_ms(slot->mutex, slot->release_request);
	slot_start_replace(slot);
	slot->reacquired_soon = reacquired_soon;
}

/*
 * The next holder after the release. A pause for programs that poll is needed only if this daemon
 * would acquire the mutex again at once. Otherwise the mutex is free for them anyway.
 */
static enum fair_choice choice_after_release(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const enum fair_choice choice = grant_next_choice(slot);
	const bool reacquires = slot->release_request && slot->release_request->reacquires;
	const bool is_wanted_here = order_first(&mutex->pending->queue) || reacquires ||
				    mutex->section->settings.linger_ms != 0;

	if (is_new(slot) || (choice == FAIR_PAUSE && !is_wanted_here))
		return FAIR_LOCAL;
	return choice;
}

static void proceed(struct slot *slot)
{
	enum next_action action = next_action(slot);
	const enum keep_reason reason = action == NEXT_KEEP ? keep_reason(slot) : KEEP_NOT;

	if (reason == KEEP_LINGER && !slot_charge_lingering(slot))
		action = NEXT_RELEASE;
	if (action != NEXT_WAIT)
		slot->blocked_us = 0;
	if (slot->state == MUTEX_HELD && !slot->claim.shared &&
	    (action == NEXT_GRANT || action == NEXT_REPLACE))
		slot->mutex->table->stats.passes++;
	/* A lock under an internal claim ends without the store, so answer its RELEASE now. */
	if (action != NEXT_RELEASE && (action != NEXT_REPLACE || slot->claim.internal))
		slot_answer_release(slot, OUTCOME_OK);
	switch (action) {
	case NEXT_GRANT:
		grant_first(slot);
		break;
	case NEXT_REPLACE:
		replace(slot);
		break;
	case NEXT_KEEP:
	case NEXT_WAIT:
		keep(slot, reason);
		break;
	case NEXT_RELEASE:
		slot->choice = choice_after_release(slot);
		/* So far, requests waited because the shared lock was closed, not for the store. */
		if (slot->claim.shared && slot->choice != FAIR_LOCAL)
			queue_note_wait_for_holders(slot->mutex);
		slot_start_release(slot);
		break;
	}
}

void next_action_run(struct mutex *mutex)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (!slot_is_unheld(slot))
			continue;
		/* Called for its side effect: cancels first waiters whose owners are gone. */
		queue_first_waiter(mutex);
		proceed(slot);
	}
}
