/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/verbs/subscription.h"

#include <stdlib.h>

#include "core/slot/queue.h"
#include "core/state/view.h"
#include "util/alloc.h"

/* How long an unneeded subscription is kept, since it may be needed again. */
constexpr int64_t UNWATCH_US = SECOND_US;
/* Replaces UNWATCH_US once the queue of hosts was used: a subscribed daemon enters it faster. */
constexpr int64_t UNWATCH_QUEUED_US = 5 * SECOND_US;

static void ready(struct store_watch *watch)
{
	struct mutex *mutex = container_of(watch, struct subscription, watch)->mutex;

	mutex_report(mutex, (struct mutex_event){.kind = EVENT_SUBSCRIBED});
}

static void heard(struct store_watch *watch, enum store_message message)
{
	struct mutex *mutex = container_of(watch, struct subscription, watch)->mutex;

	mutex_report(mutex, (struct mutex_event){EVENT_MESSAGE, .message = message});
}

void subscription_start(struct mutex *mutex)
{
	struct subscription *subscription;

	if (mutex->subscription)
		return;
	subscription = xcalloc(1, sizeof(*subscription));
	subscription->mutex = mutex;
	subscription->watch = (struct store_watch){
		.key = &mutex->key_set->keys[0],
		.queues = mutex->key_set->store->has_queue,
		.ready = ready,
		.message = heard,
	};
	subscription->unwatch_us = CLOCK_NEVER;
	mutex->subscription = subscription;
	store_watch(mutex->key_set->store, &subscription->watch);
}

void subscription_stop(struct mutex *mutex)
{
	struct subscription *subscription = mutex->subscription;

	if (!subscription)
		return;
	mutex->subscription = NULL;
	mutex->fairness.queued_us = 0;
	store_unwatch(mutex->key_set->store, &subscription->watch);
	free(subscription);
}

static bool subscription_is_needed(const struct mutex *mutex)
{
	const struct mutex_settings *settings = &mutex->section->settings;
	const struct slot *slot;

	if (mutex->table->stopping)
		return false;
	if (mutex->pending->n_wait_requests > 0)
		return true;
	if (mutex->pending->wait.state != MUTEX_FREE)
		return queue_n_waiting(&mutex->pending->queue) > 0;
	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (slot->state != MUTEX_HELD && slot->state != MUTEX_LINGERING)
			continue;
		/* Subscribe, to hear when other daemons want or release the mutex. */
		if (settings->linger_ms > 0 || queue_n_waiting(&mutex->pending->queue) > 0 ||
		    mutex->fairness.queued_us ||
		    (settings->handoff == HANDOFF_LOCAL && slot->claim.passes_in_lease > 0))
			return true;
	}
	return mutex->subscription && mutex->pending->queue.n > 0;
}

void subscription_update(struct mutex *mutex)
{
	if (subscription_is_needed(mutex)) {
		subscription_start(mutex);
		mutex->subscription->unwatch_us = CLOCK_NEVER;
	} else if (mutex->leaving && view_state(mutex) == MUTEX_FREE) {
		subscription_stop(mutex);
	} else if (mutex->subscription && mutex->subscription->unwatch_us == CLOCK_NEVER) {
		mutex->subscription->unwatch_us =
			mutex_now_us(mutex) +
			(mutex->subscription->entry.was_used ? UNWATCH_QUEUED_US : UNWATCH_US);
	}
}

int64_t subscription_due_us(const struct mutex *mutex)
{
	return mutex->subscription ? mutex->subscription->unwatch_us : CLOCK_NEVER;
}

void subscription_run(struct mutex *mutex, int64_t now_us)
{
	if (now_us < subscription_due_us(mutex))
		return;
	mutex->subscription->unwatch_us = CLOCK_NEVER;
	if (!subscription_is_needed(mutex))
		subscription_stop(mutex);
}
