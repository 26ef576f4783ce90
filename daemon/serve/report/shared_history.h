/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_SHARED_HISTORY_H
#define REDMUTEXD_SERVE_REPORT_SHARED_HISTORY_H
/*
 * Writes the history that daemons share through their store. Lines are collected in a batch for
 * each key, which is sent in a later tick than the commands of the locks. No lock waits for a
 * batch, and a failure shows only in DAEMON status.
 */
#include "history/history.h"
#include "serve/state.h"

/* Each key pattern has a key for each part, so that the locks of libraries cannot displace jobs. */
enum shared_history_part {
	SHARED_HISTORY_JOBS,
	SHARED_HISTORY_LOCKS,
	SHARED_HISTORY_SUCCESSES,
	SHARED_HISTORY_RECORDS,
};

[[nodiscard]] struct shared_history *shared_history_new(struct server *server);
/* Drops the lines that are not sent yet. Call it after the stores are closed. */
void shared_history_free(struct shared_history *log);

static inline bool shared_history_covers(const struct section *section)
{
	return ((const struct section_access *)section->access)->shares_history;
}

/* The beginning of the keys of the section's shared history; NULL: its locks are local. */
const char *shared_history_stem(const struct section *section);
/* Orders sections that have a shared history, as for qsort(3). Return: 0 if it is the same one. */
int shared_history_compare(const struct section *a, const struct section *b);
/* The key of a part of the section's history. Return: for key_set_unref(). */
struct key_set *shared_history_key(const struct section *section, enum shared_history_part part);
/* Notes why the section's history cannot be written. @text: NULL: it can */
void shared_history_note_failure(const struct section *section, const char *text);

/* Queues the line of a grant or an end. Callbacks of the core may call this. */
void shared_history_add(struct shared_history *log, const struct section *section,
			const struct history_record *record);
/* Queues the success of a job. @ended_us: from server_now_us() */
void shared_history_add_success(struct shared_history *log, const struct section *section,
				const char *name, int64_t ended_us);
/* Queues the record of a job. The section need not share its history. */
void shared_history_add_record(struct shared_history *log, const struct section *section,
			       const struct job_state *job);
/* Sends all queued lines without the usual pause. */
void shared_history_flush(struct shared_history *log);
/* True while lines are due or on their way. Lines that wait for a retry don't count. */
bool shared_history_is_writing(const struct shared_history *log);
/* True while any line is unwritten, as in an outage, for up to an hour after the latest one. */
bool shared_history_has_backlog(const struct shared_history *log);
/*
 * For a client that is about to exit: sends the lines of its locks.
 * Return: true until the store has answered, which takes at most one command timeout.
 */
bool shared_history_delays_exit(struct session *session);

#endif
