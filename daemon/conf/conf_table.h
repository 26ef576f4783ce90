/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CONF_CONF_TABLE_H
#define REDMUTEXD_CONF_CONF_TABLE_H
/*
 * All keys of the INI file, one row each. Reading, defaults, dumps, reloads and a test of the
 * manual all use this table. A new key needs a field, a row, and a paragraph in the manual.
 */
#include <stddef.h>
#include <stdint.h>

constexpr int CONF_ERROR_MAX = 1024;

enum conf_kind {
	CONF_REDMUTEXD, /* [redmutexd]; fields of a struct conf */
	CONF_MUTEX,	/* [defaults] and [mutex NAME]; fields of a struct conf_mutex */
};

struct conf_row;

/* How conf_value() interprets the text behind a key. */
enum conf_writing {
	CONF_LITERAL, /* quotes and # are part of the value */
	CONF_NAME,    /* as CONF_LITERAL, but quotes around it are removed */
	CONF_PLAIN,   /* quotes around it and a comment that begins with # are removed */
	CONF_LIST,    /* without comments; each word may have quotes; indented lines continue it */
	CONF_PATH,    /* as CONF_PLAIN, with ~ and variables filled in */
	CONF_FILE,    /* as CONF_PATH, relative to the directory of the configuration file */
};

/* The kind of value that a key has. */
struct conf_type {
	enum conf_writing writing;
	/*
	 * Parses a text into a field. A load without errors sets each field only once. `why` has
	 * room for CONF_ERROR_MAX bytes. On failure, `why` says what was expected and what was
	 * found. On success it is unchanged, or has a warning about a doubtful text.
	 */
	bool (*parse)(const struct conf_row *row, const char *text, void *field, char *why);
	/*
	 * Makes a text of the field.
	 * Return: the text, to be freed, or NULL if the value was not given.
	 */
	char *(*format)(const struct conf_row *row, const void *field);
};

/* In conf_types.c. */
extern const struct conf_type conf_type_number;
extern const struct conf_type conf_type_replicas; /* store.wait_replicas: a number, or "auto" */
extern const struct conf_type conf_type_seconds;  /* stored as milliseconds */
extern const struct conf_type conf_type_optional_seconds; /* the same, or 0 for "off" */
extern const struct conf_type conf_type_ms; /* a number without a unit means milliseconds */
extern const struct conf_type conf_type_mode;
extern const struct conf_type conf_type_enum;		      /* row->words */
extern const struct conf_type conf_type_text, conf_type_name; /* literal */
extern const struct conf_type conf_type_path;	  /* of a socket or a file that the daemon makes */
extern const struct conf_type conf_type_file;	  /* a file that exists and can be read */
extern const struct conf_type conf_type_password; /* a file with a password */
extern const struct conf_type conf_type_listen;	  /* an address, a path, or off */
extern const struct conf_type conf_type_include, conf_type_url; /* lists */

/* In conf_ids.c. */
extern const struct conf_type conf_type_group, conf_type_users, conf_type_groups;
/* Forgets the names that these types have looked up. Call it at the end of each load. */
void conf_ids_forget(void);

struct conf_row {
	enum conf_kind kind;
	size_t offset, size; /* of the field */
	const char *key;
	const struct conf_type *type;
	const char *default_text; /* NULL: none */
	int64_t min, max;	  /* the range of a number; for a text, max is its most bytes */
	const char *const *words; /* of an enum or a bool, see conf_table.c; NULL at the end */
	bool frozen;		  /* a running daemon cannot change it */
};

extern const struct conf_row conf_rows[];
extern const size_t conf_n_rows;

/* Return: the row of a key, or NULL. */
const struct conf_row *conf_row_find(enum conf_kind kind, const char *key);
/*
 * Return: the text of a row's field, to be freed, or NULL if it was not given. @base is the struct
 * conf or struct conf_mutex that has the field.
 */
[[nodiscard]] char *conf_row_format(const struct conf_row *row, const void *base);

/* True if one pair of quotes encloses the whole text, as opposed to several of its words. */
bool conf_is_quoted(const char *text);

struct conf_mutex;
void conf_mutex_deinit(struct conf_mutex *mutex);

#endif
