/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_OUTER_JOB_H
#define REDMUTEXD_URL_OUTER_JOB_H
/*
 * Refuses a client that waits for the lock of its own job, if another daemon has granted that lock.
 *
 * That happens if the job spells the URL differently, or runs a step as another user. The request
 * can't nest then, and would wait for ever. A job's announcement in the store names its guard, so
 * the daemon can compare that with the client's ancestors.
 *
 * This is checked once for each request, after it has waited for a moment, and again only if the
 * store has not answered.
 */
#include <event2/event_struct.h>
#include <stdint.h>

struct server;

struct outer_jobs {
	struct server *server;
	struct event timer;
	uint64_t n_requests; /* ACQUIREs and WAITs so far, as of the last tick */
	int64_t checked_us;  /* requests that arrived before this time have been checked */
};

void outer_jobs_init(struct outer_jobs *jobs, struct server *server);
void outer_jobs_deinit(struct outer_jobs *jobs);
/* To be called after each tick: plans the check of new requests. */
void outer_jobs_plan(struct outer_jobs *jobs);

#endif
