/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_UTIL_ROWS_H
#define REDMUTEXD_TESTS_UTIL_ROWS_H
/* Tests a table of record rows: writes a struct as a record, reads it again, and compares both. */
#include <stdlib.h>
#include <string.h>

#include "tests/support/failure.h"
#include "util/record_row.h"

/*
 * Sets each member that has a row to another value. Members without a row stay 0.
 */
static inline void rows_fill(const struct record_row *rows, void *base, unsigned *seed)
{
	for (const struct record_row *row = rows; row->kind != RECORD_ROW_END; row++) {
		char *member = (char *)base + row->offset;
		const int64_t number = row->max - (int64_t)(++*seed % (row->max > 99 ? 99 : 1));

		switch (row->kind) {
		case RECORD_ROW_FLAG:
			*(bool *)member = true;
			break;
		case RECORD_ROW_NUMBER:
		case RECORD_ROW_MOMENT:
		case RECORD_ROW_WORD:
			memcpy(member, &number, row->size); /* a little-endian machine is assumed */
			break;
		case RECORD_ROW_TEXT:
			memset(member, 'a' + (int)(*seed % 26), row->size - 1);
			break;
		case RECORD_ROW_STRING:
			*(char **)member = strdup(row->key.at);
			break;
		case RECORD_ROW_NUMBERS:
			memset(member, (int)*seed % 99 + 1, row->size);
			break;
		case RECORD_ROW_PART:
			rows_fill(row->part, member, seed);
			break;
		case RECORD_ROW_END:
			break;
		}
	}
}

static inline void rows_compare(const struct record_row *rows, const void *before,
				const void *after)
{
	for (const struct record_row *row = rows; row->kind != RECORD_ROW_END; row++) {
		const char *mine = (const char *)before + row->offset;
		const char *other = (const char *)after + row->offset;

		if (row->kind == RECORD_ROW_PART)
			rows_compare(row->part, mine, other);
		else if (row->kind == RECORD_ROW_STRING)
			ck_assert_str_eq(*(char *const *)mine, *(char *const *)other);
		else
			ck_assert_msg(memcmp(mine, other, row->size) == 0,
				      "%s does not come back as it was", row->key.at);
	}
}

static inline void rows_free(const struct record_row *rows, void *base)
{
	for (const struct record_row *row = rows; row->kind != RECORD_ROW_END; row++) {
		char *member = (char *)base + row->offset;

		if (row->kind == RECORD_ROW_PART)
			rows_free(row->part, member);
		else if (row->kind == RECORD_ROW_STRING)
			free(*(char **)member);
	}
}

/* @size: the size of the struct that the rows describe */
static inline void rows_come_back(const struct record_row *rows, size_t size)
{
	void *written = calloc(1, size), *read = calloc(1, size);
	struct record_writer w = {0};
	struct record_reader reader;
	struct record record;
	unsigned seed = 0;

	rows_fill(rows, written, &seed);
	record_open(&w, "test");
	record_begin(&w, "thing");
	record_put_rows(&w, rows, written);
	record_end(&w);
	record_close(&w);
	ck_assert_msg(record_reader_init(&reader, w.data, w.len), "%s", reader.why);
	ck_assert(record_next(&reader, &record));
	ck_assert_ptr_null(record_get_rows(&record, rows, read));
	rows_compare(rows, written, read);
	rows_free(rows, written);
	rows_free(rows, read);
	free(written);
	free(read);
	record_writer_deinit(&w);
}

#endif
