/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_BACKLOG_H
#define REDMUTEXD_CORE_DATA_BACKLOG_H
/*
 * Work on mutexes that the previous process has left, and that can wait: after an upgrade, loading
 * the quiet mutexes and the keys of an in-process store; after a crash, adopting or removing locks.
 * Doing this work before the first client is served would take half a second. So each piece of work
 * has an entry in the backlog. To take an entry means to remove it and do its work. That happens
 * when its name is looked up, when one of its holders ends, or in the background.
 *
 * The entries are in an index without pointers, so the next process can use the same index.
 */
#include <stddef.h>
#include <stdint.h>

#include "core/data/holder.h"
#include "proto/name.h"

/* Where the owner of the backlog finds the work: bytes of records, or cells of the journal. */
struct backlog_range {
	uint32_t at, len; /* len is above 0 */
};

/* The kind of an entry's name. A mutex and a key may have the same name. */
enum backlog_kind { BACKLOG_MUTEX, BACKLOG_KEY };

struct backlog {
	/* Does the work of an entry that was just removed from the backlog. */
	void (*take_over)(struct backlog *backlog, struct backlog_range range);
	/* Frees the backlog, even if entries are left. */
	void (*free)(struct backlog *backlog);

	struct backlog_index *index; /* at the beginning of the caller's memory */
	/* Hash table by name. Each bucket has the number of its newest entry; 0: it is empty. */
	uint32_t *buckets;
	struct backlog_entry *entries; /* [1..n], in the order in which they were added */
	uint32_t next;		       /* all entries before this one are taken */
	bool is_taking;		       /* take_over() is running */
};

/* The size in bytes of an index for at most n entries. */
size_t backlog_bytes(uint32_t n);
/* Makes an empty backlog. @memory: borrowed; backlog_bytes(n) zeroed bytes */
void backlog_init(struct backlog *backlog, void *memory, uint32_t n);
/* Uses an index that another process has made. Return: false if it is of another format. */
bool backlog_open(struct backlog *backlog, void *memory, size_t size);
/* The number of entries that can still be added. */
uint32_t backlog_room(const struct backlog *backlog);
/* The number of the newest entry. */
uint32_t backlog_n_added(const struct backlog *backlog);

/* Adds an entry to a backlog that has room. Return: its number, from 1 on. */
uint32_t backlog_add(struct backlog *backlog, enum backlog_kind kind, struct span name,
		     struct backlog_range range);
/*
 * backlog_link - link a holder to the entry with this number
 *
 * A link needs as much room in the index as an entry. An entry can have many holders. The caller
 * decrements `of_holder->n` when the entry is taken or removed.
 * Return: the number of the link.
 */
uint32_t backlog_link(struct backlog *backlog, uint32_t number, struct holder_backlog *of_holder);
/* Removes an entry without calling take_over(). Return: its range. */
struct backlog_range backlog_remove(struct backlog *backlog, uint32_t number);

/*
 * Removes the entries with this name (or, rarely, with the same hash), and calls take_over() for
 * each. Does nothing if called from take_over(), which looks up the name of its own entry.
 */
void backlog_take_name(struct backlog *backlog, enum backlog_kind kind, struct span name);
/* Removes the same entries as backlog_take_name(), but calls note() for each. */
void backlog_remove_name(struct backlog *backlog, enum backlog_kind kind, struct span name,
			 void (*note)(struct backlog *backlog, struct backlog_range range));
/* Removes one entry linked to the holder, and calls take_over(). Return: false if none was left. */
bool backlog_take_linked(struct backlog *backlog, struct holder_backlog *of_holder);
/* Removes at most n entries, and calls take_over() for each. Return: whether more are left. */
bool backlog_take(struct backlog *backlog, size_t n);

#endif
