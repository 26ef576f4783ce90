/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/shared_history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "history/shared_entries.h"
#include "proto/basics.h"
#include "serve/scheduler.h"
#include "util/alloc.h"

/* A longer batch loses half of its lines. A key has no room for more. */
constexpr int SHARED_BATCH_BYTES = 65536;
/* The server may read the whole key for a write. So after a burst, writes are paced. */
constexpr int BURST_WRITES = 20;
constexpr int64_t PACE_US = SECOND_US;
constexpr int64_t RETRY_US = 5 * SECOND_US;
constexpr int64_t BACKLOG_WAIT_US = 3600 * SECOND_US;

struct batch {
	struct shared_history *log;
	LIST_ENTRY(batch) entry;
	struct key_set *key;
	enum shared_history_part part;
	char *lines;
	size_t len;
	uint64_t number; /* once it is sent: ascending, from 1 on */
	struct store_history history;
	struct store_op op;
};

struct shared_history {
	struct server *server;
	LIST_HEAD(, batch) queued, sent;
	uint64_t n_sent;
	struct event timer;
	int64_t due_us;	  /* of the timer; CLOCK_NEVER: it is not set */
	int64_t paced_us; /* when the writes so far would be done, at one in PACE_US */
	int64_t added_us; /* of the latest line */
	bool has_new;	  /* a queued line has never been sent */
};

/* ------------------------------------------------------------------ sections */

const char *shared_history_stem(const struct section *section)
{
	return ((const struct section_access *)section->access)->history_stem;
}

int shared_history_compare(const struct section *a, const struct section *b)
{
	if (a->store != b->store)
		return (uintptr_t)a->store < (uintptr_t)b->store ? -1 : 1;
	return strcmp(shared_history_stem(a) ? shared_history_stem(a) : "",
		      shared_history_stem(b) ? shared_history_stem(b) : "");
}

struct key_set *shared_history_key(const struct section *section, enum shared_history_part part)
{
	static const char *const suffixes[] = {
		[SHARED_HISTORY_JOBS] = "jobs",
		[SHARED_HISTORY_LOCKS] = "locks",
		[SHARED_HISTORY_SUCCESSES] = "successes",
		[SHARED_HISTORY_RECORDS] = "records",
	};
	char *name = xasprintf("%s:%s", shared_history_stem(section), suffixes[part]);
	struct key_set *key = key_set_new_at((struct section *)section, name, 1);

	free(name);
	return key;
}

void shared_history_note_failure(const struct section *section, const char *text)
{
	struct server_store *store = ((const struct section_access *)section->access)->store;

	snprintf(store->history_failure, sizeof(store->history_failure), "%s", text ? text : "");
}

/* ------------------------------------------------------------------ batches */

static struct batch *find_queued(const struct shared_history *log, const struct section *section,
				 enum shared_history_part part)
{
	struct batch *batch;

	LIST_FOREACH (batch, &log->queued, entry)
		if (batch->part == part &&
		    shared_history_compare(batch->key->section, section) == 0)
			break;
	return batch;
}

static void batch_free(struct batch *batch)
{
	LIST_REMOVE(batch, entry);
	key_set_unref(batch->key);
	free(batch->lines);
	free(batch);
}

static void batch_append(struct batch *batch, const char *lines, size_t len)
{
	batch->lines = xrealloc(batch->lines, batch->len + len + 1, 1);
	*(char *)mempcpy(batch->lines + batch->len, lines, len) = '\0';
	batch->len += len;
	if (batch->len > SHARED_BATCH_BYTES)
		batch->len = shared_lines_trim(batch->lines, SHARED_BATCH_BYTES / 2);
}

/* ------------------------------------------------------------------ sending */

static void send_by(struct shared_history *log, int64_t due_us)
{
	const int64_t left_us = max_i64(due_us - server_now_us(log->server), 0);

	if (due_us >= log->due_us)
		return;
	log->due_us = due_us;
	evtimer_add(&log->timer, (&(struct timeval){left_us / SECOND_US, left_us % SECOND_US}));
}

/* Queues a batch again, ahead of the lines that were added meanwhile. */
static void retry(struct batch *batch)
{
	struct shared_history *log = batch->log;
	struct batch *later = find_queued(log, batch->key->section, batch->part);

	if (later) {
		batch_append(batch, later->lines, later->len);
		batch_free(later);
	}
	LIST_REMOVE(batch, entry);
	LIST_INSERT_HEAD(&log->queued, batch, entry);
	send_by(log, server_now_us(log->server) + RETRY_US);
}

/* False if a reload has left the batch as the only user of its store, which may never be back. */
static bool is_store_configured(const struct batch *batch)
{
	const struct table *table = batch->log->server->table;

	for (size_t i = 0; i < table_n_sections(table); i++)
		if (table_section_at(table, i)->store == batch->key->store)
			return true;
	return false;
}

static void batch_done(struct store_op *op)
{
	struct batch *batch = container_of(op, struct batch, op);

	shared_history_note_failure(batch->key->section, op_is_answered(op) ? NULL : op->text);
	if (op_is_answered(op) || op->lasting || !is_store_configured(batch))
		batch_free(batch);
	else
		retry(batch);
}

static void send_queued(struct shared_history *log)
{
	struct batch *batch;

	log->has_new = false;
	while ((batch = LIST_FIRST(&log->queued))) {
		LIST_REMOVE(batch, entry);
		LIST_INSERT_HEAD(&log->sent, batch, entry);
		batch->number = ++log->n_sent;
		batch->history.added = batch->lines;
		batch->history.is_successes = batch->part == SHARED_HISTORY_SUCCESSES;
		batch->history.is_records = batch->part == SHARED_HISTORY_RECORDS;
		batch->history.now_ms = batch->history.is_records
						? history_now_ms()
						: server_now_us(log->server) / MS_US;
		batch->op = (struct store_op){
			.verb = STORE_HISTORY,
			.key = batch->key->keys,
			.history = &batch->history,
			.done = batch_done,
		};
		store_submit(batch->key->store, &batch->op);
	}
}

static void timer_cb(evutil_socket_t, short, void *arg)
{
	struct shared_history *log = arg;

	server_tick(log->server);
	log->due_us = CLOCK_NEVER;
	if (log->has_new) {
		const int64_t now_us = server_now_us(log->server);

		log->paced_us =
			min_i64(max_i64(log->paced_us, now_us), now_us + BURST_WRITES * PACE_US) +
			PACE_US;
	}
	send_queued(log);
}

static void queue_line(struct shared_history *log, const struct section *section,
		       enum shared_history_part part, const char *line, size_t len)
{
	struct batch *batch = find_queued(log, section, part);

	if (!batch) {
		batch = xcalloc(1, sizeof(*batch));
		batch->log = log;
		batch->key = shared_history_key(section, part);
		batch->part = part;
		LIST_INSERT_HEAD(&log->queued, batch, entry);
	}
	batch_append(batch, line, len);
	log->has_new = true;
	log->added_us = server_now_us(log->server);
	send_by(log,
		log->server->phase == SERVER_RUNNING ? log->paced_us - BURST_WRITES * PACE_US : 0);
}

void shared_history_add(struct shared_history *log, const struct section *section,
			const struct history_record *record)
{
	char line[PROTO_REPLY_MAX];

	queue_line(log, section, record->is_job ? SHARED_HISTORY_JOBS : SHARED_HISTORY_LOCKS, line,
		   shared_entry_format(record, line));
}

void shared_history_add_success(struct shared_history *log, const struct section *section,
				const char *name, int64_t ended_us)
{
	char *encoded = shared_entry_encode_name(span_of(name));
	char *line = xasprintf("%lld %s\n", (long long)(ended_us / MS_US), encoded);

	queue_line(log, section, SHARED_HISTORY_SUCCESSES, line, strlen(line));
	free(line);
	free(encoded);
}

void shared_history_add_record(struct shared_history *log, const struct section *section,
			       const struct job_state *job)
{
	char line[JOB_LINE_MAX];

	if (shared_history_stem(section))
		queue_line(log, section, SHARED_HISTORY_RECORDS, line,
			   job_state_format_shared(job, line));
}

void shared_history_flush(struct shared_history *log)
{
	if (LIST_EMPTY(&log->queued))
		return;
	send_queued(log);
	send_by(log,
		0); /* stores write their commands during a tick, so make sure of another one */
}

bool shared_history_is_writing(const struct shared_history *log)
{
	return log->has_new || !LIST_EMPTY(&log->sent);
}

bool shared_history_has_backlog(const struct shared_history *log)
{
	return (!LIST_EMPTY(&log->queued) || !LIST_EMPTY(&log->sent)) &&
	       server_now_us(log->server) < log->added_us + BACKLOG_WAIT_US;
}

bool shared_history_delays_exit(struct session *session)
{
	struct shared_history *log = session->server->report.shared_history;
	const struct batch *batch;

	if (session->has_shared_lines) {
		session->has_shared_lines = false;
		shared_history_flush(log);
		session->last_batch = log->n_sent;
	}
	LIST_FOREACH (batch, &log->sent, entry)
		if (batch->number <= session->last_batch)
			return true;
	return false;
}

struct shared_history *shared_history_new(struct server *server)
{
	struct shared_history *log = xcalloc(1, sizeof(*log));

	log->server = server;
	log->due_us = CLOCK_NEVER;
	evtimer_assign(&log->timer, server->base, timer_cb, log);
	return log;
}

void shared_history_free(struct shared_history *log)
{
	struct batch *batch, *next;

	for (batch = LIST_FIRST(&log->queued); batch; batch = next) {
		next = LIST_NEXT(batch, entry);
		batch_free(batch);
	}
	evtimer_del(&log->timer);
	free(log);
}
