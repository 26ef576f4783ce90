/* SPDX-License-Identifier: MIT */
/* Writes and reads records, the lines in which an upgrade passes on the daemon's state. */
#include "config.h"

#include "util/record.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/number.h"
#include "proto/percent.h"
#include "util/alloc.h"
#include "util/text.h"

/* The writer moves its buffer to the file when the buffer has this many bytes. */
constexpr int FILE_PIECE = 256 << 10;

static const char header_type[] = "redmutexd_state";
static const char end_type[] = "end";

/* ------------------------------------------------------------------ writing */

/* Makes room for len more bytes. Return: where to write them, or NULL if memory runs out. */
static char *grow(struct record_writer *w, size_t len)
{
	size_t size = w->size ? w->size : 65536;
	char *data;

	if (w->n_filed + w->len + len > RECORD_SIZE_MAX) {
		w->failed = true;
		return NULL;
	}
	while (size < w->len + len)
		size *= 2;
	data = realloc(w->data, size);
	if (!data) {
		w->failed = true;
		return NULL;
	}
	w->data = data;
	w->size = size;
	return w->data + w->len;
}

static inline char *reserve(struct record_writer *w, size_t len)
{
	if (w->failed)
		return NULL;
	return w->len + len <= w->size ? w->data + w->len : grow(w, len);
}

static void put(struct record_writer *w, const char *bytes, size_t len)
{
	char *out = reserve(w, len);

	if (!out)
		return;
	memcpy(out, bytes, len);
	w->len += len;
}

/* Writes " key=". The caller has reserved the room. Return: where the value goes. */
static char *copy_key(char *out, struct record_key key)
{
	*out++ = ' ';
	memcpy(out, key.at, key.len);
	out[key.len] = '=';
	return out + key.len + 1;
}

static void put_key(struct record_writer *w, const char *key)
{
	const struct record_key found = record_key(key);
	char *out = reserve(w, found.len + 2u);

	if (out)
		w->len = (size_t)(copy_key(out, found) - w->data);
}

void record_begin(struct record_writer *w, const char *type)
{
	w->n_records++;
	put(w, type, strlen(type));
}

/* Moves the buffered text to the file. Return: 0, or a negative errno. */
static int write_out(struct record_writer *w)
{
	if (w->n_filed + w->len > RECORD_SIZE_MAX)
		return -EFBIG;
	for (size_t done = 0; done < w->len;) {
		ssize_t n = write(w->fd, w->data + done, w->len - done);

		if (n < 0 && errno != EINTR)
			return -errno;
		done += n > 0 ? (size_t)n : 0;
	}
	w->n_filed += w->len;
	w->len = 0;
	return 0;
}

void record_end(struct record_writer *w)
{
	put(w, "\n", 1);
	if (!w->has_file || w->len < FILE_PIECE)
		return;
	if (write_out(w) < 0)
		w->failed = true;
	if (w->pause)
		w->pause(w->arg);
}

void record_put_number_of(struct record_writer *w, struct record_key key, int64_t value)
{
	char *out = reserve(w, key.len + 2u + NUMBER_LEN_MAX);

	if (!out)
		return;
	out = copy_key(out, key);
	out += number_print(value, out);
	w->len = (size_t)(out - w->data);
}

void record_put_numbers(struct record_writer *w, const char *key, const uint64_t *values, size_t n)
{
	char text[32];

	while (n > 0 && values[n - 1] == 0)
		n--;
	if (n == 0)
		return;
	put_key(w, key);
	for (size_t i = 0; i < n; i++)
		put(w, text,
		    (size_t)snprintf(text, sizeof(text), i ? ",%" PRIu64 : "%" PRIu64, values[i]));
}

void record_put_bytes(struct record_writer *w, const char *key, const void *bytes, size_t len)
{
	char *out;

	put_key(w, key);
	out = len <= RECORD_SIZE_MAX ? reserve(w, 3 * len + 1) : NULL;
	if (out)
		w->len += percent_encode(bytes, len, out, 3 * len + 1);
	else
		w->failed = true;
}

void record_put_text(struct record_writer *w, const char *key, const char *text)
{
	if (text)
		record_put_bytes(w, key, text, strlen(text));
}

void record_open(struct record_writer *w, const char *program)
{
	record_begin(w, header_type);
	record_put_number(w, "version", RECORD_VERSION);
	record_put_text(w, "program", program);
	record_end(w);
}

void record_close(struct record_writer *w)
{
	const uint64_t n = w->n_records;

	record_begin(w, end_type);
	record_put_number(w, "records", (int64_t)n);
	record_end(w);
}

void record_writer_deinit(struct record_writer *w)
{
	if (w->data) /* it may hold passwords and tokens */
		explicit_bzero(w->data, w->n_filed > 0 ? w->size : w->len);
	free(w->data);
	if (w->has_file)
		close(w->fd);
	*w = (struct record_writer){0};
}

void record_use_file(struct record_writer *w)
{
	w->fd = memfd_create("redmutexd_state", MFD_CLOEXEC);
	w->has_file = w->fd >= 0;
	w->failed = !w->has_file;
}

int record_flush(struct record_writer *w)
{
	const int error = w->failed ? -ENOMEM : write_out(w);

	return error ? error : w->fd;
}

static void void_lines(char *text, size_t len)
{
	for (char *line = text; line && line < text + len;) {
		*line = '_';
		line = memchr(line, '\n', (size_t)(text + len - line));
		line = line ? line + 1 : NULL;
	}
}

void record_void(struct record_writer *w, size_t offset, size_t len)
{
	char *text;

	if (w->failed)
		return;
	if (offset >= w->n_filed) {
		void_lines(w->data + offset - w->n_filed, len);
		return;
	}
	text = xcalloc(len, 1);
	w->failed = (offset + len > w->n_filed && write_out(w) < 0) ||
		    pread(w->fd, text, len, (off_t)offset) != (ssize_t)len;
	void_lines(text, len);
	w->failed = w->failed || pwrite(w->fd, text, len, (off_t)offset) != (ssize_t)len;
	explicit_bzero(text, len);
	free(text);
}

bool record_rewind(struct record_writer *w, size_t offset, uint64_t n_records)
{
	if (w->has_file && lseek(w->fd, 0, SEEK_END) != (off_t)w->n_filed)
		w->failed = true;
	if (!w->failed && offset < w->n_filed) {
		w->failed = ftruncate(w->fd, (off_t)offset) < 0 || lseek(w->fd, 0, SEEK_END) < 0;
		w->n_filed = offset;
	}
	if (w->failed)
		return false;
	w->len = offset - w->n_filed;
	w->n_records = n_records;
	return true;
}

/* ------------------------------------------------------------------ reading */

constexpr int IN_WORD = 1;
constexpr int IN_VALUE = 2;

static const unsigned char classes[256] = {
	['!' ... '/'] = IN_VALUE, ['0' ... '9'] = IN_VALUE | IN_WORD,
	[':' ... '^'] = IN_VALUE, ['_'] = IN_VALUE | IN_WORD,
	['`'] = IN_VALUE,	  ['a' ... 'z'] = IN_VALUE | IN_WORD,
	['{' ... '~'] = IN_VALUE,
};

/* Skips the bytes of a character class. Always stops at a newline, which is in no class. */
static inline const char *skip(const char *at, unsigned char class)
{
	while (classes[(unsigned char)*at] & class)
		at++;
	return at;
}

/* Parses the field at `at`. Return: what follows it, or NULL if it is malformed. */
static inline const char *parse_field(const char *at, struct record *record)
{
	const char *equals = skip(at, IN_WORD), *end;
	const size_t len = (size_t)(equals - at), n = record->n_fields;
	unsigned char *first;

	if (*equals != '=' || len == 0 || len > UCHAR_MAX || n == RECORD_FIELDS_MAX)
		return NULL;
	end = skip(equals + 1, IN_VALUE);
	record->keys[n] = (struct span){at, len};
	record->values[n] = (struct span){equals + 1, (size_t)(end - equals - 1)};
	record->n_fields++;
	first = &record->index[RECORD_HASH(at, len)];
	if (!*first)
		*first = (unsigned char)record->n_fields;
	return end;
}

/*
 * Parses a line, which must end with a newline.
 * Return: that newline, or NULL if the line is malformed.
 */
static const char *parse_line(const char *line, struct record *record)
{
	const char *at = skip(line, IN_WORD);

	record->type = (struct span){line, (size_t)(at - line)};
	record->n_fields = 0;
	memset(record->index, 0, sizeof(record->index));
	if (at == line)
		return NULL;
	while (at && *at == ' ')
		at = parse_field(at + 1, record);
	return at && *at == '\n' ? at : NULL;
}

static const char *line_end(const struct record_reader *reader)
{
	return memchr(reader->at, '\n', (size_t)(reader->end - reader->at));
}

/* Sets reader->why. Return: always false. */
#define fail(reader, ...) refuse((reader)->why, sizeof((reader)->why), __VA_ARGS__)

/* Return: false at the end of the text, and for a malformed line (see reader->why). */
static bool next_line(struct record_reader *reader, struct record *record)
{
	const char *end;
	size_t len;

	if (reader->at == reader->end) {
		if (reader->cut_off)
			fail(reader, "the last line is truncated");
		return false;
	}
	end = parse_line(reader->at, record);
	if (!end) {
		len = (size_t)(line_end(reader) - reader->at);
		fail(reader, "malformed line: %.*s", (int)(len < 40 ? len : 40), reader->at);
		return false;
	}
	reader->at = end + 1;
	return true;
}

bool record_reader_begin(struct record_reader *reader, const char *data, size_t len)
{
	const char *last = len > 0 ? memrchr(data, '\n', len) : NULL;
	struct record record;

	*reader = (struct record_reader){.at = data, .end = last ? last + 1 : data};
	reader->cut_off = reader->end != data + len;
	if (!next_line(reader, &record) || !record_is(&record, header_type))
		return fail(reader, "missing header %s", header_type);
	reader->version = record_number(&record, "version");
	if (reader->version < 1 || reader->version > RECORD_VERSION)
		return fail(reader, "unsupported version %" PRId64 " (supported: up to %d)",
			    reader->version, RECORD_VERSION);
	if (!record_copy_text(&record, "program", reader->program, sizeof(reader->program)))
		return fail(reader, "malformed header");
	return true;
}

bool record_reader_init(struct record_reader *reader, const char *data, size_t len)
{
	struct record_reader walk;
	struct record record;
	const char *end = NULL;
	int64_t n = 1;

	if (!record_reader_begin(reader, data, len))
		return false;
	walk = *reader;
	while (next_line(&walk, &record)) {
		if (end)
			return fail(reader, "unexpected data after the end record");
		if (record_is(&record, end_type)) {
			end = walk.at;
			if (record_number(&record, "records") != n)
				return fail(reader, "records are missing");
		}
		n++;
	}
	if (*walk.why)
		return fail(reader, "%s", walk.why);
	if (!end)
		return fail(reader, "missing end record");
	return true;
}

bool record_next(struct record_reader *reader, struct record *record)
{
	return next_line(reader, record) && !record_is(record, end_type);
}

bool record_next_of(struct record_reader *reader, const char *const *types, struct record *record)
{
	while (reader->at < reader->end) {
		const struct span type = {reader->at,
					  (size_t)(skip(reader->at, IN_WORD) - reader->at)};

		for (size_t i = 0; types[i]; i++) {
			if (span_equals(type, types[i]))
				return record_next(reader, record);
		}
		record_skip(reader, 1);
	}
	return false;
}

/* Return: what follows the word, if the text begins with it; or NULL. */
static const char *pass_word(const char *at, const char *word)
{
	for (; *word; word++) {
		if (*at++ != *word)
			return NULL;
	}
	return at;
}

bool record_begins(const struct record_reader *reader, const char *type, const char *const *keys,
		   struct span *values, size_t n)
{
	const char *at = reader->at < reader->end ? pass_word(reader->at, type) : NULL;

	for (size_t i = 0; at && i < n; i++) {
		at = pass_word(at, " ");
		at = at ? pass_word(at, keys[i]) : NULL;
		at = at ? pass_word(at, "=") : NULL;
		if (at)
			values[i] = (struct span){at, (size_t)(skip(at, IN_VALUE) - at)};
		at = at ? at + values[i].len : NULL;
	}
	return at && (*at == ' ' || *at == '\n');
}

struct span record_skip(struct record_reader *reader, unsigned n)
{
	const char *const from = reader->at;

	for (; n > 0 && reader->at < reader->end; n--)
		reader->at = line_end(reader) + 1;
	return (struct span){from, (size_t)(reader->at - from)};
}

bool record_is(const struct record *record, const char *type)
{
	return span_equals(record->type, type);
}

static const struct span *find(const struct record *record, struct record_key wanted)
{
	const size_t first = record->index[wanted.hash];

	for (size_t i = first ? first - 1 : record->n_fields; i < record->n_fields; i++) {
		if (record->keys[i].len == wanted.len &&
		    memcmp(record->keys[i].at, wanted.at, wanted.len) == 0)
			return &record->values[i];
	}
	return NULL;
}

bool record_has(const struct record *record, const char *key)
{
	return find(record, record_key(key)) != NULL;
}

int64_t record_number_of(const struct record *record, struct record_key key, int64_t min,
			 int64_t max, int64_t fallback)
{
	const struct span *value = find(record, key);
	struct span digits;
	bool negative;
	int64_t result = 0;

	if (value) {
		negative = value->len > 0 && *value->at == '-';
		digits = (struct span){value->at + negative, value->len - negative};
		if (!number_parse(digits, 0, INT64_MAX, &result))
			return fallback;
		result = negative ? -result : result;
	}
	return result < min || result > max ? fallback : result;
}

size_t record_numbers(const struct record *record, const char *key, uint64_t *values, size_t n)
{
	const struct span *value = find(record, record_key(key));
	struct span rest = value ? *value : (struct span){0};
	size_t i = 0;

	memset(values, 0, n * sizeof(*values));
	while (i < n && rest.len > 0) {
		const char *comma = memchr(rest.at, ',', rest.len);
		struct span digits = {rest.at, comma ? (size_t)(comma - rest.at) : rest.len};
		const size_t taken = digits.len + (comma != NULL);
		int64_t number;

		if (!number_parse(digits, 0, INT64_MAX, &number))
			break;
		values[i++] = (uint64_t)number;
		rest.at += taken;
		rest.len -= taken;
	}
	return i;
}

char *record_bytes(const struct record *record, const char *key, size_t *len)
{
	const struct span *value = find(record, record_key(key));
	char *out = value ? malloc(value->len + 1) : NULL;
	const int got = out ? percent_decode_bytes(*value, out, value->len + 1) : 0;

	*len = got > 0 ? (size_t)got : 0;
	if (got >= 0)
		return out;
	free(out);
	return NULL;
}

char *record_text(const struct record *record, const char *key)
{
	size_t len;
	char *text = record_bytes(record, key, &len);

	if (text && strlen(text) != len) {
		free(text);
		return NULL;
	}
	return text;
}

bool record_copy_text(const struct record *record, const char *key, char *out, size_t size)
{
	const struct span *value = find(record, record_key(key));

	if (value && percent_decode(*value, out, size) >= 0)
		return true;
	*out = '\0';
	return !value;
}

int record_word(const struct record *record, const char *key, const char *const *words, int n)
{
	char text[32];

	if (!record_copy_text(record, key, text, sizeof(text)))
		return -1;
	for (int i = 0; i < n; i++) {
		if (words[i] && strcmp(words[i], text) == 0)
			return i;
	}
	return -1;
}
