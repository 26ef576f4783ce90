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
#include "proto/number.h"

#include "conf/conf.h"
#include "store/redis/login.h"
#include "util/alloc.h"
#include "util/text.h"

/* ------------------------------------------------------------------ numbers */
/* Sets a field according to its size: an integer of 64 or 32 bits, an enum or a bool. */
static void integer_set(const struct conf_row *row, void *field, int64_t value)
{
	if (row->size == sizeof(int64_t))
		*(int64_t *)field = value;
	else if (row->size == sizeof(uint32_t))
		*(uint32_t *)field = (uint32_t)value;
	else
		*(bool *)field = value;
}

static int64_t integer_get(const struct conf_row *row, const void *field)
{
	if (row->size == sizeof(int64_t))
		return *(const int64_t *)field;
	return row->size == sizeof(uint32_t) ? *(const uint32_t *)field : *(const bool *)field;
}

_Static_assert(sizeof(enum handoff) == sizeof(uint32_t) &&
		       sizeof(enum log_level) == sizeof(uint32_t),
	       "configuration enums must be 32 bits wide");

static bool integer_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	const char *point = strchr(text, '.');
	size_t len = strlen(text);
	int64_t number;

	/* Some template engines write 1000 as 1000.0. */
	if (point && point[1] && !point[1 + strspn(point + 1, "0")])
		len = (size_t)(point - text);
	if (!number_parse((struct span){text, len}, row->min, row->max, &number))
		return refuse(why, CONF_ERROR_MAX,
			      "expected a number from %" PRId64 " to %" PRId64 ", got \"%s\"",
			      row->min, row->max, text);
	integer_set(row, field, number);
	return true;
}

static char *integer_format(const struct conf_row *row, const void *field)
{
	return xasprintf("%" PRId64, integer_get(row, field));
}

const struct conf_type conf_type_number = {CONF_PLAIN, integer_parse, integer_format};

/* Sets a field in milliseconds, rounded down. */
static bool ms_take(const struct conf_row *row, const char *text, int64_t us, void *field,
		    char *why)
{
	if (us / 1000 >= row->min && us / 1000 <= row->max) {
		integer_set(row, field, us / 1000);
		return true;
	}
	return refuse(why, CONF_ERROR_MAX, "expected a time from %g to %.0f seconds, got \"%s\"",
		      (double)row->min / 1000, (double)row->max / 1000, text);
}

static bool seconds_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	int64_t us;

	if (duration_parse(text, &us))
		return ms_take(row, text, us, field, why);
	if (isdigit((unsigned char)*text) && strchr(text, '_'))
		return refuse(why, CONF_ERROR_MAX, "expected a number without '_', got \"%s\"",
			      text);
	return refuse(why, CONF_ERROR_MAX, "expected " DURATION_FORMS ", got \"%s\"", text);
}

static bool ms_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	int64_t us;

	/* A number without a unit means milliseconds, as the name of the key says. */
	if (text[strspn(text, "0123456789.")] && duration_parse(text, &us))
		return ms_take(row, text, us, field, why);
	return integer_parse(row, text, field, why);
}

const struct conf_type conf_type_ms = {CONF_PLAIN, ms_parse, integer_format};

static char *seconds_format(const struct conf_row *row, const void *field)
{
	const int64_t ms = integer_get(row, field);

	return ms % 1000 ? xasprintf("%" PRId64 ".%03" PRId64, ms / 1000, ms % 1000)
			 : xasprintf("%" PRId64, ms / 1000);
}

const struct conf_type conf_type_seconds = {CONF_PLAIN, seconds_parse, seconds_format};

/* Takes 0, which turns the feature off, or at least a second. */
static bool optional_seconds_parse(const struct conf_row *row, const char *text, void *field,
				   char *why)
{
	int64_t ms = 0; /* the field has this type, too */

	if (!seconds_parse(row, text, &ms, why))
		return false;
	if (ms > 0 && ms < 1000)
		return refuse(why, CONF_ERROR_MAX, "expected 0 or at least 1 second, got \"%s\"",
			      text);
	integer_set(row, field, ms);
	return true;
}

/* A dump omits the value 0, so that releases without the key can read it after a downgrade. */
static char *optional_seconds_format(const struct conf_row *row, const void *field)
{
	return integer_get(row, field) ? seconds_format(row, field) : NULL;
}

const struct conf_type conf_type_optional_seconds = {CONF_PLAIN, optional_seconds_parse,
						     optional_seconds_format};

static bool mode_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	size_t len = strlen(text);
	mode_t mode;

	if (len < 3 || len > 4 || strspn(text, "01234567") != len || (len == 4 && *text != '0'))
		return refuse(why, CONF_ERROR_MAX,
			      "expected a file mode from 0000 to 0777, got \"%s\"", text);
	mode = (mode_t)strtoul(text, NULL, 8);
	/* YAML turns 0660 into 432. Read as octal, that lets in all users but the owner. */
	if (!(mode & S_IWUSR) && mode & S_IWOTH)
		return refuse(why, CONF_ERROR_MAX,
			      "mode \"%s\" does not let the owner connect; did you mean the octal "
			      "mode %04lo?",
			      text, strtoul(text, NULL, 10));
	integer_set(row, field, mode);
	return true;
}

static char *mode_format(const struct conf_row *row, const void *field)
{
	return xasprintf("%04o", (unsigned)integer_get(row, field));
}

const struct conf_type conf_type_mode = {CONF_PLAIN, mode_parse, mode_format};

/* ------------------------------------------------------------------ words */
/* Is the text one of the spellings, such as "no|off|0"? Case is ignored. */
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

static bool enum_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	char expected[128] = "";

	for (size_t i = 0; row->words[i]; i++) {
		const char *word = row->words[i], *glue = row->words[i + 1] ? ", " : " or ";
		const size_t n = strlen(expected);

		if (is_spelling(word, text)) {
			integer_set(row, field, (int64_t)i);
			return true;
		}
		snprintf(expected + n, sizeof(expected) - n, "%s%.*s", i > 0 ? glue : "",
			 (int)strcspn(word, "|"), word);
	}
	return refuse(why, CONF_ERROR_MAX, "expected %s, got \"%s\"", expected, text);
}

static char *enum_format(const struct conf_row *row, const void *field)
{
	const char *word = row->words[integer_get(row, field)];

	return xstrndup(word, strcspn(word, "|"));
}

const struct conf_type conf_type_enum = {CONF_PLAIN, enum_parse, enum_format};

/* ------------------------------------------------------------------ texts */
bool conf_is_quoted(const char *text)
{
	const size_t len = strlen(text);

	return len > 1 && strchr("\"'", *text) && strchr(text + 1, *text) == text + len - 1;
}

static bool text_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	size_t len = strlen(text);

	if (len == 0)
		return refuse(why, CONF_ERROR_MAX, "the value is empty");
	if (len > (size_t)row->max)
		return refuse(why, CONF_ERROR_MAX, "expected at most %" PRId64 " bytes, got %zu",
			      row->max, len);
	*(char **)field = xstrdup(text);
	return true;
}

static char *text_format(const struct conf_row *row, const void *field)
{
	const char *text = *(char *const *)field;

	(void)row;
	return text ? xstrdup(text) : NULL;
}

const struct conf_type conf_type_text = {CONF_LITERAL, text_parse, text_format};

/* Adds quotes where reading the name back would remove its own quotes or blanks. */
static char *name_format(const struct conf_row *row, const void *field)
{
	const char *name = *(char *const *)field;

	if (name && (conf_is_quoted(name) || *name == ' ' || name[strlen(name) - 1] == ' '))
		return xasprintf(strchr(name, '"') ? "'%s'" : "\"%s\"", name);
	return text_format(row, field);
}

const struct conf_type conf_type_name = {CONF_NAME, text_parse, name_format};

const struct conf_type conf_type_path = {CONF_PATH, text_parse, text_format};

/* @path: begins with the variable itself if that is not set */
static bool is_credential(const char *path)
{
	return strstr(path, "CREDENTIALS_DIRECTORY") || strstr(path, "/run/credentials/");
}

static bool file_check(const char *text, char *why)
{
	char byte;
	int fd;
	bool is_ok;

	if (!*text)
		return true; /* text_parse() will refuse an empty path */
	fd = open(text, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	is_ok = fd >= 0 && read(fd, &byte, 1) >= 0;
	if (!is_ok && errno == ENOENT && is_credential(text))
		snprintf(why, CONF_ERROR_MAX,
			 "cannot read %s: no credentials were passed by systemd under this name; "
			 "hint: they exist only while the service runs, so start it, or restart it "
			 "after adding LoadCredential=",
			 text);
	else if (!is_ok)
		snprintf(why, CONF_ERROR_MAX, "cannot read %s: %s", text, strerror(errno));
	if (fd >= 0)
		close(fd);
	return is_ok;
}

static bool file_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	return file_check(text, why) && text_parse(row, text, field, why);
}

const struct conf_type conf_type_file = {CONF_FILE, file_parse, text_format};

static bool password_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	return file_check(text, why) &&
	       (!*text || password_file_check(text, why, CONF_ERROR_MAX)) &&
	       text_parse(row, text, field, why);
}

const struct conf_type conf_type_password = {CONF_FILE, password_parse, text_format};

/* An address with a port, the path of a socket, or `off`. */
static bool listen_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	if (strcasecmp(text, "off") == 0)
		return true;
	if (*text == '/' || address_valid(text))
		return text_parse(row, text, field, why);
	return refuse(
		why, CONF_ERROR_MAX,
		"expected an address such as 127.0.0.1:19121 or [::1]:19121, the path of a socket, "
		"or off; got \"%s\"",
		text);
}

const struct conf_type conf_type_listen = {CONF_PATH, listen_parse, text_format};

/*
 * Joins words from one line or several with single spaces. Quotes around a word are removed, and so
 * is a backslash between words, which people write at the end of a line that continues.
 */
static bool words_parse(const struct conf_row *row, const char *text, void *field, char *why)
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
	is_ok = text_parse(row, joined, field, why);
	free(joined);
	return is_ok;
}

/* conf_files.c splits the patterns, since quotes may group words. */
const struct conf_type conf_type_include = {CONF_LIST, text_parse, text_format};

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

/* True if the first word is in quotes, followed by a comma, as in Elixir or JSON. */
static bool has_comma_after_quotes(const char *text)
{
	const size_t len = strcspn(text, " \t\n");

	if (*text != '"' && *text != '\'')
		return false;
	return len > 2 && text[len - 2] == *text && text[len - 1] == ',';
}

static bool urls_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	for (const char *at = text; *at;) {
		const struct character c = character_at(at);

		if (c.is_odd && !isspace((unsigned char)*at))
			return refuse(
				why, CONF_ERROR_MAX,
				"non-ASCII character %.*s; retype it, or percent-encode it as %%XX",
				(int)c.len, at);
		at += c.len;
	}
	if (has_comma_after_quotes(text))
		return refuse(why, CONF_ERROR_MAX,
			      "unexpected comma after the closing quote; remove the comma");
	if (!words_parse(row, text, field, why))
		return false;
	lower_schemes(*(char **)field);
	return true;
}

const struct conf_type conf_type_url = {CONF_LIST, urls_parse, text_format};

/* ------------------------------------------------------------------ users and groups */

#ifdef __GLIBC__
#define NAMES_NOTE ""
#else
#define NAMES_NOTE " (this build has no NSS plugins such as LDAP; use the numeric id)"
#endif

/* The parameter `what` below is one of these two strings. Messages print it, too. */
static const char user[] = "user", group[] = "group";

/*
 * Finds the id for a name or a number.
 * Return: 0, ENOENT if there is no such name, or the lookup's errno.
 */
static int id_read(const char *what, const char *text, int64_t *id)
{
	const struct passwd *found_user;
	const struct group *found_group;

	errno = 0;
	if (what == user && (found_user = getpwnam(text)))
		*id = found_user->pw_uid;
	else if (what == group && (found_group = getgrnam(text)))
		*id = found_group->gr_gid;
	/* chown(2) takes 4294967295 for "unchanged", so it is no id. */
	else if (!number_parse(span_of(text), 0, UINT32_MAX - INT64_C(1), id))
		/* getpwnam(3) lists these values for an entry that does not exist. */
		return errno == 0 || errno == ESRCH || errno == EBADF || errno == EPERM ? ENOENT
											: errno;
	return 0;
}

/* @error: of id_read(). Return: always false. */
static bool id_refuse(const char *what, const char *text, int error, char *why)
{
	if (error != ENOENT)
		return refuse(why, CONF_ERROR_MAX, "cannot look up %s \"%s\": %s", what, text,
			      strerror(error));
	return refuse(why, CONF_ERROR_MAX, "unknown %s \"%s\"" NAMES_NOTE, what, text);
}

/* Could a directory service such as LDAP add this name later? Not a number or an invalid name. */
static bool may_be_known_later(const char *text)
{
	return text[strspn(text, "0123456789")] && text[0] != '-';
}

static void warn_unknown(const char *what, const char *name, char *why)
{
	snprintf(why, CONF_ERROR_MAX, "unknown %s \"%s\"; ignored until it is created" NAMES_NOTE,
		 what, name);
}

static bool group_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	struct conf_group *result = field;
	int64_t id;
	const int error = id_read(group, text, &id);

	(void)row;
	if (!error) {
		*result = (struct conf_group){.is_known = true, .id = (gid_t)id};
		return true;
	}
	if (!may_be_known_later(text))
		return id_refuse(group, text, error, why);
	result->unknown = xstrdup(text);
	warn_unknown(group, text, why);
	return true;
}

static char *group_format(const struct conf_row *row, const void *field)
{
	const struct conf_group *value = field;

	if (value->is_known)
		return xasprintf("%" PRIu32, (uint32_t)value->id);
	return text_format(row, &value->unknown);
}

const struct conf_type conf_type_group = {CONF_PLAIN, group_parse, group_format};

_Static_assert(sizeof(uid_t) == sizeof(uint32_t) && sizeof(gid_t) == sizeof(uint32_t),
	       "uid_t and gid_t must be 32 bits wide");

/* Return: the next name of a list, without spaces and quotes, or NULL if there are no more. */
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

/*
 * Adds names that are separated only by spaces, like the last two in `root, daemon bin`.
 * Return: false if there is no space or a name is unknown. Nothing is added in that case.
 */
static bool ids_add_words(struct conf_ids *ids, const char *what, const char *name)
{
	char *copy = xstrdup(name), *rest = copy, *word;
	const size_t n = ids->n;
	bool is_ok = strpbrk(name, " \t");
	int64_t id;

	while (is_ok && (word = name_next(&rest, " \t"))) {
		is_ok = id_read(what, word, &id) == 0;
		if (is_ok)
			ids_add(ids, id);
	}
	if (!is_ok)
		ids->n = n;
	free(copy);
	return is_ok;
}

/*
 * Reads a list of names or numbers. Commas and line ends separate them. In a list without any
 * comma, spaces separate them, too. So a name that contains a space needs a comma in its list.
 */
static bool ids_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	const char *what = row->type == &conf_type_users ? user : group;
	const char *separators = strchr(text, ',') ? ",\n" : " \t\n";
	char *copy = xstrdup(text), *rest = copy, *name;
	struct conf_ids *ids = field;
	bool is_ok = true;

	while ((name = name_next(&rest, separators))) {
		int64_t id;
		const int error = id_read(what, name, &id);

		if (!error) {
			ids_add(ids, id);
		} else if (ids_add_words(ids, what, name)) {
			if (is_ok)
				snprintf(why, CONF_ERROR_MAX,
					 "treating \"%s\" as multiple names; separate them with "
					 "commas",
					 name);
		} else if (may_be_known_later(name)) {
			ids_add_unknown(ids, name);
			if (is_ok)
				warn_unknown(what, ids->unknown, why);
		} else if (is_ok) {
			is_ok = id_refuse(what, name, error, why);
		} else {
			/* Append the name, so that one message lists all invalid names. */
			snprintf(why + strlen(why), CONF_ERROR_MAX - strlen(why), ", \"%s\"", name);
		}
	}
	free(copy);
	if (is_ok && ids->n == 0 && !ids->unknown)
		return refuse(why, CONF_ERROR_MAX, "the list of %ss is empty", what);
	return is_ok;
}

static char *ids_format(const struct conf_row *row, const void *field)
{
	const struct conf_ids *ids = field;
	char *text = NULL;
	size_t len;
	FILE *out = ids->n > 0 || ids->unknown ? open_memstream(&text, &len) : NULL;

	(void)row;
	if (!out)
		return NULL;
	for (size_t i = 0; i < ids->n; i++)
		fprintf(out, "%s%" PRIu32, i ? ", " : "", ids->list[i]);
	/* End with a comma: without any comma, ids_parse() would split a name at its space. */
	if (ids->unknown)
		fprintf(out, "%s%s,", ids->n > 0 ? ", " : "", ids->unknown);
	fclose(out);
	return text;
}

const struct conf_type conf_type_users = {CONF_LIST, ids_parse, ids_format};
const struct conf_type conf_type_groups = {CONF_LIST, ids_parse, ids_format};
