/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CONF_CONF_STATE_H
#define REDMUTEXD_CONF_CONF_STATE_H
/*
 * The state while a configuration is loaded, private to conf/. conf_load.c owns it. The steps:
 *	conf_files.c	finds the files
 *	conf_file.c	bytes to lines, lines to entries
 *	conf_url.c	instead of these two: a URL to entries
 *	conf_read.c	entries to sections
 *	conf_value.c	quotes, comments, spaces and paths in values
 *	conf_types.c	the text of a value to a setting
 *	conf_ids.c	the same for users and groups
 *	conf_check.c	checks sections, and compares them
 *	conf_notes.c	reports the errors and warnings of all steps
 */
#include "conf/conf.h"
#include "conf/conf_table.h"
#include "util/keyed_hash.h"

/* A load stops after this number of errors, since the file is probably no configuration at all. */
constexpr int CONF_ERRORS_MAX = 20;

struct conf_location {
	size_t file; /* index in conf->files; 0: the main file */
	int line;    /* 0: the file as a whole */
};

/* The value that a section gives for one key of conf_rows. */
struct conf_given {
	char *text; /* NULL: not given */
	struct conf_location at;
	bool bad; /* the value was refused, and its error is reported */
};

/* A section while it is read. */
struct conf_section {
	enum conf_kind kind;
	char *title; /* "[mutex backup]" */
	struct conf_location at;
	char *full_key;		  /* from conf_full_key(); NULL: a family, or it has an error */
	bool broken;		  /* it has a faulty line: don't report missing keys */
	struct conf_given *given; /* an array, indexed like conf_rows */
	struct conf_mutex mutex;
	UT_hash_handle by_name, by_full_key;
};

/*
 * An aspect is a group of keys for the connection to a store. conf_check.c checks one aspect after
 * the other, so that each error is reported with its own line.
 */
enum aspect { ASPECT_LOGIN, ASPECT_SENTINEL, ASPECT_TLS, N_ASPECTS };

enum conf_severity {
	SEVERITY_ERROR,
	SEVERITY_WARNING,
	SEVERITY_ADVISORY, /* a warning that --strict ignores */
};

/* An error, or a warning. */
struct conf_note {
	enum conf_severity severity;
	struct conf_location at;
	size_t order;
	char *text;
};

/* A file that has been read, so that it is not included again under any name. */
struct conf_inode {
	struct {
		uint64_t device, number;
	} id;
	UT_hash_handle hh;
};

/* A configuration that is being loaded. */
struct conf_load {
	struct conf *conf;
	bool files_may_be_late;	   /* as in conf_load_early() */
	bool is_dump;		   /* as in conf_load_text(): it may be larger than any file */
	bool refuses_planted;	   /* as in conf_load_trusted() */
	struct conf_location now;  /* the line being read */
	struct conf_inode *inodes; /* a hash table, while conf_read() runs */
	struct conf_section *top, *defaults; /* [redmutexd], [defaults]; or NULL */
	struct conf_section **mutexes;
	size_t n_mutexes;
	/* Hash tables of check_collisions(): the first section with each name and each full_key. */
	struct conf_section *by_name, *by_full_key;
	/* The section being read. NULL, with `skip` set: its header has an error. */
	struct conf_section *current;
	bool skip;
	bool exposed; /* every user may read the file, and no warning has said so yet */
	/* The key whose value may continue on the next line; NULL: none. */
	const struct conf_row *row;
	size_t value_len;		   /* of the text of `row` so far */
	bool refused;			   /* a continuation of `row` was refused: report no more */
	bool key_left_out;		   /* a commented-out key has followed the line of `row` */
	bool url_inherited;		   /* a mutex has its url from [defaults] */
	bool defaults_to_blame[N_ASPECTS]; /* for each aspect: keys of [defaults] have an error */
	const struct conf_mutex *valid_store; /* the last mutex whose store has passed all checks */
	struct conf_note *notes;
	size_t n_notes, n_errors;
	bool has_stopped; /* there are more than CONF_ERRORS_MAX errors: read and check no more */
};

/*
 * Adds an error or a warning, with invisible characters made visible. The notes are reported at the
 * end of the load, in the order of their lines.
 */
void conf_note_add(struct conf_load *load, enum conf_severity severity, struct conf_location at,
		   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* An error makes the configuration unusable. After a warning, the value is used nevertheless. */
#define conf_error(load, at, ...) conf_note_add(load, SEVERITY_ERROR, at, __VA_ARGS__)
#define conf_warn(load, at, ...) conf_note_add(load, SEVERITY_WARNING, at, __VA_ARGS__)
/* Reports all errors and warnings. Without errors, saves the warnings in the conf instead. */
void conf_notes_end(struct conf_load *load, conf_error_fn *on_error, void *arg);

/* Finds what the section gives for a key. @key: must exist for this kind of section */
static inline const struct conf_given *conf_given_find(const struct conf_section *section,
						       const char *key)
{
	return &section->given[conf_row_find(section->kind, key) - conf_rows];
}

/*
 * conf_value - interpret quotes, comments, spaces and paths in the text behind a key
 *
 * Return: the text for row->type->parse(), to be freed.
 */
[[nodiscard]] char *conf_value(struct conf_load *load, const struct conf_row *row,
			       const struct conf_given *given);
/* Removes a pair of quotes around the text. */
void conf_cut_quotes(char *text);

/* Reads the main file and those that it includes. */
void conf_read(struct conf_load *load, const char *path);
/* Instead of conf_read(): calls the functions below for the keys that a URL stands for. */
void conf_read_url(struct conf_load *load, const char *url);
/* Reads a file's lines, and calls the functions below. Return: 0, or an errno of the stream. */
int conf_file_read(struct conf_load *load, FILE *file);
/* Begins a section. @header: the text between [ and ]; NULL: end of file, or a faulty header */
void conf_on_section(struct conf_load *load, const char *header);
/* A line key = value, without its comment and outer spaces. @value may be empty, @key is not. */
void conf_on_entry(struct conf_load *load, const char *key, const char *value);
/* A line that continues the value above, since it is indented more. @text is not empty. */
void conf_on_more(struct conf_load *load, const char *text);
/* True if the text is `key = value` with a known key. */
bool conf_is_entry(const char *text);
/* A line that is a comment. */
void conf_on_comment(struct conf_load *load, const char *text);
/* Reports a malformed line. */
void conf_on_error(struct conf_load *load, const char *text);
/* Fills in what sections inherit, and checks what must fit together. */
void conf_check(struct conf_load *load);

#endif
