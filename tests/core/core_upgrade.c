/* SPDX-License-Identifier: MIT */
/* Upgrades in simulated time. */
#include "config.h"

#include "core_upgrade.h"

#include <stdio.h>
#include <string.h>

#include "core/data/backlog.h"
#include "util/alloc.h"

/* The clients and requests of one process. An upgrade copies them for the next. */
struct generation {
	struct client clients[UPGRADE_CLIENTS];
	struct call requests[UPGRADE_REQUESTS];
};

static struct generation generations[8];
static struct generation *now;

/* ------------------------------------------------------------------ names */

/* Number 100 + i is client i, and 99 is the holder of locks with owner=none. */
static uint64_t name_holder(struct table_namer *, const struct holder *holder)
{
	if (holder->kind == HOLDER_NOBODY)
		return 99;
	for (uint64_t i = 0; i < UPGRADE_CLIENTS; i++) {
		if (holder == &now->clients[i].holder)
			return 100 + i;
	}
	ck_abort_msg("an unknown holder is saved");
}

static uint64_t name_request(struct table_namer *, const struct lock_request *request)
{
	for (uint64_t i = 0; i < UPGRADE_REQUESTS; i++) {
		if (request == &now->requests[i].request)
			return 1 + i;
	}
	return 0;
}

static uint64_t name_section(struct table_namer *, const struct section *section)
{
	ck_assert_str_eq(section->name, "m");
	return 1;
}

static struct table_namer namer = {name_holder, name_request, name_section};

static struct holder *find_holder(struct table_finder *, uint64_t name)
{
	if (name == 99)
		return table_nobody(table);
	return name >= 100 && name < 100 + UPGRADE_CLIENTS ? &now->clients[name - 100].holder
							   : NULL;
}

static struct lock_request *find_request(struct table_finder *, uint64_t name)
{
	return name >= 1 && name <= UPGRADE_REQUESTS ? &now->requests[name - 1].request : NULL;
}

static struct section *old_section;

static struct section *find_section(struct table_finder *, uint64_t name)
{
	return name == 1 ? old_section : NULL;
}

static struct table_finder finder = {
	.holder = find_holder, .request = find_request, .section = find_section};

/* ------------------------------------------------------------------ upgrades */

void upgrade_save(struct record_writer *writer)
{
	*writer = (struct record_writer){0};
	record_open(writer, "test");
	table_save(table, writer, &namer);
	record_close(writer);
}

static struct presave written;

void upgrade_save_ahead(struct record_writer *writer, void *index, uint32_t n_entries)
{
	*writer = (struct record_writer){0};
	record_open(writer, "test");
	presave_init(&written, writer, index, n_entries);
	table_presave_begin(table, &written, &namer);
	while (table_presave(table))
		;
}

size_t upgrade_save_rest(struct record_writer *writer)
{
	const size_t rest_at = record_offset(writer);

	table_presave_finish(table);
	record_close(writer);
	upgrade_give_up();
	return rest_at;
}

void upgrade_give_up(void)
{
	table_presave_end(table);
	presave_deinit(&written);
}

char *upgrade_find(const struct record_writer *writer, const char *text)
{
	return memmem(writer->data, writer->len, text, strlen(text));
}

void upgrade_end_process(void)
{
	struct generation *old = now++;

	table_abandon(table);
	world_forget();
	*now = *old;
	table_deliver(table);
	table_free(table);
	for (unsigned i = 0; i < UPGRADE_CLIENTS; i++) {
		client_init(&now->clients[i]);
		now->clients[i].n_expiring = old->clients[i].n_expiring;
	}
	for (unsigned i = 0; i < UPGRADE_REQUESTS; i++) {
		const struct call *from = &old->requests[i];
		struct call *to = &now->requests[i];
		const ptrdiff_t owner =
			container_of(from->request.owner, struct client, holder) - old->clients;

		*to = (struct call){.done = from->done && !from->request.mutex};
		strcpy(to->token, from->token);
		to->request.done = from->request.done;
		to->request.credentials = from->request.credentials;
		to->request.options.ttl_ms = from->request.options.ttl_ms;
		strcpy(to->request.token, from->request.token);
		if (!from->request.owner)
			continue;
		to->request.owner = &now->clients[owner].holder;
		to->request.acquirer = to->request.owner;
		to->request.options.renew = from->request.options.renew;
	}
}

/*
 * Remembers which requests were answered before the old table was abandoned, which answers the
 * rest.
 */
static void keep_done(bool done[UPGRADE_REQUESTS])
{
	for (unsigned i = 0; i < UPGRADE_REQUESTS; i++)
		done[i] = now->requests[i].done;
}

bool upgrade_load(const char *data, size_t len, char *why, size_t size)
{
	struct record_reader reader;

	if (!record_reader_init(&reader, data, len)) {
		snprintf(why, size, "%s", reader.why);
		return false;
	}
	return table_load(table, reader, &finder, why, size);
}

unsigned upgrade_n_released;
char upgrade_fault[160];

static void note_release(struct table_finder *)
{
	upgrade_n_released++;
}

static void note_fault(struct table_finder *, const char *why)
{
	snprintf(upgrade_fault, sizeof(upgrade_fault), "%s", why);
}

unsigned upgrade_n_pauses;

static void note_pause(struct table_finder *)
{
	upgrade_n_pauses++;
}

static struct table_finder patient = {find_holder,  find_request, find_section,
				      note_release, note_fault,	  note_pause};

bool upgrade_load_indexed(const struct table_presave *presave, size_t rest_at)
{
	struct record_reader reader;

	upgrade_n_released = upgrade_n_pauses = 0;
	*upgrade_fault = '\0';
	ck_assert(table_can_index(presave));
	ck_assert(record_reader_init(&reader, presave->text.at, presave->text.len));
	reader.at = presave->text.at + rest_at;
	return table_load_indexed(table, presave, reader, &patient, upgrade_fault,
				  sizeof(upgrade_fault));
}

void upgrade_load_later(const char *data, size_t len)
{
	enum { N_ENTRIES = 64 };
	static uint64_t index[1024];
	const struct table_presave presave = {{data, len}, index, backlog_bytes(N_ENTRIES), NULL};
	struct record_reader reader;
	struct backlog empty;

	ck_assert_uint_le(presave.index_size, sizeof(index));
	backlog_init(&empty, memset(index, 0, sizeof(index)), N_ENTRIES);
	ck_assert(record_reader_init(&reader, data, len));
	ck_assert_msg(upgrade_load_indexed(&presave, (size_t)(reader.at - data)), "%s",
		      upgrade_fault);
}

void upgrade_to(const char *key)
{
	bool done[UPGRADE_REQUESTS];
	struct record_writer writer;
	char why[160] = "";

	upgrade_save(&writer);
	keep_done(done);
	upgrade_end_process();
	for (unsigned i = 0; i < UPGRADE_REQUESTS; i++)
		now->requests[i].done = done[i];
	table = world_table(key);
	ck_assert_msg(upgrade_load(writer.data, writer.len, why, sizeof(why)), "%s", why);
	record_writer_deinit(&writer);
	table_deliver(table);
	world_pass_ms(0);
	/* The new process compares all locks with the store. They are still there. */
	while (world_n_open() && world_first()->verb == STORE_CHECK)
		world_reply(STORE_CHECK, STORE_OK);
}

void upgrade(void)
{
	upgrade_to("key");
}

void upgrade_begin(void)
{
	now = generations;
	memset(generations, 0, sizeof(generations));
	for (unsigned i = 0; i < UPGRADE_CLIENTS; i++)
		client_init(&now->clients[i]);
	world_begin();
	old_section = world_section("m", "key", &world_settings);
	old_section->n_refs = 1;
}

void upgrade_end(void)
{
	world_forget();
	world_end();
	old_section->free(old_section);
}

struct client *client_of(int i)
{
	return &now->clients[i];
}

struct call *call_of(int i)
{
	return &now->requests[i];
}

void upgrade_hold(int i)
{
	world_hold(call_of(i), client_of(i));
}

void expect_done(int i, enum outcome outcome)
{
	world_expect_outcome(call_of(i), outcome);
}
