/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_TABLE_SAVE_H
#define REDMUTEXD_CORE_TABLE_SAVE_H
/*
 * Upgrades: writes everything that the table knows as records, and loads it in the new process.
 *
 * The new process does not get the answers to open commands. It repeats those that store or remove
 * a value, with the same value. It sends a new LOOK or EXTEND for the requests that wait for one.
 * Only BREAK cannot be repeated.
 */
#include "core/table.h"
#include "util/record.h"

/*
 * Records refer to objects of the caller by numbers above 0, which these functions return. For a
 * request whose client is gone, request() returns 0, and the request is not saved.
 */
struct table_namer {
	uint64_t (*holder)(struct table_namer *namer, const struct holder *holder);
	uint64_t (*request)(struct table_namer *namer, const struct lock_request *request);
	/* @section: of the present configuration, or an older one that a mutex still uses */
	uint64_t (*section)(struct table_namer *namer, const struct section *section);
};

/* Finds objects by their numbers in the records. All functions return NULL for an unknown one. */
struct table_finder {
	struct holder *(*holder)(struct table_finder *finder, uint64_t name);
	/* Return: a request with the members that a caller of mutex_request() has to set. */
	struct lock_request *(*request)(struct table_finder *finder, uint64_t name);
	struct section *(*section)(struct table_finder *finder, uint64_t name);
	/*
	 * The finder, its holders and the text of the records have to stay valid until this call.
	 * It can come long after table_load(), which loads some mutexes later: see backlog.h. NULL:
	 * load all mutexes at once
	 */
	void (*release)(struct table_finder *finder);
	/* Called if a mutex that is loaded later has invalid records: the table is incomplete. */
	void (*fail)(struct table_finder *finder, const char *why);
	/* Called between two records, so that the caller can do other work. May be NULL. */
	void (*pause)(struct table_finder *finder);
};

/* The records that table_write_ahead() has written, and their index. */
struct table_ahead {
	struct span text; /* from the first byte of all records on */
	void *index;	  /* writable */
	size_t index_size;
};

/* Number of open commands. @n_breaks: out, how many of them are BREAKs */
unsigned table_n_commands(const struct table *table, unsigned *n_breaks);

/*
 * Most mutexes are only held, and their records stay the same for seconds. These can be written
 * ahead while clients are served, so that table_save() has little left to do. A record that an
 * event has outdated is made void, and written again.
 */

/* The number of entries that the index for this table should have room for. */
uint32_t table_ahead_n_entries(const struct table *table);
/*
 * table_ahead_begin - begin to write ahead
 * @w, @namer: borrowed until table_ahead_end(); table_save() has to get the same. The numbers of
 * holders and sections have to stay the same, too: see table_ahead_rename()
 * @index: borrowed; backlog_bytes(n_entries) zeros
 */
void table_ahead_begin(struct table *table, struct record_writer *w, struct table_namer *namer,
		       void *index, uint32_t n_entries);
/* Writes a portion. Return: whether more is left. */
bool table_write_ahead(struct table *table);
/* Has table_write_ahead() seen each mutex once? Only then table_save() can be called. */
bool table_ahead_has_all(const struct table *table);
/* Outdates the records of a holder's locks. To be called before the holder gets another number. */
void table_ahead_rename(struct table *table, const struct holder *holder);
/* About the number of mutexes that table_save() would write now. */
size_t table_n_unsaved(const struct table *table);
/* Stops keeping track of changes. Does nothing without table_ahead_begin(). */
void table_ahead_end(struct table *table);

/*
 * table_save - write all records, except those that were written ahead and are still true
 *
 * Call table_deliver() first, since no answer may be left. The table does not change.
 */
void table_save(struct table *table, struct record_writer *w, struct table_namer *namer);

/*
 * table_load - load all records
 * @table: new, but configured; the configuration may differ from that of the old process
 * @reader: records of other types are skipped
 * @why: out, the reason for a failure
 *
 * Return: false: the records are invalid. Then only table_abandon() may follow, after which the
 * loaded requests are answered.
 */
bool table_load(struct table *table, struct record_reader reader, struct table_finder *finder,
		char *why, size_t size);

/*
 * table_load_indexed - load the records of table_save(), and put off those written ahead unread
 * @ahead: its memory has to stay valid until finder->release(), which must not be NULL
 * @reader: of the records of table_save() only, which are in ahead->text
 *
 * The index has to be one for which table_can_index() is true. Otherwise as table_load().
 */
bool table_load_indexed(struct table *table, const struct table_ahead *ahead,
			struct record_reader reader, struct table_finder *finder, char *why,
			size_t size);
/* Has the index the format of this release? Without it, table_load() reads all records. */
bool table_can_index(const struct table_ahead *ahead);

/* Names of commands and requests in records. */
extern const char *const save_verb_words[STORE_REST + 1];
extern const char *const save_kind_words[N_REQUEST_KINDS];

#endif
