/* SPDX-License-Identifier: MIT */
/* Loads a table from the records of the previous process. The records are not trusted. */
#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/acquire.h"
#include "core/backlog.h"
#include "core/cleanup.h"
#include "core/inspect.h"
#include "core/nest.h"
#include "core/placeholder.h"
#include "core/queue.h"
#include "core/resume.h"
#include "core/slot.h"
#include "core/upgrade/saved_fields.h"
#include "core/upgrade/table_save.h"
#include "proto/name.h"
#include "util/alloc.h"

/*
 * Number of loaded locks that are compared with the store per millisecond. This takes a third of
 * the daemon's time, so that clients are served meanwhile.
 */
enum { CHECKS_A_MS = 100 };

struct table_loader {
	struct table *table;
	struct table_finder *finder;
	const struct record *record;
	struct mutex *mutex;	      /* the mutex being loaded; NULL: none yet */
	struct slot *slot;	      /* the slot to which the next locks belong */
	struct key_set *next_key_set; /* becomes mutex->next_key_set, see meet_configuration() */
	uint32_t n_indexed;	      /* the number of entries in the index; 0: there is none */
	bool was_put_off;	      /* the mutex is loaded from the backlog */
	unsigned n_held;	      /* number of loaded mutexes with a lock */
	char *why;
	size_t size;
};

/* Notes why the records are invalid. Return: always false */
__attribute__((format(printf, 2, 3))) static bool refuse(struct table_loader *load,
							 const char *format, ...)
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

static int64_t get(const struct table_loader *load, const char *key, int64_t max)
{
	return record_number_within(load->record, key, 0, max, 0);
}

static bool flag(const struct table_loader *load, const char *key)
{
	return record_number(load->record, key) != 0;
}

/* A time, or CLOCK_NEVER. */
static int64_t get_moment(const struct table_loader *load, const char *key)
{
	if (record_number(load->record, key) == CLOCK_NEVER)
		return CLOCK_NEVER;
	return get(load, key, TIME_MAX);
}

/* Is the text a token, or empty? */
static bool is_token(const char *token)
{
	return !*token || strlen(token) == TOKEN_LEN;
}

/* Reads a token. Return: false: it is missing or malformed */
static bool get_token(const struct table_loader *load, const char *key, char out[TOKEN_SIZE])
{
	return record_copy_text(load->record, key, out, TOKEN_SIZE) && strlen(out) == TOKEN_LEN;
}

/* Sets by_us, which is missing in the records of release 0.1.0. */
static void complete_lease(struct lease *lease)
{
	if (lease->by_us < lease->from_us)
		lease->by_us = lease->from_us;
}

static struct section *get_section(const struct table_loader *load, const char *key)
{
	return load->finder->section(load->finder, (uint64_t)get(load, key, INT64_MAX));
}

/* The keys in the record. Release 0.1.0 wrote only the section. Return: NULL: unknown section */
static struct key_set *get_key_set(const struct table_loader *load)
{
	struct section *section = get_section(load, "place");
	char *key = record_text(load->record, "at_key");
	struct key_set *key_set = NULL;

	if (section && key)
		key_set = key_set_new_at(section, key,
					 (unsigned)get(load, "n_keys", STORE_SLOTS_MAX));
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

static struct holder *get_holder(const struct table_loader *load, const char *key)
{
	return load->finder->holder(load->finder, (uint64_t)get(load, key, INT64_MAX));
}

/* The request whose number is in this field; NULL: unknown, or already loaded. */
static struct lock_request *get_request(const struct table_loader *load, const char *key)
{
	struct lock_request *request =
		load->finder->request(load->finder, (uint64_t)get(load, key, INT64_MAX));

	return request && request->state == REQUEST_IDLE && request->done ? request : NULL;
}

/* Starts the request again in the core, with its old arrival time. */
static void open_request(struct table_loader *load, struct lock_request *request,
			 enum request_kind kind, int64_t arrived_us)
{
	request_init(load->mutex, request, kind);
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
		return refuse(load, "unknown command");
	if ((verb == STORE_RELEASE) != (slot->state == MUTEX_RELEASING) ||
	    (verb != STORE_RELEASE && (verb == STORE_REPLACE) != (*slot->next != '\0')))
		return refuse(load, "pending command is inconsistent with the slot state");
	slot->announce = record_text(load->record, "announce");
	op = slot_new_op(slot, (enum store_verb)verb);
	op->ttl_ms = get(load, "op_ttl_ms", TTL_MAX_MS);
	op->fence.wanted = flag(load, "op_fenced");
	op->want = flag(load, "op_want");
	op->writer_ms = get(load, "op_wish_ms", TTL_MAX_MS);
	op->shared = slot->claim.shared;
	op->announce = verb == STORE_RELEASE ? NULL : slot->announce;
	op->unannounced = !mutex->section->settings.announce;
	if (op->ttl_ms == 0)
		return refuse(load, "pending command has no ttl");
	strcpy(op->value, slot->claim.value);
	strcpy(op->next, slot->next);
	slot->main.repeated = flag(load, "settling") || flag(load, "release_repeated");
	slot->main.retry_us = get(load, "retry_us", TIME_MAX);
	if (verb != STORE_RELEASE && slot->main.repeated && store_is_quorum(slot->key_set->store)) {
		release_instead(slot);
	} else if (verb == STORE_ACQUIRE) {
		if (mutex->pending->wait.attempt)
			return refuse(load, "two slots have a pending ACQUIRE");
		mutex_pending(mutex)->wait.attempt = slot;
	}
	if (record_has(load->record, "release_ask")) {
		request = get_request(load, "release_ask");
		if (!request || verb == STORE_ACQUIRE)
			return refuse(load, "RELEASE refers to an unknown client");
		open_request(load, request, REQUEST_RELEASE, 0);
		slot->release_request = request;
	}
	return true;
}

static bool load_slot(struct table_loader *load, struct slot *slot, enum mutex_state state)
{
	struct mutex *mutex = load->mutex;
	struct claim *claim = &slot->claim;
	const int64_t own = get(load, "own", 2);

	if (record_get_rows(load->record, claim_rows, claim) ||
	    record_get_rows(load->record, slot_rows, slot) || !is_token(claim->value) ||
	    !is_token(slot->next))
		return refuse(load, "invalid token in claim");
	claim->extra_slots = (uint64_t)get(load, "extra_slots", INT64_MAX) << 1;
	load->slot = slot;
	complete_lease(&claim->lease);
	if (!has_cells(load) || !claim_stands(claim))
		claim->journal_cell = 0;
	if (!has_cells(load) || !*slot->next || *slot->next == '~')
		slot->next_journal_cell = 0;
	/* Records of release 0.1.0 lack the field "own", so the settings decide. */
	claim->internal = own ? own == 2 : settings_want_internal(&mutex->section->settings);
	slot->next_internal = own ? slot->next_internal : claim->internal;
	slot->main.backoff_us = get(load, "backoff_us", SECOND_US);
	slot->choice =
		flag(load, "stay_out") ? flag(load, "turn") ? FAIR_PAUSE : FAIR_REMOTE : FAIR_LOCAL;
	if (*slot->next && state != MUTEX_SETTLING && state != MUTEX_RELEASING)
		return refuse(load, "slot has a replacement token but no pending command");
	if (state == MUTEX_FREE)
		return !claim_stands(claim) || refuse(load, "unexpected claim on a free slot");
	if (!claim_stands(claim) || claim->lease.ttl_us == 0)
		return refuse(load, "state %s is inconsistent with the other fields",
			      mutex_state_word(state));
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
		return refuse(load, "malformed store error message");
	pending->failure.any &= pending->failure.text != NULL;
	mutex->fence_seen = max_us(mutex->fence_seen, mutex->section->fence_seen);
	return true;
}

static bool is_untouched(const struct mutex *mutex)
{
	return mutex_state(mutex) == MUTEX_FREE && mutex->next_key_set == NULL &&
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

/* Return: the state in this field; MUTEX_FREE: no such field; -1: no state that is ever saved */
static int get_state(const struct table_loader *load, const char *key)
{
	const char *words[N_MUTEX_STATES];
	int state;

	if (!record_has(load->record, key))
		return MUTEX_FREE;
	for (int i = 0; i < N_MUTEX_STATES; i++)
		words[i] = mutex_state_word((enum mutex_state)i);
	state = record_word(load->record, key, words, N_MUTEX_STATES);
	return state == MUTEX_ACQUIRING || state == MUTEX_HANDING_ON ? -1 : state;
}

static bool is_waiting(int state)
{
	return state == MUTEX_ELSEWHERE || state == MUTEX_YIELDING;
}

static bool load_mutex(struct table_loader *load)
{
	struct table *table = load->table;
	char name[PROTO_NAME_MAX + 1];
	const char *field = record_has(load->record, "name")	   ? "name"
			    : record_has(load->record, "any_name") ? "any_name"
								   : "name_0_5";
	const size_t len =
		record_copy_text(load->record, field, name, sizeof(name)) ? strlen(name) : 0;
	struct section *covers = len ? table_section(table, name, len) : NULL;
	struct section *section = covers ? covers : get_section(load, "section");
	const int state = record_has(load->record, "state") ? get_state(load, "state") : -1;
	const int waiting = get_state(load, "waiting");

	load->mutex = NULL;
	if (!section || !get_section(load, "place") || !len)
		return refuse(load, "missing name or section in mutex record");
	load->mutex = table_peek(table, name, len);
	if (!load->mutex)
		load->mutex = table_add_mutex(table, section, name, len);
	if (state < 0 || (waiting != MUTEX_FREE && !is_waiting(waiting)))
		return refuse(load, "unknown state");
	if (!is_untouched(load->mutex))
		return refuse(load, "duplicate record");
	load->mutex->leaving = !covers;
	/* A LIST that is under way needs all mutexes at once, in the order of their records. */
	if (!load->finder->release) {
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
		return refuse(load, "unknown slot state");
	return load_slot(load, mutex_add_slot(load->mutex), (enum mutex_state)state);
}

/* Undoes the links and the charge that stood for this lock while it was in the backlog. */
static bool end_putting_off(struct table_loader *load)
{
	struct holder *owner = get_holder(load, "owner");
	struct holder *acquirer = get_holder(load, "acquirer");
	const struct credentials credentials = {.uid = (uid_t)get(load, "uid", UINT32_MAX)};

	if (!owner || owner->backlog.n == 0 || (acquirer && acquirer->backlog.n == 0))
		return refuse(load, "index is inconsistent with the records");
	owner->backlog.n--;
	if (acquirer && acquirer != owner)
		acquirer->backlog.n--;
	table_credit_lock(load->table, &credentials, owner, 0);
	return true;
}

/* Return: the owner of a lock; NULL if it is not known. */
static struct holder *get_owner(const struct table_loader *load)
{
	struct absent saved = {0};

	if (!record_has(load->record, "absent"))
		return get_holder(load, "owner");
	if (record_get_rows(load->record, absent_rows, &saved))
		return NULL;
	return table_add_absent(load->table, &saved.id, saved.unseen_us);
}

/* The lock in the field "parent"; NULL: there is none, or it can't have children. */
static struct lock *get_parent(const struct table_loader *load)
{
	char token[TOKEN_SIZE];
	struct lock *parent =
		get_token(load, "parent", token) ? mutex_lock_of(load->mutex, token) : NULL;

	return parent && lock_depth(parent) < NEST_DEPTH_MAX ? parent : NULL;
}

static bool load_lock(struct table_loader *load)
{
	struct slot *slot = load->slot;
	struct lock *parent = get_parent(load);
	struct holder *owner = get_owner(load);
	struct holder *acquirer =
		record_has(load->record, "acquirer") ? get_holder(load, "acquirer") : NULL;
	struct lock *lock;

	if (record_has(load->record, "parent") && !parent)
		return refuse(load, "lock refers to an unknown parent");
	if (!parent && (slot->state != MUTEX_HELD || (slot->n_locks > 0 && !slot->claim.shared)))
		return refuse(load, "lock record is inconsistent with the slot state");
	if (!owner || (record_has(load->record, "acquirer") && !acquirer))
		return refuse(load, "unknown lock holder");
	if (flag(load, "ended") && (owner->kind != HOLDER_NOBODY || acquirer))
		return refuse(load, "released or lost lock still has a holder");
	lock = xcalloc(1, sizeof(*lock));
	if (record_get_rows(load->record, lock_rows, lock) || strlen(lock->token) != TOKEN_LEN) {
		free(lock->note);
		free(lock);
		return refuse(load, "malformed token or note in a lock");
	}
	complete_lease(&lock->lease);
	if (!has_cells(load))
		lock->journal_cell = 0;
	lock->renew &= owner->kind != HOLDER_NOBODY;
	lock->shared = flag(load, "shared");
	if (parent)
		nest_add_child(parent, lock, owner, acquirer);
	else
		slot_add_lock(slot, lock, owner, acquirer);
	if (lock->lease.ttl_us == 0)
		return refuse(load, "lock record has no lease");
	if (flag(load, "ended"))
		nest_restore_ended(lock, get(load, "keep_until_us", TIME_MAX));
	if (!has_cells(load))
		lock_journal(lock);
	lock_rearm_timer(lock);
	return !load->was_put_off || end_putting_off(load);
}

/* The request's deadline. For a try, adds the duration of the upgrade: no answer could arrive. */
static int64_t get_due_us(const struct table_loader *load, const struct lock_request *request)
{
	const int64_t due_us = get_moment(load, "due_us");
	const int64_t saved_us = load->table->unsettled_until_us - STORE_UNSETTLED_US;

	if (!request_is_try(request) || due_us == CLOCK_NEVER || saved_us <= 0)
		return due_us;
	return due_us + max_us(0, mutex_now_us(load->mutex) - saved_us);
}

static bool load_waiter(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;
	struct lock_request *request = get_request(load, "ask");
	struct lock *parent = get_parent(load);

	if (!request || !request->owner)
		return refuse(load, "waiter refers to an unknown client");
	if (record_has(load->record, "parent") && !(parent && lock_has_children(parent)))
		return refuse(load, "waiter refers to an unknown parent");
	open_request(load, request, REQUEST_ACQUIRE, get(load, "asked_us", TIME_MAX));
	record_get_rows(load->record, waiter_rows, request);
	request->options.shared = flag(load, "shared");
	request->options.hold_ms =
		record_has(load->record, "hold_ms") || record_has(load->record, "shared")
			? record_number(load->record, "hold_ms")
			: -1;
	request->enclosing_slots = (uint64_t)get(load, "enclosing_high", UINT32_MAX) << 32 |
				   (uint64_t)get(load, "enclosing_low", UINT32_MAX);
	if (parent) {
		nest_restore_waiter(parent, request, get_due_us(load, request));
		return true;
	}
	mutex_restore_waiter(mutex, request, (uint32_t)get(load, "round", UINT32_MAX),
			     get_due_us(load, request));
	request->n_contested -= flag(load, "contested");
	if (flag(load, "made_out"))
		mutex->first_slot.requester = request;
	return true;
}

static bool load_turn(struct table_loader *load)
{
	order_user(load->mutex, (uid_t)get(load, "uid", UINT32_MAX), flag(load, "served"));
	return true;
}

static bool load_placeholder(struct table_loader *load)
{
	struct placeholder saved = {.request.credentials.uid = (uid_t)get(load, "uid", UINT32_MAX)};
	char token[TOKEN_SIZE];
	const bool is_valid = !record_get_rows(load->record, placeholder_rows, &saved);

	saved.request.options.shared = flag(load, "shared");
	saved.request.state = flag(load, "queued") ? REQUEST_WAITING : REQUEST_IDLE;
	if (get_token(load, "string", token))
		saved.lock = mutex_lock_of(load->mutex, token);
	if (is_valid)
		placeholder_restore(load->mutex, &saved, get(load, "due_us", INT64_MAX));
	free(saved.note);
	free(saved.command);
	free(saved.dir);
	return is_valid || refuse(load, "malformed queue position record");
}

static bool load_onlooker(struct table_loader *load)
{
	struct lock_request *request = get_request(load, "ask");

	if (!request)
		return refuse(load, "waiter refers to an unknown client");
	open_request(load, request, REQUEST_WAIT, get(load, "asked_us", TIME_MAX));
	request->wait_us = get_moment(load, "wait_us");
	onlooker_restore(load->mutex, request, get_due_us(load, request));
	return true;
}

static bool load_cleanup(struct table_loader *load)
{
	struct claim claim = {.shared = flag(load, "shared")};
	const int64_t at_us = get_moment(load, "at_us");
	struct task *task;
	struct store_op *op;
	struct lock_request *request = NULL;

	if (!get_section(load, "place") || !get_token(load, "value", claim.value))
		return refuse(load, "missing section or value in cleanup record");
	if (record_has(load->record, "ask")) {
		request = get_request(load, "ask");
		if (!request)
			return refuse(load, "RELEASE refers to an unknown client");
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
	op->ttl_ms = get(load, "op_ttl_ms", TTL_MAX_MS);
	if (task->hold_until_us) {
		if (!get_token(load, "next", op->next) || *op->next != '~')
			return refuse(load, "missing cooldown value in cleanup record");
		op->verb = STORE_COOLDOWN;
		key_set_address(task->key_set, op, (unsigned)get(load, "at_slot", STORE_SLOTS_MAX));
	}
	task->command.repeated = flag(load, "repeated");
	/* Continue with the cleanup while servers of a quorum may still store the value. */
	if (!task->foreign && store_is_quorum(task->key_set->store))
		task->unsettled_until_us =
			max_us(task->unsettled_until_us, load->table->unsettled_until_us);
	task->command.backoff_us = get(load, "backoff_us", SECOND_US);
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
		return refuse(load, "invalid token in revocation record");
	cleanup_note_revoked(load->mutex, token, get(load, "until_us", TIME_MAX));
	return true;
}

/*
 * Checks the state of the loaded mutex, and applies a configuration that may have changed. Harmless
 * when it is called again. Return: false: the state is not legal
 */
static bool meet_configuration(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;

	if (!mutex_makes_sense(mutex))
		return refuse(load, "state %s is inconsistent with the other fields",
			      mutex_state_word(mutex_state(mutex)));
	if (load->next_key_set)
		mutex->next_key_set = load->next_key_set;
	load->next_key_set = NULL;
	if (mutex->leaving)
		mutex_refuse_waiters(mutex, OUTCOME_UNKNOWN_MUTEX);
	mutex_refuse_unfit(mutex);
	return true;
}

/* Starts a request again. These records come last, since requests send commands at once. */
static bool load_request(struct table_loader *load)
{
	struct mutex *mutex = load->mutex;
	const int kind = record_word(load->record, "kind", save_kind_words, N_REQUEST_KINDS);
	struct lock_request *request = get_request(load, "ask");

	if (!request)
		return refuse(load, "request refers to an unknown client");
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
		request_init(mutex, request, REQUEST_BREAK);
		request_answer_text(request, OUTCOME_UNAVAILABLE,
				    "%s: no reply before the daemon was upgraded",
				    mutex->key_set->store->name);
		return true;
	default:
		return refuse(load, "unknown request type");
	}
}

/* Checks the mutex after its last record is loaded, and lets it resume its work. */
static bool finish_mutex(struct table_loader *load)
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

static void load_table(struct table_loader *load)
{
	load->table->unsettled_until_us = get(load, "unsettled_us", TIME_MAX);
	record_get_rows(load->record, table_stats_rows, &load->table->stats);
}

static void load_fence_seen(struct table_loader *load)
{
	char *name = record_text(load->record, "section");
	const int64_t fence = get(load, "fence", STORE_FENCE_LIMIT);

	for (size_t i = 0; name && i < load->table->sections->n; i++)
		if (strcmp(load->table->sections->all[i]->name, name) == 0)
			section_note_fence(load->table->sections->all[i], fence);
	free(name);
}

/* Gives a holder its links in the index. */
static bool load_indexed(struct table_loader *load)
{
	struct holder *holder = get_holder(load, "holder");
	const uint32_t n = (uint32_t)get(load, "n", load->n_indexed);

	if (!holder || n == 0 || holder->backlog.n > 0)
		return refuse(load, "lock index refers to an unknown holder");
	holder->backlog = (struct holder_backlog){(uint32_t)get(load, "first", UINT32_MAX), n};
	return true;
}

/* Charges the locks of a user that are in the index. */
static void load_charged(struct table_loader *load)
{
	const struct credentials credentials = {.uid = (uid_t)get(load, "uid", UINT32_MAX)};
	struct ledger *ledger = load->table->env.ledger;

	ledger->class->inherit(ledger, &credentials,
			       flag(load, "lasting") ? CHARGE_LASTING_LOCK : CHARGE_LOCK,
			       (uint32_t)get(load, "n", load->n_indexed));
}

static bool load_record(struct table_loader *load)
{
	static const struct {
		const char *type;
		bool (*load)(struct table_loader *load);
	} parts[] = {
		{"place", load_other_slot},	{"lock", load_lock},
		{"waiter", load_waiter},	{"onlooker", load_onlooker},
		{"removal", load_cleanup},	{"dead", load_dead},
		{"request", load_request},	{"turn", load_turn},
		{"stand_in", load_placeholder},
	};

	if (record_is(load->record, "mutex"))
		return finish_mutex(load) && load_mutex(load);
	if (record_is(load->record, "indexed") && load->n_indexed > 0)
		return load_indexed(load);
	if (record_is(load->record, "charged") && load->n_indexed > 0)
		load_charged(load);
	else if (record_is(load->record, "table"))
		load_table(load);
	else if (record_is(load->record, "fence_seen"))
		load_fence_seen(load);
	for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
		if (!record_is(load->record, parts[i].type))
			continue;
		return load->mutex
			       ? parts[i].load(load)
			       : refuse(load, "%s is not associated with a mutex", parts[i].type);
	}
	return true;
}

/* ------------------------------------------------------------------ mutexes loaded later */

/* The records of a mutex that can be loaded later have at least this many bytes. */
enum { QUIET_SIZE_MIN = 256 };

struct put_off {
	struct backlog backlog;
	struct table *table;
	struct table_finder *finder;
	struct span text;    /* the records, to which the backlog's ranges refer */
	void *memory;	     /* owned memory of the index; NULL: the index is inherited */
	struct store *store; /* in-process store that loads the keys; NULL: none */
	unsigned n_held;
};

/* The uid of the lock in these records. A charge does not need the pid. */
static struct credentials credentials_in(struct span records)
{
	static const char key[] = " uid=";
	const char *uid = memmem(records.at, records.len, key, strlen(key));

	return (struct credentials){
		.uid = uid ? (uid_t)strtoul(uid + strlen(key), NULL, 10) : 0,
	};
}

/*
 * Adds the next mutex to the backlog if its record begins with the field "quiet". Such a mutex has
 * exactly two records: its own, and that of its only lock. Return: whether it was added
 */
static bool put_off(struct put_off *later, struct record_reader *reader)
{
	static const char *const keys[] = {"quiet", "name"};
	struct span first[2], records;
	struct credentials credentials;
	struct backlog_range range;
	struct holder *holder;

	if (!record_begins(reader, "mutex", keys, first, 2) ||
	    memchr(first[1].at, '%', first[1].len) || backlog_room(&later->backlog) < 2)
		return false;
	holder = later->finder->holder(later->finder, strtoull(first[0].at, NULL, 10));
	if (!holder)
		return false;
	records = record_skip(reader, 2);
	credentials = credentials_in(records);
	table_charge_lock(later->table, &credentials, holder);
	range = (struct backlog_range){(uint32_t)(records.at - later->text.at),
				       (uint32_t)records.len};
	backlog_link(&later->backlog, backlog_add(&later->backlog, BACKLOG_MUTEX, first[1], range),
		     &holder->backlog);
	return true;
}

static bool load_records(struct table_loader *load, struct record_reader *reader,
			 struct put_off *later)
{
	struct record record;
	bool good = true;

	/* cppcheck-suppress autoVariables ; load->record is NULL again on return */
	load->record = &record;
	while (good) {
		if (load->finder->pause)
			load->finder->pause(load->finder);
		if (later && put_off(later, reader))
			continue;
		if (!record_next(reader, &record))
			break;
		good = load_record(load);
	}
	load->mutex = *reader->why ? NULL : load->mutex;
	good = good && (!*reader->why || refuse(load, "%s", reader->why)) && finish_mutex(load);
	load->record = NULL;
	if (later)
		later->n_held = load->n_held;
	key_set_unref(load->next_key_set);
	return good;
}

static void load_key(struct store *store, struct record_reader *reader)
{
	struct record record;

	while (record_next(reader, &record))
		store->class->load(store, &record);
}

/* Instead of loading a mutex into an abandoned table, undoes the links and charges of its locks. */
static void drop_records(struct table_loader *load, struct record_reader *reader)
{
	static const char *const types[] = {"lock", NULL};
	struct record record;

	/* cppcheck-suppress autoVariables ; load->record is NULL again on return */
	load->record = &record;
	while (record_next_of(reader, types, &record))
		end_putting_off(load);
	load->record = NULL;
}

/* Loads a mutex or a key of the backlog. */
static void take_over(struct backlog *backlog, struct backlog_range range)
{
	struct put_off *later = container_of(backlog, struct put_off, backlog);
	struct record_reader reader = {0};
	char why[160] = "index is inconsistent with the records";
	struct table_loader load = {
		.table = later->table,
		.finder = later->finder,
		.was_put_off = true,
		.n_held = later->n_held,
		.why = why,
		.size = sizeof(why),
	};

	if ((size_t)range.at + range.len <= later->text.len &&
	    later->text.at[range.at + range.len - 1] == '\n') {
		reader.at = later->text.at + range.at;
		reader.end = reader.at + range.len;
	}
	if (later->table->abandoned)
		drop_records(&load, &reader);
	else if (later->store && record_begins(&reader, "stored", NULL, NULL, 0))
		load_key(later->store, &reader);
	else if (!record_begins(&reader, "mutex", NULL, NULL, 0) ||
		 !load_records(&load, &reader, NULL))
		later->finder->fail(later->finder, why);
	later->n_held = load.n_held;
}

static void put_off_free(struct backlog *backlog)
{
	struct put_off *later = container_of(backlog, struct put_off, backlog);

	backlog_take(backlog, SIZE_MAX);
	if (later->store)
		later->store->backlog = NULL;
	later->finder->release(later->finder);
	free(later->memory);
	free(later);
}

/* Gives the table a backlog, whose index the caller sets. */
static struct put_off *put_off_new(struct table *table, struct span text,
				   struct table_finder *finder)
{
	struct put_off *later = xcalloc(1, sizeof(*later));

	*later = (struct put_off){
		.backlog = {.take_over = take_over, .free = put_off_free},
		.table = table,
		.finder = finder,
		.text = text,
	};
	table->backlog = &later->backlog;
	return later;
}

/* ------------------------------------------------------------------ the whole table */

bool table_load(struct table *table, struct record_reader reader, struct table_finder *finder,
		char *why, size_t size)
{
	const struct span text = {reader.at, (size_t)(reader.end - reader.at)};
	const uint32_t n = 2 * (uint32_t)(text.len / QUIET_SIZE_MIN);
	struct table_loader load = {.table = table, .finder = finder, .why = why, .size = size};
	struct put_off *later;

	if (!finder->release)
		return load_records(&load, &reader, NULL);
	later = put_off_new(table, text, finder);
	later->memory = xcalloc(1, backlog_bytes(n));
	backlog_init(&later->backlog, later->memory, n);
	return load_records(&load, &reader, later);
}

bool table_can_index(const struct table_presave *presave)
{
	struct backlog backlog;

	return presave->index && backlog_open(&backlog, presave->index, presave->index_size);
}

bool table_load_indexed(struct table *table, const struct table_presave *presave,
			struct record_reader reader, struct table_finder *finder, char *why,
			size_t size)
{
	struct table_loader load = {.table = table, .finder = finder, .why = why, .size = size};
	struct put_off *later = put_off_new(table, presave->text, finder);

	backlog_open(&later->backlog, presave->index, presave->index_size);
	later->store = presave->store;
	if (later->store)
		later->store->backlog = &later->backlog;
	load.n_indexed = backlog_n_added(&later->backlog);
	return load_records(&load, &reader, later);
}
