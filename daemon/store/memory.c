/* SPDX-License-Identifier: MIT */
/* The store of the url `local:`: locks of one host, in the daemon's memory. */
#include "config.h"

#include "store/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/upgrade/presave.h"
#include "proto/basics.h"
#include "store/slots.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"
#include "util/record.h"

/* A member of a shared lock: the value of one claim, with an expiry of its own. */
struct memory_member {
	LIST_ENTRY(memory_member) entry;
	char value[TOKEN_SIZE];
	int64_t expires_us;
};

struct memory_key {
	UT_hash_handle hh;
	char value[TOKEN_SIZE];
	char *announced; /* the announcement of the holder, or NULL */
	int64_t expires_us;
	uint64_t extra_slots; /* the higher slots that the value takes, too; bit 0 is slot 1 */
	LIST_HEAD(, memory_member) members; /* only if shared: `value` is STORE_MARKER */
	/*
	 * For an upgrade: if written_in equals memory->attempt, the key's records were already
	 * written for the new process, as entry number presave_no.
	 */
	uint32_t written_in, presave_no;
	TAILQ_ENTRY(memory_key) entry; /* in memory->written, or else in memory->unwritten */
	char name[];
};

TAILQ_HEAD(memory_keys, memory_key);
TAILQ_HEAD(memory_ops, store_op);

struct memory {
	struct store store;
	struct clock *clock;
	struct memory_key *keys;  /* a hash by name */
	struct memory_key *swept; /* where memory_sweep() continues; NULL: at the beginning */
	struct presave *presave;  /* NULL unless an upgrade is being prepared */
	uint32_t attempt;	  /* counts the upgrades, from 1 on */
	struct memory_keys written, unwritten;
	/* The last fence. All keys use the same counter, since fences only have to grow. */
	int64_t fence;
	struct memory_key *found[STORE_SLOTS_MAX]; /* entries at the command's keys, or NULL */
	/* Parts of the answer to the current command. */
	char broken[TOKEN_SIZE];
	struct store_slot slots[STORE_SLOTS_MAX];
	struct memory_ops submitted;
	LIST_HEAD(, store_watch) new_watches; /* subscriptions whose ready() was not called yet */
	LIST_HEAD(, store_watch) watches;
};

static struct memory *memory_of(struct store *store)
{
	return container_of(store, struct memory, store);
}

static void memory_drop_member(struct memory_member *member)
{
	LIST_REMOVE(member, entry);
	free(member);
}

/* To be called before a key changes. Invalidates its records for an upgrade in progress. */
static void memory_outdate(struct memory *memory, struct memory_key *entry)
{
	if (entry->written_in != memory->attempt)
		return;
	presave_outdate(memory->presave, entry->presave_no);
	entry->written_in = 0;
	TAILQ_REMOVE(&memory->written, entry, entry);
	TAILQ_INSERT_TAIL(&memory->unwritten, entry, entry);
}

static void memory_drop(struct memory *memory, struct memory_key *entry)
{
	memory_outdate(memory, entry);
	TAILQ_REMOVE(&memory->unwritten, entry, entry);
	if (memory->swept == entry)
		memory->swept = entry->hh.next;
	HASH_DEL(memory->keys, entry);
	while (!LIST_EMPTY(&entry->members))
		memory_drop_member(LIST_FIRST(&entry->members));
	free(entry->announced);
	free(entry);
}

/*
 * Checks two keys, and removes those that have expired. Called for each command, so there are never
 * many expired keys.
 */
static void memory_sweep(struct memory *memory, int64_t now_us)
{
	for (int i = 0; i < 2; i++) {
		struct memory_key *entry = memory->swept ? memory->swept : memory->keys;

		if (!entry)
			return;
		memory->swept = entry->hh.next;
		if (entry->expires_us <= now_us)
			memory_drop(memory, entry);
	}
}

/* Finds a key that has not expired. Calls memory_outdate(), since the caller may change it. */
static struct memory_key *memory_find(struct memory *memory, const char *name, int64_t now_us)
{
	struct memory_key *entry;

	if (memory->store.backlog)
		backlog_take_name(memory->store.backlog, BACKLOG_KEY, span_of(name));
	HASH_FIND_STR(memory->keys, name, entry);
	if (entry)
		memory_outdate(memory, entry);
	if (entry && entry->expires_us <= now_us) {
		memory_drop(memory, entry);
		entry = NULL;
	}
	return entry;
}

static struct memory_key *memory_add(struct memory *memory, const char *name)
{
	size_t len = strlen(name);
	struct memory_key *entry = xcalloc(1, sizeof(*entry) + len + 1);

	memcpy(entry->name, name, len + 1);
	HASH_ADD_KEYPTR(hh, memory->keys, entry->name, len, entry);
	if (memory->store.backlog)
		keyed_hash_expect(memory->keys->hh.tbl, backlog_n_added(memory->store.backlog) / 2);
	TAILQ_INSERT_TAIL(&memory->unwritten, entry, entry);
	return entry;
}

/*
 * Gives the op a fence, by the same rule as in Redis: the wall clock in microseconds, or one more
 * than the last fence if that is larger. So fences keep growing over restarts, and when a mutex
 * moves to another kind of store.
 */
static void memory_count(struct memory *memory, struct store_op *op)
{
	struct timespec now;

	if (!op->fence.wanted)
		return;
	clock_gettime(CLOCK_REALTIME, &now);
	op->fence.is_new = memory->fence == 0;
	op->fence.value = max_i64(now.tv_sec * SECOND_US + now.tv_nsec / 1000,
				  max_i64(memory->fence, op->fence.floor) + 1);
	if (!(op->fence.proposed && op->fence.is_new))
		memory->fence = op->fence.value;
}

static bool memory_is(const struct memory_key *entry, const char *value)
{
	return entry && strcmp(entry->value, value) == 0;
}

static int64_t memory_left_ms(const struct memory_key *entry, int64_t now_us)
{
	return (entry->expires_us - now_us + 999) / 1000;
}

/* ------------------------------------------------------------------ writers */

/* Return: the key that exists while a writer waits, or NULL if no writer waits. */
static struct memory_key *memory_find_writer(struct memory *memory, const struct store_op *op,
					     int64_t now_us)
{
	char *name = store_key_auxiliary(op->key, STORE_WRITER);
	struct memory_key *writer = memory_find(memory, name, now_us);

	free(name);
	return writer;
}

static void memory_note_writer(struct memory *memory, struct store_op *op, int64_t now_us)
{
	char *name = store_key_auxiliary(op->key, STORE_WRITER);
	struct memory_key *writer = memory_find(memory, name, now_us);

	if (!writer)
		writer = memory_add(memory, name);
	writer->expires_us = now_us + op->writer_ms * 1000;
	free(name);
}

/* ------------------------------------------------------------------ exclusive locks */

/*
 * Puts the entries at the command's keys into memory->found. Sets the status to OK if a key has the
 * command's value, to HELD if there are only other values, and otherwise to GONE.
 * Return: the index of the first key with the command's value, or -1 if none has it.
 */
static int memory_find_all(struct memory *memory, struct store_op *op, int64_t now_us)
{
	int at = -1;

	op->status = STORE_GONE;
	for (int i = (int)slots_of(op).n - 1; i >= 0; i--) {
		memory->found[i] = memory_find(memory, op->key[i].key, now_us);
		if (memory_is(memory->found[i], op->value))
			at = i;
		if (memory->found[i])
			op->status = at >= 0 ? STORE_OK : STORE_HELD;
	}
	return at;
}

/* The index of the entry in memory->found that takes this slot; -1: the slot is free. */
static int memory_taker(const struct memory *memory, int slot)
{
	if (memory->found[slot])
		return slot;
	for (int i = 0; i < slot; i++) {
		if (memory->found[i] && memory->found[i]->extra_slots >> slot & 1)
			return i;
	}
	return -1;
}

/* Fills in the answer from memory->found: GONE if an ACQUIRE could take a slot, else HELD. */
static void memory_report(struct memory *memory, struct store_op *op, int64_t now_us)
{
	for (unsigned i = 0; i < slots_of(op).n; i++) {
		const int taker = memory_taker(memory, (int)i);
		const struct memory_key *entry = taker >= 0 ? memory->found[taker] : NULL;

		memory->slots[i].taken = entry != NULL;
		if (!entry)
			continue;
		memory->slots[i].kind = store_kind(entry->value);
		memory->slots[i].period = token_period(entry->value);
		memory->slots[i].pttl_ms = memory_left_ms(entry, now_us);
		memory->slots[i].holder = entry->announced;
	}
	op->status = slots_sum_up(op, memory->slots);
}

/* Sets the value of a key, and answers OK. */
static void memory_put(struct memory_key *entry, struct store_op *op, const char *value,
		       int64_t now_us)
{
	memcpy(entry->value, value, TOKEN_SIZE);
	entry->expires_us = now_us + op->ttl_ms * 1000;
	free(entry->announced);
	entry->announced = op->announce ? xstrdup(op->announce) : NULL;
	op->status = STORE_OK;
}

/* Adds the key for the lowest free slots, which memory_report() has found. Return: its index. */
static int memory_take_slots(struct memory *memory, const struct store_op *op)
{
	uint64_t free_slots = slots_of(op).selected & ~op->look.taken;
	const int at = __builtin_ctzll(free_slots);
	struct memory_key *entry = memory_add(memory, op->key[at].key);

	for (unsigned n = 1; n < slots_wanted(op); n++) {
		free_slots &= free_slots - 1;
		entry->extra_slots |= UINT64_C(1) << __builtin_ctzll(free_slots);
	}
	memory->found[at] = entry;
	return at;
}

/* Takes free slots, or answers HELD. @at: the slot that has the op's value already; -1: none */
static void memory_acquire(struct memory *memory, struct store_op *op, int at, int64_t now_us)
{
	const struct store_slots slots = slots_of(op);
	struct memory_key *writer;

	if (at < 0) {
		memory_report(memory, op, now_us);
		if (op->status == STORE_HELD) {
			op->acquire.other =
				memory->found[0] ? store_other(memory->found[0]->value) : 0;
			if (op->writer_ms > 0 && memory_is(memory->found[0], STORE_MARKER))
				memory_note_writer(memory, op, now_us);
			return;
		}
		at = memory_take_slots(memory, op);
	}
	op->acquire.slot_no = slots.n > 1 ? (unsigned)at + 1 : 0;
	op->acquire.extra_slots = memory->found[at]->extra_slots;
	memory_put(memory->found[at], op, op->value, now_us);
	memory_count(memory, op);
	op->contenders = 0;
	writer = op->writer_ms > 0 ? memory_find_writer(memory, op, now_us) : NULL;
	if (writer)
		memory_drop(memory, writer);
}

/* Removes the selected locks. op->broken gets the value of the first removed lock. */
static void memory_break(struct memory *memory, struct store_op *op)
{
	const struct store_slots slots = slots_of(op);

	op->status = STORE_GONE;
	for (int i = (int)slots.n - 1; i >= 0; i--) {
		if (!memory->found[i] ||
		    !(slots.selected & (UINT64_C(1) << i | memory->found[i]->extra_slots)))
			continue;
		if (op->only_period && token_period(memory->found[i]->value) != op->only_period)
			continue;
		strcpy(memory->broken, memory->found[i]->value);
		op->broken = memory->broken;
		op->status = STORE_OK;
		memory_drop(memory, memory->found[i]);
	}
}

static void memory_carry_out_exclusive(struct memory *memory, struct store_op *op, int64_t now_us)
{
	const int at = memory_find_all(memory, op, now_us);
	struct memory_key *entry = memory->found[0];
	const bool ours = at >= 0;

	switch (op->verb) {
	case STORE_ACQUIRE:
		memory_acquire(memory, op, op->acquire.plain ? -1 : at, now_us);
		break;
	case STORE_REPLACE:
		if (!ours && !memory_is(entry, op->next))
			break;
		memory_put(entry, op, op->next, now_us);
		memory_count(memory, op);
		op->contenders = 0;
		break;
	case STORE_SCAN:
	case STORE_HISTORY:
	case STORE_SERVE: /* there are no other hosts */
		op->status = STORE_OK;
		break;
	case STORE_COOLDOWN:
		if (ours)
			memory_put(entry, op, op->next, now_us);
		else if (memory_is(entry, op->next))
			op->status = STORE_OK;
		break;
	case STORE_RELEASE:
		op->contenders = 0;
		for (unsigned i = 0; i < slots_of(op).n; i++) {
			if (memory_is(memory->found[i], op->value))
				memory_drop(memory, memory->found[i]);
		}
		break;
	case STORE_EXTEND:
		op->contenders = 0;
		if (ours)
			entry->expires_us = now_us + op->ttl_ms * 1000;
		break;
	case STORE_CHECK:
	case STORE_OFFER:
		break;
	case STORE_LOOK:
		memory_report(memory, op, now_us);
		op->look.found = memory->slots;
		break;
	case STORE_BREAK:
		memory_break(memory, op);
		break;
	case STORE_RAISE:
		memory->fence = max_i64(memory->fence, op->fence.floor);
		op->status = STORE_OK;
		break;
	}
}

/* ------------------------------------------------------------------ shared locks */

/* Removes expired members. Return: the member with that value, or NULL. */
static struct memory_member *memory_find_member(struct memory_key *entry, const char *value,
						int64_t now_us)
{
	struct memory_member *member, *next, *found = NULL;

	for (member = LIST_FIRST(&entry->members); member; member = next) {
		next = LIST_NEXT(member, entry);
		if (member->expires_us <= now_us)
			memory_drop_member(member);
		else if (strcmp(member->value, value) == 0)
			found = member;
	}
	return found;
}

static struct memory_member *memory_add_member(struct memory_key *entry, const char *value)
{
	struct memory_member *member = xcalloc(1, sizeof(*member));

	memcpy(member->value, value, TOKEN_SIZE);
	LIST_INSERT_HEAD(&entry->members, member, entry);
	return member;
}

/* Sets the expiry of a shared lock: it expires with the last of its members. */
static void memory_set_shared_expiry(struct memory_key *entry)
{
	const struct memory_member *member;

	entry->expires_us = 0;
	LIST_FOREACH (member, &entry->members, entry)
		entry->expires_us = max_i64(entry->expires_us, member->expires_us);
}

static void memory_join(struct memory *memory, struct store_op *op, struct memory_key *entry,
			struct memory_member *member, int64_t now_us)
{
	const struct memory_key *writer = memory_find_writer(memory, op, now_us);
	const bool is_other = entry && strcmp(entry->value, STORE_MARKER) != 0;

	op->writer_waits = writer != NULL;
	if (is_other || (writer && !member)) {
		const struct memory_key *obstacle = entry ? entry : writer;

		op->status = STORE_HELD;
		op->acquire.other = store_other(obstacle->value);
		op->kind = is_other ? store_kind(entry->value) : STORE_KIND_SHARED;
		op->period = token_period(obstacle->value);
		op->pttl_ms = memory_left_ms(obstacle, now_us);
		return;
	}
	if (!entry) {
		entry = memory_add(memory, op->key->key);
		memcpy(entry->value, STORE_MARKER, TOKEN_SIZE);
	}
	if (!member)
		member = memory_add_member(entry, op->value);
	member->expires_us = now_us + op->ttl_ms * 1000;
	memory_set_shared_expiry(entry);
	memory_count(memory, op);
	op->status = STORE_OK;
}

static void memory_carry_out_shared(struct memory *memory, struct store_op *op, int64_t now_us)
{
	struct memory_key *entry = memory_find(memory, op->key->key, now_us);
	struct memory_member *member = NULL;
	struct memory_key *writer;

	if (memory_is(entry, STORE_MARKER))
		member = memory_find_member(entry, op->value, now_us);
	if (op->verb == STORE_ACQUIRE) {
		memory_join(memory, op, entry, member, now_us);
		return;
	}
	if (op->verb != STORE_CHECK)
		op->contenders = 0;
	op->status = member ? STORE_OK : entry ? STORE_HELD : STORE_GONE;
	if (!member)
		return;
	if (op->verb == STORE_RELEASE)
		memory_drop_member(member);
	else
		op->writer_waits = memory_find_writer(memory, op, now_us) != NULL;
	if (op->writer_ms > 0)
		memory_note_writer(memory, op, now_us);
	if (op->verb == STORE_EXTEND)
		member->expires_us = now_us + op->ttl_ms * 1000;
	memory_set_shared_expiry(entry);
	if (!LIST_EMPTY(&entry->members))
		return;
	memory_drop(memory, entry);
	/* Keep shared requests out for a moment, so that the waiting writer gets the lock. */
	writer = memory_find_writer(memory, op, now_us);
	if (writer)
		writer->expires_us = now_us + STORE_WRITER_LEFT_MS * INT64_C(1000);
}

/* ------------------------------------------------------------------ the store */

static void memory_submit(struct store *store, struct store_op *op)
{
	TAILQ_INSERT_TAIL(&memory_of(store)->submitted, op, entry);
}

static void memory_watch(struct store *store, struct store_watch *watch)
{
	watch->is_ready = false;
	LIST_INSERT_HEAD(&memory_of(store)->new_watches, watch, entry);
}

static void memory_unwatch(struct store *, struct store_watch *watch)
{
	LIST_REMOVE(watch, entry);
	watch->is_ready = false;
}

static void memory_answer(struct memory *memory, struct store_op *op, int64_t now_us)
{
	op->written = true;
	op->lasting = false;
	op->settled = true;
	op->text = NULL;
	if (op->shared)
		memory_carry_out_shared(memory, op, now_us);
	else
		memory_carry_out_exclusive(memory, op, now_us);
	if (op->want)
		op->receivers = 0; /* there are no other daemons */
	memory->store.stats.commands++;
	memory->store.stats.replies++;
	op->done(op);
}

static bool memory_flush(struct store *store)
{
	struct memory *memory = memory_of(store);
	struct memory_ops tick = TAILQ_HEAD_INITIALIZER(tick);
	struct store_op *op;
	struct store_watch *watch;
	bool called = false;

	/* Ops that done() submits wait for the next flush, so that the event loop can run. */
	TAILQ_CONCAT(&tick, &memory->submitted, entry);
	while ((op = TAILQ_FIRST(&tick))) {
		int64_t now_us = clock_now_us(memory->clock);

		TAILQ_REMOVE(&tick, op, entry);
		memory_sweep(memory, now_us);
		memory_answer(memory, op, now_us);
		called = true;
	}
	while ((watch = LIST_FIRST(&memory->new_watches))) {
		LIST_REMOVE(watch, entry);
		LIST_INSERT_HEAD(&memory->watches, watch, entry);
		watch->is_ready = true;
		watch->ready(watch);
		called = true;
	}
	return called;
}

static void memory_free(struct store *store)
{
	struct memory *memory = memory_of(store);

	while (memory_flush(store))
		;
	assert(LIST_EMPTY(&memory->watches));
	while (memory->keys)
		memory_drop(memory, memory->keys);
	free(memory);
}

/* ------------------------------------------------------------------ upgrades */

static void memory_save_key(const struct memory_key *entry, struct record_writer *w)
{
	const struct memory_member *member;

	record_begin(w, "stored");
	record_put_text(w, "key", entry->name);
	record_put_text(w, "value", entry->value);
	record_put_text(w, "announced", entry->announced);
	record_put_number(w, "expires_us", entry->expires_us);
	if (entry->extra_slots) /* without the bit of slot 1, which is never set, it fits 63 bits */
		record_put_number(w, "extra_slots", (int64_t)(entry->extra_slots >> 1));
	record_end(w);
	LIST_FOREACH (member, &entry->members, entry) {
		record_begin(w, "stored");
		record_put_text(w, "shared", entry->name);
		record_put_text(w, "value", member->value);
		record_put_number(w, "expires_us", member->expires_us);
		record_end(w);
	}
}

static bool memory_presave(struct store *store, struct presave *presave, size_t n)
{
	struct memory *memory = memory_of(store);
	struct memory_key *entry;

	memory->presave = presave;
	if (!presave) {
		memory->attempt++;
		TAILQ_CONCAT(&memory->unwritten, &memory->written, entry);
		return false;
	}
	while ((entry = TAILQ_FIRST(&memory->unwritten)) && presave_has_room(presave, 1)) {
		const size_t at = record_offset(presave->w);

		if (n-- == 0)
			return true;
		memory_save_key(entry, presave->w);
		entry->presave_no = presave_add(presave, BACKLOG_KEY, entry->name, at);
		entry->written_in = memory->attempt;
		TAILQ_REMOVE(&memory->unwritten, entry, entry);
		TAILQ_INSERT_TAIL(&memory->written, entry, entry);
	}
	return false;
}

static void memory_save(struct store *store, struct record_writer *w)
{
	struct memory *memory = memory_of(store);
	const struct memory_key *entry;

	record_begin(w, "stored");
	record_put_number(w, "last_fence", memory->fence);
	record_end(w);
	TAILQ_FOREACH (entry, &memory->unwritten, entry)
		memory_save_key(entry, w);
}

/* Loads the last fence, a key, or a member of a shared lock whose key was loaded before. */
static void memory_load(struct store *store, const struct record *record)
{
	struct memory *memory = memory_of(store);
	const bool is_member = record_has(record, "shared");
	const int64_t expires_us = record_number(record, "expires_us");
	char *name = record_text(record, is_member ? "shared" : "key"), value[TOKEN_SIZE];
	struct memory_key *entry;

	memory->fence = max_i64(memory->fence, record_number(record, "last_fence"));
	if (name && record_copy_text(record, "value", value, sizeof(value))) {
		HASH_FIND_STR(memory->keys, name, entry);
		if (is_member && entry) {
			memory_add_member(entry, value)->expires_us = expires_us;
		} else if (!is_member && !entry) {
			entry = memory_add(memory, name);
			memcpy(entry->value, value, sizeof(value));
			entry->announced = record_text(record, "announced");
			entry->expires_us = expires_us;
			entry->extra_slots = (uint64_t)record_number(record, "extra_slots") << 1;
		}
	}
	free(name);
}

static const struct store_class memory_class = {
	.submit = memory_submit,
	.watch = memory_watch,
	.unwatch = memory_unwatch,
	.flush = memory_flush,
	.free = memory_free,
	.write_presave = memory_presave,
	.save = memory_save,
	.load = memory_load,
};

struct store *memory_open(const struct store_env *env, struct store_listener *listener)
{
	struct memory *memory = xcalloc(1, sizeof(*memory));

	memory->store.class = &memory_class;
	memory->store.listener = listener;
	memory->store.name = "local:";
	memory->store.in_process = true;
	memory->clock = env->clock;
	memory->attempt = 1;
	TAILQ_INIT(&memory->written);
	TAILQ_INIT(&memory->unwritten);
	TAILQ_INIT(&memory->submitted);
	LIST_INIT(&memory->new_watches);
	LIST_INIT(&memory->watches);
	return &memory->store;
}
