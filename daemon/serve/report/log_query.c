/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/log_query.h"

#include <stdlib.h>
#include <string.h>

#include "history/shared_entries.h"
#include "proto/error_texts.h"
#include "serve/call.h"
#include "serve/report/shared_history.h"
#include "serve/server_sections.h"
#include "serve/session_output.h"
#include "util/alloc.h"

constexpr int LOG_QUERIES_MAX = 16; /* of one user */
/* A query has about this many reads open, since the commands of locks wait behind them. */
constexpr int LOG_READS_MAX = 64;

/* Freed when the stores have answered all its commands. */
struct log_query {
	LIST_ENTRY(log_query) entry;
	struct call *call; /* NULL: it is answered */
	uid_t uid;
	char *name;	/* encoded; NULL: all names */
	int64_t before; /* once the page is chosen: of the next one, or 0 */
	struct shared_entries entries;
	bool wants_success, wants_gaps, has_page;
	struct section **histories; /* owned, with references: one section for each history */
	size_t n_histories, n_read;
	const struct shared_entry *page[LOG_ITEMS_MAX]; /* NULL: unused, or omitted */
	unsigned n_commands;
};

struct query_command {
	struct log_query *query;
	struct key_set *key;
	const struct shared_entry **item; /* LOOK: in query->page */
	struct store_history history;
	struct store_op op;
};

/* ------------------------------------------------------------------ the reply */

void log_query_cancel(struct call *call)
{
	call->query->call = NULL;
	call_free(call);
}

static void end_call(struct call *call)
{
	call_answered(call);
	log_query_cancel(call);
}

static void fail(struct log_query *query, const char *why)
{
	char *text;

	if (!query->call)
		return;
	text = xasprintf("cannot read the shared history: %s", why);
	session_error(query->call->session, call_tag(query->call), PROTO_E_UNAVAILABLE, text);
	free(text);
	end_call(query->call);
}

void log_queries_refuse(struct server *server)
{
	struct log_query *query;

	LIST_FOREACH (query, &server->report.queries, entry)
		fail(query, "the daemon is being upgraded" PROTO_TEXT_HINT "try again");
}

static void write_page(const struct log_query *query)
{
	struct call *call = query->call;
	struct reply_writer w;
	unsigned n = 0;

	for (size_t i = 0; i < LOG_ITEMS_MAX; i++) {
		if (!query->page[i])
			continue;
		session_line_begin(call->session, &w, call_tag(call), "ITEM");
		reply_word(&w, query->page[i]->line + strlen("ITEM "));
		session_line_end(call->session, &w);
		n++;
	}
	session_line_begin(call->session, &w, call_tag(call), "OK");
	reply_number(&w, n);
	if (query->before)
		reply_member_number(&w, MEMBER_BEFORE, query->before);
	if (query->wants_gaps && query->entries.dropped_ms)
		reply_member_number(&w, MEMBER_DROPPED, query->entries.dropped_ms);
	session_line_end(call->session, &w);
	end_call(call);
}

void log_reply_success(struct session *session, struct span tag, const char *name,
		       struct last_success last)
{
	struct reply_writer w;

	session_line_begin(session, &w, tag, "ITEM");
	reply_word(&w, name);
	if (last.age_ms != INT64_MAX)
		reply_member_number(&w, MEMBER_SUCCEEDED, last.age_ms);
	if (last.covered_ms != INT64_MAX)
		reply_member_number(&w, MEMBER_COVERED, last.covered_ms);
	session_line_end(session, &w);
	session_line_begin(session, &w, tag, "OK");
	reply_number(&w, 1);
	session_line_end(session, &w);
}

static void write_success(const struct log_query *query, const struct store_history *history)
{
	struct call *call = query->call;

	if (history->unwritable) {
		char *text = xasprintf(PROTO_TEXT_NO_HISTORY ": %s", history->unwritable);

		session_error(call->session, call_tag(call), PROTO_E_UNAVAILABLE, text);
		free(text);
	} else {
		log_reply_success(call->session, call_tag(call), query->name,
				  shared_success_parse(span_of(history->lines)));
	}
	end_call(call);
}

/* ------------------------------------------------------------------ commands */

static void command_done(struct store_op *op);

/* @key: taken over */
static struct query_command *command_new(struct log_query *query, enum store_verb verb,
					 struct key_set *key)
{
	struct query_command *command = xcalloc(1, sizeof(*command));

	command->query = query;
	command->key = key;
	command->op = (struct store_op){.verb = verb, .key = key->keys, .done = command_done};
	query->n_commands++;
	return command;
}

static void read_history(struct log_query *query, const struct section *section,
			 enum shared_history_part part)
{
	struct query_command *command =
		command_new(query, STORE_HISTORY, shared_history_key(section, part));

	command->history.name = query->name;
	command->history.is_successes = part == SHARED_HISTORY_SUCCESSES;
	command->op.history = &command->history;
	store_submit(section->store, &command->op);
}

static void read_next_histories(struct log_query *query)
{
	while (query->n_read < query->n_histories && query->n_commands < LOG_READS_MAX) {
		const struct section *section = query->histories[query->n_read++];

		if (query->wants_success) {
			read_history(query, section, SHARED_HISTORY_SUCCESSES);
		} else {
			read_history(query, section, SHARED_HISTORY_JOBS);
			read_history(query, section, SHARED_HISTORY_LOCKS);
		}
	}
}

static void take_history(const struct query_command *command)
{
	const struct store_history *history = &command->history;

	if (!history->is_successes)
		shared_entries_parse(&command->query->entries, span_of(history->lines));
	else if (command->query->call)
		write_success(command->query, history);
	shared_history_note_failure(command->key->section, history->unwritable);
}

static void look_up(struct log_query *query, struct section *section,
		    const struct shared_entry **item)
{
	char *key = store_key_expand(section->key, (*item)->name);
	struct query_command *command =
		command_new(query, STORE_LOOK, key_set_new_at(section, key, (*item)->slot_no));

	free(key);
	command->item = item;
	key_set_address(command->key, &command->op, (*item)->slot_no);
	store_submit(section->store, &command->op);
}

static bool is_running(const struct shared_entry *entry, const struct store_op *look)
{
	return look->status == STORE_HELD &&
	       look->kind == (entry->is_shared ? STORE_KIND_SHARED : STORE_KIND_LOCK) &&
	       shared_entry_may_be_holder(entry,
					  look->look.found ? look->look.found->holder : NULL);
}

/* @section: may be NULL */
static bool is_readable(const struct section *section, struct session *session)
{
	return section && shared_history_covers(section) && server_allows(section, session);
}

static void choose_page(struct log_query *query)
{
	struct session *session = query->call->session;
	size_t n = 0;

	query->has_page = true;
	shared_entries_sort(&query->entries);
	for (size_t i = 0; i < query->entries.n && n < LOG_ITEMS_MAX; i++) {
		const struct shared_entry *entry = &query->entries.list[i];
		struct section *section;

		if (query->before && entry->order >= query->before)
			continue;
		section = table_section(session->server->table, entry->name, strlen(entry->name));
		if (!is_readable(section, session))
			continue;
		query->page[n] = entry;
		if (entry->is_open && !shared_entries_supersede(&query->entries, entry))
			look_up(query, section, &query->page[n]);
		n++;
	}
	query->before = n == LOG_ITEMS_MAX ? query->page[n - 1]->order : 0;
}

static void query_free(struct log_query *query)
{
	LIST_REMOVE(query, entry);
	for (size_t i = 0; i < query->n_histories; i++)
		section_unref(query->histories[i]);
	free(query->histories);
	shared_entries_deinit(&query->entries);
	free(query->name);
	free(query);
}

static void command_done(struct store_op *op)
{
	struct query_command *command = container_of(op, struct query_command, op);
	struct log_query *query = command->query;

	if (op->verb == STORE_HISTORY && !op_is_answered(op) && op->lasting)
		shared_history_note_failure(command->key->section, op->text);
	if (!op_is_answered(op))
		fail(query, op->text);
	else if (op->verb == STORE_HISTORY)
		take_history(command);
	else if (is_running(*command->item, op))
		*command->item = NULL;
	key_set_unref(command->key);
	free(command);

	query->n_commands--;
	if (query->call)
		read_next_histories(query);
	if (query->n_commands == 0 && query->call && !query->has_page)
		choose_page(query);
	if (query->n_commands > 0)
		return;
	if (query->call)
		write_page(query);
	query_free(query);
}

/* ------------------------------------------------------------------ the request */

static int compare_histories(const void *a, const void *b)
{
	return shared_history_compare(*(struct section *const *)a, *(struct section *const *)b);
}

/*
 * Finds one section for each history that may have entries of the name. @name: empty for all
 * @found: out; has room for all sections.
 * Return: their number.
 */
static size_t find_histories(struct session *session, struct span name, struct section **found)
{
	const struct table *table = session->server->table;
	size_t n_readable = 0, n = 0;

	if (name.len > 0) {
		*found = table_covers(table, name.at, name.len);
		return is_readable(*found, session) ? 1 : 0;
	}
	for (size_t i = 0; i < table_n_sections(table); i++)
		if (is_readable(table_section_at(table, i), session))
			found[n_readable++] = (struct section *)table_section_at(table, i);
	qsort(found, n_readable, sizeof(struct section *), compare_histories);
	for (size_t i = 0; i < n_readable; i++)
		if (n == 0 || shared_history_compare(found[n - 1], found[i]) != 0)
			found[n++] = found[i];
	return n;
}

static unsigned count_queries(const struct session *session)
{
	const struct log_query *query;
	unsigned n = 0;

	LIST_FOREACH (query, &session->server->report.queries, entry)
		n += query->uid == session->peer.uid;
	return n;
}

static struct log_query *query_new(struct session *session, const struct request *request,
				   struct span name)
{
	struct log_query *query = xcalloc(1, sizeof(*query));

	query->call = call_new(session, request);
	query->call->query = query;
	query->uid = session->peer.uid;
	query->before = request->before;
	query->wants_success = request->last_success;
	query->wants_gaps = request->wants_gaps;
	query->name = name.len > 0 ? shared_entry_encode_name(name) : NULL;
	LIST_INSERT_HEAD(&session->server->report.queries, query, entry);
	query->call->query_name = query->name;
	return query;
}

static const char off_for_url[] = "the shared history is turned off" PROTO_TEXT_HINT
				  "remove shared_history=no and announce=no from the URL";
static const char off_for_service[] =
	"there is no shared history that you can read" PROTO_TEXT_HINT
	"set 'shared_history = yes' for the lock in redmutexd.ini, on all hosts";

void log_query_start(struct session *session, const struct request *request)
{
	struct server *server = session->server;
	const struct span name = span_equals(request->name, "*") && !request->last_success
					 ? span_of("")
					 : request->name;
	struct section **sections =
		xcalloc(table_n_sections(server->table) + 1, sizeof(struct section *));
	const size_t n_sections = find_histories(session, name, sections);

	if (n_sections == 0) {
		session_error(session, request->tag, PROTO_E_UNSUPPORTED,
			      server->env.is_for_url ? off_for_url : off_for_service);
	} else if (count_queries(session) >= LOG_QUERIES_MAX) {
		session_error(session, request->tag, PROTO_E_LIMIT,
			      "too many pending requests for the shared history");
	} else {
		struct log_query *query = query_new(session, request, name);

		for (size_t i = 0; i < n_sections; i++)
			section_ref(sections[i]);
		query->histories = sections;
		query->n_histories = n_sections;
		shared_history_flush(server->report.shared_history);
		read_next_histories(query);
		return;
	}
	free(sections);
}
