/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CONF_CONF_LOAD_H
#define REDMUTEXD_CONF_CONF_LOAD_H
/*
 * The state while a configuration is loaded, private to conf/. conf_load.c owns it. The steps:
 *	conf_files.c	finds the files
 *	conf_file.c	bytes to lines, lines to entries
 *	conf_read.c	entries to sections
 *	conf_value.c	quotes, comments, spaces and paths in values
 *	conf_types.c	the text of a value to a setting
 *	conf_check.c	checks sections, and compares them
 */
#include "conf/conf.h"
#include "conf/conf_table.h"
#include "util/keyed_hash.h"

struct conf_place {
	size_t file; /* index in conf->files; 0: the main file */
	int line;    /* 0: the file as a whole */
};

/* The value that a section gives for one row of the table. */
struct conf_given {
	char *text; /* NULL: not given */
	struct conf_place at;
	bool bad; /* the value was refused, and its fault is reported */
};

/* A section while it is read. */
struct conf_section {
	enum conf_kind kind;
	char *title; /* "[mutex backup]" */
	struct conf_place at;
	char *full_key;		  /* conf_full_key() of a mutex, not a family; or NULL */
	bool broken;		  /* it has a faulty line: don't report missing keys */
	struct conf_given *given; /* for each row of the table */
	struct conf_mutex mutex;
	UT_hash_handle by_name, by_full_key;
};

/*
 * Groups of keys that say how to talk to the store of a url. conf_check.c checks one group after
 * the other, so that each fault is reported with its own line.
 */
enum aspect { ASPECT_LOGIN, ASPECT_SENTINEL, ASPECT_TLS, N_ASPECTS };

/* A fault, or a warning. */
struct conf_note {
	bool is_warning;
	struct conf_place at;
	size_t order;
	char *text;
};

/* A configuration that is being loaded. */
struct conf_load {
	struct conf *conf;
	bool files_may_be_late;		     /* as in conf_load_early() */
	struct conf_place now;		     /* the line being read */
	struct conf_section *top, *defaults; /* [redmutexd], [defaults]; or NULL */
	struct conf_section **mutexes;
	size_t n_mutexes;
	/* Tables of check_collisions(): the first mutex of each name, and of each full key. */
	struct conf_section *by_name, *by_full_key;
	/* The section being read. NULL, with `skip` set: its header has a fault. */
	struct conf_section *current;
	bool skip;
	bool exposed; /* every user may read the file, and no warning has said so yet */
	/* The key whose value may continue on the next line; NULL: none. */
	const struct conf_row *row;
	bool refused;			   /* a continued line was refused: report only the first */
	bool key_left_out;		   /* a commented-out key has followed that key */
	bool url_inherited;		   /* a mutex has its url from [defaults] */
	bool defaults_at_fault[N_ASPECTS]; /* for each aspect: keys of [defaults] have a fault */
	struct conf_note *notes;
	size_t n_notes, n_faults;
};

/* Notes are reported at the end, in the order of their lines, with odd characters made visible. */
void conf_note_add(struct conf_load *load, bool is_warning, struct conf_place at,
		   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* A fault makes the configuration unusable. A warning is about a value that is used nevertheless.
 */
#define conf_fault(load, at, ...) conf_note_add(load, false, at, __VA_ARGS__)
#define conf_warn(load, at, ...) conf_note_add(load, true, at, __VA_ARGS__)

/* @key: one of the section's kind */
const struct conf_given *conf_given_find(const struct conf_section *section, const char *key);
void conf_mutex_deinit(struct conf_mutex *mutex);

/*
 * conf_value - interpret quotes, comments, spaces and paths in the text behind a key
 *
 * Return: the text for row->type->parse(), to be freed.
 */
char *conf_value(struct conf_load *load, const struct conf_row *row,
		 const struct conf_given *given);

/* Reads the main file and those that it includes. */
void conf_read(struct conf_load *load, const char *path);
/* Reads a file's lines, and calls the functions below. Return: 0, or an errno of the stream. */
int conf_file_read(struct conf_load *load, FILE *file);
/* [header]: the text between the brackets. NULL: the file has ended, or the line had a fault. */
void conf_on_section(struct conf_load *load, const char *header);
/* key = value, without comment and outer spaces; key is not empty, value may be. */
void conf_on_entry(struct conf_load *load, const char *key, const char *value);
/* A line that is indented more than the entry above, and continues its value; not empty. */
void conf_on_more(struct conf_load *load, const char *text);
/* A line that is a comment. */
void conf_on_comment(struct conf_load *load, const char *text);
/* Reports a malformed line. */
void conf_on_fault(struct conf_load *load, const char *text);
/* Fills in what sections inherit, and checks what must fit together. */
void conf_check(struct conf_load *load);

#endif
