/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_FLEET_H
#define REDMUTEXD_TESTS_SIM_FLEET_H
/*
 * Worlds for the fairness of promise 7: there are no faults, hosts are at different distances, and
 * each client acquires one mutex in a loop. Such a world runs for a fixed time.
 */
#include "world.h"

/* Replaces the traits and settings that the seed has chosen. */
void fleet_init(struct world *world);
/* True until the clients have worked long enough. */
bool fleet_is_running(const struct world *world);
/* Counts a grant for its client. */
void fleet_granted(const struct sim_request *request);
/* Asserts that each client got its share, and never waited long. */
void fleet_check(struct world *world);

#endif
