/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_RELEASE_AGAIN_H
#define REDMUTEXD_CORE_RELEASE_AGAIN_H
/* A failover may bring back the values in released.h, so they are removed once more. */
#include "core/data/store.h"
#include "core/verbs/goodbye.h"

struct table;

/* Handles an event of a store. The store's listener has to pass each event on to this function. */
void release_again_store_event(struct table *table, struct store *store, enum store_event event);
/*
 * For a daemon that may end before it hears of a failover: repeats the latest removals, until the
 * replicas or a new master have them. Calls @fn for each value that is being removed again.
 */
void release_again_confirm(struct table *table, unconfirmed_fn *fn, void *arg);

#endif
