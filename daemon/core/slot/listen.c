/* SPDX-License-Identifier: MIT */
/* Listens for the loss of held locks. */
#include "config.h"

#include "core/slot/listen.h"

#include <stdlib.h>

#include "util/alloc.h"

/* Shorter locks are not worth a subscription. */
constexpr int64_t LISTEN_AFTER_US = SECOND_US;

static void compare(struct store_watch *watch)
{
	struct mutex *mutex = container_of(watch, struct loss_listener, watch)->mutex;

	mutex_report(mutex, (struct mutex_event){.kind = EVENT_STORE_CHANGED});
}

static void ready(struct store_watch *watch)
{
	struct mutex *mutex = container_of(watch, struct loss_listener, watch)->mutex;

	/* The server may be another one now, whose counter is not armed. */
	mutex->first_slot.claim.is_armed = false;
	/* The message may have come before the subscription. */
	compare(watch);
}

static void heard(struct store_watch *watch, enum store_message message)
{
	struct loss_listener *listener = container_of(watch, struct loss_listener, watch);

	listener->is_forgotten = message == STORE_MESSAGE_FORGOTTEN;
	listener->is_released = message == STORE_MESSAGE_FREE;
	if (message == STORE_MESSAGE_BROKEN)
		listener->broken_us = mutex_now_us(listener->mutex);
	if (message == STORE_MESSAGE_FREE)
		listener->released_us = mutex_now_us(listener->mutex);
	compare(watch);
}

static void listen_start(struct mutex *mutex)
{
	struct loss_listener *listener = xcalloc(1, sizeof(*listener));

	listener->mutex = mutex;
	listener->watch = (struct store_watch){
		.key = &mutex->key_set->keys[0],
		.is_for_loss = true,
		.ready = ready,
		.message = heard,
	};
	mutex->listener = listener;
	mutex->table->n_listeners += !mutex->key_set->store->in_process;
	store_watch(mutex->key_set->store, &listener->watch);
}

static void forget_loss(struct loss_listener *listener)
{
	if (listener->session)
		LIST_REMOVE(listener, entry);
	listener->session = NULL;
	listener->grace_until_us = 0;
}

void listen_stop(struct mutex *mutex)
{
	struct loss_listener *listener = mutex->listener;

	if (!listener)
		return;
	mutex->listener = NULL;
	mutex->table->n_listeners -= !mutex->key_set->store->in_process;
	forget_loss(listener);
	store_unwatch(mutex->key_set->store, &listener->watch);
	free(listener);
}

/* Of several shared locks, one is assumed to have a client. */
static bool has_client_to_tell(const struct slot *slot)
{
	const struct lock *lock = TAILQ_FIRST(&slot->locks);

	if (slot->n_renewed > 0)
		return true;
	if (slot->n_locks == 0)
		return false;
	/* A lock that could be restored must not miss a BREAK: see forgotten.h. */
	if (lock->outlasts_loss)
		return true;
	return slot->n_locks > 1 || lock->acquirer;
}

static bool has_room_to_listen(const struct slot *slot)
{
	const unsigned n_max = slot->n_renewed > 0 ? LISTENERS_MAX : LISTENERS_UNRENEWED_MAX;

	return slot->mutex->listener || slot->mutex->table->n_listeners < n_max;
}

/* From when on a loss of the slot's locks deserves a grace period; or CLOCK_NEVER. */
static int64_t deserved_from_us(const struct slot *slot)
{
	if (!has_client_to_tell(slot) || !slot->mutex->section->settings.listen_for_loss)
		return CLOCK_NEVER;
	return TAILQ_FIRST(&slot->locks)->granted_us + LISTEN_AFTER_US;
}

/* From when on the slot needs a listener; or CLOCK_NEVER. */
static int64_t needed_from_us(const struct slot *slot)
{
	const int64_t from_us = deserved_from_us(slot);

	if (from_us == CLOCK_NEVER || slot->key_set->store->in_process || !has_room_to_listen(slot))
		return CLOCK_NEVER;
	return from_us;
}

int64_t listen_start_due_us(const struct slot *slot)
{
	if (slot->mutex->listener)
		return CLOCK_NEVER;
	return needed_from_us(slot);
}

int64_t listen_grace_due_us(const struct mutex *mutex)
{
	const struct loss_listener *listener = mutex->listener;

	return listener && listener->grace_until_us > mutex_now_us(mutex) ? listener->grace_until_us
									  : CLOCK_NEVER;
}

int64_t listen_work_end_us(const struct mutex *mutex)
{
	const struct loss_listener *listener = mutex->listener;

	return listener && !listener->is_released ? listener->grace_until_us : 0;
}

static bool is_needed(const struct mutex *mutex)
{
	const struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (needed_from_us(slot) <= mutex_now_us(mutex))
			return true;
		/* Only the listener knows that this lock must not be restored. */
		if (slot->n_locks > 0 && listen_heard_removal(slot))
			return true;
	}
	return listen_grace_due_us(mutex) != CLOCK_NEVER;
}

void listen_update(struct mutex *mutex)
{
	if (!is_needed(mutex))
		listen_stop(mutex);
	else if (!mutex->listener)
		listen_start(mutex);
}

void listen_note_loss(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	const bool is_only_loss = mutex->n_locks == 1 && listen_grace_due_us(mutex) == CLOCK_NEVER;
	struct loss_listener *listener;

	/* No other daemon can take a lock in this process, so only its loss needs a listener. */
	if (!mutex->listener && slot->key_set->store->in_process &&
	    deserved_from_us(slot) <= mutex_now_us(mutex))
		listen_start(mutex);
	listener = mutex->listener;
	if (!listener)
		return;
	/* The next daemon has taken the key by now, but that is not why the lock was lost. */
	slot->key_is_gone |= listener->is_forgotten;
	forget_loss(listener);
	listener->grace_until_us = mutex_now_us(mutex) + GRACE_US;
	listener->session = is_only_loss ? TAILQ_FIRST(&slot->locks)->acquirer : NULL;
	if (listener->session)
		LIST_INSERT_HEAD(&mutex->table->losses, listener, entry);
}

bool listen_heard_break(const struct slot *slot)
{
	const struct loss_listener *listener = slot->mutex->listener;

	return listener && listener->broken_us > slot->claim.confirmed_us;
}

bool listen_heard_removal(const struct slot *slot)
{
	const struct loss_listener *listener = slot->mutex->listener;

	return listen_heard_break(slot) ||
	       (listener && listener->released_us > slot->claim.confirmed_us);
}

void listen_forget_session(struct table *table, const struct holder *session)
{
	struct loss_listener *listener, *next;

	for (listener = LIST_FIRST(&table->losses); listener; listener = next) {
		next = LIST_NEXT(listener, entry);
		if (listener->session != session)
			continue;
		forget_loss(listener);
		mutex_report(listener->mutex, (struct mutex_event){.kind = EVENT_CHANGED});
	}
}
