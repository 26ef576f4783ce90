/* SPDX-License-Identifier: MIT */
/* Loads one mutex, with its slots, locks, waiters and tasks. The records are not trusted. */
#include "config.h"

#include "core/upgrade/mutex_load.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/data/backlog.h"
#include "core/grants/nest.h"
#include "core/resume.h"
#include "core/slot/cleanup.h"
#include "core/slot/lock.h"
#include "core/slot/placeholder.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "core/upgrade/saved_fields.h"
#include "core/upgrade/table_save.h"
#include "core/verbs/wait.h"
#include "core/verbs/waiter.h"
#include "proto/basics.h"
#include "proto/name.h"
#include "util/alloc.h"

/*
 * Number of loaded locks that are compared with the store per millisecond. This takes a third of
 * the daemon's time, so that clients are served meanwhile.
 */
constexpr int CHECKS_A_MS = 100;

bool loader_refuse(struct table_loader *load, const char *format, ...)
{
	char text[160];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (load->mutex)
		snprintf(load->why, load->size, "%s: %s", load->mutex->name, text);
	else
		snprintf(load->why, load->size, "%s", text);
	return false;
}

/* A time, or CLOCK_NEVER. */
static int64_t get_moment(const struct table_loader *load, const char *key)
{
	if (record_number(load->record, key) == CLOCK_NEVER)
		return CLOCK_NEVER;
	return loader_number(load, key, TIME_MAX);
}

/* Checks only the length, since the value of a cooldown is not a well-formed token. */
static bool is_value_or_empty(const char *text)
{
	return !*text || strlen(text) == TOKEN_LEN;
}

/* Reads a token. Return: false if it is missing or malformed. */
static bool get_token(const struct table_loader *load, const char *key, char out[TOKEN_SIZE])
{
	return record_copy_text(load->record, key, out, TOKEN_SIZE) && strlen(out) == TOKEN_LEN;
}

static struct section *get_section(const struct table_loader *load, const char *key)
{
	return load->finder->section(load->finder, (uint64_t)loader_number(load, key, INT64_MAX));
}

/*
 * The keys in the record, or else those of its section.
 * Return: NULL if the section is unknown.
 */
static struct key_set *get_key_set(const struct table_loader *load)
{
	struct section *section = get_section(load, "place");
	char *key = record_text(load->record, "at_key");
	struct key_set *key_set = NULL;

	if (section && key)
		key_set = key_set_new_at(section, key,
					 (unsigned)loader_number(load, "n_keys", STORE_SLOTS_MAX));
	else if (section)
		key_set = key_set_new(section, load->mutex->name);
	free(key);
	return key_set;
}

/* True if the journal has the cells that the records refer to. */
static bool has_cells(const struct table_loader *load)
{
	const struct journal *journal = load->table->env.journal;

	return journal && !journal->is_new;
}

/* The request whose number is in this field; NULL: unknown, or already loaded. */
static struct lock_request *get_request(const struct table_loader *load, const char *key)
{
	struct lock_request *request =
		load->finder->request(load->finder, (uint64_t)loader_number(load, key, INT64_MAX));

	return request && request->state == REQUEST_IDLE && request->done ? request : NULL;
}

/* Starts the request again in the core, with its old arrival time. */
static void open_request(struct table_loader *load, struct lock_request *request,
			 enum request_kind kind, int64_t arrived_us)
{
	waiter_init_request(load->mutex, request, kind);
	if (arrived_us > 0 && arrived_us < request->arrived_us)
		request->arrived_us = arrived_us;
}

/*
 * Turns an unanswered ACQUIRE or REPLACE at a quorum into a RELEASE. Only the old process knew
 * which servers have the value, so repeating the command could leave copies behind. The waiters get
 * a new value afterwards.
 */
static void release_instead(struct slot *slot)
{
	if (*slot->next)
		slot_remove_next(slot);
	slot->main.op->verb = STORE_RELEASE;
	slot_set_state(slot, MUTEX_RELEASING);
}

static bool load_main_command(struct table_loader *load, struct slot *slot)
{
	struct mutex *mutex = load->mutex;
	const int verb = record_word(load->record, "verb", save_verb_words, STORE_RELEASE + 1);
	struct lock_request *request;
	struct store_op *op;

	if (verb < 0)
		return loader_refuse(load, "unknown command");
	if ((verb == STORE_RELEASE) != (slot->state == MUTEX_RELEASING) ||
	    (verb != STORE_RELEASE && (verb == STORE_REPLACE) != (*slot->next != '\0')))
		return loader_refuse(load, "pending command is inconsistent with the slot state");
	slot->announce = record_text(load->record, "announce");
	op = slot_new_op(slot, (enum store_verb)verb);
	op->ttl_ms = loader_number(load, "op_ttl_ms", TTL_MAX_MS);
	op->fence.wanted = loader_flag(load, "op_fenced");
	op->want = loader_flag(load, "op_want");
	op->writer_ms = loader_number(load, "op_wish_ms", TTL_MAX_MS);
	op->shared = slot->claim.shared;
	op->announce = verb == STORE_RELEASE ? NULL : slot->announce;
	op->unannounced = !mutex->section->settings.announce;
	if (op->ttl_ms == 0)
		return loader_refuse(load, "pending command has no ttl");
	strcpy(op->value, slot->claim.value);
	strcpy(op->next, slot->next);
	slot->main.repeated =
		loader_flag(load, "settling") || loader_flag(load, "release_repeated");
	slot->main.retry_us = loader_number(load, "retry_us", TIME_MAX);
	if (verb != STORE_RELEASE && slot->main.repeated && store_is_quorum(slot->key_set->store)) {
		release_instead(slot);
	} else if (verb == STORE_ACQUIRE) {
		if (mutex->pending->wait.attempt)
			return loader_refuse(load, "two slots have a pending ACQUIRE");
		mutex_pending(mutex)->wait.attempt = slot;
	}
	if (record_has(load->record, "release_ask")) {
		request = get_request(load, "release_ask");
		if (!request || verb == STORE_ACQUIRE)
			return loader_refuse(load, "RELEASE refers to an unknown client");
		open_request(load, request, REQUEST_RELEASE, 0);
		slot->release_request = request;
	}
	return true;
}

static bool load_slot(struct table_loader *load, struct slot *slot, enum mutex_state state)
{
	struct mutex *mutex = load->mutex;
	struct claim *claim = &slot->claim;

	if (record_get_rows(load->record, claim_rows, claim) ||
	    record_get_rows(load->record, slot_rows, slot) || !is_value_or_empty(claim->value) ||
	    !is_value_or_empty(slot->next))
		return loader_refuse(load, "invalid token in claim");
	claim->extra_slots = (uint64_t)loader_number(load, "extra_slots", INT64_MAX) << 1;
	load->slot = slot;
	if (!has_cells(load) || !claim_stands(claim))
		claim->journal_cell = 0;
	if (!has_cells(load) || !*slot->next || *slot->next == '~')
		slot->next_journal_cell = 0;
	claim->internal = loader_number(load, "own", 2) == 2;
	slot->main.backoff_us = loader_number(load, "backoff_us", SECOND_US);
	slot->choice = loader_flag(load, "stay_out")
			       ? loader_flag(load, "turn") ? FAIR_PAUSE : FAIR_REMOTE
			       : FAIR_LOCAL;
	if (*slot->next && state != MUTEX_SETTLING && state != MUTEX_RELEASING)
		return loader_refuse(load, "slot has a replacement token but no pending command");
	if (state == MUTEX_FREE)
		return !claim_stands(claim) ||
		       loader_refuse(load, "unexpected claim on a free slot");
	if (!claim_stands(claim) || claim->lease.ttl_us == 0)
		return loader_refuse(load, "state %s is inconsistent with the other fields",
				     view_state_word(state));
	if (state == MUTEX_SETTLING)
		state = *slot->next ? MUTEX_HANDING_ON : MUTEX_ACQUIRING;
	slot->key_set = key_set_ref(mutex->key_set);
	slot_set_state(slot, state);
	return !slot_has_command(state) || load_main_command(load, slot);
}

static bool load_fields(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;
	struct pending *pending = mutex_pending(mutex);

	free(pending->failure.text);
	/* Cannot fail: only text can be malformed, and these rows are numbers. */
	record_get_rows(load->record, mutex_rows, mutex);
	if (record_get_rows(load->record, pending_rows, pending))
		return loader_refuse(load, "malformed store error message");
	pending->failure.any &= pending->failure.text != NULL;
	mutex->fence_seen = max_i64(mutex->fence_seen, mutex->section->fence_seen);
	return true;
}

static bool is_untouched(const struct mutex *mutex)
{
	return view_state(mutex) == MUTEX_FREE && mutex->next_key_set == NULL &&
	       mutex->n_locks == 0 && mutex->pending->queue.n == 0 &&
	       TAILQ_EMPTY(&mutex->pending->tasks);
}

/*
 * Keeps the keys at which the claims are stored. If other keys are configured now, the mutex
 * changes to them when it is free.
 */
static void set_key_set(struct table_loader *load, struct key_set *key_set)
{
	struct mutex *mutex = load->mutex;

	if (!key_set_equal(key_set, mutex->key_set)) {
		load->next_key_set = mutex->key_set;
		mutex->key_set = key_set;
	} else if (key_set->n_keys > mutex->key_set->n_keys) {
		key_set_unref(mutex->key_set);
		mutex->key_set = key_set;
	} else {
		key_set_unref(key_set);
	}
}

/*
 * Return: the state in this field, MUTEX_FREE if the field is missing, or -1 if it is not a state
 * that is ever saved.
 */
static int get_state(const struct table_loader *load, const char *key)
{
	const char *words[N_MUTEX_STATES];
	int state;

	if (!record_has(load->record, key))
		return MUTEX_FREE;
	for (int i = 0; i < N_MUTEX_STATES; i++)
		words[i] = view_state_word((enum mutex_state)i);
	state = record_word(load->record, key, words, N_MUTEX_STATES);
	return state == MUTEX_ACQUIRING || state == MUTEX_HANDING_ON ? -1 : state;
}

static bool is_waiting(int state)
{
	return state == MUTEX_ELSEWHERE || state == MUTEX_YIELDING;
}

bool mutex_load_begin(struct table_loader *load)
{
	struct table *table = load->table;
	char name[PROTO_NAME_MAX + 1];
	const size_t len =
		record_copy_text(load->record, "name", name, sizeof(name)) ? strlen(name) : 0;
	struct section *covers = len ? table_section(table, name, len) : NULL;
	struct section *section = covers ? covers : get_section(load, "section");
	const int state = record_has(load->record, "state") ? get_state(load, "state") : -1;
	const int waiting = get_state(load, "waiting");

	load->mutex = NULL;
	if (!section || !get_section(load, "place") || !len)
		return loader_refuse(load, "missing name or section in mutex record");
	load->mutex = table_peek(table, name, len);
	if (!load->mutex)
		load->mutex = table_add_mutex(table, section, name, len);
	if (state < 0 || (waiting != MUTEX_FREE && !is_waiting(waiting)))
		return loader_refuse(load, "unknown state");
	if (!is_untouched(load->mutex))
		return loader_refuse(load, "duplicate record");
	load->mutex->leaving = !covers;
	/* A LIST that is under way needs all mutexes at once, in the order of their records. */
	if (!table->backlog) {
		TAILQ_REMOVE(&table->mutexes, load->mutex, entry);
		TAILQ_INSERT_TAIL(&table->mutexes, load->mutex, entry);
	}
	set_key_set(load, get_key_set(load));
	mutex_set_waiting(load->mutex,
			  is_waiting(state) ? (enum mutex_state)state : (enum mutex_state)waiting);
	return load_fields(load) &&
	       load_slot(load, &load->mutex->first_slot,
			 is_waiting(state) ? MUTEX_FREE : (enum mutex_state)state);
}

static bool load_other_slot(struct table_loader *load)
{
	const int state = get_state(load, "state");

	if (state <= MUTEX_FREE || is_waiting(state))
		return loader_refuse(load, "unknown slot state");
	return load_slot(load, slot_add(load->mutex), (enum mutex_state)state);
}

bool mutex_load_unlink_lock(struct table_loader *load)
{
	struct holder *owner = loader_holder(load, "owner");
	struct holder *acquirer = loader_holder(load, "acquirer");
	const struct credentials credentials = {
		.uid = (uid_t)loader_number(load, "uid", UINT32_MAX)};

	if (!owner || owner->backlog.n == 0 || (acquirer && acquirer->backlog.n == 0))
		return loader_refuse(load, "index is inconsistent with the records");
	owner->backlog.n--;
	if (acquirer && acquirer != owner)
		acquirer->backlog.n--;
	table_credit_lock(load->table, &credentials, owner);
	return true;
}

/* Return: the owner of a lock; NULL if it is not known. */
static struct holder *get_owner(const struct table_loader *load)
{
	struct absent saved = {0};

	if (!record_has(load->record, "absent"))
		return loader_holder(load, "owner");
	if (record_get_rows(load->record, absent_rows, &saved))
		return NULL;
	return resume_add_absent(load->table, &saved.id, saved.unseen_us);
}

/* The lock in the field "parent"; NULL: there is none, or it can't have children. */
static struct lock *get_parent(const struct table_loader *load)
{
	char token[TOKEN_SIZE];
	struct lock *parent =
		get_token(load, "parent", token) ? view_find_any_lock(load->mutex, token) : NULL;

	return parent && view_lock_depth(parent) < NEST_DEPTH_MAX ? parent : NULL;
}

static bool load_lock(struct table_loader *load)
{
	struct slot *slot = load->slot;
	struct lock *parent = get_parent(load);
	struct holder *owner = get_owner(load);
	struct holder *acquirer =
		record_has(load->record, "acquirer") ? loader_holder(load, "acquirer") : NULL;
	struct lock *lock;

	if (record_has(load->record, "parent") && !parent)
		return loader_refuse(load, "lock refers to an unknown parent");
	if (!parent && (slot->state != MUTEX_HELD || (slot->n_locks > 0 && !slot->claim.shared)))
		return loader_refuse(load, "lock record is inconsistent with the slot state");
	if (!owner || (record_has(load->record, "acquirer") && !acquirer))
		return loader_refuse(load, "unknown lock holder");
	if (loader_flag(load, "ended") && (owner->kind != HOLDER_NOBODY || acquirer))
		return loader_refuse(load, "released or lost lock still has a holder");
	lock = xcalloc(1, sizeof(*lock));
	if (record_get_rows(load->record, lock_rows, lock) || strlen(lock->token) != TOKEN_LEN) {
		free(lock->note);
		free(lock);
		return loader_refuse(load, "malformed token or note in a lock");
	}
	if (!has_cells(load))
		lock->journal_cell = 0;
	lock->renew &= owner->kind != HOLDER_NOBODY;
	lock->shared = loader_flag(load, "shared");
	if (parent)
		nest_add_child(parent, lock, owner, acquirer);
	else
		lock_add_to_slot(slot, lock, owner, acquirer);
	if (lock->lease.ttl_us == 0)
		return loader_refuse(load, "lock record has no lease");
	if (loader_flag(load, "ended"))
		nest_restore_ended(lock, loader_number(load, "keep_until_us", TIME_MAX));
	if (!has_cells(load))
		lock_journal(lock);
	lock_rearm_timer(lock);
	return !load->is_from_backlog || mutex_load_unlink_lock(load);
}

/* The request's deadline. For a try, adds the duration of the upgrade: no answer could arrive. */
static int64_t get_due_us(const struct table_loader *load, const struct lock_request *request)
{
	const int64_t due_us = get_moment(load, "due_us");
	const int64_t saved_us = load->table->unsettled_until_us - STORE_UNSETTLED_US;

	if (!request_is_try(request) || due_us == CLOCK_NEVER || saved_us <= 0)
		return due_us;
	return due_us + max_i64(0, mutex_now_us(load->mutex) - saved_us);
}

static bool load_waiter(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;
	struct lock_request *request = get_request(load, "ask");
	struct lock *parent = get_parent(load);

	if (!request || !request->owner)
		return loader_refuse(load, "waiter refers to an unknown client");
	if (record_has(load->record, "parent") && !(parent && lock_has_children(parent)))
		return loader_refuse(load, "waiter refers to an unknown parent");
	open_request(load, request, REQUEST_ACQUIRE, loader_number(load, "asked_us", TIME_MAX));
	record_get_rows(load->record, waiter_rows, request);
	request->options.shared = loader_flag(load, "shared");
	request->options.hold_ms = record_number(load->record, "hold_ms");
	request->enclosing_slots = (uint64_t)loader_number(load, "enclosing_high", UINT32_MAX)
					   << 32 |
				   (uint64_t)loader_number(load, "enclosing_low", UINT32_MAX);
	if (parent) {
		nest_restore_waiter(parent, request, get_due_us(load, request));
		return true;
	}
	waiter_restore(mutex, request, (uint32_t)loader_number(load, "round", UINT32_MAX),
		       get_due_us(load, request));
	request->n_contested -= loader_flag(load, "contested");
	if (loader_flag(load, "made_out"))
		mutex->first_slot.requester = request;
	return true;
}

static bool load_turn(struct table_loader *load)
{
	order_user(load->mutex, (uid_t)loader_number(load, "uid", UINT32_MAX),
		   loader_flag(load, "served"));
	return true;
}

static bool load_placeholder(struct table_loader *load)
{
	struct placeholder saved = {.request.credentials.uid =
					    (uid_t)loader_number(load, "uid", UINT32_MAX)};
	char token[TOKEN_SIZE];
	const bool is_valid = !record_get_rows(load->record, placeholder_rows, &saved);

	saved.request.options.shared = loader_flag(load, "shared");
	saved.request.state = loader_flag(load, "queued") ? REQUEST_WAITING : REQUEST_IDLE;
	if (get_token(load, "string", token))
		saved.lock = view_find_any_lock(load->mutex, token);
	if (is_valid)
		placeholder_restore(load->mutex, &saved, loader_number(load, "due_us", INT64_MAX));
	free(saved.note);
	free(saved.command);
	free(saved.dir);
	return is_valid || loader_refuse(load, "malformed queue position record");
}

static bool load_wait_request(struct table_loader *load)
{
	struct lock_request *request = get_request(load, "ask");

	if (!request)
		return loader_refuse(load, "waiter refers to an unknown client");
	open_request(load, request, REQUEST_WAIT, loader_number(load, "asked_us", TIME_MAX));
	request->wait_us = get_moment(load, "wait_us");
	wait_request_restore(load->mutex, request, get_due_us(load, request));
	return true;
}

static bool load_cleanup(struct table_loader *load)
{
	struct claim claim = {.shared = loader_flag(load, "shared")};
	const int64_t at_us = get_moment(load, "at_us");
	struct task *task;
	struct store_op *op;
	struct lock_request *request = NULL;

	if (!get_section(load, "place") || !get_token(load, "value", claim.value))
		return loader_refuse(load, "missing section or value in cleanup record");
	if (record_has(load->record, "ask")) {
		request = get_request(load, "ask");
		if (!request)
			return loader_refuse(load, "RELEASE refers to an unknown client");
	}
	task = cleanup_start(load->mutex, &claim, CLOCK_NEVER, CLOCK_NEVER);
	/* Cannot fail: only text can be malformed, and these rows are numbers. */
	record_get_rows(load->record, task_rows, task);
	if (!has_cells(load))
		task->journal_cell = 0;
	op = &task->op;
	key_set_unref(task->key_set);
	task->key_set = get_key_set(load);
	key_set_address(task->key_set, op, 0);
	op->ttl_ms = loader_number(load, "op_ttl_ms", TTL_MAX_MS);
	if (task->hold_until_us) {
		if (!get_token(load, "next", op->next) || *op->next != '~')
			return loader_refuse(load, "missing cooldown value in cleanup record");
		op->verb = STORE_COOLDOWN;
		key_set_address(task->key_set, op,
				(unsigned)loader_number(load, "at_slot", STORE_SLOTS_MAX));
	}
	task->command.repeated = loader_flag(load, "repeated");
	/* Continue with the cleanup while servers of a quorum may still store the value. */
	if (!task->foreign && store_is_quorum(task->key_set->store))
		task->unsettled_until_us =
			max_i64(task->unsettled_until_us, load->table->unsettled_until_us);
	task->command.backoff_us = loader_number(load, "backoff_us", SECOND_US);
	task_set_timer(task, at_us == CLOCK_NEVER ? 0 : at_us);
	if (request) {
		open_request(load, request, REQUEST_RELEASE, 0);
		TAILQ_INSERT_TAIL(&task->requests, request, entry);
	}
	return true;
}

static bool load_dead(struct table_loader *load)
{
	char token[TOKEN_SIZE];

	if (!get_token(load, "value", token))
		return loader_refuse(load, "invalid token in revocation record");
	cleanup_note_revoked(load->mutex, token, loader_number(load, "until_us", TIME_MAX));
	return true;
}

/*
 * Checks the state of the loaded mutex, and applies a configuration that may have changed. Harmless
 * when it is called again.
 * Return: false if the state is not legal.
 */
static bool meet_configuration(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;

	if (!state_makes_sense(mutex))
		return loader_refuse(load, "state %s is inconsistent with the other fields",
				     view_state_word(view_state(mutex)));
	if (load->next_key_set)
		mutex->next_key_set = load->next_key_set;
	load->next_key_set = NULL;
	if (mutex->leaving)
		queue_refuse_waiters(mutex, OUTCOME_UNKNOWN_MUTEX);
	queue_refuse_unfit(mutex);
	return true;
}

/* Starts a request again. These records come last, since requests send commands at once. */
static bool load_request(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;
	const int kind = record_word(load->record, "kind", save_kind_words, N_REQUEST_KINDS);
	struct lock_request *request = get_request(load, "ask");

	if (!request)
		return loader_refuse(load, "request refers to an unknown client");
	if (!meet_configuration(load))
		return false;
	switch (kind) {
	case REQUEST_EXTEND:
	case REQUEST_EXISTS:
	case REQUEST_INFO:
		mutex_request(mutex, request, (enum request_kind)kind);
		return true;
	case REQUEST_BREAK:
		/* Do not repeat the BREAK, since it could remove a newer lock. */
		waiter_init_request(mutex, request, REQUEST_BREAK);
		request_answer_text(request, OUTCOME_UNAVAILABLE,
				    "%s: no reply before the daemon was upgraded",
				    mutex->key_set->store->name);
		return true;
	default:
		return loader_refuse(load, "unknown request type");
	}
}

bool mutex_load_finish(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;
	int64_t by_us;

	if (!mutex)
		return true;
	if (!meet_configuration(load))
		return false;
	/*
	 * The store may have lost the lock during the upgrade, so compare it. The comparisons of
	 * many locks are spread over time, so that clients are served between them.
	 */
	by_us = mutex_now_us(mutex) + load->n_held / CHECKS_A_MS * MS_US;
	load->n_held += mutex->n_locks > 0;
	load->table->compared_us = by_us;
	mutex_step(mutex, &(struct mutex_event){EVENT_STORE_CHANGED, .by_us = by_us});
	load->mutex = NULL;
	return true;
}

bool mutex_load_part(struct table_loader *load)
{
	static const struct {
		const char *type;
		bool (*load)(struct table_loader *load);
	} parts[] = {
		{"place", load_other_slot},	{"lock", load_lock},
		{"waiter", load_waiter},	{"onlooker", load_wait_request},
		{"removal", load_cleanup},	{"dead", load_dead},
		{"request", load_request},	{"turn", load_turn},
		{"stand_in", load_placeholder},
	};

	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		if (!record_is(load->record, parts[i].type))
			continue;
		return load->mutex ? parts[i].load(load)
				   : loader_refuse(load, "%s is not associated with a mutex",
						   parts[i].type);
	}
	return true;
}
