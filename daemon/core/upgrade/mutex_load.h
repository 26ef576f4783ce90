/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_UPGRADE_MUTEX_LOAD_H
#define REDMUTEXD_CORE_UPGRADE_MUTEX_LOAD_H
/* Loads the records of one mutex, for table_load.c. Functions return false for invalid records. */
#include "core/upgrade/table_save.h"
#include "util/record.h"

struct table_loader {
	struct table *table;
	struct table_finder *finder;
	const struct record *record;
	struct mutex *mutex;	      /* the mutex being loaded; NULL: none yet */
	struct slot *slot;	      /* the slot to which the next locks belong */
	struct key_set *next_key_set; /* becomes mutex->next_key_set, see meet_configuration() */
	uint32_t n_indexed;	      /* the number of entries in the index; 0: there is none */
	bool is_from_backlog;	      /* the mutex is loaded from the backlog */
	unsigned n_held;	      /* number of loaded mutexes with a lock */
	char *why;
	size_t size;
};

static inline int64_t loader_number(const struct table_loader *load, const char *key, int64_t max)
{
	return record_number_within(load->record, key, 0, max, 0);
}

static inline bool loader_flag(const struct table_loader *load, const char *key)
{
	return record_number(load->record, key) != 0;
}

static inline struct holder *loader_holder(const struct table_loader *load, const char *key)
{
	return load->finder->holder(load->finder, (uint64_t)loader_number(load, key, INT64_MAX));
}

/* Notes why the records are invalid. Return: always false. */
__attribute__((format(printf, 2, 3))) bool loader_refuse(struct table_loader *load,
							 const char *format, ...);

/* Loads a record "mutex". The records that follow belong to that mutex. */
bool mutex_load_begin(struct table_loader *load);
/* Loads a slot, lock, waiter or task of the mutex. Ignores records of other types. */
bool mutex_load_part(struct table_loader *load);
/* Checks the mutex after its last record is loaded, and lets it resume its work. */
bool mutex_load_finish(struct table_loader *load);
/* Undoes the links and the charge that stood for this lock while it was in the backlog. */
bool mutex_load_unlink_lock(struct table_loader *load);

#endif
