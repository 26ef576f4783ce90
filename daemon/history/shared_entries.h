/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_SHARED_ENTRIES_H
#define REDMUTEXD_HISTORY_SHARED_ENTRIES_H
/*
 * The entries of the history that daemons share through a store. A stored line is the lock's id in
 * 16 hexadecimal digits, a space, and an ITEM line as in the reply to LOG. The line of a grant has
 * result=unknown, and the line of the lock's end replaces it. Anybody who can write to the store
 * can write lines, so they are not trusted. Readers skip unknown members.
 *
 * Lines with the invalid name % are not entries:
 *
 *	0 ITEM % dropped=TIME	entries that ended until then may have been dropped
 *	ID ITEM % unused	the lock was never used, so the line of its grant is void
 */
#include "history/history.h"
#include "proto/reply.h"

/* The most entries that one reader collects. Two full keys have about 800. */
constexpr int SHARED_ENTRIES_MAX = 20000;

struct shared_entry {
	uint64_t lock_id;
	int64_t order; /* positive; sorts entries by their end, and serves as before= */
	int64_t start_ms;
	int64_t ttl_ms;	  /* the lease */
	unsigned slot_no; /* from 1 on */
	bool is_shared;
	bool is_unused; /* only lock_id is set; sorting removes all entries of this lock */
	bool is_open;	/* no end was recorded */
	char *name;	/* decoded */
	char *line;	/* the ITEM line with its valid members, without an LF */
};

struct shared_entries {
	struct shared_entry *list;
	size_t n, size;
	int64_t dropped_ms; /* entries that ended until then may be missing; 0: none is */
};

/* Writes a line for the store, without the command line. Return: its length, with the LF. */
size_t shared_entry_format(const struct history_record *record, char line[PROTO_REPLY_MAX]);
/* Return: the name as it appears in a line, to be freed. */
[[nodiscard]] char *shared_entry_encode_name(struct span name);

/* Adds the entries of stored lines, and skips damaged ones. */
void shared_entries_parse(struct shared_entries *entries, struct span lines);
/* Keeps one entry of each lock, puts the newest first, and makes each `order` unique. */
void shared_entries_sort(struct shared_entries *entries);
void shared_entries_deinit(struct shared_entries *entries);

/* True if a later entry shows that the lock of an open entry has ended. */
bool shared_entries_supersede(const struct shared_entries *entries,
			      const struct shared_entry *entry);
/*
 * True if the present holder of the entry's slot may be the entry's holder, within its lease.
 * @announced: the holder's description in the store; NULL: none
 */
bool shared_entry_may_be_holder(const struct shared_entry *entry, const char *announced);

/*
 * Cuts a string of whole lines that is longer than @max_len bytes. Drops ordinary lines before
 * failures, and older ones first, and adds a line that notes the gap.
 * Return: the new length.
 */
size_t shared_lines_trim(char *lines, size_t max_len);

/* Combines the answers of all servers that were asked for a last success. */
struct last_success shared_success_parse(struct span lines);

#endif
