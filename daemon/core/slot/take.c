/* SPDX-License-Identifier: MIT */
/* Locks that hold several slots. */
#include "config.h"

#include "core/slot/take.h"

#include "core/slot/queue.h"
#include "core/state/view.h"

unsigned take_n_to_acquire(const struct lock_request *request)
{
	/* While the mutex moves to other keys, an attempt only tells when the old ones are free. */
	return request->mutex->next_key_set ? 1 : request_n_slots(request);
}

unsigned take_n_held(const struct mutex *mutex)
{
	const struct slot *slot;
	unsigned n = 0;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		n += slot->n_locks > 0 ? slot_n_taken(slot) : 0;
	return n;
}

/* Like take_n_held(), but also counts the claims that are being passed on or released. */
static unsigned n_claimed(const struct mutex *mutex)
{
	const struct slot *slot;
	unsigned n = 0;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		n += slot->state != MUTEX_FREE ? slot_n_taken(slot) : 0;
	return n;
}

bool take_first_fits(struct mutex *mutex)
{
	const unsigned limit = view_slot_limit(mutex);
	struct lock_request *first;

	while ((first = queue_first_waiter(mutex))) {
		const unsigned n = take_n_to_acquire(first);

		if (take_n_held(mutex) + n <= limit)
			return n_claimed(mutex) + n <= limit;
		if (request_is_try(first)) {
			request_answer(first, OUTCOME_ALREADY_LOCKED);
		} else if (mutex->pending->queue.n_tries > 0) {
			/* That may change whose turn it is, so check again. */
			queue_refuse_all_tries(mutex, true);
		} else {
			break;
		}
	}
	return false;
}

/* ------------------------------------------------------------------ jobs that want more slots */

static bool waits_for_ever(const struct lock_request *request)
{
	return request->wait_us == CLOCK_NEVER && !request->is_placeholder;
}

/* The slots that will not be free before the request is answered. */
static uint64_t slots_awaiting(const struct lock_request *request)
{
	const struct slot *slot;
	uint64_t slots = 0;

	if (!waits_for_ever(request))
		return 0;
	TAILQ_FOREACH (slot, &request->mutex->slots, entry) {
		const struct lock *lock = TAILQ_FIRST(&slot->locks);

		/* A younger lock has replaced the one that enclosed the request. */
		if (lock && !lock->owner->gone && lock->granted_us <= request->arrived_us)
			slots |= claim_slot_mask(&slot->claim);
	}
	return slots & request->enclosing_slots;
}

/* The oldest waiter with which too few slots can ever be free for @first; NULL: none. */
static struct lock_request *find_deadlocked(const struct lock_request *first)
{
	const unsigned limit = view_slot_limit(first->mutex), n_wanted = take_n_to_acquire(first);
	struct lock_request *request;
	uint64_t stuck = 0;

	if (!waits_for_ever(first) || take_n_held(first->mutex) + n_wanted <= limit)
		return NULL;
	TAILQ_FOREACH (request, &first->mutex->pending->queue.enclosed, enclosed_entry) {
		if (request->enclosing_slots & ~stuck)
			stuck |= slots_awaiting(request);
		if ((unsigned)__builtin_popcountll(stuck) + n_wanted > limit)
			break;
	}
	return request;
}

void take_refuse_deadlocked(struct mutex *mutex)
{
	struct lock_request *first, *request;

	while ((first = queue_first_waiter(mutex)) && (request = find_deadlocked(first)))
		request_answer_text(
			request, OUTCOME_DEADLOCK,
			"the first waiter needs a slot that an enclosing command holds");
}
