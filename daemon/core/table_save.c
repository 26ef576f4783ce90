/* SPDX-License-Identifier: MIT */
/*
 * Writes a table as records. The record of a mutex is followed by those of its slots, locks,
 * waiters and tasks.
 */
#include "config.h"

#include "core/table_save.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "core/backlog.h"
#include "core/kept.h"
#include "core/mutex.h"
#include "core/queue.h"
#include "core/queue_save.h"
#include "core/state.h"
#include "core/table.h"
#include "core/task.h"
#include "proto/name.h"
#include "util/alloc.h"

const char *const save_verb_words[STORE_REST + 1] = {
	[STORE_ACQUIRE] = "acquire",
	[STORE_REPLACE] = "replace",
	[STORE_RELEASE] = "release",
	[STORE_REST] = "release", /* the hold in the record makes it a REST again */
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

/* ------------------------------------------------------------------ saving */

struct table_saver {
	struct table *table;
	struct record_writer *w;
	struct table_namer *namer;
};

static void put_section(struct table_saver *save, const char *key, const struct section *section)
{
	record_put_number(save->w, key, (int64_t)save->namer->section(save->namer, section));
}

/* Writes the present keys. After a reload, the section may have other keys, or fewer slots. */
static void put_key_set(struct table_saver *save, const struct key_set *key_set)
{
	put_section(save, "place", key_set->section);
	record_put_text(save->w, "at_key", key_set->keys[0].key);
	record_put_number(save->w, "n_keys", key_set->n_keys);
}

/* Is only a LOOK open? The new process repeats it. */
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

/* May a server of a quorum store the value after the others have answered? */
static bool may_follow(const struct slot *slot)
{
	return claim_stands(&slot->claim) &&
	       store_may_follow(slot->key_set->store, &slot->key_set->keys[0], slot->claim.value,
				true);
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
		if (!task_is_extension_of(task, slot) || !task->command.op->written)
			continue;
		claim_note_late_command(&claim, task->command.op->ttl_ms, now_us);
		claim.prolonged = true;
	}
	claim.prolonged |= lost && op->verb == STORE_REPLACE;
	if (slot->main.busy && op->verb == STORE_ACQUIRE)
		/* The ACQUIRE may be carried out as late as now, so count its lease from now. */
		claim.lease = lease_make(now_us, op->ttl_ms * MS_US);
	claim.unsettled |= may_follow(slot) || (lost && op->verb == STORE_ACQUIRE) ||
			   (lost && store_may_follow(slot->key_set->store, &slot->key_set->keys[0],
						     slot->next, false));
	return claim;
}

/* Writes the slot's command, which the new process sends again. */
static void save_main_command(struct table_saver *save, const struct slot *slot)
{
	struct record_writer *w = save->w;
	const struct command *command = &slot->main;
	const struct store_op *op = command->op;

	record_put_text(w, "verb", save_verb_words[op->verb]);
	record_put_number(w, "op_ttl_ms", op->ttl_ms);
	record_put_number(w, "op_fenced", op->fenced);
	record_put_number(w, "op_want", op->want);
	record_put_number(w, "op_wish_ms", op->writer_ms);
	/* Version 0.1.0 of the daemon needs this field after a downgrade. */
	record_put_number(w, "op_fence_floor", op->fence_floor);
	record_put_text(w, "announce", slot->announce);
	record_put_number(w, slot->state == MUTEX_RELEASING ? "release_repeated" : "settling",
			  command->repeated || (command->busy && op->written));
	record_put_number(w, "retry_us", command->busy ? 0 : command->retry_us);
	record_put_number(w, "turn", slot->choice == FAIR_PAUSE);
	if (slot->release_request)
		record_put_number(
			w, "release_ask",
			(int64_t)save->namer->request(save->namer, slot->release_request));
}

/* Writes a slot into the record that was begun. */
static void save_slot(struct table_saver *save, const struct slot *slot)
{
	struct record_writer *w = save->w;
	const struct claim claim = unsettled_claim(slot);
	const enum mutex_state state = unsettled_state(slot);

	record_put_rows(w, claim_rows, &claim);
	record_put_number(w, "own", claim.internal ? 2 : 1);
	record_put_rows(w, slot_rows, slot);
	if (state == MUTEX_SETTLING || state == MUTEX_RELEASING)
		save_main_command(save, slot);
	record_put_number(w, "backoff_us", slot->main.backoff_us);
	record_put_number(w, "stay_out", slot->choice != FAIR_LOCAL);
}

/* A mutex can be loaded later if nothing is due for it within this time. */
#define QUIET_US (10 * SECOND_US)

/*
 * The same for a record that is written ahead. It is at most ten seconds old when it is used, since
 * the next comparison with the store outdates it.
 */
#define QUIET_AHEAD_US (QUIET_US + 10 * SECOND_US)

/* Is the mutex held by one connection, and not used otherwise, for this time? */
static bool is_quiet(const struct mutex *mutex, int64_t for_us)
{
	const struct slot *slot = &mutex->first_slot;
	const struct lock *lock = TAILQ_FIRST(&slot->locks);
	const int64_t until_us = mutex_now_us(mutex) + for_us;

	return slot->state == MUTEX_HELD && !slot->claim.shared && !slot->main.busy &&
	       !*slot->next && mutex->n_used_slots == 1 && mutex->n_locks == 1 &&
	       !mutex_has_pending(mutex) && !mutex->subscription && LIST_EMPTY(&mutex->cursors) &&
	       !mutex->next_key_set && !mutex->leaving && lock->owner->kind == HOLDER_CONNECTION &&
	       lock->owner == lock->acquirer && !lock->owner->gone && !lock->unreported &&
	       lock->timer.due_us > until_us && slot->claim.lease.end_us > until_us &&
	       mutex->timer.due_us > until_us;
}

static void save_mutex(struct table_saver *save, const struct mutex *mutex)
{
	struct record_writer *w = save->w;
	const struct slot *slot = &mutex->first_slot;
	const enum mutex_state state =
		slot->state != MUTEX_FREE ? unsettled_state(slot) : mutex->pending->wait.state;

	record_begin(w, "mutex");
	/* put_off() in table_load.c needs "quiet" and "name" first, and the lock's record next. */
	if (is_quiet(mutex, QUIET_US))
		record_put_number(
			w, "quiet",
			(int64_t)save->namer->holder(save->namer,
						     TAILQ_FIRST(&mutex->first_slot.locks)->owner));
	/*
	 * Releases before 0.4.0 have simple names only. They don't know the field "any_name", so
	 * they refuse to take over a lock that no client could release, and the running daemon goes
	 * on.
	 */
	record_put_text(w, name_is_simple(span_of(mutex->name)) ? "name" : "any_name", mutex->name);
	put_section(save, "section", mutex->section);
	put_key_set(save, mutex->key_set);
	record_put_text(w, "state", mutex_state_word(state));
	if (slot->state != MUTEX_FREE && mutex->pending->wait.state != MUTEX_FREE)
		record_put_text(w, "waiting", mutex_state_word(mutex->pending->wait.state));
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
	record_put_number(w, "owner", (int64_t)save->namer->holder(save->namer, lock->owner));
	if (lock->acquirer)
		record_put_number(w, "acquirer",
				  (int64_t)save->namer->holder(save->namer, lock->acquirer));
	record_end(w);
}

static void save_waiter(struct table_saver *save, const struct lock_request *request)
{
	struct record_writer *w = save->w;
	const uint64_t name = save->namer->request(save->namer, request);

	if (!name)
		return;
	record_begin(w, "waiter");
	record_put_number(w, "ask", (int64_t)name);
	record_put_number(w, "round", request->round);
	record_put_number(w, "contested",
			  queue_was_contested(&request->mutex->pending->queue, request));
	record_put_number(w, "asked_us", request->arrived_us);
	record_put_rows(w, waiter_rows, request);
	record_put_number(w, "due_us", request->timer.due_us);
	record_put_number(w, "made_out", request->mutex->first_slot.requester == request);
	record_put_number(w, "shared", request->options.shared);
	record_put_number(w, "hold_ms", request->options.hold_ms);
	record_end(w);
}

/* Older versions of the daemon, which do not know WAIT, skip this record. */
static void save_onlooker(struct table_saver *save, const struct lock_request *request)
{
	struct record_writer *w = save->w;
	const uint64_t name = save->namer->request(save->namer, request);

	if (!name)
		return;
	record_begin(w, "onlooker");
	record_put_number(w, "ask", (int64_t)name);
	record_put_number(w, "asked_us", request->arrived_us);
	record_put_number(w, "wait_us", request->wait_us);
	record_put_number(w, "due_us", request->timer.due_us);
	record_end(w);
}

static void save_cleanup(struct table_saver *save, const struct task *task)
{
	struct record_writer *w = save->w;
	const struct command *command = &task->command;
	const struct lock_request *request = TAILQ_FIRST(&task->requests);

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
	if (command->op->verb == STORE_REST) {
		record_put_text(w, "next", command->op->next);
		record_put_number(w, "at_slot", command->op->key - task->key_set->keys + 1);
	}
	if (request)
		record_put_number(w, "ask", (int64_t)save->namer->request(save->namer, request));
	record_end(w);
}

static void save_dead(struct table_saver *save, const struct task *task)
{
	record_begin(save->w, "dead");
	record_put_text(save->w, "value", task->command.op->value);
	record_put_number(save->w, "until_us", task->until_us);
	record_end(save->w);
}

/* Writes requests that the new process starts again. */
static void save_requests(struct table_saver *save, const struct request_list *requests)
{
	struct record_writer *w = save->w;
	const struct lock_request *request;

	TAILQ_FOREACH (request, requests, entry) {
		const uint64_t name = save->namer->request(save->namer, request);

		if (!name)
			continue;
		record_begin(w, "request");
		record_put_number(w, "ask", (int64_t)name);
		record_put_text(w, "kind", save_kind_words[request->kind]);
		record_put_number(w, "asked_us", request->arrived_us);
		record_end(w);
	}
}

static void save_table(struct table_saver *save)
{
	struct record_writer *w = save->w;
	const struct table *table = save->table;
	const int64_t now_us = clock_now_us(table->env.clock);

	record_begin(w, "table");
	/* Until this time, commands of this process may still be carried out. */
	record_put_number(w, "unsettled_us", now_us + STORE_UNSETTLED_US);
	record_put_rows(w, table_stats_rows, &table->stats);
	record_end(w);
	for (size_t i = 0; i < table->sections->n; i++) {
		if (table->sections->all[i]->fence_seen == 0)
			continue;
		record_begin(w, "fence_seen");
		record_put_text(w, "section", table->sections->all[i]->name);
		record_put_number(w, "fence", table->sections->all[i]->fence_seen);
		record_end(w);
	}
}

static void save_locks(struct table_saver *save, const struct slot *slot)
{
	const struct lock *lock;

	TAILQ_FOREACH (lock, &slot->locks, slot_entry)
		save_lock(save, lock);
}

/* Writes all slots but the first one, which is in the record of the mutex. */
static void save_other_slots(struct table_saver *save, const struct mutex *mutex)
{
	const struct slot *slot;

	TAILQ_FOREACH (slot, &mutex->slots, entry) {
		if (slot == &mutex->first_slot || slot->state == MUTEX_FREE)
			continue;
		record_begin(save->w, "place");
		record_put_text(save->w, "state", mutex_state_word(unsettled_state(slot)));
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

/* Writes a mutex with all that belongs to it. */
static void save_whole_mutex(struct table_saver *save, const struct mutex *mutex)
{
	const struct lock_request *request;

	if (mutex_is_idle(mutex) && LIST_EMPTY(&mutex->cursors) &&
	    (mutex->fence_seen == 0 || !name_is_simple(span_of(mutex->name))))
		return;
	save_mutex(save, mutex);
	save_locks(save, &mutex->first_slot);
	save_other_slots(save, mutex);
	queue_save(save->w, &mutex->pending->queue);
	TAILQ_FOREACH (request, &mutex->pending->queue.requests, entry) {
		if (request->is_stand_in)
			queue_save_stand_in(save->w, request);
		else
			save_waiter(save, request);
	}
	TAILQ_FOREACH (request, &mutex->pending->onlookers, entry)
		save_onlooker(save, request);
	save_tasks(save, mutex);
}

/* ------------------------------------------------------------------ writing ahead */

/* The lists of mutexes that have no true record yet, see mutex->ahead_list. */
enum {
	AHEAD_NO_LIST,
	AHEAD_CHANGED, /* table_write_ahead() has not looked at the mutex since its last event */
	AHEAD_BUSY,    /* the mutex is not quiet */
	N_AHEAD_LISTS
};

/* The entries of the index that belong to one holder. */
struct ahead_holder {
	uint64_t name;
	uid_t uid;
	struct holder_backlog entries;
	UT_hash_handle hh;
};

/* The mutex, holder and records that belong to an entry of the index. */
struct ahead_note {
	const struct mutex *mutex; /* NULL: its records are outdated */
	struct ahead_holder *holder;
	uint32_t mutex_at, lock_at; /* the offsets of its two records */
	uint32_t next_outdated;
};

struct ahead {
	struct ahead_watch watch;
	struct table_saver save;
	struct table_cursor cursor; /* of the first walk over all mutexes */
	struct mutex_list lists[N_AHEAD_LISTS];
	size_t n_listed;
	struct backlog index;
	struct ahead_note *notes; /* by the numbers of the entries */
	/*
	 * Outdated records that are not void yet. The text does not change at the event, since
	 * another process may be reading it.
	 */
	uint32_t first_outdated;
	struct ahead_holder *holders; /* uthash */
};

static struct ahead *ahead_of(const struct table *table)
{
	return table->ahead ? container_of(table->ahead, struct ahead, watch) : NULL;
}

/* Return: NULL: the mutex has no true record. Its number may be of an upgrade that was given up. */
static struct ahead_note *note_of(const struct ahead *ahead, const struct mutex *mutex)
{
	return mutex->ahead_no <= backlog_n_added(&ahead->index) &&
			       ahead->notes[mutex->ahead_no].mutex == mutex
		       ? &ahead->notes[mutex->ahead_no]
		       : NULL;
}

static void set_list(struct ahead *ahead, struct mutex *mutex, uint8_t list)
{
	if (mutex->ahead_list == list)
		return;
	if (mutex->ahead_list != AHEAD_NO_LIST) {
		TAILQ_REMOVE(&ahead->lists[mutex->ahead_list], mutex, ahead_entry);
		ahead->n_listed--;
	}
	mutex->ahead_list = list;
	if (list != AHEAD_NO_LIST) {
		TAILQ_INSERT_TAIL(&ahead->lists[list], mutex, ahead_entry);
		ahead->n_listed++;
	}
}

static void outdate(struct mutex *mutex, uint8_t list)
{
	struct ahead *ahead = ahead_of(mutex->table);
	struct ahead_note *note = note_of(ahead, mutex);

	set_list(ahead, mutex, list);
	if (!note)
		return;
	backlog_remove(&ahead->index, mutex->ahead_no);
	note->holder->entries.n--;
	note->mutex = NULL;
	note->next_outdated = ahead->first_outdated;
	ahead->first_outdated = mutex->ahead_no;
}

static void note_changed(struct mutex *mutex)
{
	outdate(mutex, AHEAD_CHANGED);
}

static void note_freed(struct mutex *mutex)
{
	outdate(mutex, AHEAD_NO_LIST);
}

static void void_outdated(struct ahead *ahead, size_t n)
{
	for (; ahead->first_outdated && n > 0; n--) {
		const struct ahead_note *note = &ahead->notes[ahead->first_outdated];

		record_void(ahead->save.w, note->mutex_at);
		record_void(ahead->save.w, note->lock_at);
		ahead->first_outdated = note->next_outdated;
	}
}

static struct ahead_holder *holder_of(struct ahead *ahead, const struct lock *lock)
{
	const uint64_t name = ahead->save.namer->holder(ahead->save.namer, lock->owner);
	struct ahead_holder *holder;

	HASH_FIND(hh, ahead->holders, &name, sizeof(name), holder);
	if (!holder) {
		holder = xcalloc(1, sizeof(*holder));
		holder->name = name;
		HASH_ADD(hh, ahead->holders, name, sizeof(name), holder);
	}
	holder->uid = lock->credentials.uid;
	return holder;
}

/*
 * Writes the mutex if it is quiet. may_follow() is part of its record, and changes without an
 * event. Void records must leave room for those of table_save().
 */
static void write_mutex_ahead(struct ahead *ahead, struct mutex *mutex)
{
	struct record_writer *w = ahead->save.w;
	const struct lock *lock = TAILQ_FIRST(&mutex->first_slot.locks);
	struct ahead_note note = {.mutex = mutex, .mutex_at = (uint32_t)record_offset(w)};

	if (!is_quiet(mutex, QUIET_AHEAD_US) || may_follow(&mutex->first_slot) ||
	    backlog_is_full(&ahead->index) || note.mutex_at > RECORD_SIZE_MAX / 2 || w->failed) {
		set_list(ahead, mutex, AHEAD_BUSY);
		return;
	}
	set_list(ahead, mutex, AHEAD_NO_LIST);
	save_mutex(&ahead->save, mutex);
	note.lock_at = (uint32_t)record_offset(w);
	save_lock(&ahead->save, lock);
	if (w->failed)
		return;
	note.holder = holder_of(ahead, lock);
	mutex->ahead_no = backlog_add(
		&ahead->index, (struct span){mutex->name, strlen(mutex->name)},
		(struct backlog_range){note.mutex_at, (uint32_t)record_offset(w) - note.mutex_at},
		&note.holder->entries);
	ahead->notes[mutex->ahead_no] = note;
}

uint32_t table_ahead_n_entries(const struct table *table)
{
	/* Most mutexes are written once or twice, and clients make new ones meanwhile. */
	return 3 * (uint32_t)table_n_mutexes(table) + TABLE_PORTION;
}

void table_ahead_begin(struct table *table, struct record_writer *w, struct table_namer *namer,
		       void *index, uint32_t n_entries)
{
	struct ahead *ahead = xcalloc(1, sizeof(*ahead));

	assert(!table->ahead);
	ahead->watch = (struct ahead_watch){.changed = note_changed, .freed = note_freed};
	ahead->save = (struct table_saver){table, w, namer};
	for (int i = 0; i < N_AHEAD_LISTS; i++)
		TAILQ_INIT(&ahead->lists[i]);
	backlog_init(&ahead->index, index, n_entries);
	ahead->notes = xcalloc((size_t)n_entries + 1, sizeof(*ahead->notes));
	table_cursor_open(table, &ahead->cursor);
	table->ahead = &ahead->watch;
}

bool table_write_ahead(struct table *table)
{
	struct ahead *ahead = ahead_of(table);
	struct mutex_list *changed = &ahead->lists[AHEAD_CHANGED];
	struct mutex *mutex;

	void_outdated(ahead, TABLE_PORTION);
	for (int i = 0; i < TABLE_PORTION && (mutex = ahead->cursor.next); i++) {
		table_cursor_move(&ahead->cursor, TAILQ_NEXT(mutex, entry));
		if (!note_of(ahead, mutex))
			write_mutex_ahead(ahead, mutex);
	}
	if (ahead->cursor.next)
		return true;
	for (int i = 0; i < TABLE_PORTION && (mutex = TAILQ_FIRST(changed)); i++)
		write_mutex_ahead(ahead, mutex);
	return ahead->first_outdated || !TAILQ_EMPTY(changed);
}

bool table_ahead_has_all(const struct table *table)
{
	return !table->ahead || !ahead_of(table)->cursor.next;
}

void table_ahead_rename(struct table *table, const struct holder *holder)
{
	const struct lock *lock;

	if (table->ahead)
		TAILQ_FOREACH (lock, &holder->owned, owned_entry)
			note_changed(lock->mutex);
}

size_t table_n_unsaved(const struct table *table)
{
	return table->ahead ? ahead_of(table)->n_listed : table_n_mutexes(table);
}

void table_ahead_end(struct table *table)
{
	struct ahead *ahead = ahead_of(table);
	struct ahead_holder *holder, *next;
	struct mutex *mutex;

	if (!ahead)
		return;
	table->ahead = NULL;
	table_cursor_close(&ahead->cursor);
	for (int i = AHEAD_CHANGED; i < N_AHEAD_LISTS; i++)
		TAILQ_FOREACH (mutex, &ahead->lists[i], ahead_entry)
			mutex->ahead_list = AHEAD_NO_LIST;
	HASH_ITER (hh, ahead->holders, holder, next) {
		HASH_DEL(ahead->holders, holder);
		free(holder);
	}
	free(ahead->notes);
	free(ahead);
}

/* Writes what the index lacks: the entries of each holder, and the mutexes without an entry. */
static void save_rest(struct ahead *ahead)
{
	struct record_writer *w = ahead->save.w;
	const struct ahead_holder *holder;
	const struct mutex *mutex;

	assert(!ahead->cursor.next);
	void_outdated(ahead, SIZE_MAX);
	for (holder = ahead->holders; holder; holder = holder->hh.next) {
		if (holder->entries.n == 0)
			continue;
		record_begin(w, "indexed");
		record_put_number(w, "holder", (int64_t)holder->name);
		record_put_number(w, "uid", holder->uid);
		record_put_number(w, "first", holder->entries.first);
		record_put_number(w, "n", holder->entries.n);
		record_end(w);
	}
	TAILQ_FOREACH (mutex, &ahead->lists[AHEAD_BUSY], ahead_entry)
		save_whole_mutex(&ahead->save, mutex);
	TAILQ_FOREACH (mutex, &ahead->lists[AHEAD_CHANGED], ahead_entry)
		save_whole_mutex(&ahead->save, mutex);
}

/* ------------------------------------------------------------------ the whole table */

void table_save(struct table *table, struct record_writer *w, struct table_namer *namer)
{
	struct table_saver save = {table, w, namer};
	const struct mutex *mutex;

	assert(TAILQ_EMPTY(&table->answers));
	table_take_over(table, SIZE_MAX);
	table_begin_removals(table, SIZE_MAX);
	save_table(&save);
	if (table->ahead)
		save_rest(ahead_of(table));
	else
		TAILQ_FOREACH (mutex, &table->mutexes, entry)
			save_whole_mutex(&save, mutex);
}
