/* SPDX-License-Identifier: MIT */
/*
 * Writes a table as records. The record of a mutex is followed by those of its slots, locks,
 * waiters and tasks.
 */
#include "config.h"

#include "core/upgrade/table_save.h"

#include <assert.h>

#include "core/slot/cleanup.h"
#include "core/slot/placeholder.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/slot/task.h"
#include "core/state/view.h"
#include "core/upgrade/saved_fields.h"
#include "proto/basics.h"
#include "util/alloc.h"

const char *const save_verb_words[STORE_COOLDOWN + 1] = {
	[STORE_ACQUIRE] = "acquire",
	[STORE_REPLACE] = "replace",
	[STORE_RELEASE] = "release",
	[STORE_COOLDOWN] = "release", /* sent as a COOLDOWN again if the saved hold is not over */
};

const char *const save_kind_words[N_REQUEST_KINDS] = {
	[REQUEST_ACQUIRE] = "acquire", [REQUEST_RELEASE] = "release", [REQUEST_EXTEND] = "extend",
	[REQUEST_EXISTS] = "exists",   [REQUEST_INFO] = "look",	      [REQUEST_BREAK] = "break",
	[REQUEST_WAIT] = "wait",
};

unsigned table_n_commands(const struct table *table, unsigned *n_breaks)
{
	*n_breaks = table->n_breaks;
	return table->n_commands;
}

unsigned table_n_checks(const struct table *table)
{
	return table->n_checks;
}

static void put_section(struct table_saver *save, const char *key, const struct section *section)
{
	record_put_number(save->w, key, (int64_t)save->namer->section(save->namer, section));
}

static void put_holder(struct table_saver *save, const char *key, const struct holder *holder)
{
	if (holder && holder->is_absent) {
		record_put_number(save->w, "absent", 1);
		record_put_rows(save->w, absent_rows, holder_absence(holder));
	} else if (holder) {
		record_put_number(save->w, key, (int64_t)save->namer->holder(save->namer, holder));
	}
}

static void put_request(struct table_saver *save, const char *key,
			const struct lock_request *request)
{
	if (request)
		record_put_number(save->w, key,
				  (int64_t)save->namer->request(save->namer, request));
}

/* Begins the record of a request. Return: false if its client is gone, so it is not saved. */
static bool begin_request(struct table_saver *save, const char *type,
			  const struct lock_request *request)
{
	const uint64_t name = save->namer->request(save->namer, request);

	if (!name)
		return false;
	record_begin(save->w, type);
	record_put_number(save->w, "ask", (int64_t)name);
	return true;
}

/* Writes the keys in use, since after a reload the section may have other keys or fewer slots. */
static void put_key_set(struct table_saver *save, const struct key_set *key_set)
{
	put_section(save, "place", key_set->section);
	record_put_text(save->w, "at_key", key_set->keys[0].key);
	record_put_number(save->w, "n_keys", key_set->n_keys);
}

/* Is the slot's open command a LOOK? It sets no value, so the slot is saved as free. */
static bool only_looks(const struct slot *slot)
{
	return slot->state == MUTEX_ACQUIRING && slot->main.op->verb == STORE_LOOK;
}

/* The state to save. An open command counts as lost, since the new process gets no answer. */
static enum mutex_state unsettled_state(const struct slot *slot)
{
	if (only_looks(slot))
		return MUTEX_FREE;
	return slot->state == MUTEX_ACQUIRING || slot->state == MUTEX_HANDING_ON ? MUTEX_SETTLING
										 : slot->state;
}

/* The claim to save: the answers to open commands count as lost. */
static struct claim unsettled_claim(const struct slot *slot)
{
	const struct store_op *op = slot->main.op;
	const int64_t now_us = mutex_now_us(slot->mutex);
	const bool lost = slot->main.busy && op->written && slot->state != MUTEX_RELEASING;
	const struct task *task;
	struct claim claim = slot->claim;

	if (only_looks(slot)) {
		claim_forget(&claim);
		return claim;
	}
	if (lost)
		claim_note_late_command(&claim, op->ttl_ms, now_us);
	TAILQ_FOREACH (task, &slot->mutex->pending->renewals, entry) {
		if (!task_is_extension_of(task, slot) || !task->op.written)
			continue;
		claim_note_late_command(&claim, task->op.ttl_ms, now_us);
		claim.prolonged = true;
	}
	claim.prolonged |= lost && op->verb == STORE_REPLACE;
	if (slot->main.busy && op->verb == STORE_ACQUIRE)
		/* The open ACQUIRE may set the key's expiry only now, so the lease starts now. */
		claim.lease = lease_make(now_us, op->ttl_ms * MS_US);
	if (lost && (op->verb == STORE_ACQUIRE || store_is_quorum(slot->key_set->store)))
		claim.unsettled = true;
	/* A quorum's slow server may still set the value, even after the new process removes it. */
	if (claim_stands(&claim) &&
	    store_may_follow(slot->key_set->store, &slot->key_set->keys[0], claim.value))
		claim.unsettled = true;
	return claim;
}

/* Writes the slot's command, which the new process sends again. */
static void save_main_command(struct table_saver *save, const struct slot *slot)
{
	struct record_writer *w = save->w;
	const struct store_command *command = &slot->main;
	const struct store_op *op = command->op;

	record_put_text(w, "verb", save_verb_words[op->verb]);
	record_put_number(w, "op_ttl_ms", op->ttl_ms);
	record_put_number(w, "op_fenced", op->fence.wanted);
	record_put_number(w, "op_want", op->want);
	record_put_number(w, "op_wish_ms", op->writer_ms);
	record_put_text(w, "announce", slot->announce);
	record_put_number(w, slot->state == MUTEX_RELEASING ? "release_repeated" : "settling",
			  command->repeated || (command->busy && op->written));
	record_put_number(w, "retry_us", command->busy ? 0 : command->retry_us);
	record_put_number(w, "turn", slot->choice == FAIR_PAUSE);
	put_request(save, "release_ask", slot->release_request);
}

/* Writes a slot into the record that was begun. */
static void save_slot(struct table_saver *save, const struct slot *slot)
{
	struct record_writer *w = save->w;
	const struct claim claim = unsettled_claim(slot);
	const enum mutex_state state = unsettled_state(slot);

	record_put_rows(w, claim_rows, &claim);
	record_put_number(w, "own", claim.internal ? 2 : 1);
	if (claim.extra_slots)
		record_put_number(w, "extra_slots", (int64_t)(claim.extra_slots >> 1));
	record_put_rows(w, slot_rows, slot);
	if (state == MUTEX_SETTLING || state == MUTEX_RELEASING)
		save_main_command(save, slot);
	record_put_number(w, "backoff_us", slot->main.backoff_us);
	record_put_number(w, "stay_out", slot->choice != FAIR_LOCAL);
}

/* A mutex can be loaded later if none of its locks ends within this time. */
constexpr int64_t QUIET_US = 10 * SECOND_US;

static bool slot_is_quiet(const struct slot *slot, int64_t until_us)
{
	const struct lock *lock;

	if (slot->main.busy || *slot->next ||
	    (slot->state != MUTEX_HELD && slot->state != MUTEX_FREE))
		return false;
	TAILQ_FOREACH (lock, &slot->locks, slot_entry) {
		if (lock->owner->gone || lock->owner->is_absent || lock->unreported || lock->nest ||
		    view_lock_end_us(lock) <= until_us)
			return false;
	}
	return true;
}

/*
 * The task of a local cooldown does nothing until the cooldown ends. Then it drops a journal entry
 * that no longer has an effect, so it may be late.
 */
static bool tasks_are_quiet(const struct pending *pending)
{
	const struct task *task;

	TAILQ_FOREACH (task, &pending->tasks, entry)
		if (task->command.busy || !cleanup_is_outlasting_cooldown(task))
			return false;
	return TAILQ_EMPTY(&pending->renewals);
}

bool mutex_is_quiet(const struct mutex *mutex, bool until_next_event)
{
	const int64_t now_us = mutex_now_us(mutex);
	const struct slot *slot;

	if (pending_has_waiters(mutex->pending) || !tasks_are_quiet(mutex->pending))
		return false;
	if (mutex->next_key_set || mutex->leaving || mutex_is_idle(mutex))
		return false;
	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		const int64_t from_us = until_next_event ? slot->timer.due_us : now_us;

		if (!slot_is_quiet(slot, min_i64(from_us, CLOCK_NEVER - QUIET_US) + QUIET_US))
			return false;
	}
	return true;
}

/* The connection that has the only lock of a quiet mutex, in the first slot alone; NULL: none. */
static const struct holder *sole_holder(const struct mutex *mutex)
{
	const struct lock *lock = TAILQ_FIRST(&mutex->first_slot.locks);

	if (!lock || mutex->n_locks > 1 || lock->owner != lock->acquirer ||
	    lock->owner->kind != HOLDER_CONNECTION || mutex_has_pending(mutex) ||
	    claim_n_slots(&mutex->first_slot.claim) > 1)
		return NULL;
	return mutex_is_quiet(mutex, false) ? lock->owner : NULL;
}

static void save_mutex(struct table_saver *save, const struct mutex *mutex)
{
	struct record_writer *w = save->w;
	const struct slot *slot = &mutex->first_slot;
	const enum mutex_state state =
		slot->state != MUTEX_FREE ? unsettled_state(slot) : mutex->pending->wait.state;

	record_begin(w, "mutex");
	/* add_to_backlog() in table_load.c needs "quiet" and "name" first, and the lock's record
	 * next. */
	put_holder(save, "quiet", sole_holder(mutex));
	record_put_text(w, "name", mutex->name);
	put_section(save, "section", mutex->section);
	put_key_set(save, mutex->key_set);
	record_put_text(w, "state", view_state_word(state));
	if (slot->state != MUTEX_FREE && mutex->pending->wait.state != MUTEX_FREE)
		record_put_text(w, "waiting", view_state_word(mutex->pending->wait.state));
	save_slot(save, slot);
	record_put_rows(w, mutex_rows, mutex);
	if (mutex_has_pending(mutex))
		record_put_rows(w, pending_rows, mutex->pending);
	record_end(w);
}

static void save_lock(struct table_saver *save, const struct lock *lock)
{
	struct record_writer *w = save->w;

	assert(!lock->unreported);
	record_begin(w, "lock");
	record_put_rows(w, lock_rows, lock);
	put_holder(save, "owner", lock->owner);
	put_holder(save, "acquirer", lock->acquirer);
	if (lock->parent) {
		record_put_text(w, "parent", lock->parent->token);
		record_put_number(w, "shared", lock->shared);
	}
	if (lock->ended) {
		record_put_number(w, "ended", true);
		record_put_number(w, "keep_until_us", lock->nest->keep_until_us);
	}
	record_end(w);
}

static void save_locks(struct table_saver *save, const struct slot *slot)
{
	const struct lock *lock;

	TAILQ_FOREACH (lock, &slot->locks, slot_entry)
		save_lock(save, lock);
}

static void save_waiter(struct table_saver *save, const struct lock_request *request)
{
	struct record_writer *w = save->w;

	if (!begin_request(save, "waiter", request))
		return;
	if (request->parent)
		record_put_text(w, "parent", request->parent->token);
	record_put_number(w, "round", request->round);
	record_put_number(w, "contested",
			  queue_was_contested(&request->mutex->pending->queue, request));
	record_put_number(w, "asked_us", request->arrived_us);
	record_put_rows(w, waiter_rows, request);
	record_put_number(w, "due_us", request->timer.due_us);
	record_put_number(w, "made_out", request->mutex->first_slot.requester == request);
	record_put_number(w, "shared", request->options.shared);
	record_put_number(w, "hold_ms", request->options.hold_ms);
	if (request->enclosing_slots) { /* a number has only 63 bits */
		record_put_number(w, "enclosing_low", (uint32_t)request->enclosing_slots);
		record_put_number(w, "enclosing_high", (uint32_t)(request->enclosing_slots >> 32));
	}
	record_end(w);
}

/* Writes the child locks, parents first, and the requests that wait for one. */
static void save_children(struct table_saver *save, const struct mutex *mutex)
{
	const struct lock_request *request;

	for (const struct lock *child = NULL; (child = view_next_child(mutex, child));) {
		const struct nest *nest = child->parent->nest;

		save_lock(save, child);
		if (child == TAILQ_FIRST(&nest->children))
			TAILQ_FOREACH (request, &nest->waiters, entry)
				save_waiter(save, request);
	}
}

static void save_placeholder(struct record_writer *w, const struct lock_request *request)
{
	const struct placeholder *placeholder = container_of(request, struct placeholder, request);

	record_begin(w, "stand_in");
	record_put_rows(w, placeholder_rows, placeholder);
	if (placeholder->lock)
		record_put_text(w, "string", placeholder->lock->token);
	record_put_number(w, "uid", request->credentials.uid);
	record_put_number(w, "shared", request->options.shared);
	record_put_number(w, "queued", request->state == REQUEST_WAITING);
	record_put_number(w, "due_us", placeholder->timer.due_us);
	record_end(w);
}

/* Writes queue->users, and the placeholders that are not queued. */
static void save_order(struct record_writer *w, const struct mutex *mutex)
{
	const struct queue *queue = &mutex->pending->queue;
	const struct queue_user *user;
	const struct placeholder *placeholder;

	TAILQ_FOREACH (user, &queue->users, entry) {
		record_begin(w, "turn");
		record_put_number(w, "uid", user->uid);
		record_put_number(w, "served", user->was_served);
		record_end(w);
	}
	for (unsigned i = 0; (placeholder = placeholder_at(queue, i)); i++)
		if (placeholder->lock)
			save_placeholder(w, &placeholder->request);
	for (unsigned number = 1; number <= tree_size(&queue->dormant); number++)
		save_placeholder(w, order_at_number(mutex, number));
}

static void save_wait_request(struct table_saver *save, const struct lock_request *request)
{
	struct record_writer *w = save->w;

	if (!begin_request(save, "onlooker", request))
		return;
	record_put_number(w, "asked_us", request->arrived_us);
	record_put_number(w, "wait_us", request->wait_us);
	record_put_number(w, "due_us", request->timer.due_us);
	record_end(w);
}

static void save_cleanup(struct table_saver *save, const struct task *task)
{
	struct record_writer *w = save->w;
	const struct store_command *command = &task->command;

	record_begin(w, "removal");
	put_key_set(save, task->key_set);
	record_put_text(w, "value", command->op->value);
	record_put_number(w, "op_ttl_ms", command->op->ttl_ms);
	record_put_number(w, "at_us", command->busy ? 0 : task->timer.due_us);
	record_put_number(w, "repeated",
			  command->repeated || (command->busy && command->op->written));
	record_put_number(w, "shared", command->op->shared);
	record_put_number(w, "backoff_us", command->backoff_us);
	record_put_rows(w, task_rows, task);
	if (command->op->verb == STORE_COOLDOWN) {
		record_put_text(w, "next", command->op->next);
		record_put_number(w, "at_slot", command->op->key - task->key_set->keys + 1);
	}
	put_request(save, "ask", TAILQ_FIRST(&task->requests));
	record_end(w);
}

static void save_dead(struct table_saver *save, const struct task *task)
{
	record_begin(save->w, "dead");
	record_put_text(save->w, "value", task->op.value);
	record_put_number(save->w, "until_us", task->until_us);
	record_end(save->w);
}

/* Writes requests that the new process starts again. */
static void save_requests(struct table_saver *save, const struct request_list *requests)
{
	struct record_writer *w = save->w;
	const struct lock_request *request;

	TAILQ_FOREACH (request, requests, entry) {
		if (!begin_request(save, "request", request))
			continue;
		record_put_text(w, "kind", save_kind_words[request->kind]);
		record_put_number(w, "asked_us", request->arrived_us);
		record_end(w);
	}
}

/* Clients wait while the released values are saved and loaded, so only the newest are passed on. */
constexpr int RELEASED_SAVED_MAX = 2048;

static void save_released(struct record_writer *w, const struct released_list *list, int64_t now_us)
{
	const uint64_t first = list->n > RELEASED_SAVED_MAX ? list->n - RELEASED_SAVED_MAX : 0;

	for (uint64_t i = first; i < list->n; i++) {
		const struct released *released = released_at(list, i);

		if (released->gone_us <= now_us)
			continue;
		record_begin(w, "released");
		record_put_text(w, "name", released->mutex);
		record_put_rows(w, released_rows, released);
		record_end(w);
	}
}

void table_save_head(struct table_saver *save)
{
	struct record_writer *w = save->w;
	struct table *table = save->table;
	const int64_t now_us = clock_now_us(table->env.clock);

	assert(TAILQ_EMPTY(&table->answers));
	table_take_over(table, SIZE_MAX);
	table_take_inherited(table, SIZE_MAX);
	record_begin(w, "table");
	/* Until this time, commands of this process may still be carried out. */
	record_put_number(w, "unsettled_us", now_us + STORE_UNSETTLED_US);
	record_put_number(w, "drain_until_us", table->drain.until_us);
	record_put_number(w, "drain_is_waiting", table->drain.is_waiting);
	record_put_number(w, "drain_quiet_us", table->drain.quiet_us);
	record_put_rows(w, table_stats_rows, &table->stats);
	record_end(w);
	save_released(w, &table->released, now_us);
	for (size_t i = 0; i < table->sections->n; i++) {
		if (table->sections->all[i]->fence_seen == 0)
			continue;
		record_begin(w, "fence_seen");
		record_put_text(w, "section", table->sections->all[i]->name);
		record_put_number(w, "fence", table->sections->all[i]->fence_seen);
		record_end(w);
	}
}

/* Writes all slots but the first one, which is in the record of the mutex. */
static void save_other_slots(struct table_saver *save, const struct mutex *mutex)
{
	const struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (slot == &mutex->first_slot || slot->state == MUTEX_FREE)
			continue;
		record_begin(save->w, "place");
		record_put_text(save->w, "state", view_state_word(unsettled_state(slot)));
		save_slot(save, slot);
		record_end(save->w);
		save_locks(save, slot);
	}
}

static void save_tasks(struct table_saver *save, const struct mutex *mutex)
{
	const struct task *task;
	const struct slot *slot;

	TAILQ_FOREACH (task, &mutex->pending->tasks, entry) {
		if (task->kind == TASK_CLEANUP)
			save_cleanup(save, task);
		else if (task->kind == TASK_REVOKED)
			save_dead(save, task);
		else
			save_requests(save, &task->requests);
	}
	TAILQ_FOREACH (task, &mutex->pending->renewals, entry)
		save_requests(save, &task->requests);
	TAILQ_FOREACH (slot, &mutex->slots, entry)
		save_requests(save, &slot->extend_next);
}

void table_save_mutex(struct table_saver *save, const struct mutex *mutex)
{
	const struct lock_request *request;

	if (mutex_is_idle(mutex) && LIST_EMPTY(&mutex->cursors) && mutex->fence_seen == 0)
		return;
	save_mutex(save, mutex);
	save_locks(save, &mutex->first_slot);
	save_other_slots(save, mutex);
	save_children(save, mutex);
	save_order(save->w, mutex);
	for (unsigned i = 0; (request = order_in_line(&mutex->pending->queue, i)); i++) {
		if (request->is_placeholder)
			save_placeholder(save->w, request);
		else
			save_waiter(save, request);
	}
	TAILQ_FOREACH (request, &mutex->pending->wait_requests, entry)
		save_wait_request(save, request);
	save_tasks(save, mutex);
}

void table_save(struct table *table, struct record_writer *w, struct table_namer *namer)
{
	struct table_saver save = {table, w, namer};
	const struct mutex *mutex;

	table_save_head(&save);
	TAILQ_FOREACH (mutex, &table->mutexes, entry)
		table_save_mutex(&save, mutex);
}
