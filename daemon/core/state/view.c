/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/state/view.h"

#include <stdlib.h>
#include <string.h>

#include "core/state/state.h"
#include "proto/basics.h"

static const char *const state_words[N_MUTEX_STATES] = {
	[MUTEX_FREE] = "free",		 [MUTEX_ACQUIRING] = "acquiring",
	[MUTEX_HELD] = "held",		 [MUTEX_HANDING_ON] = "handing_on",
	[MUTEX_RELEASING] = "releasing", [MUTEX_LINGERING] = "lingering",
	[MUTEX_ELSEWHERE] = "elsewhere", [MUTEX_YIELDING] = "staying_out",
	[MUTEX_SETTLING] = "settling",
};

const char *view_state_word(enum mutex_state state)
{
	return state_words[state];
}

const char *view_name(const struct mutex *mutex)
{
	return mutex->name;
}

const struct section *view_section(const struct mutex *mutex)
{
	return mutex->section;
}

enum mutex_state view_state(const struct mutex *mutex)
{
	const struct slot *slot;

	if (mutex->pending->wait.state != MUTEX_FREE || mutex->n_used_slots == 0)
		return mutex->pending->wait.state;
	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if ((slot->state == MUTEX_ACQUIRING || slot->state == MUTEX_HANDING_ON) &&
		    slot->main.repeated)
			return MUTEX_SETTLING;
		if (slot->state != MUTEX_FREE)
			return slot->state;
	}
	return MUTEX_FREE;
}

unsigned view_n_waiters(const struct mutex *mutex)
{
	return tree_size(&mutex->pending->queue.line) + tree_size(&mutex->pending->queue.dormant);
}

const char *view_failure(const struct mutex *mutex)
{
	const struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		const bool retries_renewal = slot->n_locks > 0 && slot->renewal_backoff_us > 0;

		if (retries_renewal && slot->key_set->section->renewal_failure[0])
			return slot->key_set->section->renewal_failure;
	}
	if (mutex->pending->queue.n > 0 && mutex->pending->failure.any)
		return mutex->pending->failure.text;
	return NULL;
}

const char *view_wait_failure(const struct mutex *mutex)
{
	const struct failure *failure = &mutex->pending->failure;

	return failure->any || failure->found_data ? failure->text : view_failure(mutex);
}

bool view_is_cooling_down(const struct mutex *mutex)
{
	const struct wait_state *wait = &mutex->pending->wait;

	return wait->cooldown_ended_us && wait->cooldown_until_us > mutex_now_us(mutex);
}

int64_t view_waiting_since_us(const struct mutex *mutex)
{
	const struct queue *queue = &mutex->pending->queue;
	const struct lock_request *request;
	int64_t since_us = CLOCK_NEVER;

	TAILQ_FOREACH (request, &queue->members, entry) {
		since_us = min_i64(since_us, request->arrived_us);
		if (!queue->is_reordered)
			break;
	}
	return since_us;
}

struct store *view_store(const struct mutex *mutex)
{
	return mutex->key_set->store;
}

const struct store_key *view_key(const struct mutex *mutex)
{
	return &mutex->key_set->keys[0];
}

unsigned view_n_keys(const struct mutex *mutex)
{
	return mutex->key_set->n_keys;
}

unsigned view_slot_limit(const struct mutex *mutex)
{
	const unsigned n_slots = mutex->section->settings.n_slots;

	return n_slots < 2 || mutex->next_key_set ? 1 : n_slots;
}

bool view_is_full(const struct mutex *mutex, const struct lock_request *request)
{
	const struct slot *slot;
	unsigned n = 0;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (slot->n_locks > 0 || slot->state == MUTEX_LINGERING ||
		    (slot->state == MUTEX_HANDING_ON && !slot->main.repeated &&
		     mutex->pending->queue.first != request))
			n += slot_n_taken(slot);
	return n >= view_slot_limit(mutex);
}

struct slot *view_find_slot(const struct mutex *mutex, const char *value)
{
	struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (slot->state != MUTEX_FREE &&
		    (token_equal(slot->claim.value, value) || token_equal(slot->next, value)))
			return slot;
	return NULL;
}

/* ------------------------------------------------------------------ locks */

const struct claim *view_lock_claim(const struct lock *lock)
{
	return &lock->slot->claim;
}

pid_t view_lock_holder_pid(const struct lock *lock)
{
	if (lock->job_pid)
		return lock->job_pid;
	if (lock->owner->kind == HOLDER_NOBODY)
		return 0;
	return lock->owner->kind == HOLDER_PID ? lock->owner->pid : lock->credentials.pid;
}

bool view_lock_is_for_other_process(const struct lock *lock)
{
	return !lock->job && lock->credentials.pid != view_lock_holder_pid(lock);
}

int64_t view_lock_end_us(const struct lock *lock)
{
	int64_t end_us = lock->slot->claim.lease.end_us;

	/* The lease of a child that has ended no longer limits its own children. */
	for (; lock; lock = lock->parent)
		if (!lock->parent || !lock->ended)
			end_us = min_i64(end_us, lock->lease.end_us);
	return end_us;
}

int64_t view_lock_left_us(const struct lock *lock)
{
	return max_i64(0, view_lock_end_us(lock) - mutex_now_us(lock->mutex));
}

unsigned view_lock_depth(const struct lock *lock)
{
	unsigned depth = 0;

	while ((lock = lock->parent))
		depth++;
	return depth;
}

unsigned view_lock_n_children(const struct lock *lock)
{
	const struct lock *child;
	unsigned n = 0;

	if (lock->nest)
		TAILQ_FOREACH (child, &lock->nest->children, slot_entry)
			n += !child->ended + view_lock_n_children(child);
	return n;
}

const struct lock *view_lock_outermost_holder(const struct lock *lock)
{
	while (lock->ended && lock_has_children(lock))
		lock = TAILQ_FIRST(&lock->nest->children);
	return lock;
}

struct lock *view_next_child(const struct mutex *mutex, const struct lock *after)
{
	const struct shared_lock *index = after ? after->index->hh.next : mutex->shared_locks;

	if (mutex->table->n_nests == 0)
		return NULL;
	while (index && !index->lock->parent)
		index = index->hh.next;
	return index ? index->lock : NULL;
}

bool view_has_jobs(const struct mutex *mutex)
{
	return mutex->n_jobs > 0;
}

struct lock *view_next_any_lock(const struct mutex *mutex, const struct lock *after)
{
	const struct slot *slot = after ? after->slot : &mutex->first_slot;
	struct lock *lock = after ? TAILQ_NEXT(after, slot_entry) : TAILQ_FIRST(&slot->locks);

	while (!lock && (slot = TAILQ_NEXT(slot, entry)))
		lock = TAILQ_FIRST(&slot->locks);
	return lock;
}

const struct lock *view_next_lock(const struct mutex *mutex, const struct lock *after)
{
	const struct lock *lock = view_next_any_lock(mutex, after);

	while (lock && view_lock_left_us(lock) == 0)
		lock = view_next_any_lock(mutex, lock);
	return lock;
}

const struct lock *view_first_lock(const struct mutex *mutex)
{
	return mutex->n_locks ? view_next_lock(mutex, NULL) : NULL;
}

unsigned view_n_locks(const struct mutex *mutex)
{
	return mutex->n_locks;
}

struct lock *view_find_any_lock(const struct mutex *mutex, const char *token)
{
	struct shared_lock *shared;
	struct slot *slot;
	struct lock *lock;

	if (mutex->shared_locks && strlen(token) == TOKEN_LEN) {
		HASH_FIND(hh, mutex->shared_locks, token, TOKEN_LEN, shared);
		if (shared)
			return shared->lock;
	}
	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		lock = TAILQ_FIRST(&slot->locks);
		if (lock && !lock->shared && token_equal(lock->token, token))
			return lock;
	}
	return NULL;
}

const struct lock *view_find_lock(const struct mutex *mutex, const char *token)
{
	const struct lock *lock = view_find_any_lock(mutex, token);

	return lock && !lock_is_reported_lost(lock) && !lock->ended && view_lock_left_us(lock) > 0
		       ? lock
		       : NULL;
}

int64_t view_first_lock_left_us(const struct mutex *mutex)
{
	const struct lock *lock = view_first_lock(mutex);

	return lock ? view_lock_left_us(lock) : 0;
}
