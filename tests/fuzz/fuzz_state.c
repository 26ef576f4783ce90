/* SPDX-License-Identifier: MIT */
/*
 * Reads the input as the records that an upgrade passes on. Valid records must not change when they
 * are written and read again. With a header and an end, the input is also loaded as a table, which
 * then has to work for a while.
 */
#include "config.h"

#include "core/data/backlog.h"
#include "fuzz.h"
#include "fuzz_world.h"

#include <setjmp.h>
#include <string.h>

#include "core/upgrade/table_save.h"
#include "util/alloc.h"
#include "util/record.h"

/* ------------------------------------------------------------------ records */

static bool same(struct span a, struct span b)
{
	return a.len == b.len && memcmp(a.at, b.at, a.len) == 0;
}

static void span_to_text(char *out, size_t size, struct span span)
{
	const size_t len = span.len < size ? span.len : size - 1;

	memcpy(out, span.at, len);
	out[len] = '\0';
}

/* Reads each field in every way. Return: false if a field is malformed, or its name is too long. */
static bool read_fields(const struct record *record, struct record_writer *w)
{
	char key[128], type[128], copy[16];
	uint64_t numbers[4];
	char *bytes, *text;
	size_t len;

	span_to_text(type, sizeof(type), record->type);
	CHECK(!record_is(record, "") && record->n_fields <= RECORD_FIELDS_MAX);
	record_begin(w, type);
	for (size_t i = 0; i < record->n_fields; i++) {
		span_to_text(key, sizeof(key), record->keys[i]);
		if (!record_has(record, key))
			return false;
		CHECK(record_number_within(record, key, 0, 9, 5) <= 9);
		CHECK(record_numbers(record, key, numbers, 4) <= 4);
		record_number(record, key);
		text = record_text(record, key);
		CHECK(!record_copy_text(record, key, copy, sizeof(copy)) || strlen(copy) < 16);
		free(text);
		bytes = record_bytes(record, key, &len);
		if (!bytes)
			return false;
		record_put_bytes(w, key, bytes, len);
		free(bytes);
	}
	record_end(w);
	return record->type.len < sizeof(type);
}

static void try_records(const char *data, size_t len)
{
	struct record_reader reader, again;
	struct record record, twice;
	struct record_writer w = {0};
	bool whole = true;

	if (!record_reader_init(&reader, data, len)) {
		CHECK(reader.why[0] != '\0');
		return;
	}
	CHECK(reader.version >= 1 && reader.version <= RECORD_VERSION);
	again = reader;
	record_open(&w, "fuzz");
	while (record_next(&reader, &record))
		whole = read_fields(&record, &w) && whole;
	record_close(&w);
	CHECK(reader.why[0] == '\0');
	if (whole) {
		CHECK(record_reader_init(&reader, w.data, w.len));
		while (record_next(&again, &record)) {
			CHECK(record_next(&reader, &twice));
			CHECK(same(record.type, twice.type) && record.n_fields == twice.n_fields);
			for (size_t i = 0; i < record.n_fields; i++)
				CHECK(same(record.keys[i], twice.keys[i]));
		}
		CHECK(!record_next(&reader, &twice));
	}
	record_writer_deinit(&w);
}

/* ------------------------------------------------------------------ objects in records */

enum { NOBODY = 99 };

static struct holder *find_holder(struct table_finder *, uint64_t name)
{
	if (name == NOBODY)
		return table_nobody(table);
	return name >= 1 && name <= N_HOLDERS ? &holders[name - 1] : NULL;
}

static struct lock_request *find_request(struct table_finder *, uint64_t name)
{
	return name >= 1 && name <= N_REQUESTS ? &requests[name - 1] : NULL;
}

static struct section *find_section(struct table_finder *, uint64_t name)
{
	return name >= 1 && name <= table_n_sections(table)
		       ? (struct section *)table_section_at(table, name - 1)
		       : NULL;
}

static uint64_t name_holder(struct table_namer *, const struct holder *holder)
{
	return holder->kind == HOLDER_NOBODY ? NOBODY : (uint64_t)(holder - holders) + 1;
}

static uint64_t name_request(struct table_namer *, const struct lock_request *request)
{
	return (uint64_t)(request - requests) + 1;
}

static uint64_t name_section(struct table_namer *, const struct section *section)
{
	for (size_t i = 0; i < table_n_sections(table); i++) {
		if (table_section_at(table, i) == section)
			return i + 1;
	}
	return 0;
}

static void release(struct table_finder *)
{
}

static jmp_buf refused;

/* A daemon would end here. */
static void refuse(struct table_finder *, const char *why)
{
	CHECK(why[0] != '\0');
	longjmp(refused, 1);
}

/* Loads the records with an empty index, to which quiet mutexes are added. */
static bool load_later(const char *text, struct record_reader reader, struct table_finder *finder,
		       char *why, size_t size)
{
	enum { N_ENTRIES = 64 };
	static uint64_t index[1024];
	const struct table_presave presave = {span_of(text), index, backlog_bytes(N_ENTRIES), NULL};
	struct backlog empty;

	CHECK(presave.index_size <= sizeof(index));
	backlog_init(&empty, memset(index, 0, sizeof(index)), N_ENTRIES);
	return table_load_indexed(table, &presave, reader, finder, why, size);
}

static void try_table(const char *data, size_t len)
{
	struct table_finder finder = {find_holder, find_request, find_section,
				      release,	   refuse,	 NULL};
	struct table_namer namer = {name_holder, name_request, name_section};
	struct record_writer w = {0};
	struct record_reader reader;
	char why[160] = "";
	uint64_t seed = len;
	int64_t n = 1;
	char *text;

	for (size_t i = 0; i < len; i++) {
		seed = seed * 31 + (unsigned char)data[i];
		n += data[i] == '\n';
	}
	text = xasprintf("redmutexd_state version=1\n%.*s\nend records=%d\n", (int)len, data,
			 (int)n + 1);
	world_begin(seed, NULL);
	if (setjmp(refused) == 0 && record_reader_init(&reader, text, strlen(text))) {
		if (len % 2 ? load_later(text, reader, &finder, why, sizeof(why))
			    : table_load(table, reader, &finder, why, sizeof(why))) {
			world_deliver();
			if (!table_take_over(table, len % 3)) {
				world_deliver();
				table_save(table, &w, &namer);
				record_writer_deinit(&w);
			}
			world_live_on();
		} else {
			CHECK(why[0] != '\0');
		}
	}
	world_end();
	free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	try_records((const char *)data, size);
	try_table((const char *)data, size);
	return 0;
}
