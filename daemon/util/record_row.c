/* SPDX-License-Identifier: MIT */
/* Saves the members of a struct as fields of a record, and loads them again. */
#include "config.h"

#include "util/record_row.h"

#include <assert.h>

#include "proto/basics.h"

/* Reads an integer of row->size bytes. It is signed if the row allows negative numbers. */
static inline int64_t load_number(const struct record_row *row, const void *member)
{
	const bool is_signed = row->min < 0;

	switch (row->size) {
	case 1:
		return is_signed ? *(const int8_t *)member : *(const uint8_t *)member;
	case 2:
		return is_signed ? *(const int16_t *)member : *(const uint16_t *)member;
	case 4:
		if (is_signed)
			return *(const int32_t *)member;
		return *(const uint32_t *)member;
	default:
		assert(row->size == 8);
		return *(const int64_t *)member;
	}
}

static void store_number(const struct record_row *row, void *member, int64_t value)
{
	switch (row->size) {
	case 1:
		*(uint8_t *)member = (uint8_t)value;
		break;
	case 2:
		*(uint16_t *)member = (uint16_t)value;
		break;
	case 4:
		*(uint32_t *)member = (uint32_t)value;
		break;
	default:
		assert(row->size == 8);
		*(int64_t *)member = value;
		break;
	}
}

static inline int64_t get_number(const struct record *record, const struct record_row *row,
				 int64_t min, int64_t max, int64_t fallback)
{
	if (!record_may_have(record, row->key))
		return min <= 0 && max >= 0 ? 0 : fallback;
	return record_number_of(record, row->key, min, max, fallback);
}

static void put_text_row(struct record_writer *w, const struct record_row *row, const void *member)
{
	if (row->kind == RECORD_ROW_WORD)
		record_put_text(w, row->key.at, row->words[load_number(row, member)]);
	else if (row->kind == RECORD_ROW_STRING)
		record_put_text(w, row->key.at, *(char *const *)member);
	else if (row->kind == RECORD_ROW_NUMBERS)
		record_put_numbers(w, row->key.at, member, row->size / sizeof(uint64_t));
	else if (*(const char *)member)
		record_put_text(w, row->key.at, member);
}

void record_put_rows(struct record_writer *w, const struct record_row *rows, const void *base)
{
	for (const struct record_row *row = rows; row->kind != RECORD_ROW_END; row++) {
		const char *member = (const char *)base + row->offset;
		int64_t number;

		switch (row->kind) {
		case RECORD_ROW_FLAG:
		case RECORD_ROW_NUMBER:
		case RECORD_ROW_MOMENT:
			number = load_number(row, member);
			if (number != 0)
				record_put_number_of(w, row->key, number);
			break;
		case RECORD_ROW_PART:
			record_put_rows(w, row->part, member);
			break;
		default:
			put_text_row(w, row, member);
		}
	}
}

static bool get_word(const struct record *record, const struct record_row *row, void *member)
{
	const int word = record_word(record, row->key.at, row->words, (int)row->max + 1);

	store_number(row, member, max_i64(word, 0));
	return word >= 0 || !record_has(record, row->key.at);
}

/* Return: the key that is wrong, or NULL. */
static const char *get_row(const struct record *record, const struct record_row *row, void *member)
{
	bool good = true;
	int64_t number;

	switch (row->kind) {
	case RECORD_ROW_FLAG:
		*(bool *)member = get_number(record, row, INT64_MIN, INT64_MAX, 0) != 0;
		break;
	case RECORD_ROW_NUMBER:
		store_number(row, member,
			     get_number(record, row, row->min, row->max, row->fallback));
		break;
	case RECORD_ROW_MOMENT:
		number = get_number(record, row, 0, INT64_MAX, 0);
		*(int64_t *)member = number > row->max && number < INT64_MAX ? 0 : number;
		break;
	case RECORD_ROW_WORD:
		good = get_word(record, row, member);
		break;
	case RECORD_ROW_TEXT:
		good = record_copy_text(record, row->key.at, member, row->size);
		break;
	case RECORD_ROW_STRING:
		*(char **)member = record_text(record, row->key.at);
		good = *(char **)member || !record_has(record, row->key.at);
		break;
	case RECORD_ROW_NUMBERS:
		record_numbers(record, row->key.at, member, row->size / sizeof(uint64_t));
		break;
	case RECORD_ROW_PART:
		return record_get_rows(record, row->part, member);
	case RECORD_ROW_END:
		break;
	}
	return good ? NULL : row->key.at;
}

const char *record_get_rows(const struct record *record, const struct record_row *rows, void *base)
{
	const char *bad = NULL;

	for (const struct record_row *row = rows; row->kind != RECORD_ROW_END; row++) {
		const char *key = get_row(record, row, (char *)base + row->offset);

		bad = bad ? bad : key;
	}
	return bad;
}
