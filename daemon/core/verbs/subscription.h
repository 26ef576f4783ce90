/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_SUBSCRIPTION_H
#define REDMUTEXD_CORE_VERBS_SUBSCRIPTION_H
/* The subscription to a mutex's channel, on which other daemons announce releases and turns. */
#include "core/state/state.h"

/* Subscribes, unless the mutex is subscribed already. */
void subscription_start(struct mutex *mutex);
void subscription_stop(struct mutex *mutex);
/* Subscribes to the mutex's channel if its messages are needed, or plans to unsubscribe. */
void subscription_update(struct mutex *mutex);
/* When to end a subscription that nobody needs; CLOCK_NEVER: not planned. */
int64_t subscription_due_us(const struct mutex *mutex);
/* Ends the subscription if that is due. */
void subscription_run(struct mutex *mutex, int64_t now_us);

#endif
