/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_ENV_H
#define REDMUTEXD_STORE_ENV_H
/* Shared by all stores of a process: the event loop, the clock, random numbers. */

#include "core/data/clock.h"

/* The hint in the message of a server that has no free connection. */
#define STORE_HINT_MAXCLIENTS "raise the server's connection limit (maxclients)"

struct event_base;

/* The struct must outlive the stores that were opened with it. */
struct store_env {
	struct event_base *base;
	struct clock *clock;
	struct entropy *entropy;
	char daemon_id[33]; /* random hex digits, by which a daemon recognises its messages */
	bool is_for_url;    /* this is a URL daemon */
	bool is_logging_in; /* its first login is not over */
	/* Called first in each callback from the loop, to run the core's timers. May be NULL. */
	void (*tick)(void *arg);
	void *arg;
	/* Gets the time of each sign that a server will be usable later. May be NULL. */
	int64_t *delayed_us;
};

/* To be called first in each callback from the event loop. */
static inline void store_env_tick(const struct store_env *env)
{
	if (env->tick)
		env->tick(env->arg);
}

/* To be called when a look-up or a handshake takes long, or a server asks its clients to wait. */
static inline void store_env_note_delay(const struct store_env *env)
{
	if (env->delayed_us)
		*env->delayed_us = clock_now_us(env->clock);
}

#endif
