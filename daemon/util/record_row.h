/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_RECORD_ROW_H
#define REDMUTEXD_UTIL_RECORD_ROW_H
/*
 * Saves a struct as a record, and loads it again. A table has a row for each member: the name of
 * its field, the valid values, and the replacement for invalid ones. A missing field is 0 or empty.
 *
 *	struct owner_kept {
 *		uid_t uid;
 *		bool renew;
 *		char *note;
 *	};
 *
 *	const struct record_row owner_rows[] = {
 *		RECORD_NUMBER(struct owner_kept, uid, "uid", 0, UINT32_MAX, 0),
 *		RECORD_FLAG(struct owner_kept, renew, "renew"),
 *		RECORD_STRING(struct owner_kept, note, "note"),
 *		RECORD_ROWS_END,
 *	};
 *
 *	record_put_rows(w, owner_rows, &owner->kept);
 *	bad_key = record_get_rows(record, owner_rows, &owner->kept);
 *
 * A comment in the table names the members that have no row, behind "No row:".
 * tests/tree/check_rows.sh fails when a member is named in neither. tests/util/rows.h
 * writes a struct, reads it again, and compares the two.
 */
#include "proto/basics.h"
#include "util/record.h"

enum record_row_kind {
	RECORD_ROW_END,
	RECORD_ROW_FLAG,    /* bool */
	RECORD_ROW_NUMBER,  /* an integer of any width */
	RECORD_ROW_MOMENT,  /* a point in time as an int64_t; INT64_MAX means never */
	RECORD_ROW_WORD,    /* an enum, saved as the name of its value */
	RECORD_ROW_TEXT,    /* an array of char */
	RECORD_ROW_STRING,  /* a char * that its struct owns; NULL: no field */
	RECORD_ROW_NUMBERS, /* an array of uint64_t */
	RECORD_ROW_PART,    /* a nested struct with its own table; saved in the same record */
};

struct record_row {
	enum record_row_kind kind;
	struct record_key key;
	size_t offset, size;	       /* of the member */
	int64_t min, max, fallback;    /* NUMBER, MOMENT */
	const char *const *words;      /* WORD: the names of the values 0 to max; NULL: unused */
	const struct record_row *part; /* PART */
};

#define RECORD_ROW(row_kind, type, member, ...)                                                    \
	{                                                                                          \
		.kind = RECORD_ROW_##row_kind, .offset = offsetof(type, member),                   \
		.size = sizeof(((type *)0)->member), __VA_ARGS__                                   \
	}
#define RECORD_FLAG(type, member, name) RECORD_ROW(FLAG, type, member, .key = RECORD_KEY(name))
/* @low, @high: the valid range; @other: the value that replaces invalid ones */
#define RECORD_NUMBER(type, member, name, low, high, other)                                        \
	RECORD_ROW(NUMBER, type, member, .key = RECORD_KEY(name), .min = (low), .max = (high),     \
		   .fallback = (other))
/* @high: a later time is read as 0, so that calculations with it don't overflow */
#define RECORD_MOMENT(type, member, name, high)                                                    \
	RECORD_ROW(MOMENT, type, member, .key = RECORD_KEY(name), .max = (high))
#define RECORD_WORD(type, member, name, list)                                                      \
	RECORD_ROW(WORD, type, member, .key = RECORD_KEY(name), .words = (list),                   \
		   .max = ARRAY_SIZE(list) - 1)
#define RECORD_TEXT(type, member, name) RECORD_ROW(TEXT, type, member, .key = RECORD_KEY(name))
#define RECORD_STRING(type, member, name) RECORD_ROW(STRING, type, member, .key = RECORD_KEY(name))
#define RECORD_NUMBERS(type, member, name)                                                         \
	RECORD_ROW(NUMBERS, type, member, .key = RECORD_KEY(name))
#define RECORD_PART(type, member, rows) RECORD_ROW(PART, type, member, .part = (rows))
#define RECORD_ROWS_END                                                                            \
	{                                                                                          \
		.kind = RECORD_ROW_END                                                             \
	}

/* Adds a field for each row to the open record. Members that are 0, empty or NULL get none. */
void record_put_rows(struct record_writer *w, const struct record_row *rows, const void *base);
/*
 * Sets each member that has a row. A STRING is allocated, and the previous one is not freed.
 * Return: NULL; or the key of the first field with a malformed or too long text, or an unknown
 * word. The member of such a field becomes 0 or empty.
 */
const char *record_get_rows(const struct record *record, const struct record_row *rows, void *base);

#endif
