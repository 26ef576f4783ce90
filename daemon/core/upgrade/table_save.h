/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_UPGRADE_TABLE_SAVE_H
#define REDMUTEXD_CORE_UPGRADE_TABLE_SAVE_H
/*
 * Upgrades: writes everything that the table knows as records, and loads it in the new process.
 *
 * The new process does not get the answers to open commands. It repeats the commands that set or
 * remove a value, with the same value. It sends a new LOOK or EXTEND for the requests that wait for
 * one. Only BREAK cannot be repeated.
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
	 * Only for table_load_indexed(), which loads some mutexes later: see backlog.h. The finder,
	 * its holders and the text of the records have to stay valid until this call.
	 */
	void (*release)(struct table_finder *finder);
	/* Called if a mutex that is loaded later has invalid records: the table is incomplete. */
	void (*fail)(struct table_finder *finder, const char *why);
	/* Called between two records, so that the caller can do other work. May be NULL. */
	void (*pause)(struct table_finder *finder);
};

/* The records that table_presave() has written, and their index. */
struct table_presave {
	struct span text; /* all records, from their first byte on */
	void *index;	  /* writable */
	size_t index_size;
	/* The in-process store, which has to exist until finder->release(); NULL: none. */
	struct store *store;
};

/* Number of open commands. @n_breaks: out, how many of them are BREAKs */
unsigned table_n_commands(const struct table *table, unsigned *n_breaks);
/* Number of open comparisons. An upgrade need not wait for them: it compares all locks anyway. */
unsigned table_n_checks(const struct table *table);

/*
 * table_save - write all records
 *
 * All answers must be delivered first, by table_deliver(). The table does not change.
 */
void table_save(struct table *table, struct record_writer *w, struct table_namer *namer);

/* The parts of table_save(), for table_presave.c. */
struct table_saver {
	struct table *table;
	struct record_writer *w;
	struct table_namer *namer;
};

/* Writes the records that belong to no mutex. */
void table_save_head(struct table_saver *save);
/* Writes a mutex with its slots, locks, waiters and tasks. */
void table_save_mutex(struct table_saver *save, const struct mutex *mutex);
/*
 * Can the next process load the mutex later? It can if no request or command is open, and no lock
 * ends within ten seconds.
 * @until_next_event: count these seconds from the next renewal or comparison, and not from now
 */
bool mutex_is_quiet(const struct mutex *mutex, bool until_next_event);

/*
 * table_load - load all records at once
 * @table: new, but configured; the configuration may differ from that of the old process
 * @reader: records of other types are skipped
 * @why: out, the reason for a failure
 *
 * Return: false if the records are invalid. The caller must then call table_abandon(), which
 * answers the requests that were already loaded.
 */
bool table_load(struct table *table, struct record_reader reader, struct table_finder *finder,
		char *why, size_t size);

/*
 * table_load_indexed - load the last records now, and the records written ahead later
 * @presave: its memory has to stay valid until finder->release(), which must not be NULL
 * @reader: covers only the part of presave->text that table_presave_finish() wrote
 *
 * table_can_index() must be true. The other parameters and the result are as for table_load().
 */
bool table_load_indexed(struct table *table, const struct table_presave *presave,
			struct record_reader reader, struct table_finder *finder, char *why,
			size_t size);
/* Does the index have the format of this release? If not, table_load() reads all records. */
bool table_can_index(const struct table_presave *presave);

/* Names of commands and requests in records. */
extern const char *const save_verb_words[STORE_COOLDOWN + 1];
extern const char *const save_kind_words[N_REQUEST_KINDS];

#endif
