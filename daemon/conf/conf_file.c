/* SPDX-License-Identifier: MIT */
/*
 * Reads the lines of an INI file with the library inih, and makes up for its gaps. inih silently
 * cuts long lines and names, ignores text after the ] of a section, reports no line numbers and one
 * error at most, and treats indented lines differently in each release.
 */
#include "config.h"

#include "conf/conf_state.h"

#include <ctype.h>
#include <errno.h>
#include <ini.h>
#include <stdlib.h>
#include <string.h>

#include "util/text.h"

#define BLANKS " \t\xc2\xa0" /* with the bytes of a no-break space */

constexpr int ENTRY_MAX = 4096; /* the most bytes of a line, without its comment */

/*
 * inih calls read_next() for each line, and then handle_entry() if the line is an entry (key =
 * value). Builds of inih differ in how they treat sections, indented lines and comments. So
 * read_next() handles these lines itself, and gives inih only entries. inih reads at most 199 bytes
 * of a line, which is enough for the key; handle_entry() takes the value from the uncut line.
 */
struct reader {
	struct conf_load *load;
	FILE *file;
	char *line; /* the buffer of getline(3) */
	size_t size;
	int indent;	   /* indentation of this section's last entry, in columns; -1: none */
	bool has_tab;	   /* that indentation includes a tab */
	const char *entry; /* the line given to inih, until it calls handle_entry(); or NULL */
	int error;
};

/* Does a comment behind a value begin with a url, as in `redis://one ; redis://two`? */
static bool comment_has_url(const char *text)
{
	const char *at = text;

	while (*at && !(strchr(";#", *at) && at > text && isspace((unsigned char)at[-1])))
		at++;
	at += strspn(at, ";# \t");
	return memmem(at, strcspn(at, " \t"), "://", 3) != NULL;
}

/* Cuts an inline comment (a `;` after a space) and trailing spaces. */
static void text_trim(char *text)
{
	size_t len;

	for (char *at = text; *at; at++) {
		if (*at == ';' && at > text && isspace((unsigned char)at[-1])) {
			*at = '\0';
			break;
		}
	}
	len = strlen(text);
	while (len > 0 && isspace((unsigned char)text[len - 1]))
		text[--len] = '\0';
}

static void read_section(struct reader *r, char *header)
{
	char *end = strchr(header, ']');
	const char *rest;

	r->indent = -1;
	if (!end) {
		conf_on_error(r->load, "missing ']' after the section name");
		conf_on_section(r->load, NULL);
		return;
	}
	*end = '\0';
	rest = end + 1 + strspn(end + 1, BLANKS);
	if (*rest && *rest != ';' && *rest != '#')
		conf_on_error(r->load, "unexpected text after the section header");
	conf_on_section(r->load, header);
}

/* Handles a line. If it is an entry (key = value), only stores it in r->entry for inih. */
static void read_line(struct reader *r, char *text)
{
	const bool has_tab = memchr(text, '\t', strspn(text, " \t"));
	int indent = 0;

	for (; isspace((unsigned char)*text); text++)
		indent = *text == '\t' ? (indent | 7) + 1 : indent + 1;
	if (*text == ';' || *text == '#')
		conf_on_comment(r->load, text + 1);
	if (!text[strspn(text, BLANKS)] || *text == ';' || *text == '#')
		return;
	if (*text == '[') {
		read_section(r, text + 1);
		return;
	}
	if (comment_has_url(text))
		conf_warn(r->load, r->load->now,
			  "ignoring the url after ';' or '#', which starts a comment; separate "
			  "urls with spaces");
	text_trim(text);
	if (strlen(text) > ENTRY_MAX) {
		char why[128];

		snprintf(why, sizeof(why), "the line is too long (limit %d bytes, found %zu)",
			 ENTRY_MAX, strlen(text));
		conf_on_error(r->load, why);
	} else if (r->indent >= 0 && indent > r->indent) {
		conf_on_more(r->load, text);
	} else if (r->indent >= 0 && r->has_tab && !has_tab && indent > 0 && !conf_is_entry(text)) {
		conf_on_error(r->load, "a continuation line must be indented more than its key (a "
				       "tab counts as 8 spaces); indent it with two tabs");
	} else {
		r->indent = indent;
		r->has_tab = has_tab;
		r->entry = text;
	}
}

/* Reports a line that inih did not take for an entry. */
static void check_taken(struct reader *r)
{
	if (r->entry)
		conf_on_error(r->load, "expected key = value, a [section] or a comment");
	r->entry = NULL;
}

/* Reads the next line. Return: its text, which is writable, or NULL after the last line. */
static char *next_line(struct reader *r)
{
	const ssize_t got = getline(&r->line, &r->size, r->file);
	size_t len = (size_t)got;
	char *line;

	if (got < 0) {
		r->error = ferror(r->file) ? errno : 0;
		return NULL;
	}
	r->load->now.line++;
	if (memchr(r->line, '\0', len)) {
		conf_on_error(r->load,
			      r->load->now.line == 1 && text_is_utf16(r->line, len)
				      ? "the file is in UTF-16; save it as UTF-8, or convert it "
					"with iconv -f UTF-16"
				      : "the file contains a NUL byte; it must be UTF-8 text");
		return NULL;
	}
	line = r->line + (text_strip(r->line, &len) - r->line);
	line[len] = '\0';
	return line;
}

/* Gives inih the next line. Parameters and result are those of fgets(3). */
static char *read_next(char *out, int size, void *stream)
{
	struct reader *r = stream;
	char *line;

	check_taken(r);
	line = r->load->has_stopped ? NULL : next_line(r);
	if (!line)
		return NULL;
	if (strchr(line, '\r'))
		conf_on_error(
			r->load,
			"carriage return inside a line; save the file with Unix line endings");
	else
		read_line(r, line);
	sprintf(out, "%.*s\n", size - 2, r->entry ? r->entry : "");
	return out;
}

static int handle_entry(void *arg, const char *, const char *key, const char *value)
{
	struct reader *r = arg;

	/* Some builds of inih also call this for sections and for lines without a value. */
	if (!key || !value || !r->entry)
		return 1;
	value = strpbrk(r->entry, "=:") + 1;
	r->entry = NULL;
	if (*key)
		conf_on_entry(r->load, key, value + strspn(value, " \t\v\f"));
	else
		conf_on_error(r->load, "missing key before '='");
	return 1;
}

int conf_file_read(struct conf_load *load, FILE *file)
{
	struct reader r = {.load = load, .file = file, .indent = -1};

	load->skip = false;
	if (ini_parse_stream(read_next, &r, handle_entry, &r) == -2)
		r.error = ENOMEM;
	check_taken(&r);
	conf_on_section(load, NULL);
	free(r.line);
	return r.error;
}
