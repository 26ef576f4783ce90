/* SPDX-License-Identifier: MIT */
/*
 * The struct for pending work, and the legal states.
 *
 * The legal states are asserted at the end of each event, also in production: in an illegal state,
 * a promise is already broken or soon will be.
 */
#include "config.h"

#include "core/state/state.h"

#include <assert.h>
#include <stdlib.h>

#include "util/alloc.h"

/* ------------------------------------------------------------------ pending work */

const struct pending no_pending;

struct pending *pending_begin(struct mutex *mutex)
{
	struct pending *pending = xcalloc(1, sizeof(*pending));

	TAILQ_INIT(&pending->queue.members);
	TAILQ_INIT(&pending->queue.tries);
	TAILQ_INIT(&pending->queue.writers);
	TAILQ_INIT(&pending->queue.sharers);
	TAILQ_INIT(&pending->queue.newest);
	TAILQ_INIT(&pending->queue.enclosed);
	TAILQ_INIT(&pending->queue.users);
	TAILQ_INIT(&pending->wait_requests);
	TAILQ_INIT(&pending->tasks);
	TAILQ_INIT(&pending->renewals);
	mutex->pending = pending;
	return pending;
}

void pending_end(struct mutex *mutex)
{
	const struct pending *pending = mutex->pending;

	if (!mutex_has_pending(mutex))
		return;
	assert(!pending_has_work(pending));
	free(pending->failure.text);
	free((struct pending *)pending);
	mutex->pending = &no_pending;
}

/* Is the wait state empty, so that freeing it loses nothing that a later request needs? */
static bool wait_is_over(const struct wait_state *wait)
{
	const bool is_trying = wait->attempt || wait->retry_at_once || wait->n_contested;
	const bool has_times = wait->retry_until_us || wait->cooldown_until_us || wait->backoff_us;

	return wait->state == MUTEX_FREE && !is_trying && !has_times;
}

void pending_trim(struct mutex *mutex)
{
	const struct pending *pending = mutex->pending;

	if (mutex_has_pending(mutex) && !pending_has_work(pending) &&
	    wait_is_over(&pending->wait) && !pending->failure.any)
		pending_end(mutex);
}

/* ------------------------------------------------------------------ legal states */

enum {
	VALUE = 1 << 0,	  /* there is a claim */
	NEXT = 1 << 1,	  /* a new value is to replace the claim's */
	LOCKS = 1 << 2,	  /* clients hold locks under the claim */
	COMMAND = 1 << 3, /* the slot's command is open, or will be sent again */
	RELEASE = 1 << 4, /* a client's RELEASE waits for the answer */
	RENEWAL = 1 << 5, /* a renewal or comparison is open */
	ATTEMPT = 1 << 6, /* the open attempt of the mutex is in this slot */
};

/* For each state, the flags that a slot must have, and the further flags that it may have. */
static const struct {
	unsigned has, may_have;
} legal[N_MUTEX_STATES] = {
	[MUTEX_FREE] = {0, 0},
	[MUTEX_ACQUIRING] = {VALUE | COMMAND | ATTEMPT, 0},
	[MUTEX_HELD] = {VALUE | LOCKS, RENEWAL},
	[MUTEX_HANDING_ON] = {VALUE | NEXT | COMMAND, RELEASE | RENEWAL},
	[MUTEX_RELEASING] = {VALUE | COMMAND, NEXT | RELEASE | RENEWAL},
	[MUTEX_LINGERING] = {VALUE, RENEWAL},
};

static void check_slot(const struct slot *slot)
{
	const struct mutex *mutex = slot->mutex;
	const unsigned is = (claim_stands(&slot->claim) ? VALUE : 0) | (*slot->next ? NEXT : 0) |
			    (slot->n_locks ? LOCKS : 0) |
			    (slot->main.busy || slot->main.retry_us != CLOCK_NEVER ? COMMAND : 0) |
			    (slot->release_request ? RELEASE : 0) | (slot->renewal ? RENEWAL : 0) |
			    (mutex->pending->wait.attempt == slot ? ATTEMPT : 0);

	assert(slot->state != MUTEX_ELSEWHERE && slot->state != MUTEX_YIELDING);
	assert((is & legal[slot->state].has) == legal[slot->state].has);
	assert((is & ~(legal[slot->state].has | legal[slot->state].may_have)) == 0);
	assert((slot->key_set != NULL) == (slot->state != MUTEX_FREE));
	assert(!(is & NEXT) || !(is & ATTEMPT));
	assert(slot->n_locks <= 1 || slot->claim.shared);
	assert(!slot->claim.shared || slot->claim.internal);
	assert(!slot->next_journal_cell || (is & NEXT));
}

void state_check(const struct mutex *mutex)
{
	const struct wait_state *wait = &mutex->pending->wait;
	const struct slot *slot;
	unsigned n = 0;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		check_slot(slot);
		n += slot->state != MUTEX_FREE;
	}
	assert(n == mutex->n_used_slots);
	assert(wait->state == MUTEX_FREE || wait->state == MUTEX_ELSEWHERE ||
	       wait->state == MUTEX_YIELDING);
	/* If requests wait for other hosts, the queue is not empty and no attempt is open. */
	assert(wait->state == MUTEX_FREE || (!wait->attempt && mutex->pending->queue.n > 0));
	/* If a mutex has one slot and this daemon uses it, no request waits for other hosts. */
	assert(wait->state == MUTEX_FREE || n == 0 || mutex_has_slots(mutex));
	assert(mutex->pending->queue.n >= mutex->pending->queue.n_tries);
}

bool state_makes_sense(const struct mutex *mutex)
{
	const struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if ((slot->state == MUTEX_HELD) != (slot->n_locks > 0) ||
		    (slot->claim.shared && !slot->claim.internal))
			return false;
	return mutex->n_used_slots == 0 || mutex->pending->wait.state == MUTEX_FREE ||
	       mutex_has_slots(mutex);
}
