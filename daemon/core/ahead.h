/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_AHEAD_H
#define REDMUTEXD_CORE_AHEAD_H
/*
 * Records that an upgrade writes ahead, while clients are served. Each mutex, and each key of an
 * in-process store, has an entry in an index, which becomes the backlog of the next process. When
 * one of them changes, its entry is outdated, and its records are written again.
 */
#include "core/backlog.h"
#include "util/record.h"

struct ahead {
	struct record_writer *w;
	struct backlog index;
	/*
	 * Owned: outdated records that are not void yet. ahead_void() changes the text later, since
	 * another process may be reading it when a mutex changes.
	 */
	struct backlog_range *outdated;
	size_t n_outdated, outdated_size;
};

/* @w, @index: borrowed; the index is backlog_bytes(n_entries) zeros */
void ahead_init(struct ahead *ahead, struct record_writer *w, void *index, uint32_t n_entries);
void ahead_deinit(struct ahead *ahead);

/* Can records with this number of entries and links be written? */
bool ahead_has_room(const struct ahead *ahead, uint32_t n_entries);
/* Adds an entry for the records from offset @at to the end of the text. Return: its number */
uint32_t ahead_add(struct ahead *ahead, enum backlog_kind kind, const char *name, size_t at);
void ahead_outdate(struct ahead *ahead, uint32_t number);
/* Makes the records of at most n outdated entries void. Return: whether more are left */
bool ahead_void(struct ahead *ahead, size_t n);

#endif
