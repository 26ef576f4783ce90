/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_HISTORY_H
#define REDMUTEXD_HISTORY_HISTORY_H
/*
 * The history of finished locks. Requests are answered from memory, and a file keeps a copy for the
 * next daemon.
 *
 * An entry is the ITEM line that LOG sends, both in memory and in the file. When the history is
 * full, the user with the most bytes loses their oldest entry, so a flood displaces only its own
 * user's entries.
 */
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "proto/span.h"

enum {
	HISTORY_BYTES_MAX = 1 << 20, /* of all lines; the file has at most twice that */
	HISTORY_NO_STATUS = -1,
};

/* A finished lock. The strings are borrowed, and may be NULL from `note` on. */
struct history_record {
	const char *name;
	uid_t uid;
	pid_t pid;
	int64_t start_ms; /* of the grant, since the Unix epoch */
	int64_t waited_ms, held_ms;
	const char *result; /* the word for result= */
	int status;	    /* the command's exit status, or HISTORY_NO_STATUS */
	const char *note;
	const char *command, *dir; /* private to the user */
};

struct history_entry {
	TAILQ_ENTRY(history_entry) entry, user_entry;
	uint64_t id; /* ascending; valid within one process */
	uid_t uid;
	struct span name; /* decoded */
	/* The line without ITEM and its LF, and the part of it that other users may see. */
	struct span text, public_text;
	/* For history_usual_ms(): a hash of name and command; 0: the command did not finish. */
	uint64_t job_hash;
	int64_t held_ms;
	struct span line;
	char bytes[];
};

struct history;

/* Loads the entries of a file, and drops damaged ones. @path: NULL: keep entries in memory only */
struct history *history_open(const char *path);
/* Calls history_flush(), and frees the history. Accepts NULL. */
void history_close(struct history *history);
/* Waits a moment for entries that are not written yet, before the process ends. Accepts NULL. */
void history_flush(struct history *history);

/* Adds an entry, with anything that looks like a token masked. It never waits for the disk. */
void history_add(struct history *history, const struct history_record *record);

/* The entries from the newest to the oldest. @newer: NULL for the first. Return: NULL at the end */
const struct history_entry *history_next(const struct history *history,
					 const struct history_entry *newer);

/* The median time for which the user's command has held this lock lately; -1: too few entries. */
int64_t history_usual_ms(const struct history *history, uid_t uid, const char *name,
			 const char *command);

#endif
