/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_STATE_FILE_H
#define REDMUTEXD_JOURNAL_STATE_FILE_H
/*
 * Opens and locks the state file, if it belongs to this daemon and has a valid header. journal.h
 * handles the entries.
 */

#include "journal/journal_cell.h"

/* The largest page size, so the cells are page-aligned. */
constexpr int STATE_FILE_HEADER_SIZE = 65536;
constexpr int STATE_FILE_LAST_AT = 64;	   /* the offset of struct journal_last in the header */
constexpr int STATE_FILE_ORIGIN_AT = 1024; /* the offset of struct journal_origin in the header */
constexpr int STATE_FILE_DRAIN_AT = 2048;  /* the offset of struct journal_drain in the header */
/* Cells by which the file grows; they fill whole pages. */
constexpr int STATE_FILE_CHUNK_CELLS = 1024;
constexpr int STATE_FILE_CHUNK_SIZE = STATE_FILE_CHUNK_CELLS * JOURNAL_CELL_SIZE;
constexpr int STATE_FILE_MAX_CHUNKS = 1024;
constexpr int STATE_FILE_V1_CELL_SIZE = 1536; /* in files of version 1 */

/*
 * state_file_open - open and lock the file with that path, or make it
 * @busy: out: another process has locked the file, and did not end within half a second
 *
 * A file that other users could have changed is not used. A damaged file of this daemon is renamed
 * to "<path>.bad" and replaced.
 *
 * Return: a descriptor of a file with a valid header, perhaps of the previous version; or a
 * negative errno, whose reason was logged unless *busy.
 */
[[nodiscard]] int state_file_open(const char *path, bool *busy);

/* A new file beside the state file, which is to take its place. */
struct state_file_draft {
	int fd;	    /* owned; locked */
	char *path; /* owned; NULL: the draft was installed */
};

/*
 * state_file_begin - create an empty draft for the state file at @path
 * @directory_mode: for the directories of the path that do not exist
 *
 * These two functions return 0 or a negative errno, and log nothing. After success, the caller
 * calls state_file_end().
 */
int state_file_begin(struct state_file_draft *draft, const char *path, mode_t directory_mode);
/* Renames the draft to @path. Fails with -EWOULDBLOCK if another daemon has locked a file there. */
int state_file_install(struct state_file_draft *draft, const char *path);
/* Closes the draft, and removes it unless it was installed. */
void state_file_end(struct state_file_draft *draft);

/* Return: the version of the file's format (1 or 2), or 0 if it is not a state file. */
int state_file_version(int fd);

#endif
