/* SPDX-License-Identifier: MIT */
/* Records can be read as they were written, and malformed ones are refused. */
#include "config.h"

#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/splitmix.h"
#include "tests/support/suite.h"
#include "tests/util/rows.h"
#include "util/record.h"

static void write_header(struct record_writer *w)
{
	*w = (struct record_writer){0};
	record_open(w, "1.2.3");
}

/* Reads the first record of the text. */
static void read_first(const struct record_writer *w, struct record *record)
{
	struct record_reader reader;

	ck_assert_msg(record_reader_init(&reader, w->data, w->len), "%s", reader.why);
	ck_assert(record_next(&reader, record));
}

START_TEST(a_written_record_reads_back)
{
	static const char bytes[] = {0, 1, ' ', '%', '=', '\n', (char)0xff, 'a'};
	const uint64_t numbers[4] = {1, 0, INT64_MAX, 0};
	uint64_t got[4];
	struct record_writer w;
	struct record record;
	char *text;
	size_t len;

	write_header(&w);
	record_begin(&w, "thing");
	record_put_number(&w, "most", INT64_MAX);
	record_put_number(&w, "less", -INT64_MAX);
	record_put_number(&w, "nothing", 0);
	record_put_text(&w, "text", "a b=c");
	record_put_text(&w, "empty", "");
	record_put_text(&w, "none", NULL);
	record_put_bytes(&w, "bytes", bytes, sizeof(bytes));
	record_put_numbers(&w, "numbers", numbers, 4);
	record_end(&w);
	record_close(&w);
	read_first(&w, &record);
	ck_assert(record_is(&record, "thing"));
	ck_assert(!record_is(&record, "thin"));
	ck_assert_int_eq(record_number(&record, "most"), INT64_MAX);
	ck_assert_int_eq(record_number(&record, "less"), -INT64_MAX);
	ck_assert(!record_has(&record, "nothing"));
	ck_assert_int_eq(record_number(&record, "nothing"), 0);
	text = record_text(&record, "text");
	ck_assert_str_eq(text, "a b=c");
	free(text);
	text = record_text(&record, "empty");
	ck_assert_str_eq(text, "");
	free(text);
	ck_assert_ptr_null(record_text(&record, "none"));
	ck_assert_ptr_null(record_text(&record, "bytes"));
	text = record_bytes(&record, "bytes", &len);
	ck_assert_uint_eq(len, sizeof(bytes));
	ck_assert_mem_eq(text, bytes, len);
	free(text);
	ck_assert_uint_eq(record_numbers(&record, "numbers", got, 4), 3);
	ck_assert_mem_eq(got, numbers, sizeof(got));
	record_writer_deinit(&w);
}
END_TEST

START_TEST(numbers_keep_within_their_limits)
{
	struct record_writer w;
	struct record record;
	char text[4];

	write_header(&w);
	record_begin(&w, "thing");
	record_put_number(&w, "ten", 10);
	record_put_text(&w, "word", "ten");
	record_put_text(&w, "huge", "9223372036854775808");
	record_end(&w);
	record_close(&w);
	read_first(&w, &record);
	ck_assert_int_eq(record_number_within(&record, "ten", 0, 10, 3), 10);
	ck_assert_int_eq(record_number_within(&record, "ten", 0, 9, 3), 3);
	ck_assert_int_eq(record_number_within(&record, "missing", 1, 9, 3), 3);
	ck_assert_int_eq(record_number(&record, "word"), 0);
	ck_assert_int_eq(record_number(&record, "huge"), 0);
	ck_assert(record_copy_text(&record, "word", text, sizeof(text)));
	ck_assert(!record_copy_text(&record, "word", text, 3));
	ck_assert(record_copy_text(&record, "missing", text, sizeof(text)));
	ck_assert_str_eq(text, "");
	record_writer_deinit(&w);
}
END_TEST

/* As many records as take more than a piece of the file. */
static void write_many(struct record_writer *w)
{
	record_open(w, "test");
	for (int i = 1; i < 60000; i++) {
		record_begin(w, "thing");
		record_put_number(w, "n", i);
		record_end(w);
	}
	record_close(w);
}

static void count(void *arg)
{
	++*(unsigned *)arg;
}

START_TEST(unnamed_file_holds_all_records)
{
	unsigned n_pauses = 0;
	struct record_writer w = {0}, filed = {.pause = count, .arg = &n_pauses};
	char *data;
	int fd;

	write_many(&w);
	record_use_file(&filed);
	write_many(&filed);
	ck_assert_uint_lt(filed.len, w.len / 2);
	ck_assert_uint_gt(n_pauses, 0);
	fd = record_flush(&filed);
	ck_assert_int_ge(fd, 0);
	data = calloc(1, w.len + 1);
	ck_assert_int_eq(pread(fd, data, w.len + 1, 0), w.len);
	ck_assert_mem_eq(data, w.data, w.len);
	free(data);
	record_writer_deinit(&filed);
	record_writer_deinit(&w);
}
END_TEST

/* The text is in memory (0), or in the file (1). */
START_TEST(record_can_be_voided_and_the_end_rewritten)
{
	static const char expected[] = "_ne\ntwo\nfour\nend records=3\n";
	struct record_writer w = {0};
	char data[64] = "";

	record_use_file(&w);
	for (int i = 0; i < 3; i++) {
		record_begin(&w, (const char *[]){"one", "two", "three"}[i]);
		record_end(&w);
	}
	if (_i)
		record_flush(&w);
	ck_assert(record_rewind(&w, strlen("one\ntwo\n"), 2));
	record_void(&w, 0, strlen("one\n"));
	record_begin(&w, "four");
	record_end(&w);
	record_close(&w);
	ck_assert_int_eq(pread(record_flush(&w), data, sizeof(data), 0), strlen(expected));
	ck_assert_str_eq(data, expected);
	/* Another process changes the file. */
	ck_assert_int_eq(ftruncate(w.fd, 3), 0);
	ck_assert(!record_rewind(&w, 0, 0));
	ck_assert_int_lt(record_flush(&w), 0);
	record_writer_deinit(&w);
}
END_TEST

static const struct {
	const char *text, *why;
} malformed[] = {
	{"", "missing header redmutexd_state"},
	{"thing a=b\n", "missing header redmutexd_state"},
	{"redmutexd_state\nend records=1\n", "unsupported version 0 (supported: up to 2)"},
	{"redmutexd_state version=99\nend records=1\n",
	 "unsupported version 99 (supported: up to 2)"},
	{"redmutexd_state version=1\n", "missing end record"},
	{"redmutexd_state version=1\nthing\nend records=1\n", "records are missing"},
	{"redmutexd_state version=1\nend records=1\nthing\n",
	 "unexpected data after the end record"},
	{"redmutexd_state version=1\nend records=1", "the last line is truncated"},
	{"redmutexd_state version=1\nthing  a=b\nend records=2\n", "malformed line: thing  a=b"},
	{"redmutexd_state version=1\nthing a\nend records=2\n", "malformed line: thing a"},
	{"redmutexd_state version=1\nthing =b\nend records=2\n", "malformed line: thing =b"},
	{"redmutexd_state version=1\nthing a=\tb\nend records=2\n", "malformed line: thing a=\tb"},
	{"redmutexd_state version=1\n\nend records=2\n", "malformed line: "},
};

START_TEST(malformed_records_are_refused)
{
	struct record_reader reader;
	const char *text = malformed[_i].text;

	ck_assert(!record_reader_init(&reader, text, strlen(text)));
	ck_assert_str_eq(reader.why, malformed[_i].why);
}
END_TEST

START_TEST(number_of_fields_is_limited)
{
	for (int n = RECORD_FIELDS_MAX; n <= RECORD_FIELDS_MAX + 1; n++) {
		struct record_writer w;
		struct record_reader reader;

		write_header(&w);
		record_begin(&w, "thing");
		for (int i = 0; i < n; i++)
			record_put_number(&w, "a", 1);
		record_end(&w);
		record_close(&w);
		ck_assert(record_reader_init(&reader, w.data, w.len) == (n <= RECORD_FIELDS_MAX));
		record_writer_deinit(&w);
	}
}
END_TEST

START_TEST(malformed_escapes_are_refused)
{
	static const char text[] = "redmutexd_state version=1\n"
				   "thing a=%4 b=%zz c=% d=%00 e=%41\nend records=2\n";
	struct record_reader reader;
	struct record record;
	char *good;

	ck_assert(record_reader_init(&reader, text, strlen(text)));
	ck_assert(record_next(&reader, &record));
	for (const char *key = "a\0b\0c\0d\0"; *key; key += 2)
		ck_assert_ptr_null(record_text(&record, key));
	good = record_text(&record, "e");
	ck_assert_str_eq(good, "A");
	free(good);
	ck_assert(!record_next(&reader, &record));
}
END_TEST

START_TEST(arbitrary_bytes_do_not_harm_the_reader)
{
	static const char alphabet[] = "redmutx_state vion=1%\n, end0\xff";
	uint64_t state = 42;

	for (int i = 0; i < 50000; i++) {
		const size_t len = splitmix_next(&state) % 200;
		const size_t from =
			splitmix_next(&state) % 2 * strlen("redmutexd_state version=1\n");
		char *text = malloc(from + len + 1);
		struct record_reader reader;
		struct record record;
		uint64_t numbers[4];

		memcpy(text, "redmutexd_state version=1\n", from);
		for (size_t j = 0; j < len; j++)
			text[from + j] = alphabet[splitmix_next(&state) % (sizeof(alphabet) - 1)];
		if (!record_reader_init(&reader, text, from + len)) {
			const char *last = memrchr(text, '\n', from + len);

			reader = (struct record_reader){.at = text, .end = last ? last + 1 : text};
		}
		while (record_next(&reader, &record)) {
			free(record_text(&record, "e"));
			record_number(&record, "e");
			record_numbers(&record, "e", numbers, 4);
		}
		free(text);
	}
}
END_TEST

/* One member of each kind and width. */
struct part {
	int64_t moment;
	uint16_t narrow;
};

struct kept {
	struct part part;
	uint64_t numbers[4];
	char *string;
	char text[10];
	enum { COLOUR_NONE, COLOUR_RED, COLOUR_BLUE } colour;
	int32_t temperature;
	uint32_t wide;
	uint8_t byte;
	bool flag;
};

static const char *const colours[] = {NULL, "red", "blue"};

static const struct record_row part_rows[] = {
	RECORD_MOMENT(struct part, moment, "moment", 1000),
	RECORD_NUMBER(struct part, narrow, "narrow", 0, UINT16_MAX, 0),
	RECORD_ROWS_END,
};

static const struct record_row kept_rows[] = {
	RECORD_PART(struct kept, part, part_rows),
	RECORD_NUMBERS(struct kept, numbers, "numbers"),
	RECORD_STRING(struct kept, string, "string"),
	RECORD_TEXT(struct kept, text, "text"),
	RECORD_WORD(struct kept, colour, "colour", colours),
	RECORD_NUMBER(struct kept, temperature, "temperature", -273, 100, 20),
	RECORD_NUMBER(struct kept, wide, "wide", 1, UINT32_MAX, 7),
	RECORD_NUMBER(struct kept, byte, "byte", 0, UINT8_MAX, 0),
	RECORD_FLAG(struct kept, flag, "flag"),
	RECORD_ROWS_END,
};

START_TEST(struct_is_restored_from_its_rows)
{
	rows_come_back(kept_rows, sizeof(struct kept));
}
END_TEST

/* Reads the fields of one record. Return: the key that is wrong, or NULL. */
static const char *read_kept(const char *fields, struct kept *kept)
{
	char text[256];
	struct record_reader reader;
	struct record record;
	const int len = snprintf(text, sizeof(text),
				 "redmutexd_state version=1\nthing %s\nend records=2\n", fields);

	*kept = (struct kept){0};
	ck_assert_msg(record_reader_init(&reader, text, (size_t)len), "%s", reader.why);
	ck_assert(record_next(&reader, &record));
	return record_get_rows(&record, kept_rows, kept);
}

START_TEST(rows_accept_only_valid_values)
{
	struct kept kept;

	ck_assert_ptr_null(read_kept("temperature=-5 moment=9223372036854775807", &kept));
	ck_assert_int_eq(kept.temperature, -5);
	ck_assert_int_eq(kept.part.moment, INT64_MAX);
	ck_assert_uint_eq(kept.wide, 7);
	ck_assert_int_eq(kept.colour, COLOUR_NONE);
	ck_assert_ptr_null(read_kept("temperature=-300 moment=1001 narrow=65536", &kept));
	ck_assert_int_eq(kept.temperature, 20);
	ck_assert_int_eq(kept.part.moment, 0);
	ck_assert_int_eq(kept.part.narrow, 0);
	ck_assert_str_eq(read_kept("colour=green", &kept), "colour");
	ck_assert_str_eq(read_kept("text=0123456789", &kept), "text");
	ck_assert_str_eq(read_kept("flag=1 string=%0 text=0123456789", &kept), "string");
	ck_assert(kept.flag);
	ck_assert_ptr_null(kept.string);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("util record");
	TCase *tcase = tcase_create("record");

	tcase_set_timeout(tcase, 60);
	tcase_add_test(tcase, a_written_record_reads_back);
	tcase_add_test(tcase, numbers_keep_within_their_limits);
	tcase_add_test(tcase, unnamed_file_holds_all_records);
	tcase_add_loop_test(tcase, record_can_be_voided_and_the_end_rewritten, 0, 2);
	tcase_add_loop_test(tcase, malformed_records_are_refused, 0, ARRAY_SIZE(malformed));
	tcase_add_test(tcase, number_of_fields_is_limited);
	tcase_add_test(tcase, malformed_escapes_are_refused);
	tcase_add_test(tcase, arbitrary_bytes_do_not_harm_the_reader);
	tcase_add_test(tcase, struct_is_restored_from_its_rows);
	tcase_add_test(tcase, rows_accept_only_valid_values);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
