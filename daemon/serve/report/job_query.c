/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/job_query.h"

#include <stdlib.h>
#include <string.h>

#include "history/shared_entries.h"
#include "proto/line.h"
#include "serve/report/job_watch.h"
#include "serve/report/shared_history.h"
#include "serve/scheduler.h"
#include "serve/server_sections.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"

/* A store that hangs keeps a query until its commands time out, even if nobody waits any more. */
constexpr int OWN_QUERIES_MAX = 16;
constexpr int QUERIES_MAX = 256;
/* A scrape must end within a second, and its page takes some of that. */
static const struct timeval own_query_limit = {.tv_usec = 900000};

/* The jobs whose records are in one key, or in one store of this process. */
struct job_group {
	struct job_query *query;
	char *id;
	const struct section *section; /* valid only until the query has begun */
	struct job_states jobs;
	UT_hash_handle hh;
};

/* Freed when it is released, and the stores have answered all its commands. */
struct job_query {
	struct server *server;
	struct session *session;   /* NULL: it is for the metrics */
	char *name, *encoded_name; /* NULL: all names */
	job_query_fn *done;	   /* NULL: it is released */
	void *arg;
	struct event timer; /* calls `done` */
	unsigned n_commands;

	struct job_group *groups;
	struct job_states held;
	char *failure;
	bool is_full;
};

struct job_command {
	struct job_group *group;
	struct key_set *key;
	char *text; /* HISTORY: the lines that are added, or NULL. LOOK: the job's name */
	struct store_history history;
	struct store_op op;
};

/* Return: NULL if the query is not about this job, or its client may not see it. */
static const struct section *section_of(const struct job_query *query, const char *name)
{
	const struct section *section;

	if (query->name && strcmp(query->name, name) != 0)
		return NULL;
	section = table_covers(query->server->table, name, strlen(name));
	return section && (!query->session || server_allows(section, query->session)) ? section
										      : NULL;
}

static unsigned *counter_of(const struct job_query *query)
{
	struct server_report *report = &query->server->report;

	return query->session ? &report->n_job_queries : &report->n_own_job_queries;
}

static struct job_group *group_of(struct job_query *query, const struct section *section)
{
	char *id = xasprintf("%p %s", (void *)section->store,
			     shared_history_stem(section) ? shared_history_stem(section) : "");
	struct job_group *group;

	HASH_FIND_STR(query->groups, id, group);
	if (group) {
		free(id);
		return group;
	}
	group = xcalloc(1, sizeof(*group));
	*group = (struct job_group){.query = query, .id = id, .section = section};
	HASH_ADD_KEYPTR(hh, query->groups, id, strlen(id), group);
	return group;
}

static void free_if_unused(struct job_query *query)
{
	struct job_group *group = query->groups, *next;

	if (query->done || query->n_commands > 0)
		return;
	HASH_CLEAR(hh, query->groups);
	for (; group; group = next) {
		next = group->hh.next;
		job_states_deinit(&group->jobs);
		free(group->id);
		free(group);
	}
	--*counter_of(query);
	job_states_deinit(&query->held);
	free(query->name);
	free(query->encoded_name);
	free(query->failure);
	free(query);
}

/* ------------------------------------------------------------------ commands */

static void command_done(struct store_op *op);

/* @key, @text: taken over */
static struct job_command *command_new(struct job_group *group, enum store_verb verb,
				       struct key_set *key, char *text)
{
	struct job_command *command = xcalloc(1, sizeof(*command));

	*command = (struct job_command){.group = group, .key = key, .text = text};
	command->op = (struct store_op){.verb = verb, .key = key->keys, .done = command_done};
	command->op.fails_fast =
		!group->query->session; /* a client waits for the next connection */
	group->query->n_commands++;
	return command;
}

/* Only the lock shows that a job's host has died, or that a success has left no record. */
static void look_at_locks(struct job_group *group)
{
	const int64_t now_ms = history_now_ms();

	for (const struct job_state *job = NULL; (job = job_states_next(&group->jobs, job));) {
		struct section *section = (struct section *)section_of(group->query, job->name);
		const int64_t due_ms = job_record_judge(&job->record, false, now_ms).due_ms;
		struct job_command *command;
		char *key;

		if (!section || !job_record_is_watched(&job->record) || now_ms < due_ms)
			continue;
		key = store_key_expand(section->key, job->name);
		command = command_new(group, STORE_LOOK, key_set_new_at(section, key, 1),
				      xstrdup(job->name));
		free(key);
		store_submit(section->store, &command->op);
	}
}

static void take_look(const struct job_command *command)
{
	struct job_query *query = command->group->query;
	const struct job_state *known = job_states_find(&command->group->jobs, command->text);
	struct job_state job;

	if (!known || command->op.status != STORE_HELD)
		return;
	job = *known;
	if (command->op.kind == STORE_KIND_LOCK)
		job_states_put(&query->held, &job);
	if (command->op.kind == STORE_KIND_DONE) {
		job_watch_note_mark(query->server, &job, command->op.period);
		job_watch_learn(query->server, &job);
		job_states_put(&command->group->jobs, &job);
	}
}

/* @added: taken over; NULL: read */
static void submit_records(struct job_group *group, const struct section *section, char *added)
{
	struct job_command *command = command_new(
		group, STORE_HISTORY, shared_history_key(section, SHARED_HISTORY_RECORDS), added);

	command->history = (struct store_history){
		.added = added,
		.name = group->query->encoded_name,
		.is_records = true,
		.now_ms = history_now_ms(),
	};
	command->op.history = &command->history;
	store_submit(section->store, &command->op);
}

/* Gives the store what it lacks, for example after a flush. @stored: what it has sent */
static void write_back(struct job_group *group, const struct section *section,
		       const struct job_states *stored)
{
	char *lines = NULL;
	size_t len = 0;

	for (const struct job_state *job = NULL; (job = job_states_next(&group->jobs, job));) {
		const struct job_state *known = job_states_find(stored, job->name);

		if (known && job_record_equals(&known->record, &job->record))
			continue;
		lines = xrealloc(lines, len + JOB_LINE_MAX, 1);
		len += job_state_format_shared(job, lines + len);
	}
	if (lines)
		submit_records(group, section, lines);
}

/* A quorum sends a line from each member. If they differ, this notes an empty record. */
static void note_stored(struct job_states *stored, struct job_state job)
{
	const struct job_state *other = job_states_find(stored, job.name);

	if (other && !job_record_equals(&other->record, &job.record))
		job.record = (struct job_record){0};
	job_states_put(stored, &job);
}

static void take_records(const struct job_command *command)
{
	struct job_group *group = command->group;
	struct job_query *query = group->query;
	struct job_states stored = {0};

	for (struct span lines = span_of(command->history.lines); lines.len > 0;) {
		const struct span line = span_take_until(&lines, '\n');
		const struct section *section;
		const struct job_state *known;
		struct job_state job;

		query->is_full |= span_equals(line, "FULL");
		if (!job_state_parse_shared(line, &job))
			continue;
		known = job_states_find(&group->jobs, job.name);
		section = known || query->session ? section_of(query, job.name) : NULL;
		if (!section || shared_history_compare(section, command->key->section) != 0)
			continue;
		note_stored(&stored, job);
		if (known)
			job_record_merge(&job.record, &known->record, history_now_ms());
		job_states_put(&group->jobs, &job);
		job_watch_learn(query->server, &job);
	}
	write_back(group, command->key->section, &stored);
	job_states_deinit(&stored);
	look_at_locks(group);
}

static void command_done(struct store_op *op)
{
	struct job_command *command = container_of(op, struct job_command, op);
	struct job_query *query = command->group->query;
	const bool is_needed = query->done && !command->history.added;

	if (is_needed && !op_is_answered(op) && !query->failure)
		query->failure = xstrdup(op->text);
	if (is_needed && op_is_answered(op))
		(op->verb == STORE_HISTORY ? take_records : take_look)(command);
	else if (is_needed && op->verb == STORE_HISTORY && op->lasting && !query->session)
		look_at_locks(command->group); /* an ACL rule may allow only those */
	key_set_unref(command->key);
	free(command->text);
	free(command);
	if (--query->n_commands == 0 && query->done)
		event_active(&query->timer, EV_TIMEOUT, 0);
	free_if_unused(query);
}

/* ------------------------------------------------------------------ the query */

static void timer_cb(evutil_socket_t, short, void *arg)
{
	const struct job_query *query = arg;

	server_tick(query->server);
	query->done(query->arg);
}

static struct job_query *query_new(struct server *server, job_query_fn *done, void *arg)
{
	struct job_query *query = xcalloc(1, sizeof(*query));

	*query = (struct job_query){.server = server, .done = done, .arg = arg};
	evtimer_assign(&query->timer, server->base, timer_cb, query);
	return query;
}

static void ask_stores(struct job_query *query)
{
	const struct job_states *own = job_watch_states(query->server);

	job_watch_check_scopes(query->server);
	query->is_full = job_states_is_full(own);
	for (const struct job_state *job = NULL; (job = job_states_next(own, job));) {
		const struct section *section = section_of(query, job->name);

		if (section && job->end_ms != 0)
			job_states_put(&group_of(query, section)->jobs, job);
	}
	shared_history_flush(query->server->report.shared_history);
	for (struct job_group *group = query->groups; group; group = group->hh.next) {
		if (shared_history_stem(group->section))
			submit_records(group, group->section, NULL);
		else
			look_at_locks(group);
	}
}

static void begin(struct job_query *query, unsigned n_queries_max)
{
	if (++*counter_of(query) <= n_queries_max)
		ask_stores(query);
	else
		query->failure = xstrdup("too many requests are waiting for the store");
	if (query->n_commands == 0)
		event_active(&query->timer, EV_TIMEOUT, 0);
}

struct job_query *job_query_all(struct session *session, struct span name, job_query_fn *done,
				void *arg)
{
	struct job_query *query = query_new(session->server, done, arg);
	const struct table *table = session->server->table;
	const struct section *section;

	query->session = session;
	if (name.len > 0) {
		query->name = xasprintf("%.*s", (int)name.len, name.at);
		query->encoded_name = shared_entry_encode_name(name);
		if ((section = section_of(query, query->name)))
			group_of(query, section);
	}
	for (size_t i = 0; !query->name && i < table_n_sections(table); i++)
		if (server_allows(table_section_at(table, i), session))
			group_of(query, table_section_at(table, i));
	begin(query, QUERIES_MAX);
	return query;
}

struct job_query *job_query_own(struct server *server, job_query_fn *done, void *arg)
{
	struct job_query *query = query_new(server, done, arg);

	evtimer_add(&query->timer, &own_query_limit);
	begin(query, OWN_QUERIES_MAX);
	return query;
}

void job_query_release(struct job_query *query)
{
	if (!query)
		return;
	evtimer_del(&query->timer);
	query->done = NULL;
	free_if_unused(query);
}

/* ------------------------------------------------------------------ the result */

const char *job_query_failure(const struct job_query *query)
{
	return query->failure;
}

bool job_query_is_full(const struct job_query *query)
{
	return query->is_full || query->held.n_dropped > 0;
}

bool job_query_is_held(const struct job_query *query, const char *name)
{
	return job_states_find(&query->held, name) != NULL;
}

void job_query_visit(const struct job_query *query,
		     void (*visit)(void *arg, const struct job_state *job), void *arg)
{
	for (const struct job_group *group = query->groups; group; group = group->hh.next)
		for (const struct job_state *job = NULL;
		     (job = job_states_next(&group->jobs, job));)
			visit(arg, job);
}
