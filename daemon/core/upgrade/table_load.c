/* SPDX-License-Identifier: MIT */
/* Loads a table from the records of the previous process: some mutexes at once, others later. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "core/data/backlog.h"
#include "core/state/state.h"
#include "core/table_drain.h"
#include "core/upgrade/mutex_load.h"
#include "core/upgrade/saved_fields.h"
#include "core/upgrade/table_save.h"
#include "proto/name.h"
#include "util/alloc.h"

static void load_table(struct table_loader *load)
{
	load->table->unsettled_until_us = loader_number(load, "unsettled_us", TIME_MAX);
	record_get_rows(load->record, table_stats_rows, &load->table->stats);
	load->table->drain.quiet_us = loader_number(load, "drain_quiet_us", TIME_MAX);
	table_drain_restore(load->table, loader_number(load, "drain_until_us", TIME_MAX),
			    loader_number(load, "drain_is_waiting", 1));
}

static void load_fence_seen(struct table_loader *load)
{
	char *name = record_text(load->record, "section");
	const int64_t fence = loader_number(load, "fence", STORE_FENCE_LIMIT);

	for (size_t i = 0; name && i < load->table->sections->n; i++)
		if (strcmp(load->table->sections->all[i]->name, name) == 0)
			section_note_fence(load->table->sections->all[i], fence);
	free(name);
}

static bool load_released(struct table_loader *load)
{
	struct table *table = load->table;
	char name[PROTO_NAME_MAX + 1];
	struct released *released;

	if (!record_copy_text(load->record, "name", name, sizeof(name)) || !*name)
		return loader_refuse(load, "missing name in record of a released lock");
	released = released_add(&table->released, name);
	if (record_get_rows(load->record, released_rows, released) ||
	    strlen(released->value) != TOKEN_LEN)
		return loader_refuse(load, "invalid token in record of a released lock");
	table->release_again = table->released.n; /* see release_again_store_event() */
	return true;
}

/* Gives a holder its links in the index. */
static bool load_indexed(struct table_loader *load)
{
	struct holder *holder = loader_holder(load, "holder");
	const uint32_t n = (uint32_t)loader_number(load, "n", load->n_indexed);

	if (!holder || n == 0 || holder->backlog.n > 0)
		return loader_refuse(load, "lock index refers to an unknown holder");
	holder->backlog =
		(struct holder_backlog){(uint32_t)loader_number(load, "first", UINT32_MAX), n};
	return true;
}

/* Charges the locks of a user that are in the index. */
static void load_charged(struct table_loader *load)
{
	const struct credentials credentials = {
		.uid = (uid_t)loader_number(load, "uid", UINT32_MAX)};
	struct ledger *ledger = load->table->env.ledger;

	ledger->class->inherit(ledger, &credentials,
			       loader_flag(load, "lasting") ? CHARGE_LASTING_LOCK : CHARGE_LOCK,
			       (uint32_t)loader_number(load, "n", load->n_indexed));
}

static bool load_record(struct table_loader *load)
{
	if (record_is(load->record, "mutex"))
		return mutex_load_finish(load) && mutex_load_begin(load);
	if (record_is(load->record, "indexed") && load->n_indexed > 0)
		return load_indexed(load);
	if (record_is(load->record, "released"))
		return load_released(load);
	if (record_is(load->record, "charged") && load->n_indexed > 0)
		load_charged(load);
	else if (record_is(load->record, "table"))
		load_table(load);
	else if (record_is(load->record, "fence_seen"))
		load_fence_seen(load);
	return mutex_load_part(load);
}

/* ------------------------------------------------------------------ mutexes loaded later */

struct saved_backlog {
	struct backlog backlog;
	struct table *table;
	struct table_finder *finder;
	struct span text;    /* the records, to which the backlog's ranges refer */
	struct store *store; /* in-process store that loads the keys; NULL: none */
	unsigned n_held;
};

/* The uid of the lock in these records. A charge does not need the pid. */
static struct credentials credentials_in(struct span records)
{
	static const char key[] = " uid=";
	const char *uid = memmem(records.at, records.len, key, strlen(key));

	return (struct credentials){
		.uid = uid ? (uid_t)strtoul(uid + strlen(key), NULL, 10) : 0,
	};
}

/*
 * Adds the next mutex to the backlog if its record begins with the field "quiet". Such a mutex has
 * exactly two records: its own, and that of its only lock.
 * Return: whether it was added.
 */
static bool add_to_backlog(struct saved_backlog *later, struct record_reader *reader)
{
	static const char *const keys[] = {"quiet", "name"};
	struct span first[2], records;
	struct credentials credentials;
	struct backlog_range range;
	struct holder *holder;

	if (!record_begins(reader, "mutex", keys, first, 2) ||
	    memchr(first[1].at, '%', first[1].len) || backlog_room(&later->backlog) < 2)
		return false;
	holder = later->finder->holder(later->finder, strtoull(first[0].at, NULL, 10));
	if (!holder)
		return false;
	records = record_skip(reader, 2);
	credentials = credentials_in(records);
	table_charge_lock(later->table, &credentials, holder);
	range = (struct backlog_range){(uint32_t)(records.at - later->text.at),
				       (uint32_t)records.len};
	backlog_link(&later->backlog, backlog_add(&later->backlog, BACKLOG_MUTEX, first[1], range),
		     &holder->backlog);
	return true;
}

static bool load_records(struct table_loader *load, struct record_reader *reader,
			 struct saved_backlog *later)
{
	struct record record;
	bool good = true;

	/* cppcheck-suppress autoVariables ; load->record is NULL again on return */
	load->record = &record;
	while (good) {
		if (load->finder->pause)
			load->finder->pause(load->finder);
		if (later && add_to_backlog(later, reader))
			continue;
		if (!record_next(reader, &record))
			break;
		good = load_record(load);
	}
	load->mutex = *reader->why ? NULL : load->mutex;
	good = good && (!*reader->why || loader_refuse(load, "%s", reader->why)) &&
	       mutex_load_finish(load);
	load->record = NULL;
	if (later)
		later->n_held = load->n_held;
	key_set_unref(load->next_key_set);
	return good;
}

static void load_key(struct store *store, struct record_reader *reader)
{
	struct record record;

	while (record_next(reader, &record))
		store->class->load(store, &record);
}

/* Instead of loading a mutex into an abandoned table, undoes the links and charges of its locks. */
static void drop_records(struct table_loader *load, struct record_reader *reader)
{
	static const char *const types[] = {"lock", NULL};
	struct record record;

	/* cppcheck-suppress autoVariables ; load->record is NULL again on return */
	load->record = &record;
	while (record_next_of(reader, types, &record))
		mutex_load_unlink_lock(load);
	load->record = NULL;
}

/* Loads a mutex or a key of the backlog. */
static void take_over(struct backlog *backlog, struct backlog_range range)
{
	struct saved_backlog *later = container_of(backlog, struct saved_backlog, backlog);
	struct record_reader reader = {0};
	char why[160] = "index is inconsistent with the records";
	struct table_loader load = {
		.table = later->table,
		.finder = later->finder,
		.is_from_backlog = true,
		.n_held = later->n_held,
		.why = why,
		.size = sizeof(why),
	};

	if ((size_t)range.at + range.len <= later->text.len &&
	    later->text.at[range.at + range.len - 1] == '\n') {
		reader.at = later->text.at + range.at;
		reader.end = reader.at + range.len;
	}
	if (later->table->abandoned)
		drop_records(&load, &reader);
	else if (later->store && record_begins(&reader, "stored", NULL, NULL, 0))
		load_key(later->store, &reader);
	else if (!record_begins(&reader, "mutex", NULL, NULL, 0) ||
		 !load_records(&load, &reader, NULL))
		later->finder->fail(later->finder, why);
	later->n_held = load.n_held;
}

static void saved_backlog_free(struct backlog *backlog)
{
	struct saved_backlog *later = container_of(backlog, struct saved_backlog, backlog);

	backlog_take(backlog, SIZE_MAX);
	if (later->store)
		later->store->backlog = NULL;
	later->finder->release(later->finder);
	free(later);
}

/* ------------------------------------------------------------------ the whole table */

bool table_load(struct table *table, struct record_reader reader, struct table_finder *finder,
		char *why, size_t size)
{
	struct table_loader load = {.table = table, .finder = finder, .why = why, .size = size};

	return load_records(&load, &reader, NULL);
}

bool table_can_index(const struct table_presave *presave)
{
	struct backlog backlog;

	return presave->index && backlog_open(&backlog, presave->index, presave->index_size);
}

bool table_load_indexed(struct table *table, const struct table_presave *presave,
			struct record_reader reader, struct table_finder *finder, char *why,
			size_t size)
{
	struct table_loader load = {.table = table, .finder = finder, .why = why, .size = size};
	struct saved_backlog *later = xcalloc(1, sizeof(*later));

	*later = (struct saved_backlog){
		.backlog = {.take_over = take_over, .free = saved_backlog_free},
		.table = table,
		.finder = finder,
		.text = presave->text,
		.store = presave->store,
	};
	backlog_open(&later->backlog, presave->index, presave->index_size);
	table->backlog = &later->backlog;
	if (later->store)
		later->store->backlog = &later->backlog;
	load.n_indexed = backlog_n_added(&later->backlog);
	return load_records(&load, &reader, later);
}
