/* SPDX-License-Identifier: MIT */
/* Answers JOB and LOG. */
#include "config.h"

#include "serve/report/log_verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/secrets.h"
#include "core/grants/job.h"
#include "core/state/view.h"
#include "history/history.h"
#include "history/shared_entries.h"
#include "proto/percent.h"
#include "serve/report/lock_log.h"
#include "serve/report/log_query.h"
#include "serve/server_sections.h"
#include "serve/session_output.h"
#include "serve/state.h"
#include "util/alloc.h"

/* Replaces a text if the request has it. @encoded: checked by the parser; empty: not given */
static void set_text(char **text, struct span encoded)
{
	char decoded[PROTO_LINE_MAX];

	if (encoded.len == 0 || percent_decode(encoded, decoded, sizeof(decoded)) < 0)
		return;
	free(*text);
	*text = xstrdup(decoded);
}

/* Not every client does this itself. */
static void mask_secrets(char **command)
{
	char masked[PROTO_JOB_TEXT_MAX + 1];

	secrets_mask_text(*command, masked, sizeof(masked));
	free(*command);
	*command = xstrdup(masked);
}

void command_job(struct session *session, const struct request *request)
{
	const bool keeps_status = request_has(request, OPTION_CHILD) ||
				  request_has(request, OPTION_BACKGROUND) ||
				  request_has(request, OPTION_STOPPED);
	struct session_job *job = &session->job;

	set_text(&job->command, request->command);
	if (request->command.len > 0)
		mask_secrets(&job->command);
	set_text(&job->dir, request->dir);
	if (request_has(request, OPTION_BRIEF))
		job->omits_brief = request->omits_brief;
	if (request_has(request, OPTION_STATUS) || !keeps_status) {
		job->has_status = request_has(request, OPTION_STATUS);
		job->status = (uint32_t)request->status;
	}
	if (request_has(request, OPTION_BACKGROUND))
		job->covers_background = request->background;
	if (request->background && job->has_status && session->server->env.is_for_url)
		lock_log_command_exited(session);
	if (request_has(request, OPTION_STOPPED))
		job->is_stopped = request->stopped;
	if (request_has(request, OPTION_CHILD)) {
		job->exempts_detached = true;
		job->command_pid = (pid_t)request->child;
		job_set_command(&session->holder, job->command_pid);
	}
	session_ok(session, request->tag);
}

/* Other users' entries are visible to those who may use the mutex now. */
static bool is_visible(struct session *session, const struct history_entry *entry)
{
	const struct section *section =
		table_covers(session->server->table, entry->name.at, entry->name.len);

	return section && server_allows(section, session);
}

static void note_held(struct history *history, const struct lock *lock)
{
	if (!lock->ended)
		history_settle(history, history_lock_id(lock->token), HISTORY_RUNNING);
}

/*
 * Finds out whether the lock of an inherited entry is still held. If not, no daemon saw it end.
 * Return: true if that has added entries, which may have freed any other.
 */
static bool settle(struct server *server, const struct history_entry *entry)
{
	const uint64_t lock_id = entry->lock_id,
		       last_id = history_next(server->report.history, NULL)->id;
	const struct lock *lock = NULL;
	char name[PROTO_NAME_MAX + 1];
	const struct mutex *mutex;

	snprintf(name, sizeof(name), "%.*s", (int)entry->name.len, entry->name.at);
	mutex = table_peek(server->table, name, strlen(name));
	while (mutex && (lock = view_next_lock(mutex, lock)))
		note_held(server->report.history, lock);
	while (mutex && (lock = view_next_child(mutex, lock)))
		note_held(server->report.history, lock);
	history_settle(server->report.history, lock_id, HISTORY_FINISHED);
	return history_next(server->report.history, NULL)->id != last_id;
}

/* @name: empty or `*` for all */
static bool is_named(const struct history_entry *entry, struct span name)
{
	return name.len == 0 || span_equals(name, "*") ||
	       (name.len == entry->name.len && memcmp(name.at, entry->name.at, name.len) == 0);
}

/* Return: false if the client may not see the entry. */
static bool write_entry(struct session *session, struct span tag, const struct history_entry *entry)
{
	const bool is_own = session->peer.uid == entry->uid || session->peer.uid == 0;
	struct reply_writer w;

	if (!is_own && !is_visible(session, entry))
		return false;
	session_line_begin(session, &w, tag, "ITEM");
	reply_span(&w, is_own ? entry->text : entry->public_text);
	session_line_end(session, &w);
	return true;
}

static const char history_is_off[] = "history is disabled (history = no in redmutexd.ini)";

/* Any host may run the job of a lock in Redis, so this host's history cannot answer for that. */
static void find_last_success(struct session *session, const struct request *request)
{
	const struct server *server = session->server;
	const struct span name = request->name;
	const struct section *section =
		name.len > 0 ? table_covers(server->table, name.at, name.len) : NULL;

	if (!section) {
		session_error(session, request->tag, PROTO_E_UNKNOWN_MUTEX, NULL);
	} else if (!server_allows(section, session)) {
		session_error(session, request->tag, PROTO_E_DENIED, NULL);
	} else if (!section->store->in_process) {
		log_query_start(session, request);
	} else if (!server->report.history) {
		session_error(session, request->tag, PROTO_E_UNSUPPORTED, history_is_off);
	} else {
		char *encoded = shared_entry_encode_name(name);

		log_reply_success(
			session, request->tag, encoded,
			history_last_success(server->report.history, name, history_now_ms()));
		free(encoded);
	}
}

static void write_gap(struct reply_writer *w, const struct history *history)
{
	const int64_t now_ms = history_now_ms();
	const int64_t covered_ms = history_covered_ms(history, now_ms);

	if (covered_ms < now_ms)
		reply_member_number(w, MEMBER_DROPPED, now_ms - covered_ms);
}

void command_log(struct session *session, const struct request *request)
{
	const struct history *history = session->server->report.history;
	const struct history_entry *entry = NULL;
	uint64_t before = request->before > 0 ? (uint64_t)request->before : UINT64_MAX;
	struct reply_writer w;
	unsigned n = 0;

	if (request->last_success) {
		find_last_success(session, request);
		return;
	}
	if (session->server->env.is_for_url || request->all_hosts) {
		log_query_start(session, request);
		return;
	}
	if (!history) {
		session_error(session, request->tag, PROTO_E_UNSUPPORTED, history_is_off);
		return;
	}
	while (n < LOG_ITEMS_MAX && (entry = history_next(history, entry))) {
		if (entry->id >= before || !is_named(entry, request->name))
			continue;
		if (entry->n_tries > 0 && !request->wants_refusals)
			continue;
		before = entry->id + 1;
		if (entry->state == HISTORY_INHERITED && settle(session->server, entry))
			entry = NULL; /* find the place again */
		else if (entry->state == HISTORY_FINISHED)
			n += write_entry(session, request->tag, entry);
	}
	session_line_begin(session, &w, request->tag, "OK");
	reply_number(&w, n);
	if (entry)
		reply_member_number(&w, MEMBER_BEFORE, (int64_t)entry->id);
	if (request->wants_gaps)
		write_gap(&w, history);
	session_line_end(session, &w);
}
