/* SPDX-License-Identifier: MIT */
/* The types of values: from text to setting, and back. */
#include "config.h"

#include "conf/conf_table.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/input.h"
#include "proto/name.h"

#include "conf/conf.h"
#include "store/login.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/text.h"

#define FIELD(type, row, base) ((type *)((char *)(base) + (row)->offset))
#define CONST_FIELD(type, row, base) ((const type *)((const char *)(base) + (row)->offset))

/* ------------------------------------------------------------------ numbers */
/* The field of a number or a word: an integer of 64 or 32 bits, an enum or a bool. */
static void integer_set(const struct conf_row *row, void *base, int64_t value)
{
	if (row->size == sizeof(int64_t))
		*FIELD(int64_t, row, base) = value;
	else if (row->size == sizeof(uint32_t))
		*FIELD(uint32_t, row, base) = (uint32_t)value;
	else
		*FIELD(bool, row, base) = value;
}

static int64_t integer_get(const struct conf_row *row, const void *base)
{
	if (row->size == sizeof(int64_t))
		return *CONST_FIELD(int64_t, row, base);
	return row->size == sizeof(uint32_t) ? *CONST_FIELD(uint32_t, row, base)
					     : *CONST_FIELD(bool, row, base);
}

_Static_assert(sizeof(enum handoff) == sizeof(uint32_t) &&
		       sizeof(enum log_level) == sizeof(uint32_t),
	       "enumerations are read and written as uint32_t");

static bool number_parse_field(const struct conf_row *row, const char *text, void *base, char *why,
			       size_t size)
{
	const char *point = strchr(text, '.');
	size_t len = strlen(text);
	int64_t number;

	/* Templates write 1000 as 1000.0. */
	if (point && point[1] && !point[1 + strspn(point + 1, "0")])
		len = (size_t)(point - text);
	if (!number_parse((struct span){text, len}, row->min, row->max, &number))
		return refuse(why, size,
			      "expected a number from %" PRId64 " to %" PRId64 ", got \"%s\"",
			      row->min, row->max, text);
	integer_set(row, base, number);
	return true;
}

static char *number_format(const struct conf_row *row, const void *base)
{
	return xasprintf("%" PRId64, integer_get(row, base));
}

const struct conf_type conf_type_number = {CONF_PLAIN, number_parse_field, number_format, NULL};

/* Sets a field in milliseconds; a fraction of one is dropped. */
static bool ms_take(const struct conf_row *row, const char *text, int64_t us, void *base, char *why,
		    size_t size)
{
	if (us / 1000 >= row->min && us / 1000 <= row->max) {
		*FIELD(int64_t, row, base) = us / 1000;
		return true;
	}
	return refuse(why, size, "expected a time from %g to %.0f seconds, got \"%s\"",
		      (double)row->min / 1000, (double)row->max / 1000, text);
}

static bool seconds_parse(const struct conf_row *row, const char *text, void *base, char *why,
			  size_t size)
{
	int64_t us;

	if (duration_parse(text, &us))
		return ms_take(row, text, us, base, why, size);
	return refuse(why, size, "expected " DURATION_FORMS ", got \"%s\"", text);
}

static bool ms_parse(const struct conf_row *row, const char *text, void *base, char *why,
		     size_t size)
{
	int64_t us;

	/* A number without a unit is one of milliseconds, as the name of the key says. */
	if (text[strspn(text, "0123456789.")] && duration_parse(text, &us))
		return ms_take(row, text, us, base, why, size);
	return number_parse_field(row, text, base, why, size);
}

const struct conf_type conf_type_ms = {CONF_PLAIN, ms_parse, number_format, NULL};

static char *seconds_format(const struct conf_row *row, const void *base)
{
	int64_t ms = *CONST_FIELD(int64_t, row, base);

	return ms % 1000 ? xasprintf("%" PRId64 ".%03" PRId64, ms / 1000, ms % 1000)
			 : xasprintf("%" PRId64, ms / 1000);
}

const struct conf_type conf_type_seconds = {CONF_PLAIN, seconds_parse, seconds_format, NULL};

static bool mode_parse(const struct conf_row *row, const char *text, void *base, char *why,
		       size_t size)
{
	size_t len = strlen(text);
	mode_t mode;

	if (len < 3 || len > 4 || strspn(text, "01234567") != len || (len == 4 && *text != '0'))
		return refuse(why, size, "expected a file mode from 0000 to 0777, got \"%s\"",
			      text);
	mode = (mode_t)strtoul(text, NULL, 8);
	/* YAML makes 432 of 0660. That mode would let in all users but the owner. */
	if (!(mode & S_IWUSR) && mode & S_IWOTH)
		return refuse(
			why, size,
			"expected an octal mode that lets the owner connect, got \"%s\"; as a "
			"decimal number, that is the mode %04lo",
			text, strtoul(text, NULL, 10));
	*FIELD(mode_t, row, base) = mode;
	return true;
}

static char *mode_format(const struct conf_row *row, const void *base)
{
	return xasprintf("%04o", (unsigned)*CONST_FIELD(mode_t, row, base));
}

const struct conf_type conf_type_mode = {CONF_PLAIN, mode_parse, mode_format, NULL};

/* ------------------------------------------------------------------ words */
/* Is the text one of the spellings, which bars separate? Capitals don't matter. */
static bool is_spelling(const char *spellings, const char *text)
{
	const size_t len = strlen(text);

	for (const char *at = spellings; at; at = strchr(at, '|')) {
		at += *at == '|';
		if (strcspn(at, "|") == len && strncasecmp(at, text, len) == 0)
			return true;
	}
	return false;
}

static bool enum_parse(const struct conf_row *row, const char *text, void *base, char *why,
		       size_t size)
{
	size_t n = (size_t)snprintf(why, size, "expected");

	for (size_t i = 0; row->words[i]; i++) {
		const char *word = row->words[i], *glue = i == 0	      ? " "
							  : row->words[i + 1] ? ", "
									      : " or ";

		if (is_spelling(word, text)) {
			integer_set(row, base, (int64_t)i);
			*why = '\0';
			return true;
		}
		n += (size_t)snprintf(why + n, size - n, "%s%.*s", glue, (int)strcspn(word, "|"),
				      word);
	}
	snprintf(why + n, size - n, ", got \"%s\"", text);
	return false;
}

static char *enum_format(const struct conf_row *row, const void *base)
{
	const char *word = row->words[integer_get(row, base)];

	return xstrndup(word, strcspn(word, "|"));
}

const struct conf_type conf_type_enum = {CONF_PLAIN, enum_parse, enum_format, NULL};

/* ------------------------------------------------------------------ texts */
static bool text_parse(const struct conf_row *row, const char *text, void *base, char *why,
		       size_t size)
{
	char **field = FIELD(char *, row, base);
	size_t len = strlen(text);

	if (len == 0)
		return refuse(why, size, "expected a value, got nothing");
	if (len > (size_t)row->max)
		return refuse(why, size, "expected at most %" PRId64 " bytes, got %zu", row->max,
			      len);
	free(*field);
	*field = xstrdup(text);
	return true;
}

static char *text_format(const struct conf_row *row, const void *base)
{
	const char *text = *CONST_FIELD(char *const, row, base);

	return text ? xstrdup(text) : NULL;
}

const struct conf_type conf_type_text = {CONF_LITERAL, text_parse, text_format, NULL};

const struct conf_type conf_type_path = {CONF_PATH, text_parse, text_format, NULL};

static bool file_check(const char *text, char *why, size_t size)
{
	char byte;
	int fd;
	bool is_ok;

	if (!*text)
		return true; /* text_parse() will refuse an empty path */
	fd = open(text, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	is_ok = fd >= 0 && read(fd, &byte, 1) >= 0;
	if (!is_ok)
		snprintf(
			why, size, "expected a file that can be read: %s: %s%s", text,
			strerror(errno),
			strncmp(text, "${CREDENTIALS_DIRECTORY}", 24) == 0
				? ": systemd has given no credentials (LoadCredential= in the unit)"
				: "");
	if (fd >= 0)
		close(fd);
	return is_ok;
}

static bool file_parse(const struct conf_row *row, const char *text, void *base, char *why,
		       size_t size)
{
	return file_check(text, why, size) && text_parse(row, text, base, why, size);
}

const struct conf_type conf_type_file = {CONF_FILE, file_parse, text_format, NULL};

static bool password_parse(const struct conf_row *row, const char *text, void *base, char *why,
			   size_t size)
{
	return file_check(text, why, size) && (!*text || password_file_check(text, why, size)) &&
	       text_parse(row, text, base, why, size);
}

const struct conf_type conf_type_password = {CONF_FILE, password_parse, text_format, NULL};

/* An address with a port, the path of a socket, or `off`. */
static bool listen_parse(const struct conf_row *row, const char *text, void *base, char *why,
			 size_t size)
{
	char **field = FIELD(char *, row, base);

	if (strcasecmp(text, "off") == 0) {
		free(*field);
		*field = NULL;
		return true;
	}
	if (*text == '/' || address_valid(text))
		return text_parse(row, text, base, why, size);
	return refuse(
		why, size,
		"expected an address such as 127.0.0.1:9121 or [::1]:9121, the path of a socket, "
		"or off; got \"%s\"",
		text);
}

const struct conf_type conf_type_listen = {CONF_PATH, listen_parse, text_format, NULL};

/*
 * Joins words from one line or several with single spaces. Quotes around a word are removed, and so
 * is a backslash between words, which people write at the end of a line that continues.
 */
static bool words_parse(const struct conf_row *row, const char *text, void *base, char *why,
			size_t size)
{
	static const char spaces[] = " \t\r\n\v\f";
	char *joined = xcalloc(strlen(text) + 1, 1), *out = joined;
	bool is_ok;

	for (text += strspn(text, spaces); *text; text += strspn(text, spaces)) {
		size_t len = strcspn(text, spaces);
		const char *word = text;

		text += len;
		if (len > 1 && strchr("\"'", *word) && word[len - 1] == *word) {
			word++;
			len -= 2;
		}
		if (len == 1 && *word == '\\')
			continue;
		if (out > joined)
			*out++ = ' ';
		out = mempcpy(out, word, len);
	}
	is_ok = text_parse(row, joined, base, why, size);
	free(joined);
	return is_ok;
}

const struct conf_type conf_type_include = {CONF_LIST, words_parse, text_format, NULL};

/* Hides passwords. */
static char *url_format(const struct conf_row *row, const void *base)
{
	const char *url = *CONST_FIELD(char *const, row, base);

	return url ? url_mask(url) : NULL;
}

/* Makes the schemes of urls lower-case. */
static void lower_schemes(char *urls)
{
	for (char *at = urls; *at; at += strspn(at, " ")) {
		char *end = at + strcspn(at, " ");

		for (; at < end && *at != ':'; at++)
			*at = (char)tolower((unsigned char)*at);
		at = end;
	}
}

static bool urls_parse(const struct conf_row *row, const char *text, void *base, char *why,
		       size_t size)
{
	for (const char *at = text; *at;) {
		const struct character c = character_at(at);

		if (c.is_odd && !isspace((unsigned char)*at))
			return refuse(
				why, size,
				"expected ASCII only, found %.*s: type it anew, or write it as "
				"%%XX",
				(int)c.len, at);
		at += c.len;
	}
	if (!words_parse(row, text, base, why, size))
		return false;
	lower_schemes(*FIELD(char *, row, base));
	return true;
}

const struct conf_type conf_type_url = {CONF_LIST, urls_parse, url_format, text_format};

/* ------------------------------------------------------------------ users and groups */

#ifdef __GLIBC__
#define NAMES_NOTE ""
#else
#define NAMES_NOTE " (this build asks /etc and nscd, but no plugin such as LDAP: write the number)"
#endif

/* Did getpwnam(3) or getgrnam(3) fail, rather than find no such entry? */
static bool lookup_failed(int error)
{
	return error != 0 && error != ENOENT && error != ESRCH && error != EBADF && error != EPERM;
}

/* The two things that id_find() looks for. */
static const char user[] = "user", group[] = "group";

static bool id_find(const char *what, const char *name, int64_t *id)
{
	const struct passwd *found_user = what == user ? getpwnam(name) : NULL;
	const struct group *found_group = what == group ? getgrnam(name) : NULL;

	if (found_user)
		*id = found_user->pw_uid;
	if (found_group)
		*id = found_group->gr_gid;
	return found_user || found_group;
}

/* Can a directory service add this name later? Not if it is a number, or never valid. */
static bool may_be_known_later(const char *text)
{
	return text[strspn(text, "0123456789")] && text[0] != '-';
}

static void warn_unknown(const char *what, const char *name, char *why, size_t size)
{
	snprintf(why, size, "there is no %s \"%s\": it stands for nobody until there is" NAMES_NOTE,
		 what, name);
}

/* Reads a name or a number. */
static bool id_read(const char *text, const char *what, int64_t *id, char *why, size_t size)
{
	errno = 0;
	/* chown(2) takes 4294967295 for "unchanged", so it is no id. */
	if (id_find(what, text, id) || number_parse(span_of(text), 0, UINT32_MAX - INT64_C(1), id))
		return true;
	if (lookup_failed(errno))
		return refuse(why, size, "expected a %s: looking up \"%s\" failed: %s", what, text,
			      strerror(errno));
	return refuse(why, size, "expected a %s: there is no \"%s\"" NAMES_NOTE, what, text);
}

static bool group_parse(const struct conf_row *row, const char *text, void *base, char *why,
			size_t size)
{
	struct conf_group *field = FIELD(struct conf_group, row, base);
	char unused[256];
	int64_t id = 0;
	const bool is_known = id_read(text, group, &id, unused, sizeof(unused));

	if (!is_known && !may_be_known_later(text))
		return refuse(why, size, "%s", unused);
	free(field->unknown);
	*field = (struct conf_group){
		.is_known = is_known,
		.id = (gid_t)id,
		.unknown = is_known ? NULL : xstrdup(text),
	};
	if (!is_known)
		warn_unknown(group, text, why, size);
	return true;
}

static char *group_format(const struct conf_row *row, const void *base)
{
	const struct conf_group *field = CONST_FIELD(struct conf_group, row, base);

	if (field->is_known)
		return xasprintf("%" PRIu32, (uint32_t)field->id);
	return field->unknown ? xstrdup(field->unknown) : NULL;
}

const struct conf_type conf_type_group = {CONF_PLAIN, group_parse, group_format, NULL};

_Static_assert(sizeof(uid_t) == sizeof(uint32_t) && sizeof(gid_t) == sizeof(uint32_t),
	       "struct conf_ids has users or groups");

/* Return: the next name of a list, without spaces and quotes; NULL: there are no more. */
static char *name_next(char **rest, const char *separators)
{
	static const char around[] = " \t\"'";
	char *name, *end;

	while ((name = strsep(rest, separators))) {
		name += strspn(name, around);
		end = name + strlen(name);
		while (end > name && strchr(around, end[-1]))
			*--end = '\0';
		if (*name)
			return name;
	}
	return NULL;
}

static void ids_add(struct conf_ids *ids, int64_t id)
{
	ids->list = xrealloc(ids->list, ids->n + 1, sizeof(*ids->list));
	ids->list[ids->n++] = (uint32_t)id;
}

static void ids_add_unknown(struct conf_ids *ids, const char *name)
{
	char *names = ids->unknown ? xasprintf("%s, %s", ids->unknown, name) : xstrdup(name);

	free(ids->unknown);
	ids->unknown = names;
}

/* Adds several names without commas between them, as in `root, daemon bin`, if all exist. */
static bool ids_add_words(struct conf_ids *ids, const char *what, const char *name)
{
	char *copy = xstrdup(name), *rest = copy, *word, why[256];
	const size_t n = ids->n;
	bool is_ok = strpbrk(name, " \t");
	int64_t id;

	while (is_ok && (word = name_next(&rest, " \t"))) {
		is_ok = id_read(word, what, &id, why, sizeof(why));
		if (is_ok)
			ids_add(ids, id);
	}
	if (!is_ok)
		ids->n = n;
	free(copy);
	return is_ok;
}

/*
 * Reads names or numbers that are separated by commas or line ends; without any comma, by spaces.
 * A name with a space in it needs a comma. Return: false: a name does not exist.
 */
static bool ids_read(struct conf_ids *ids, const char *what, const char *text, char *why,
		     size_t size)
{
	const char *separators = strchr(text, ',') ? ",\n" : " \t\n";
	char *copy = xstrdup(text), *rest = copy, *name, other[256];
	bool is_ok = true;

	while ((name = name_next(&rest, separators))) {
		int64_t id;

		if (id_read(name, what, &id, other, sizeof(other))) {
			ids_add(ids, id);
		} else if (ids_add_words(ids, what, name)) {
			if (is_ok)
				snprintf(why, size,
					 "\"%s\" is read as several names: write commas between "
					 "them",
					 name);
		} else if (may_be_known_later(name)) {
			ids_add_unknown(ids, name);
			if (is_ok)
				warn_unknown(what, ids->unknown, why, size);
		} else if (is_ok) {
			snprintf(why, size, "%s", other);
			is_ok = false;
		} else {
			/* One fault names all unknown names. */
			snprintf(why + strlen(why), size - strlen(why), ", nor \"%s\"", name);
		}
	}
	free(copy);
	if (is_ok && ids->n == 0 && !ids->unknown) {
		snprintf(why, size, "expected a list of %ss, got nothing", what);
		is_ok = false;
	}
	if (!is_ok) {
		free(ids->list);
		free(ids->unknown);
	}
	return is_ok;
}

/* The field of a row, which is for users or for groups. */
static struct conf_ids *ids_of(const struct conf_row *row, struct conf_access *access)
{
	return row->type == &conf_type_users ? &access->users : &access->groups;
}

static bool ids_parse(const struct conf_row *row, const char *text, void *base, char *why,
		      size_t size)
{
	struct conf_access *access = FIELD(struct conf_access, row, base);
	struct conf_ids *field = ids_of(row, access), ids = {0};

	if (!ids_read(&ids, row->type == &conf_type_users ? user : group, text, why, size))
		return false;
	free(field->list);
	free(field->unknown);
	*field = ids;
	access->restricted = true;
	return true;
}

static char *ids_format(const struct conf_row *row, const void *base)
{
	struct conf_access access = *CONST_FIELD(struct conf_access, row, base);
	const struct conf_ids *ids = ids_of(row, &access);
	char *text = NULL;
	size_t len;
	FILE *out = ids->n > 0 || ids->unknown ? open_memstream(&text, &len) : NULL;

	if (!out)
		return NULL;
	for (size_t i = 0; i < ids->n; i++)
		fprintf(out, "%s%" PRIu32, i ? ", " : "", ids->list[i]);
	/* End with a comma: without any comma, ids_read() would split a name at its space. */
	if (ids->unknown)
		fprintf(out, "%s%s,", ids->n > 0 ? ", " : "", ids->unknown);
	fclose(out);
	return text;
}

const struct conf_type conf_type_users = {CONF_LIST, ids_parse, ids_format, NULL};
const struct conf_type conf_type_groups = {CONF_LIST, ids_parse, ids_format, NULL};
