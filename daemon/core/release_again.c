/* SPDX-License-Identifier: MIT */
/* Repeats the latest releases, which a failover may have undone. */
#include "config.h"

#include "core/release_again.h"

#include <string.h>

#include "core/slot/cleanup.h"
#include "core/table.h"
#include "proto/basics.h"

/* Delay of release_again() after a failover: the old master may still answer open commands. */
constexpr int64_t AGAIN_AFTER_US = 100 * MS_US;
constexpr int64_t AGAIN_PAUSE_US = 5 * MS_US;
/* release_again() pauses at this many tasks of a mutex, or clients would hit the task limit. */
constexpr int AGAIN_OPEN_MAX = 100;

/* @awaits_replicas: as in struct store_release */
static void remove_again(struct mutex *mutex, const struct released *released, bool awaits_replicas)
{
	struct claim claim = {0};

	strcpy(claim.value, released->value);
	claim.shared = released->shared;
	claim.hold_until_us = released->hold_until_us;
	claim.is_done = released->is_done;
	claim.period = released->period;
	/* A reload may have removed the slot. */
	claim.slot_no = released->slot_no <= mutex->key_set->n_keys ? released->slot_no : 0;
	cleanup_start_again(mutex, &claim, released->gone_us, awaits_replicas);
	mutex_step(mutex, &(struct mutex_event){.kind = EVENT_CHANGED});
}

/* Removes a batch of the released values once more, the newest first. */
static void release_again(struct timer *timer)
{
	struct table *table = container_of(timer, struct table, again_timer);
	const int64_t now_us = clock_now_us(table->env.clock);

	for (unsigned i = 0; i < table->env.batch_size; i++) {
		const struct released *released =
			released_at(&table->released, table->release_again - 1);
		struct mutex *mutex;

		if (!released)
			return;
		mutex = released->gone_us > now_us
				? table_find(table, released->mutex, strlen(released->mutex))
				: NULL;
		if (mutex && mutex->pending->n_tasks >= AGAIN_OPEN_MAX)
			break;
		table->release_again--;
		/* Reuse a cleanup of this value, or each failover would add another one. */
		if (!mutex || cleanup_repeat(mutex, released->value, now_us - AGAIN_AFTER_US))
			continue;
		remove_again(mutex, released, false);
	}
	timer_set(&table->timers, timer, now_us + AGAIN_PAUSE_US);
}

/* An older removal has reached the replicas, or the daemon has heard of their promotion. */
constexpr int64_t DOUBTED_US = 3 * SECOND_US;
/* release_again_confirm() looks at no more removals than these. */
constexpr int DOUBTED_MAX = 256;

/* Do replicas confirm the mutex's locks at present? In a known outage, nobody waits for them. */
static bool has_sure_replicas(const struct mutex *mutex)
{
	struct store *store = mutex->key_set->store;

	return store->failover_risk == FAILOVER_RISK_NONE && store_n_confirming(store) > 0 &&
	       !store_is_down(store) && !store_refusal(store, &mutex->key_set->keys[0]);
}

static void confirm_release(struct mutex *mutex, const struct released *released)
{
	if (goodbye_is_unconfirmed(mutex, released->value))
		return;
	if (mutex->key_set->store->changed_us >= released->removed_us)
		remove_again(mutex, released, false); /* release_again() may come too late */
	else if (has_sure_replicas(mutex))
		remove_again(mutex, released, true);
}

void release_again_confirm(struct table *table, unconfirmed_fn *fn, void *arg)
{
	struct released_list *list = &table->released;
	const int64_t now_us = clock_now_us(table->env.clock), since_us = now_us - DOUBTED_US;
	const uint64_t n = list->n;

	for (uint64_t n_seen = 0; n_seen < n && n_seen < DOUBTED_MAX; n_seen++) {
		const uint64_t i = n - 1 - n_seen;
		const struct released *released = released_at(list, i);
		struct mutex *mutex;

		if (released->removed_us < since_us)
			break;
		/* The replicas have confirmed any cooldown, and any later lock. */
		if (released->gone_us <= now_us || released->hold_until_us > since_us ||
		    released_is_followed(list, i))
			continue;
		mutex = table_find(table, released->mutex, strlen(released->mutex));
		if (!mutex || !mutex->key_set->store->has_judges)
			continue;
		if (i >= list->n_repeated)
			confirm_release(mutex, released);
		if (goodbye_is_unconfirmed(mutex, released->value))
			fn(arg, mutex, released->value,
			   min_i64(released->gone_us,
				   now_us + mutex->section->settings.ttl_ms * MS_US));
	}
	list->n_repeated = n;
}

static void plan_release_again(struct table *table)
{
	if (!table->again_timer.fire)
		timer_init(&table->again_timer, release_again);
	timer_set(&table->timers, &table->again_timer,
		  clock_now_us(table->env.clock) + AGAIN_AFTER_US);
}

void release_again_store_event(struct table *table, struct store *store, enum store_event event)
{
	if (event == STORE_EVENT_CHANGED) {
		store->changed_us = clock_now_us(table->env.clock);
		table->release_again = table->released.n;
	}
	/*
	 * After an upgrade, the first outage may have hidden a change from this process. So it also
	 * repeats the removals of the previous one when a store is back.
	 */
	if (table->release_again > 0)
		plan_release_again(table);
	table_report_store_event(table, store, event);
}
