/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_STATE_RELEASED_H
#define REDMUTEXD_CORE_STATE_RELEASED_H
/*
 * The values that this daemon most recently removed from its stores. A server acknowledges a
 * removal before its replicas and its disk have it. After a failover, or a restart with older data,
 * a key may have such a value again, and nobody would get the mutex until the value expires. So the
 * table removes these values once more (release_again.h). That is safe, since no value is used
 * twice.
 */
#include <stdint.h>

#include "core/data/claim.h"

/* Covers one second of releases at the highest rate. With long names, this takes up to 5 MB. */
constexpr int RELEASED_MAX = 16384;

struct released {
	int64_t removed_us;    /* when the store answered */
	int64_t gone_us;       /* if the value comes back, it has expired by this time */
	int64_t hold_until_us; /* as in struct claim */
	int64_t period;	       /* as in struct claim */
	unsigned slot_no;      /* as in struct claim */
	bool shared;
	bool is_done;
	char value[TOKEN_SIZE];
	char mutex[]; /* the name of the mutex */
};

struct released_list {
	struct released **ring; /* RELEASED_MAX entries; NULL: no value was removed yet */
	uint64_t n;		/* number of values so far; value i is at ring[i % RELEASED_MAX] */
	uint64_t n_repeated;	/* release_again_confirm() has dealt with the values before this
				   number */
};

/* Return: a new entry, for the caller to fill. It replaces the oldest one if the ring is full. */
struct released *released_add(struct released_list *list, const char *mutex);
/* Notes that a store has removed the value of this claim. */
void released_note(struct released_list *list, const char *mutex, const struct claim *claim,
		   int64_t now_us);
/*
 * Return: value number i, or NULL if it was never noted or has been overwritten. It is valid until
 * the next released_note().
 */
const struct released *released_at(const struct released_list *list, uint64_t i);
/* Has a later value been removed from the same key as value number i, which was exclusive? */
bool released_is_followed(const struct released_list *list, uint64_t i);
void released_deinit(struct released_list *list);

#endif
