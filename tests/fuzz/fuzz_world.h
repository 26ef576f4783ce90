/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_FUZZ_WORLD_H
#define REDMUTEXD_TESTS_FUZZ_WORLD_H
/*
 * A table whose store gives random answers, for targets that load a state. It has the mutexes m,
 * own (handoff = local) and f-*.
 */
#include "core/table.h"

enum { N_HOLDERS = 3, N_REQUESTS = 6 };

/* The name of the store, as in state files. */
#define WORLD_STORE "fuzz:"

extern struct clock world_clock;
extern struct table *table;
extern struct holder holders[N_HOLDERS];
extern struct lock_request
	requests[N_REQUESTS]; /* each has its own token, of one repeated letter */

/* @seed: for all random numbers. @journal: may be NULL; the caller frees it */
void world_begin(uint64_t seed, struct journal *journal);
void world_deliver(void);
/* Runs the table for a while: time passes, and the store answers. Then a holder ends. */
void world_live_on(void);
void world_end(void);

#endif
