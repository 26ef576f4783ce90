/* SPDX-License-Identifier: MIT */
/* Upgrades: a new table takes over the state of a daemon (promise 8). */
#include "config.h"

#include "world.h"

#include <stdlib.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "core/upgrade/table_presave.h"
#include "jobs.h"
#include "nodes.h"
#include "util/alloc.h"
#include "util/record.h"

enum { MAX_SECTIONS = 1024, NAME_OF_NOBODY = 1, INDEX_ENTRIES = 1500 };

/* Maps objects of the old process to those of the new one. */
struct names {
	struct table_namer namer;
	struct table_finder finder;
	struct daemon *daemon;
	TAILQ_HEAD(, sim_request) requests; /* open requests, for the new table */
	struct section *old[MAX_SECTIONS];  /* referenced until the process ends */
	struct section *sections[MAX_SECTIONS];
	unsigned n_sections;
	bool released; /* the core has loaded everything */
};

struct upgrade {
	struct names names;
	struct record_writer w;
	struct presave presave;
	void *index;	/* NULL: nothing is written ahead */
	size_t rest_at; /* the offset of the first record that was not written ahead */
};

/* ------------------------------------------------------------------ names */
static uint64_t name_holder(struct table_namer *, const struct holder *holder)
{
	return holder->kind == HOLDER_NOBODY ? NAME_OF_NOBODY : (uintptr_t)holder;
}

static struct holder *find_holder(struct table_finder *finder, uint64_t name)
{
	struct names *names = container_of(finder, struct names, finder);

	/*
	 * Sessions and processes keep their addresses. The holder of locks with owner=none belongs
	 * to the table.
	 */
	return name == NAME_OF_NOBODY ? table_nobody(names->daemon->table)
				      : (struct holder *)(uintptr_t)name;
}

static uint64_t name_request(struct table_namer *, const struct lock_request *request)
{
	return (uintptr_t)request;
}

static struct lock_request *find_request(struct table_finder *finder, uint64_t name)
{
	struct names *names = container_of(finder, struct names, finder);
	struct sim_request *request;

	TAILQ_FOREACH (request, &names->requests, entry) {
		if (request->was == name)
			return &request->request;
	}
	return names->daemon->world->nested ? jobs_find_request(names->daemon, name) : NULL;
}

static void release(struct table_finder *finder)
{
	container_of(finder, struct names, finder)->released = true;
}

static void refuse(struct table_finder *finder, const char *why)
{
	const struct daemon *daemon = container_of(finder, struct names, finder)->daemon;

	world_fail(daemon->world, "d%d: can't go on: %s", daemon->index, why);
}

static void section_free(struct section *section)
{
	free(section->name);
	free(section->key);
	free(section);
}

/* Copies the section. take_over() gives the copy its store. */
static uint64_t name_section(struct table_namer *namer, const struct section *section)
{
	struct names *names = container_of(namer, struct names, namer);
	struct section *copy;
	unsigned i;

	for (i = 0; i < names->n_sections && names->old[i] != section; i++)
		;
	if (i < names->n_sections)
		return i + 1;
	if (i == MAX_SECTIONS)
		world_fail(names->daemon->world, "too many sections");
	copy = xcalloc(1, sizeof(*copy));
	copy->name = xstrdup(section->name);
	copy->key = xstrdup(section->key);
	copy->family = section->family;
	copy->settings = section->settings;
	copy->free = section_free;
	names->old[i] = section_ref((struct section *)section);
	names->sections[i] = section_ref(copy);
	names->n_sections++;
	return i + 1;
}

static struct section *find_section(struct table_finder *finder, uint64_t name)
{
	struct names *names = container_of(finder, struct names, finder);

	return name >= 1 && name <= names->n_sections ? names->sections[name - 1] : NULL;
}

/* ------------------------------------------------------------------ upgrade */
/* Copies an open request for the new table. */
static void request_again(struct names *names, struct sim_request *old)
{
	struct sim_request *request = xcalloc(1, sizeof(*request));
	const struct lock_request *base = &old->request;

	*request = *old;
	request->was = (uintptr_t)base;
	request->request = (struct lock_request){
		.done = base->done,
		.owner = base->owner,
		.acquirer = base->acquirer,
		.credentials = base->credentials,
		.wait_us = base->wait_us,
		.options.ttl_ms = base->options.ttl_ms,
		.options.renew = base->options.renew,
		.note = base->note,
		.announce = base->announce,
		.reacquires = base->reacquires,
		.options.shared = base->options.shared,
		.options.hold_ms = base->options.hold_ms,
		.no_cooldown = base->no_cooldown,
		.slot_no = base->slot_no,
	};
	memcpy(request->request.token, base->token, TOKEN_SIZE);
	if (base->owner && base->owner->kind == HOLDER_NOBODY)
		request->of_nobody = true;
	if (old->client && old->client->acquire == old)
		old->client->acquire = request;
	TAILQ_INSERT_TAIL(&names->requests, request, entry);
}

/* Asserts that the new table has all locks. */
static void find_locks(struct daemon *daemon)
{
	struct sim_lock *held;

	TAILQ_FOREACH (held, &daemon->locks, daemon_entry) {
		const char *word = mutex_word(held->mutex);
		struct mutex *mutex = table_peek(daemon->table, word, strlen(word));
		const struct lock *lock = mutex ? view_find_lock(mutex, held->token) : NULL;

		if (!held->known)
			continue;
		if (!lock)
			world_fail(daemon->world, "d%d: %.6s was lost over an upgrade",
				   daemon->index, held->token);
		if (held->lock)
			held->lock = lock;
	}
}

/* Sometimes reads all records without the index, as the daemon does during a LIST. */
static bool load_table(struct daemon *daemon, struct upgrade *upgrade, char *why, size_t size)
{
	const struct record_writer *w = &upgrade->w;
	const struct table_presave presave = {
		{w->data, w->len}, upgrade->index, backlog_bytes(INDEX_ENTRIES), NULL};
	struct table_finder *finder = &upgrade->names.finder;
	struct record_reader reader;

	if (!record_reader_init(&reader, w->data, w->len))
		return false;
	if (!table_can_index(&presave) || chance(daemon->world, 2000)) {
		upgrade->names.released = true; /* table_load() does not keep the finder */
		return table_load(daemon->table, reader, finder, why, size);
	}
	reader.at = w->data + upgrade->rest_at;
	return table_load_indexed(daemon->table, &presave, reader, finder, why, size);
}

static void take_over(struct daemon *daemon, struct upgrade *upgrade)
{
	struct names *names = &upgrade->names;
	struct sim_request *request;
	char why[160] = "";

	for (unsigned i = 0; i < names->n_sections; i++)
		names->sections[i]->store = daemon->base;
	TAILQ_FOREACH (request, &names->requests, entry) {
		if (request->of_nobody)
			request->request.owner = table_nobody(daemon->table);
	}
	if (!load_table(daemon, upgrade, why, sizeof(why)))
		world_fail(daemon->world, "d%d: can't go on: %s", daemon->index, why);
	while ((request = TAILQ_FIRST(&names->requests))) {
		TAILQ_REMOVE(&names->requests, request, entry);
		TAILQ_INSERT_TAIL(&daemon->requests, request, entry);
		if (request->request.state == REQUEST_IDLE)
			world_fail(daemon->world,
				   "d%d: a request of kind %d was lost over an upgrade",
				   daemon->index, (int)request->request.kind);
	}
}

/* Loads the mutexes that were put off: in a batch, by a reload, and by their names. */
static void take_over_rest(struct daemon *daemon, struct names *names)
{
	struct world *world = daemon->world;

	if (chance(world, 3000))
		table_take_over(daemon->table, random_below(&world->random, N_EXACT));
	if (chance(world, 1000))
		daemon_configure(daemon);
	find_locks(daemon);
	while (table_continue(daemon->table))
		;
	if (!names->released)
		world_fail(world, "d%d: still needs what was there before it", daemon->index);
}

static struct upgrade *upgrade_new(struct daemon *daemon)
{
	struct upgrade *upgrade = xcalloc(1, sizeof(*upgrade));
	struct names *names = &upgrade->names;

	names->namer = (struct table_namer){name_holder, name_request, name_section};
	names->finder = (struct table_finder){find_holder, find_request, find_section,
					      release,	   refuse,	 NULL};
	names->daemon = daemon;
	TAILQ_INIT(&names->requests);
	record_open(&upgrade->w, "sim");
	return upgrade;
}

static void unref_old_sections(const struct names *names)
{
	for (unsigned i = 0; i < names->n_sections; i++)
		section_unref(names->old[i]);
}

static void upgrade_free(struct upgrade *upgrade)
{
	for (unsigned i = 0; i < upgrade->names.n_sections; i++)
		section_unref(upgrade->names.sections[i]);
	record_writer_deinit(&upgrade->w);
	presave_deinit(&upgrade->presave);
	free(upgrade->index);
	free(upgrade);
}

void daemon_give_up_upgrade(struct daemon *daemon)
{
	if (!daemon->upgrade)
		return;
	table_presave_end(daemon->table);
	unref_old_sections(&daemon->upgrade->names);
	upgrade_free(daemon->upgrade);
	daemon->upgrade = NULL;
}

static void begin_presave(struct daemon *daemon)
{
	struct upgrade *upgrade = daemon->upgrade = upgrade_new(daemon);

	upgrade->index = xcalloc(1, backlog_bytes(INDEX_ENTRIES));
	presave_init(&upgrade->presave, &upgrade->w, upgrade->index, INDEX_ENTRIES);
	table_presave_begin(daemon->table, &upgrade->presave, &upgrade->names.namer);
}

/*
 * Asserts that each record that was written ahead, and is not void, would be the same now. A claim
 * at a quorum may have become settled without an event, which the next process can do without.
 */
static void check_ahead(struct daemon *daemon, struct upgrade *upgrade)
{
	const char *const end = upgrade->w.data + upgrade->rest_at;
	struct record_writer now = {0};

	record_open(&now, "sim");
	table_save(daemon->table, &now, &upgrade->names.namer);
	for (const char *line = upgrade->w.data, *next; line < end; line = next) {
		next = (const char *)memchr(line, '\n', (size_t)(end - line)) + 1;
		if (*line != '_' && !memmem(line, (size_t)(next - line), " doubtful=1", 11) &&
		    !memmem(now.data, now.len, line, (size_t)(next - line)))
			world_fail(daemon->world, "d%d: a record is outdated: %.*s", daemon->index,
				   (int)(next - line), line);
	}
	record_writer_deinit(&now);
}

static void save_table(struct daemon *daemon, struct upgrade *upgrade)
{
	while (!table_presave_has_all(daemon->table))
		table_presave(daemon->table);
	upgrade->rest_at = record_offset(&upgrade->w);
	if (upgrade->index)
		table_presave_finish(daemon->table);
	else
		table_save(daemon->table, &upgrade->w, &upgrade->names.namer);
	record_close(&upgrade->w);
	if (upgrade->index)
		check_ahead(daemon, upgrade);
}

void daemon_write_ahead(struct daemon *daemon)
{
	struct world *world = daemon->world;
	uint64_t n_records;

	if (daemon->has_more)
		return;
	if (chance(world, 50))
		daemon_give_up_upgrade(daemon);
	if (!daemon->upgrade)
		begin_presave(daemon);
	while (table_presave(daemon->table) &&
	       (!table_presave_has_all(daemon->table) || chance(world, 9000)))
		;
	if (daemon->table->stopping || !chance(world, 500))
		return;
	/* Completes the records as for a trial, and continues. */
	n_records = daemon->upgrade->w.n_records;
	save_table(daemon, daemon->upgrade);
	record_rewind(&daemon->upgrade->w, daemon->upgrade->rest_at, n_records);
}

void daemon_upgrade(struct daemon *daemon)
{
	struct world *world = daemon->world;
	struct upgrade *upgrade;
	struct sim_request *request;
	unsigned n_breaks;

	daemon_settle(daemon);
	/* A BREAK cannot be repeated, so there is no upgrade while one is open. */
	table_n_commands(daemon->table, &n_breaks);
	if (n_breaks > 0 || !TAILQ_EMPTY(&daemon->inbox))
		return;
	TRACE(world, "d%d: is replaced", daemon->index);
	if (chance(world, 2000))
		daemon_give_up_upgrade(daemon);
	upgrade = daemon->upgrade ? daemon->upgrade : upgrade_new(daemon);
	daemon->upgrade = NULL;
	save_table(daemon, upgrade);
	table_presave_end(daemon->table);
	unref_old_sections(&upgrade->names);
	TAILQ_FOREACH (request, &daemon->requests, entry)
		request_again(&upgrade->names, request);
	daemon_forget(daemon);
	daemon_open(daemon);
	daemon->upgraded_us = world->now_us;
	take_over(daemon, upgrade);
	take_over_rest(daemon, &upgrade->names);
	upgrade_free(upgrade);
	for (int i = 0; i < N_KEYS; i++)
		oracle_cause(daemon, i);
	daemon_turn(daemon);
}

void upgrade_a_daemon(struct world *world)
{
	struct daemon *daemon =
		&world->daemons[random_below(&world->random, world->traits.n_daemons)];

	if (daemon->up && !daemon->stopping && !daemon->frozen)
		daemon_upgrade(daemon);
}
