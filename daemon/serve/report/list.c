/* SPDX-License-Identifier: MIT */
/* The verb LIST. */
#include "config.h"

#include "serve/report/list.h"

#include <stdlib.h>
#include <string.h>

#include "core/state/view.h"
#include "core/table.h"
#include "proto/name.h"
#include "proto/request.h"
#include "serve/call.h"
#include "serve/report/describe.h"
#include "serve/report/elsewhere.h"
#include "serve/report/gauges.h"
#include "serve/report/key_walk.h"
#include "serve/report/slots_warning.h"
#include "serve/report/stats.h"
#include "serve/scheduler.h"
#include "serve/server_sections.h"
#include "serve/session_output.h"
#include "util/alloc.h"
#include "util/record.h"

constexpr int LIST_LOOKS = 16;	      /* the most INFO requests to stores that a LIST has open */
constexpr int LIST_STEP_MUTEXES = 32; /* mutexes that one list_step() visits */
constexpr int LIST_QUIET_MAX = 100; /* mutexes without waiters that are cheap enough to ask about */

/* While a LIST searches stores, it sends EVENT SCANNING this often. */
constexpr int64_t SCANNING_US = SECOND_US;

/* An INFO request to the store about one mutex. */
struct look {
	struct lock_request request;
	struct list *list;
	struct mutex *mutex; /* borrowed; valid while the request is open */
	bool only_if_taken;  /* a key has suggested the mutex, but the lock may be gone */
	LIST_ENTRY(look) entry;
};

struct list {
	struct call *call;
	struct table_cursor cursor;
	/*
	 * Is the cursor open? The first list_step() opens it, and not list_open(): thousands of
	 * LISTs may be queued, and open cursors make it slower to free mutexes.
	 */
	bool begun;
	bool cancelled;
	size_t next_section; /* the next section to visit; families are listed after all mutexes */
	int64_t n_items;
	char pattern[PROTO_NAME_MAX + 1];
	bool only_contended, counts_cooldowns; /* the options */
	unsigned n_quiet; /* mutexes without waiters that were asked about; see LIST_QUIET_MAX */
	int64_t n_remembered;  /* cooldowns that were counted in the table */
	int64_t n_scanned;     /* keys that count as cooldowns, until a look finds something else */
	struct key_walk *walk; /* owned; NULL without hosts=all */
	bool is_scanning;      /* one of the looks asks for the next batch of keys */
	bool has_scanned_all;
	int64_t told_us; /* the start of the LIST, or its last EVENT SCANNING */
	unsigned n_looks;
	LIST_HEAD(, look) looks;
};

static void look_done(struct lock_request *request);

void list_open(struct call *call, const struct request *request)
{
	struct list *list = xcalloc(1, sizeof(*list));

	list->call = call;
	memcpy(list->pattern, request->pattern.at, request->pattern.len);
	list->only_contended = request->only_contended;
	list->counts_cooldowns = request->counts_cooldowns && !request->only_contended;
	list->has_scanned_all = !request->all_hosts;
	if (request->all_hosts)
		list->walk = key_walk_new(list->only_contended);
	list->told_us = server_now_us(call->session->server);
	call->list = list;
	TAILQ_INSERT_TAIL(&call->session->listings, call, listing_entry);
	scheduler_add(call->session->server, call->session);
}

unsigned list_count_scans(const struct session *session)
{
	const struct session *other;
	const struct call *call;
	unsigned n = 0;

	TAILQ_FOREACH (other, &session->server->sessions, entry)
		if (other->account == session->account)
			TAILQ_FOREACH (call, &other->listings, listing_entry)
				n += call->list->walk != NULL;
	return n;
}

static void list_begin(struct list *list)
{
	if (list->begun)
		return;
	table_cursor_open(list->call->session->server->table, &list->cursor);
	list->begun = true;
}

static bool list_visited_all(const struct list *list)
{
	return list->begun && !list->cursor.next;
}

/* Frees the struct list and its answered call. None of its INFO requests may still be open. */
static void list_free(struct list *list)
{
	struct call *call = list->call;

	free(list);
	call->list = NULL;
	call_free(call);
}

/* Stops visiting mutexes. Does not free the struct list: open INFO requests may point to it. */
static void list_end(struct list *list)
{
	table_cursor_close(&list->cursor);
	key_walk_free(list->walk);
	list->walk = NULL;
	TAILQ_REMOVE(&list->call->session->listings, list->call, listing_entry);
}

void list_cancel(struct call *call)
{
	struct list *list = call->list;

	list_end(list);
	list->cancelled = true;
	if (list->n_looks == 0)
		list_free(list);
}

static bool list_wants(const struct list *list, const char *name)
{
	return !*list->pattern || pattern_matches(span_of(list->pattern), span_of(name));
}

static void item_begin(struct list *list, struct reply_writer *w, const char *name)
{
	session_line_begin(list->call->session, w, call_tag(list->call), "ITEM");
	reply_name(w, span_of(name));
	list->n_items++;
}

static struct look *look_new(struct list *list)
{
	struct look *look = xcalloc(1, sizeof(*look));

	look->request.done = look_done;
	look->request.credentials = session_credentials(list->call->session);
	look->list = list;
	return look;
}

static void look_send(struct look *look, struct mutex *mutex)
{
	look->mutex = mutex;
	LIST_INSERT_HEAD(&look->list->looks, look, entry);
	look->list->n_looks++;
	mutex_request(mutex, &look->request, REQUEST_INFO);
}

/* Asks the store who holds the mutex. */
static void list_look(struct list *list, struct mutex *mutex, bool only_if_taken)
{
	struct look *look = look_new(list);

	look->only_if_taken = only_if_taken;
	look->request.lists_hosts = describe_has_hosts(mutex);
	look_send(look, mutex);
}

/* Counts the mutex as a cooldown, and asks the store whether it is one. */
static void list_glance(struct list *list, struct mutex *mutex)
{
	struct look *look = look_new(list);

	look->only_if_taken = true;
	look->request.lists_hosts = describe_has_hosts(mutex);
	look->request.is_glance = true;
	list->n_scanned++;
	look_send(look, mutex);
}

/* Asks the store whether another host waits for the mutex, and for the details only if one does. */
static void list_glance_at_queue(struct list *list, struct mutex *mutex)
{
	struct look *look = look_new(list);

	look->request.lists_hosts = true;
	look->request.glances_at_queue = true;
	look_send(look, mutex);
}

/* True if further cooldowns are only counted. */
static bool list_has_enough_cooldowns(const struct list *list)
{
	return list->counts_cooldowns && list->n_quiet >= LIST_QUIET_MAX;
}

/* True if the pattern matches only one name. */
static bool list_is_exact(const struct list *list)
{
	return *list->pattern && !strchr(list->pattern, '*');
}

/* Lists or counts a mutex for which a scan has found a key, unless that is done already. */
static void list_elsewhere(struct list *list, const char *name, enum key_kind kind)
{
	struct session *session = list->call->session;
	struct mutex *mutex;
	enum name_state before;

	if (!list_wants(list, name) || (list->only_contended && kind != KEY_QUEUE))
		return;
	mutex = table_find(session->server->table, name, strlen(name));
	if (!mutex || !server_allows(view_section(mutex), session))
		return;
	if (kind == KEY_LOCK && view_n_keys(mutex) == 1 && list_has_enough_cooldowns(list)) {
		if (key_walk_note(list->walk, name, NAME_COUNTED) == NAME_NEW)
			list_glance(list, mutex);
		return;
	}
	before = key_walk_note(list->walk, name, NAME_LISTED);
	if (before == NAME_COUNTED)
		list->n_scanned--;
	if (before != NAME_LISTED)
		list_look(list, mutex, true);
}

/* Looks at the mutex of the next key, or asks for the next batch of keys. */
static void list_scan(struct list *list)
{
	struct session *session = list->call->session;
	struct mutex *mutex;
	struct look *look;

	if (key_walk_has_keys(list->walk)) {
		enum key_kind kind;
		char *name = key_walk_next(list->walk, session->server->table, &kind);

		if (name)
			list_elsewhere(list, name, kind);
		free(name);
		return;
	}
	look = look_new(list);
	mutex = key_walk_prepare(list->walk, session->server->table, &look->request);
	list->is_scanning = mutex != NULL;
	list->has_scanned_all = mutex == NULL;
	if (mutex)
		look_send(look, mutex);
	else
		free(look);
}

/* Ends the LIST with the error of a store. May free the struct list. */
static void list_fail(struct list *list, const struct lock_request *request)
{
	struct call *call = list->call;

	session_error(call->session, call_tag(call), outcome_error(request->outcome),
		      request->text);
	call_answered(call);
	list_cancel(call);
}

/* True if the LIST will scan the keys of the mutex. */
static bool list_will_scan(const struct list *list, const struct mutex *mutex)
{
	const struct section *section = view_section(mutex);

	return list->walk && !list_is_exact(list) && section->family && !section->store->in_process;
}

/* True if the mutex is in use only because the daemon remembers its cooldown. */
static bool is_remembered_cooldown(const struct mutex *mutex)
{
	return view_section(mutex)->family && view_n_keys(mutex) == 1 &&
	       view_state(mutex) == MUTEX_FREE && view_n_waiters(mutex) == 0;
}

static void list_mutex(struct list *list, struct mutex *mutex)
{
	struct session *session = list->call->session;
	const struct lock *lock;
	struct reply_writer w;

	if (!list_wants(list, view_name(mutex)) || !server_allows(view_section(mutex), session))
		return;
	if (!describe_in_use(mutex))
		return;
	if (list->only_contended && view_n_waiters(mutex) == 0) {
		if (!describe_has_hosts(mutex) || list_will_scan(list, mutex))
			return;
		if (!list->walk && list->n_quiet++ >= LIST_QUIET_MAX) {
			list_glance_at_queue(list, mutex);
			return;
		}
	}
	if (list_has_enough_cooldowns(list) && is_remembered_cooldown(mutex)) {
		if (!list_will_scan(list, mutex))
			list->n_remembered++;
		return;
	}
	if (list->walk)
		key_walk_note(list->walk, view_name(mutex), NAME_LISTED);
	lock = describe_local(mutex);
	if (!lock || ((list->walk || list->only_contended) && describe_has_hosts(mutex))) {
		list_look(list, mutex, false);
		return;
	}
	item_begin(list, &w, view_name(mutex));
	describe_here(session, &w, lock);
	session_line_end(session, &w);
}

/*
 * After INFO, clients ask for the slots of a mutex by its name. They get them even if only other
 * hosts hold them, in which case a member of a family is not in the table.
 */
static void list_slots_elsewhere(struct list *list)
{
	struct session *session = list->call->session;
	struct mutex *mutex;

	if (list->walk || !list_is_exact(list))
		return;
	mutex = table_find(session->server->table, list->pattern, strlen(list->pattern));
	if (!mutex || describe_in_use(mutex) || view_n_keys(mutex) <= 1 ||
	    !server_allows(view_section(mutex), session))
		return;
	table_cursor_move(&list->cursor, NULL); /* no other mutex has this name */
	list_look(list, mutex, true);
}

/* A large, distant store takes minutes to search. The client must not take that for a hang. */
static void list_tell_progress(struct list *list)
{
	struct session *session = list->call->session;
	const int64_t now_us = server_now_us(session->server);
	struct reply_writer w;

	if (!list->walk && !list->only_contended)
		return;
	if (now_us - list->told_us < SCANNING_US || session_has_enough(session))
		return;
	list->told_us = now_us;
	session_line_begin(session, &w, NO_TAG, "EVENT");
	reply_word(&w, "SCANNING");
	session_line_end(session, &w);
}

static bool may_be_in_use(const struct lock_request *info)
{
	if (info->outcome != OUTCOME_OK)
		return true;
	return !info->is_data && (info->locked || info->n_taken > 0 || info->found);
}

static bool has_found_cooldown(const struct look *look)
{
	const struct lock_request *info = &look->request;

	if (info->outcome != OUTCOME_OK || view_n_keys(look->mutex) > 1 ||
	    view_first_lock(look->mutex))
		return false;
	return info->locked && info->cooldown_ms >= 0;
}

/* Lists the mutex of a look, if the LIST wants it in the state that the store has reported. */
static void list_answer(struct list *list, const struct look *look)
{
	const struct lock_request *info = &look->request;
	struct session *session = list->call->session;
	struct mutex *mutex = look->mutex;
	const bool is_contended = view_n_waiters(mutex) > 0 ||
				  (info->found && elsewhere_count(span_of(info->found), 0) > 0);
	const bool is_cooldown = has_found_cooldown(look);
	struct reply_writer w;

	if (info->glances_at_queue && !info->found)
		return;
	if (info->is_glance) {
		if (is_cooldown)
			return;
		/* Another key of the mutex may have got it listed meanwhile. */
		if (key_walk_note(list->walk, view_name(mutex), NAME_LISTED) == NAME_LISTED)
			return;
		list->n_scanned--;
	}
	if (look->only_if_taken && !may_be_in_use(info))
		return;
	if (list->only_contended && !is_contended)
		return;
	if (list->counts_cooldowns && is_cooldown && !is_contended)
		list->n_quiet++;

	slots_warning_send(list->call, mutex, info);
	item_begin(list, &w, view_name(mutex));
	describe_answer(session, &w, mutex, info);
	session_line_end(session, &w);
	describe_slots(session, call_tag(list->call), mutex, info);
}

static void look_done(struct lock_request *request)
{
	struct look *look = container_of(request, struct look, request);
	struct list *list = look->list;
	struct session *session = list->call->session;
	const bool replaces_scan =
		list->walk && list_is_exact(list) && view_section(look->mutex)->family;

	LIST_REMOVE(look, entry);
	list->n_looks--;
	if (list->cancelled) {
		free(look);
		if (list->n_looks == 0)
			list_free(list);
		return;
	}
	list_tell_progress(list);
	if (request->outcome != OUTCOME_OK && (request->scans || replaces_scan)) {
		list_fail(list, request);
	} else if (request->scans) {
		list->is_scanning = false;
		key_walk_take(list->walk, request);
	} else {
		list_answer(list, look);
	}
	free(look);
	scheduler_add(session->server, session);
}

static void list_family(struct list *list, const struct section *section)
{
	struct session *session = list->call->session;
	struct reply_writer w;

	if (!section->family || list->only_contended || !list_wants(list, section->name) ||
	    !server_allows(section, session))
		return;
	item_begin(list, &w, section->name);
	reply_member(&w, MEMBER_FAMILY, "yes");
	reply_member_number(&w, MEMBER_MEMBERS,
			    ((const struct section_access *)section->access)->gauges.n_members);
	session_line_end(session, &w);
}

static void list_finish(struct list *list)
{
	struct call *call = list->call;
	struct reply_writer w;

	session_line_begin(call->session, &w, call_tag(call), "OK");
	reply_number(&w, list->n_items);
	if (list->counts_cooldowns)
		reply_member_number(&w, MEMBER_OMITTED, list->n_remembered + list->n_scanned);
	session_line_end(call->session, &w);
	list_end(list);
	call_answered(call);
	list_free(list);
}

bool list_waits(const struct call *call)
{
	const struct list *list = call->list;

	/* Families are listed last, after the stores have answered all INFO requests. */
	return list->n_looks == LIST_LOOKS || list->is_scanning ||
	       (list->n_looks > 0 && list_visited_all(list) && list->has_scanned_all);
}

bool list_step(struct call *call)
{
	struct list *list = call->list;
	struct table *table = call->session->server->table;

	if (!table_is_whole(table)) { /* after an upgrade, some mutexes are loaded later */
		scheduler_add(call->session->server, call->session);
		return true;
	}
	if (!list->begun) {
		list_begin(list);
		list_slots_elsewhere(list);
	}
	for (int i = 0; i < LIST_STEP_MUTEXES; i++) {
		if (list_waits(call) || session_has_enough(call->session))
			return true;
		if (!list_visited_all(list)) {
			struct mutex *mutex = table_cursor_next(&list->cursor);

			if (mutex)
				list_mutex(list, mutex);
		} else if (!list->has_scanned_all && list_is_exact(list)) {
			list->has_scanned_all = true;
			list_elsewhere(list, list->pattern, KEY_QUEUE); /* it may have any key */
		} else if (!list->has_scanned_all) {
			list_scan(list);
		} else if (list->next_section >= table_n_sections(table)) {
			list_finish(list);
			return true;
		} else {
			if (list->next_section == 0)
				gauges_update(call->session->server);
			list_family(list, table_section_at(table, list->next_section++));
		}
	}
	return false;
}

/* ------------------------------------------------------------------ for upgrades */

void list_save(struct call *call, struct record_writer *w)
{
	struct list *list = call->list;
	const struct look *look;
	const struct mutex *next;

	list_begin(list);
	next = list->cursor.next;
	record_begin(w, "list");
	record_put_number(w, "call", (int64_t)call->save_id);
	record_put_text(w, "pattern", list->pattern);
	/* The next program counts the keys again, also after the last batch. */
	record_put_number(w, "scans", !list->has_scanned_all || list->n_scanned > 0);
	record_put_number(w, "contended", list->only_contended);
	record_put_number(w, "counts", list->counts_cooldowns);
	record_put_number(w, "remembered", list->n_remembered);
	record_put_number(w, "items", list->n_items);
	record_put_number(w, "section", (int64_t)list->next_section);
	record_put_text(w, "next", next ? view_name(next) : NULL);
	record_end(w);
	LIST_FOREACH (look, &list->looks, entry) {
		if (look->request.scans || look->request.is_glance)
			continue; /* the next program scans from the start */
		record_begin(w, "look");
		record_put_number(w, "call", (int64_t)call->save_id);
		record_put_text(w, "mutex", view_name(look->mutex));
		record_end(w);
	}
}

bool list_load(struct call *call, const struct record *record)
{
	struct table *table = call->session->server->table;
	struct request request = {
		.all_hosts = record_number(record, "scans") != 0,
		.only_contended = record_number(record, "contended") != 0,
		.counts_cooldowns = record_number(record, "counts") != 0,
	};
	char pattern[PROTO_NAME_MAX + 1];
	struct list *list;
	char *next;

	if (!record_copy_text(record, "pattern", pattern, sizeof(pattern)))
		return false;
	next = record_text(record, "next");
	request.pattern = span_of(pattern);
	list_open(call, &request);
	list = call->list;
	list->n_remembered = record_number_within(record, "remembered", 0, INT32_MAX, 0);
	list_begin(list);
	list->n_items = record_number(record, "items");
	list->next_section =
		(size_t)record_number_within(record, "section", 0, INT32_MAX, INT32_MAX);
	table_cursor_move(&list->cursor, next ? table_peek(table, next, strlen(next)) : NULL);
	free(next);
	return true;
}

void list_load_look(struct call *call, struct mutex *mutex)
{
	if (call->list->n_looks < LIST_LOOKS)
		list_look(call->list, mutex, false);
}
