/* SPDX-License-Identifier: MIT */
/* Collects the entries (key = value) of a file into sections. */
#include "config.h"

#include "conf/conf_state.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/suggest.h"
#include "proto/name.h"

#include "store/url.h"
#include "util/alloc.h"

constexpr int HEADER_MAX = 49; /* bytes between the brackets */
constexpr int NAME_MAX_LEN = 40;

#define OTHER_NAMES "; for other names, set 'name =' in the section"

/* ------------------------------------------------------------------ sections */
/* @title: taken over */
static struct conf_section *section_new(const struct conf_load *load, enum conf_kind kind,
					char *title)
{
	struct conf_section *section = xcalloc(1, sizeof(*section));

	section->kind = kind;
	section->title = title;
	section->at = load->now;
	section->given = xcalloc(conf_n_rows, sizeof(*section->given));
	return section;
}

/* Warns if every user may read a file with a password. Each file gets one warning at most. */
static void check_exposed(struct conf_load *load, const struct conf_given *given)
{
	if (!load->exposed || !url_has_password(given->text))
		return;
	load->exposed = false;
	conf_warn(load, given->at,
		  "url: contains a password, and the file is world-readable; use password_file, or "
		  "chown the file to the daemon's user and set mode 0600");
}

static bool parse_value(struct conf_load *load, const struct conf_row *row, const char *text,
			char *why)
{
	void *base = row->kind == CONF_REDMUTEXD ? (void *)load->conf : &load->current->mutex;
	void *field = (char *)base + row->offset;

	if (!load->files_may_be_late || row->type->writing != CONF_FILE || *text != '/' ||
	    access(text, R_OK) == 0)
		return row->type->parse(row, text, field, why);
	snprintf(why, CONF_ERROR_MAX,
		 "%s: %s; locks that depend on this file are unavailable until it can be read",
		 text, strerror(errno));
	return conf_type_text.parse(row, text, field, why);
}

/* Parses the value of the last key, once all lines of the value are read. */
static void end_entry(struct conf_load *load)
{
	const struct conf_row *row = load->row;
	char why[CONF_ERROR_MAX] = "", *text;
	struct conf_given *given;
	bool is_variable;

	load->row = NULL;
	load->refused = load->key_left_out = false;
	if (!row)
		return;
	given = &load->current->given[row - conf_rows];
	is_variable =
		!strchr(given->text, ':'); /* every url has a colon, and no variable has one */
	text = conf_value(load, row, given);
	free(given->text);
	given->text = text;
	if (!parse_value(load, row, text, why)) {
		given->bad = true;
		conf_error(load, given->at, "%s: %s", row->key, why);
		return;
	}
	if (*why)
		conf_warn(load, given->at, "%s: %s", row->key, why);
	if (row->type == &conf_type_url && !is_variable)
		check_exposed(load, given);
}

/* Is the name simple, as name_is_simple() defines it, if each `*` counts as a letter? */
static bool is_simple(const char *name)
{
	char plain[HEADER_MAX + 1];

	strcpy(plain, name);
	for (char *at = plain; (at = strchr(at, '*'));)
		*at = 'x';
	return name_is_simple(span_of(plain));
}

static void begin_mutex(struct conf_load *load, const char *name)
{
	const bool family = strchr(name, '*');

	if (!is_simple(name)) {
		conf_error(load, load->now,
			   "[mutex]: invalid name \"%s\" (allowed: A-Z a-z 0-9 . _ - : / and * for "
			   "a pattern)" OTHER_NAMES,
			   name);
		return;
	}
	if (!family && strlen(name) > NAME_MAX_LEN) {
		conf_error(load, load->now,
			   "[mutex]: expected a name of at most %d characters, got %zu: "
			   "\"%s\"" OTHER_NAMES,
			   NAME_MAX_LEN, strlen(name), name);
		return;
	}
	load->current = section_new(load, CONF_MUTEX, xasprintf("[mutex %s]", name));
	load->current->mutex = (struct conf_mutex){
		.name = xstrdup(name),
		.family = family,
		.file = load->conf->files[load->now.file],
		.line = load->now.line,
	};
	load->mutexes = xrealloc(load->mutexes, load->n_mutexes + 1, sizeof(struct conf_section *));
	load->mutexes[load->n_mutexes++] = load->current;
}

/* Begins [redmutexd] or [defaults]. Each may occur only once, and only in the main file. */
static void begin_single(struct conf_load *load, struct conf_section **single, enum conf_kind kind,
			 const char *title)
{
	if (load->now.file > 0)
		conf_error(load, load->now,
			   "[%s]: an included file may contain only [mutex NAME] sections", title);
	else if (*single)
		conf_error(load, load->now,
			   "[%s]: duplicate section; move its keys to the one at line %d", title,
			   (*single)->at.line);
	else
		load->current = *single = section_new(load, kind, xasprintf("[%s]", title));
}

void conf_on_section(struct conf_load *load, const char *header)
{
	char title[HEADER_MAX + 1];
	size_t len;

	end_entry(load);
	load->current = NULL;
	load->skip = true;
	if (!header)
		return;
	if (strlen(header) > HEADER_MAX) {
		conf_error(load, load->now,
			   "[%s]: expected at most %d characters between the brackets, got "
			   "%zu" OTHER_NAMES,
			   header, HEADER_MAX, strlen(header));
		return;
	}
	header += strspn(header, " \t");
	len = strlen(header);
	memcpy(title, header, len + 1);
	while (len > 0 && isspace((unsigned char)title[len - 1]))
		title[--len] = '\0';
	if (strcasecmp(title, "redmutexd") == 0)
		begin_single(load, &load->top, CONF_REDMUTEXD, title);
	else if (strcasecmp(title, "defaults") == 0)
		begin_single(load, &load->defaults, CONF_MUTEX, title);
	else if (strncasecmp(title, "mutex", 5) == 0 && isspace((unsigned char)title[5]))
		begin_mutex(load, title + 5 + strspn(title + 5, " \t"));
	else
		conf_error(
			load, load->now,
			"[%s]: unknown section; expected [redmutexd], [defaults] or [mutex NAME]",
			title);
}

/* Reports an unknown key. Most often it belongs in the other kind of section, or is misspelt. */
static void refuse_key(struct conf_load *load, const struct conf_section *section, const char *key)
{
	struct suggestion suggestion = {.typed = key};
	char hint[128] = "see redmutexd.ini(5) for the valid keys";

	for (size_t i = 0; i < conf_n_rows; i++)
		if (conf_rows[i].kind == section->kind)
			suggestion_offer(&suggestion, conf_rows[i].key);
	if (section->kind == CONF_REDMUTEXD && conf_row_find(CONF_MUTEX, key))
		snprintf(hint, sizeof(hint), "move it to [defaults] or [mutex NAME]");
	else if (section->kind == CONF_MUTEX && conf_row_find(CONF_REDMUTEXD, key))
		snprintf(hint, sizeof(hint), "move it to [redmutexd]");
	else if (suggestion.best)
		snprintf(hint, sizeof(hint), "did you mean %s?", suggestion.best);
	conf_error(load, load->now, "%s: unknown key in %s; %s", key, section->title, hint);
}

void conf_on_entry(struct conf_load *load, const char *key, const char *value)
{
	struct conf_section *section = load->current;
	const struct conf_row *row;
	struct conf_given *given;

	end_entry(load);
	if (!section) {
		if (!load->skip)
			conf_error(load, load->now, "%s: expected a [section] before the first key",
				   key);
		return;
	}
	row = conf_row_find(section->kind, key);
	if (!row) {
		refuse_key(load, section, key);
		return;
	}
	if (section == load->defaults && row == conf_row_find(CONF_MUTEX, "name")) {
		conf_error(load, load->now, "%s: allowed only in a [mutex] section", key);
		return;
	}
	given = &section->given[row - conf_rows];
	if (given->text) {
		conf_error(load, load->now, "%s: duplicate key in %s (first set at line %d)", key,
			   section->title, given->at.line);
		return;
	}
	given->text = xstrdup(value);
	given->at = load->now;
	load->row = row;
	load->value_len = strlen(value);
}

bool conf_is_entry(const char *text)
{
	const size_t len = strcspn(text, " \t=:");
	char *key = xstrndup(text, len);
	const bool is_key = conf_row_find(CONF_MUTEX, key) || conf_row_find(CONF_REDMUTEXD, key);

	free(key);
	text += len + strspn(text + len, " \t");
	return is_key && (*text == '=' || *text == ':');
}

void conf_on_comment(struct conf_load *load, const char *text)
{
	load->key_left_out |= conf_is_entry(text + strspn(text, " \t"));
}

void conf_on_more(struct conf_load *load, const char *text)
{
	const bool is_list = load->row && load->row->type->writing == CONF_LIST;
	struct conf_given *given;

	if (!load->row)
		return;
	given = &load->current->given[load->row - conf_rows];
	if (!is_list || conf_is_entry(text)) {
		char *shown = url_mask(text);

		if (!load->refused)
			conf_error(load, load->now,
				   "indented line \"%s\" is treated as a continuation of %s (line "
				   "%d); remove the extra indentation%s",
				   shown, load->row->key, given->at.line,
				   is_list ? ""
					   : " (multi-line values are not allowed for this key)");
		load->refused = true;
		free(shown);
		return;
	}
	if (load->key_left_out)
		conf_warn(load, load->now,
			  "continuation line follows a commented-out key and is appended to %s "
			  "(line %d); comment it out if this is unintended",
			  load->row->key, given->at.line);
	load->key_left_out = false;
	given->text = xrealloc(given->text, load->value_len + strlen("\n") + strlen(text) + 1, 1);
	load->value_len += (size_t)sprintf(given->text + load->value_len, "\n%s", text);
}

void conf_on_error(struct conf_load *load, const char *text)
{
	/* The line may have been a required key, so do not report that key as missing. */
	if (load->current)
		load->current->broken = true;
	conf_error(load, load->now, "%s", text);
}
