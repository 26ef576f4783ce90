/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_DRAIN_H
#define REDMUTEXD_TESTS_SIM_DRAIN_H
/*
 * In the worlds of `sim --drains`, daemons are drained at random, and some requests are exempt.
 * oracle_drain.c plays the administrator, and checks promise 13.
 */
#include "world.h"

struct job;

void drains_begin(struct world *world);
void drains_end(struct world *world);
/* Continues the drain in a daemon that has started, as the state file does. */
void drain_recover(struct daemon *daemon);
/* Decides whether a new ACQUIRE is exempt. */
void drain_choose_exempt(struct sim_request *request);

/* A holder is ending its lock, and may ask for the next one. */
void oracle_drain_lock_ended(struct daemon *daemon);
/* A drained daemon grants a job nothing but a child lock, or its try from before. */
void oracle_drain_job_granted(const struct job *job);
/* True if the request is an ACQUIRE that its daemon must not serve now. */
bool oracle_is_held_back(const struct sim_request *request);
/* Checks an answer. Return: true if a drain explains it, so that other checks don't apply. */
bool oracle_drain_answered(const struct sim_request *request);
/* A drained daemon takes no key and no place among the hosts for the waiters that it holds back. */
void oracle_drain_submitted(struct daemon *daemon, const struct store_op *op, int key);
/* A drain is done only when the jobs have finished, and then reports exactly what is left. */
void oracle_check_drains(struct world *world);

#endif
