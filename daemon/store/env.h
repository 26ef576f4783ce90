/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_ENV_H
#define REDMUTEXD_STORE_ENV_H
/* Shared by all stores of a process: the event loop, the clock, random numbers. */
#include "core/clock.h"

struct event_base;

/* The struct must outlive the stores that were opened with it. */
struct store_env {
	struct event_base *base;
	struct clock *clock;
	struct entropy *entropy;
	char daemon_id[33]; /* random hex digits, by which a daemon recognises its messages */
	/* Called first in each callback from the loop, to run the core's timers. May be NULL. */
	void (*tick)(void *arg);
	void *arg;
};

/* To be called first in each callback from the event loop. */
static inline void store_env_tick(const struct store_env *env)
{
	if (env->tick)
		env->tick(env->arg);
}

#endif
