/* SPDX-License-Identifier: MIT */
/* The types of values: from text to setting, and back. */
#include "config.h"

#include "conf/conf_table.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/input.h"
#include "proto/number.h"

#include "conf/conf.h"
#include "store/redis/conn/login.h"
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

static_assert(sizeof(enum handoff) == sizeof(uint32_t) &&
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

static bool replicas_parse(const struct conf_row *row, const char *text, void *field, char *why)
{
	struct store_settings *store = container_of(field, struct store_settings, wait_replicas);
	const bool is_auto = strcasecmp(text, "auto") == 0;

	if (!integer_parse(row, is_auto ? "0" : text, field, why))
		return refuse(why, CONF_ERROR_MAX,
			      "expected auto or a number from 0 to %" PRId64 ", got \"%s\"",
			      row->max, text);
	store->never_waits = !is_auto && store->wait_replicas == 0;
	return true;
}

static char *replicas_format(const struct conf_row *row, const void *field)
{
	if (store_settings_is_auto(container_of(field, const struct store_settings, wait_replicas)))
		return xstrdup("auto");
	return integer_format(row, field);
}

const struct conf_type conf_type_replicas = {CONF_PLAIN, replicas_parse, replicas_format};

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

const struct conf_type conf_type_optional_seconds = {CONF_PLAIN, optional_seconds_parse,
						     seconds_format};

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

static char *text_format(const struct conf_row *, const void *field)
{
	const char *text = *(char *const *)field;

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
