/* SPDX-License-Identifier: MIT */
/* Locks that hold several slots. */
#include "config.h"

#include "core/take.h"

#include "core/queue.h"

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

static void move_to_end(struct lock_request *request)
{
	order_remove(request);
	order_add(request);
}

bool take_first_fits(struct mutex *mutex)
{
	const unsigned limit = mutex_slot_limit(mutex);
	struct lock_request *first;

	while ((first = mutex_first_waiter(mutex))) {
		const unsigned n = take_n_to_acquire(first);

		if (take_n_held(mutex) + n <= limit)
			return n_claimed(mutex) + n <= limit;
		if (request_is_try(first)) {
			request_answer(first, OUTCOME_ALREADY_LOCKED);
		} else if (mutex->pending->queue.n_tries > 0) {
			/* That may change whose turn it is, so check again. */
			mutex_refuse_all_tries(mutex, true);
		} else {
			if (CORE_MISTAKE(take_passed_by_smaller) && n > 1)
				move_to_end(first);
			break;
		}
	}
	return false;
}
