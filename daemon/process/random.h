/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_RANDOM_H
#define REDMUTEXD_PROCESS_RANDOM_H
/* Random bytes from getrandom(2). */
#include "core/data/clock.h"

/* The source of tokens. It aborts the program if the kernel has no random bytes. */
struct entropy *kernel_entropy(void);
/* Keeps no bytes for later, so copies of a process that a snapshot has restored share none. */
struct entropy *fresh_entropy(void);
/* Seeds the hash tables, so that clients can't choose names that collide. */
void seed_hashes(void);

#endif
