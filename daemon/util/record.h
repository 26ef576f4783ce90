/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_RECORD_H
#define REDMUTEXD_UTIL_RECORD_H
/*
 * A text format in which a daemon passes its state to the next program, which may be another
 * release. Each line is a record: a type, then fields `key=value` separated by single spaces.
 * Values are percent-encoded. The first record has the version, the last one counts the records.
 *
 * Readers ignore unknown types and keys, and a missing field is 0 or empty. So a release may add
 * types and keys without a new version. Readers trust nothing in the text.
 */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "proto/span.h"

/* Raise it if older readers would misread records. */
constexpr int RECORD_VERSION = 2;

constexpr int RECORD_FIELDS_MAX = 96;
constexpr int RECORD_SIZE_MAX = 1 << 30;

/*
 * The name of a field, with a hash to find it by. The compiler computes the hash of a literal: an
 * upgrade writes and looks up millions of fields while clients wait.
 */
struct record_key {
	const char *at;
	unsigned char len, hash;
};

/* The hash of a key of 1 to 255 bytes. */
#define RECORD_HASH(at, len)                                                                       \
	((unsigned char)(37 * (len) + 5 * (unsigned char)(at)[0] +                                 \
			 11 * (unsigned char)(at)[(len) / 2] + 17 * (unsigned char)(at)[(len)-1]))
#define RECORD_KEY(literal)                                                                        \
	{                                                                                          \
		(literal), sizeof(literal) - 1, RECORD_HASH((literal), sizeof(literal) - 1)        \
	}

static inline struct record_key record_key(const char *key)
{
	const size_t len = strlen(key);

	return (struct record_key){key, (unsigned char)len, RECORD_HASH(key, len)};
}

/* ------------------------------------------------------------------ writing */
/* A zero-initialized writer is valid and empty. */
struct record_writer {
	char *data;
	size_t len, size;
	uint64_t n_records;
	bool failed; /* memory ran out: the text is incomplete */
	/* Only after record_use_file(): */
	bool has_file;
	int fd;
	size_t n_filed; /* bytes moved from `data` to the file */
	/* Lets the caller do other work, about every millisecond of writing; or NULL. */
	void (*pause)(void *arg);
	void *arg;
};

/* Writes the header. @program: the version of the writing program, only for human readers */
void record_open(struct record_writer *w, const char *program);
/* Writes the last record. */
void record_close(struct record_writer *w);
void record_writer_deinit(struct record_writer *w);

/* Begins a record; record_put_*() and record_end() follow. Types and keys match [a-z0-9_]+. */
void record_begin(struct record_writer *w, const char *type);
void record_put_number_of(struct record_writer *w, struct record_key key, int64_t value);
static inline void record_put_number(struct record_writer *w, const char *key, int64_t value)
{
	if (value != 0) /* a missing number reads as 0 */
		record_put_number_of(w, record_key(key), value);
}
void record_put_text(struct record_writer *w, const char *key, const char *text); /* NULL: no-op */
void record_put_bytes(struct record_writer *w, const char *key, const void *bytes, size_t len);
/* Several numbers, separated by commas. Zeros at the end are left out. */
void record_put_numbers(struct record_writer *w, const char *key, const uint64_t *values, size_t n);
void record_end(struct record_writer *w);

/*
 * Moves the text to an unnamed file in memory, piece by piece, so that a long text is not in memory
 * twice. Call it before anything is written.
 */
void record_use_file(struct record_writer *w);
/* After record_use_file(). Return: the file with the whole text so far, borrowed; or -errno. */
int record_flush(struct record_writer *w);

/* The offset of the next record in the text. */
static inline size_t record_offset(const struct record_writer *w)
{
	return w->n_filed + w->len;
}
/* Makes all readers skip the records in this range: their types begin with `_` from now on. */
void record_void(struct record_writer *w, size_t offset, size_t len);
/*
 * Truncates the text to `offset` bytes, which hold its first n_records.
 * Return: false if another process has changed the file, or the file can't be cut. The writer has
 * failed then.
 */
bool record_rewind(struct record_writer *w, size_t offset, uint64_t n_records);

/* ------------------------------------------------------------------ reading */
struct record {
	struct span type;
	struct span keys[RECORD_FIELDS_MAX], values[RECORD_FIELDS_MAX]; /* encoded */
	size_t n_fields;
	unsigned char index[256]; /* by key hash: 1 + the index of its first field; 0: none */
};

/* A reader may be copied: each copy reads on independently, for example for one type of records. */
struct record_reader {
	const char *at, *end; /* the unread text, up to the end of its last complete line */
	bool cut_off;	      /* an incomplete line follows */
	int64_t version;
	char why[160]; /* what is wrong, after a failure */
	char program[64];
};

/*
 * record_reader_init - check a text: its header, the form of each line, and its end
 * @data: borrowed while it is read
 *
 * Return: whether it can be read.
 */
bool record_reader_init(struct record_reader *reader, const char *data, size_t len);
/* Checks only the header, for callers that need only the first records. */
bool record_reader_begin(struct record_reader *reader, const char *data, size_t len);
/* The next record; its members point into the text. Return: false at the end. */
bool record_next(struct record_reader *reader, struct record *record);
/* Like record_next(), but skips records of other types unchecked. @types: NULL-terminated */
bool record_next_of(struct record_reader *reader, const char *const *types, struct record *record);

/*
 * record_begins - is the next record of that type, and are these its first fields?
 * @values: out, if so: the values of these fields, still encoded
 *
 * Does not advance the reader.
 */
bool record_begins(const struct record_reader *reader, const char *type, const char *const *keys,
		   struct span *values, size_t n);
/* Skips up to n records without a check. Return: their text. */
struct span record_skip(struct record_reader *reader, unsigned n);

bool record_is(const struct record *record, const char *type);
/* A quick test before a lookup, since most fields are left out. false: the field is missing. */
static inline bool record_may_have(const struct record *record, struct record_key key)
{
	return record->index[key.hash] != 0;
}
bool record_has(const struct record *record, const char *key);
/* Return: the number, which is 0 if it is missing; `fallback` if it is outside of the limits. */
int64_t record_number_of(const struct record *record, struct record_key key, int64_t min,
			 int64_t max, int64_t fallback);
static inline int64_t record_number_within(const struct record *record, const char *key,
					   int64_t min, int64_t max, int64_t fallback)
{
	return record_number_of(record, record_key(key), min, max, fallback);
}
static inline int64_t record_number(const struct record *record, const char *key)
{
	return record_number_of(record, record_key(key), INT64_MIN, INT64_MAX, 0);
}
/* Reads up to n numbers, and sets the others to 0. Return: how many there were. */
size_t record_numbers(const struct record *record, const char *key, uint64_t *values, size_t n);
/*
 * Return: the decoded bytes and a NUL, to be freed. It is NULL if the field is missing or
 * malformed, or if memory runs out.
 */
[[nodiscard]] char *record_bytes(const struct record *record, const char *key, size_t *len);
/* As record_bytes(), but a value with a NUL byte in it is malformed. */
char *record_text(const struct record *record, const char *key);
/* Decodes a text into `out`, "" if it is missing. Return: false if it is malformed or too long. */
bool record_copy_text(const struct record *record, const char *key, char *out, size_t size);
/*
 * Return: the index of the value among n words, some of which may be NULL, or -1 if there is none.
 */
int record_word(const struct record *record, const char *key, const char *const *words, int n);

#endif
