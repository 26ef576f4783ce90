/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_CHECK_H
#define REDMUTEX_LIB_CHECK_H
/* Whether a lock is still held. */
#include "client/lib/internal.h"

/*
 * Like redmutex_check(), for a caller that relies on @left_ms. If less than half of the lease is
 * known to be left, this waits up to a second for news of its renewal. Called without rm->mutex.
 */
int rm_check_before_long_step(struct redmutex *rm, const char *token, int64_t *left_ms);

/*
 * Like redmutex_check(), for a lock whose work has ended. There is no hurry to stop that work. So
 * if the known lease is over, this waits for a slow or restarting daemon as other requests do, for
 * up to rm->timeout_ms. Called without rm->mutex.
 */
int rm_check_after_work(struct redmutex *rm, const char *token);

#endif
