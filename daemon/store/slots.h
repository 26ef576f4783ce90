/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_SLOTS_H
#define REDMUTEXD_STORE_SLOTS_H
/* The rules about slots that all stores share. To a store, a single key is one slot. */
#include "core/data/store.h"

/* Return: the slots that the op concerns. They begin at op->key. */
static inline struct store_slots slots_of(const struct store_op *op)
{
	if (op->slots.n > 1 &&
	    (op->verb == STORE_ACQUIRE || op->verb == STORE_LOOK || op->verb == STORE_RELEASE ||
	     op->verb == STORE_BREAK || op->verb == STORE_SERVE))
		return op->slots;
	return (struct store_slots){.n = 1, .limit = 1, .selected = 1};
}

/* The number of slots that must be free for the op. */
static inline unsigned slots_wanted(const struct store_op *op)
{
	return op->verb == STORE_ACQUIRE && op->acquire.n_slots > 1 ? op->acquire.n_slots : 1;
}

/*
 * Sets look.taken, look.cooling, kind and pttl_ms of a cleared answer from the state of each slot.
 * Return: GONE if an ACQUIRE could take its slots, otherwise HELD.
 */
enum store_status slots_sum_up(struct store_op *op, const struct store_slot *found);

#endif
