/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_UPGRADE_PRESAVE_H
#define REDMUTEXD_CORE_UPGRADE_PRESAVE_H
/*
 * Records that an upgrade writes ahead of the switch to the next process, while clients are served.
 * Each mutex, and each key of an in-process store, has an entry in an index, which becomes the
 * backlog of the next process. When a mutex or key changes, its entry is outdated, and its records
 * are written again.
 */
#include "core/data/backlog.h"
#include "util/record.h"

struct presave {
	struct record_writer *w;
	struct backlog index;
	/*
	 * Owned: the ranges of outdated records that presave_void() has yet to mark as void. They
	 * are not marked at once, since another process may be reading the records.
	 */
	struct backlog_range *outdated;
	size_t n_outdated, outdated_size;
};

/* @w, @index: borrowed; @index points to backlog_bytes(n_entries) zeroed bytes */
void presave_init(struct presave *presave, struct record_writer *w, void *index,
		  uint32_t n_entries);
void presave_deinit(struct presave *presave);

/* Is there room for more records, and for n_entries more entries or links in the index? */
bool presave_has_room(const struct presave *presave, uint32_t n_entries);
/* Adds an entry for the records that were written from offset @at on. Return: its number. */
uint32_t presave_add(struct presave *presave, enum backlog_kind kind, const char *name, size_t at);
void presave_outdate(struct presave *presave, uint32_t number);
/* Makes readers skip the records of at most n outdated entries. Return: whether more are left. */
bool presave_void(struct presave *presave, size_t n);

#endif
