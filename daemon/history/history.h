/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_HISTORY_H
#define REDMUTEXD_HISTORY_HISTORY_H
/*
 * The history of finished locks. Requests are answered from memory, and a file keeps a copy for the
 * next daemon.
 *
 * An entry is the ITEM line that LOG sends, both in memory and in the file. A job also has an entry
 * while it runs, so that it leaves a trace if no daemon sees it end. The file has these lines:
 *
 *	ITEM name ...		a finished lock
 *	BEGIN id ITEM name ...	a lock was granted; this is its entry if its end remains unknown
 *	END id			discard that entry; an ITEM follows, unless the lock was never used
 *	LAST ITEM name ...	the time of a user's last success among the evicted entries
 *	REFUSED ITEM name ...	a job did not run; with tries=, this replaces its earlier tries
 *	WRONG ITEM name ...	discard the entry that has this ITEM line; its correction follows
 *	JOB name ...		see job_states.h
 *
 * The entry of a job has status=, or else its line ends in job=yes, which LOG does not send. Each
 * release skips the lines and members that it does not know.
 *
 * When the history is full, the user with the most bytes loses an entry. So a flood cannot reduce
 * another user to less than an equal share. The entries of libraries go before those of jobs, until
 * they have only a quarter of that user's bytes. The LAST lines have a limit of their own.
 */
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>
#include <time.h>

#include "history/job_states.h"
#include "proto/reply.h"
#include "util/keyed_hash.h"

constexpr int HISTORY_BYTES_MAX = 1 << 20; /* of all entries; the file has at most twice that */
constexpr int HISTORY_SUCCESS_BYTES_MAX = 1 << 18;	/* of all LAST lines */
constexpr int HISTORY_LINE_MAX = PROTO_REPLY_MAX - 128; /* leaves room in a reply for a tag */
constexpr int HISTORY_NO_STATUS = -1;

/* The result= of a job that was refused its lock. */
#define HISTORY_NOT_RUN "not_run"

/* A lock. The strings are borrowed, and may be NULL from `note` on. */
struct history_record {
	uint64_t lock_id; /* from history_lock_id() */
	const char *name;
	uid_t uid;
	pid_t pid;
	int64_t start_ms; /* of the grant, since the Unix epoch */
	int64_t waited_ms, held_ms;
	uint64_t slot_mask; /* bit 0 is slot 1; 0: the mutex has no slots */
	const char *result; /* the word for result= */
	int status;	    /* the command's exit status, or HISTORY_NO_STATUS */
	bool has_failed;    /* the holder has reported that its work failed */
	unsigned depth;	    /* 0: the lock is not nested */
	const char *note;
	const char *command, *dir; /* private to the user */
	const char *cause;	   /* of a loss or a refusal */
	bool is_job;

	/* Only for the shared history, where `user` replaces the uid. */
	const char *host, *user, *comm;
	int64_t ttl_ms;
	bool is_shared, is_unused;
};

enum history_state {
	HISTORY_FINISHED,
	HISTORY_RUNNING,
	HISTORY_INHERITED, /* it was running under an earlier process, and may have ended since */
};

struct history_entry {
	TAILQ_ENTRY(history_entry) entry, user_entry;
	uint64_t id; /* ascending; valid within one process */
	enum history_state state;
	uint64_t lock_id;  /* BEGIN: the id. LAST: a hash of name and user. Otherwise 0 */
	UT_hash_handle hh; /* by lock_id, unless that is 0 */
	/*
	 * A finished lock, for hh: its lock_id if this process has added the entry, and a hash of
	 * its line if that was read from the file. Otherwise 0.
	 */
	uint64_t finished_id;
	uid_t uid;
	struct span name; /* decoded */
	/* The line without ITEM and its LF, and the part of it that other users may see. */
	struct span text, public_text;
	/* For history_usual_ms(): a hash of name and command; 0: the command did not finish. */
	uint64_t job_hash;
	int64_t held_ms, end_ms;
	bool is_job;
	bool is_success; /* of a command that was not nested */
	/* A refusal: how many tries it stands for, and when the first ended. Otherwise 0. */
	int64_t n_tries, first_ms;
	uint64_t refusal_id; /* while more tries may be added: a hash of name and user, for hh */
	struct span line;
	char bytes[];
};

/*
 * What a history knows about the last success of a name. If that lies in the future, it does not
 * count, and covered_ms is 0.
 */
struct last_success {
	int64_t age_ms;	    /* INT64_MAX: none is recorded */
	int64_t covered_ms; /* older successes may have been dropped; INT64_MAX: none was */
};

struct history;

/* The clock of the history: milliseconds since the Unix epoch. */
static inline int64_t history_now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

/* Return: the path of the history that belongs to a state file, to be freed. */
[[nodiscard]] char *history_path(const char *state_file);

/* Loads the entries of a file, and drops damaged ones. @path: NULL: keep entries in memory only */
[[nodiscard]] struct history *history_open(const char *path);
/* Waits up to a second for entries that are not written yet, and frees the history. Accepts NULL.
 */
void history_close(struct history *history);
/* Waits a moment for entries that are not written yet, before an upgrade. Accepts NULL. */
void history_flush(struct history *history);

/*
 * history_move - merge the history of the state file @from, if it has one, into that of @to
 * @keep: leave a copy at @from
 *
 * Neither history may be open. Entries that both have are kept once.
 */
void history_move(const char *from, const char *to, bool keep);

/* Identifies a lock across restarts, without revealing its token. Return: never 0. */
uint64_t history_lock_id(const char *token);

/* Removes the word and the id after it from the line. Return: the id, or 0 for any other line. */
uint64_t history_take_lock_id(struct span *line, const char *word);
/* Begins an ITEM line with the members that other users may see. */
void history_write_public(struct reply_writer *w, char *line, size_t size,
			  const struct history_record *record);

/* These functions mask anything that looks like a token, and never wait for the disk. */
/* Adds the entry of a lock that is held, unless it has one. */
void history_begin(struct history *history, const struct history_record *record);
/* Adds the entry of a finished lock. Its earlier entry, if any, supplies a missing command. */
void history_add(struct history *history, const struct history_record *record);
/* Like history_add(), but replaces any entry that it has made of this lock, keeping its command. */
void history_correct(struct history *history, const struct history_record *record);
/* Adds a refusal. If the user's newest entry of that job has the same cause, counts it there. */
void history_add_refusal(struct history *history, const struct history_record *record);
/* Removes the entry that history_begin() has added, if any. */
void history_discard(struct history *history, uint64_t lock_id);

/* True if history_begin() was called for the lock, perhaps by an earlier process. */
bool history_has_begun(const struct history *history, const char *token);
/* Sets the state of an inherited entry. Does nothing if the lock has no such entry. */
void history_settle(struct history *history, uint64_t lock_id, enum history_state state);

/*
 * The entries from the newest to the oldest. @newer: NULL for the first.
 * Return: NULL at the end.
 */
const struct history_entry *history_next(const struct history *history,
					 const struct history_entry *newer);

/* The age from which entries may have been evicted, or INT64_MAX. @now_ms: since the Unix epoch */
int64_t history_covered_ms(const struct history *history, int64_t now_ms);
struct last_success history_last_success(const struct history *history, struct span name,
					 int64_t now_ms);

const struct job_states *history_jobs(const struct history *history);
/* Like job_states_put(), and writes the state to the file. */
void history_put_job(struct history *history, const struct job_state *state);

/* The median time for which the user's command has held this lock lately; -1: too few entries. */
int64_t history_usual_ms(const struct history *history, uid_t uid, const char *name,
			 const char *command);

#endif
