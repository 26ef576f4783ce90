/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_DRAIN_H
#define REDMUTEXD_TESTS_SIM_DRAIN_H
/*
 * In the worlds of `sim --drains`, daemons are drained at random, and some requests are exempt.
 * oracle_drain.c plays the administrator, and checks promise 13.
 */
#include "world.h"

void drains_begin(struct world *world);
void drains_end(struct world *world);
/* Continues the drain in a daemon that has started, as the state file does. */
void drain_recover(struct daemon *daemon);
/* Decides whether a new ACQUIRE is exempt. */
void drain_choose_exempt(struct sim_request *request);

/* True if the request is an ACQUIRE that its daemon must not serve now. */
bool oracle_is_held_back(const struct sim_request *request);
/* Checks an answer. Return: true if a drain explains it, so that other checks don't apply. */
bool oracle_drain_answered(const struct sim_request *request);
/* A drained daemon takes no key and no place among the hosts for the waiters that it holds back. */
void oracle_drain_submitted(struct daemon *daemon, const struct store_op *op, int key);
/* A drain is reported as done only when it is, and no later than that. */
void oracle_check_drain(struct daemon *daemon);

#endif
