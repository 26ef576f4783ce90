/* SPDX-License-Identifier: MIT */
/* Keeps other hosts out of the new server, while a lock is still held on the old one. */
#include "config.h"

#include "core/mirror.h"

#include <string.h>

#include "core/grants/lock_end.h"
#include "core/verbs/acquire.h"

constexpr int64_t RENEW_US = 10 * SECOND_US;
/* From any moment between two renewals, this outlasts the usual host timeout and its margin. */
constexpr int64_t TTL_MS = 75000;

/*
 * The value differs from the claim's, since both urls may lead to the same server. The mirror must
 * then neither change the lock's expiry, nor bring back a lock that was deleted.
 */
static void mirror_value(const struct claim *claim, char value[TOKEN_SIZE])
{
	strcpy(value, claim->value);
	value[0] = value[0] == 'A' ? 'B' : 'A';
}

/* Other hosts share no local lock, and a quorum is changed in steps that share a server. */
static bool is_single_server(const struct store *store)
{
	return !store->in_process && !store_is_quorum(store);
}

static bool is_changing_server(const struct mutex *mutex)
{
	const struct store *old = mutex->key_set->store;
	const struct key_set *next = mutex->next_key_set;

	return next && is_single_server(old) && is_single_server(next->store) &&
	       strcmp(old->name, next->store->name) != 0;
}

/*
 * If both urls lead to the same server, its crash has also removed the claim. A mirror would then
 * keep the claim from being restored, or take the next daemon's offer for a rival: see forgotten.h.
 */
static bool awaits_confirmation(const struct slot *slot)
{
	return slot->mutex->next_key_set->store->changed_us > slot->claim.confirmed_us;
}

static bool is_mirror_of(const struct task *task, const struct slot *slot)
{
	char value[TOKEN_SIZE];

	if (task->kind != TASK_MIRROR || task->op.verb != STORE_ACQUIRE ||
	    slot->state == MUTEX_FREE || !slot->mutex->next_key_set ||
	    !key_set_equal(task->key_set, slot->mutex->next_key_set) || awaits_confirmation(slot))
		return false;
	mirror_value(&slot->claim, value);
	return token_equal(value, task->op.value);
}

/* Return: the slot that needs this mirror, or NULL. */
static struct slot *mirrored_slot(const struct task *task)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &task->mutex->slots, entry)
		if (is_mirror_of(task, slot))
			return slot;
	return NULL;
}

static bool lacks_mirror(const struct slot *slot)
{
	const struct task *task;

	if (slot->n_locks == 0 || slot->claim.slot_no > slot->mutex->next_key_set->n_keys ||
	    awaits_confirmation(slot))
		return false;
	TAILQ_FOREACH (task, &slot->mutex->pending->tasks, entry)
		if (is_mirror_of(task, slot))
			return false;
	return true;
}

static void mirror_start(struct slot *slot)
{
	struct task *task = task_new(slot->mutex, TASK_MIRROR, STORE_ACQUIRE);
	struct store_op *op = &task->op;

	key_set_unref(task->key_set);
	task->key_set = key_set_ref(slot->mutex->next_key_set);
	mirror_value(&slot->claim, op->value);
	op->shared = slot->claim.shared;
	op->ttl_ms = TTL_MS;
	key_set_address(task->key_set, op, slot->claim.slot_no ? slot->claim.slot_no : 1);
	task_submit(task);
}

/* One attempt is enough, since the mirror expires. */
static void mirror_remove(struct task *task)
{
	timer_stop(&task->mutex->table->timers, &task->timer);
	task->op.verb = STORE_RELEASE;
	task_submit(task);
}

void mirror_update(struct mutex *mutex)
{
	struct slot *slot;
	struct task *task;

	TAILQ_FOREACH (task, &mutex->pending->tasks, entry)
		if (task->kind == TASK_MIRROR && !task->command.busy && !mirrored_slot(task))
			mirror_remove(task);
	if (!is_changing_server(mutex))
		return;
	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (lacks_mirror(slot))
			mirror_start(slot);
}

/* Does the answer show a second holder? A cooldown has none, and the claim itself is no rival. */
static bool has_rival(const struct store_op *op, const struct claim *claim)
{
	if (op->status != STORE_HELD)
		return false;
	if (op->kind == STORE_KIND_SHARED)
		return !claim->shared;
	return op->kind == STORE_KIND_LOCK && !store_other_is_turn(op->acquire.other) &&
	       op->acquire.other != store_other(claim->value);
}

static int64_t pause_us(struct task *task)
{
	const struct store_op *op = &task->op;

	/* The store may be back soon, and a turn is short. */
	if (!op_is_answered(op) || store_other_is_turn(op->acquire.other))
		return store_command_back_off_us(task->mutex->table->env.entropy,
						 &task->command.backoff_us);
	task->command.backoff_us = 0;
	return RENEW_US;
}

void mirror_replied(struct task *task)
{
	struct mutex *mutex = task->mutex;
	struct slot *slot = mirrored_slot(task);

	if (task->op.verb == STORE_RELEASE) {
		/* A store does not send a daemon its own messages, so wake the waiters here. */
		const bool wakes = task->op.status == STORE_OK && task_is_at_current_keys(task);

		task_free(task);
		if (wakes)
			acquire_note_free(mutex);
	} else if (!slot) {
		mirror_remove(task);
	} else if (slot->n_locks > 0 && has_rival(&task->op, &slot->claim)) {
		/* The claim stays on the old server for its lease, in which the holder can stop. */
		slot->key_is_gone = false;
		lock_end_by_loss(slot, LOST_REPLACED);
		mirror_remove(task);
	} else {
		task_set_timer(task, mutex_now_us(mutex) + pause_us(task));
	}
}
