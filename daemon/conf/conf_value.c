/* SPDX-License-Identifier: MIT */
/*
 * Interprets quotes, comments, spaces and paths in the text behind a key.
 *
 * A doubtful `key` or username is used as it is written, with a warning. If a new release read it
 * in another way, upgraded hosts would use another key for the same mutex than the other hosts.
 *
 * There are warnings only for typing errors that would give two hosts different keys, let other
 * users in, or break a login.
 */
#include "config.h"

#include "conf/conf_state.h"

#include <ctype.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/input.h"
#include "common/trusted_file.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* The place and key of a value, for warnings. */
struct value {
	struct conf_load *load;
	struct conf_location at;
	const char *key;
};

#define warn(v, format, ...) conf_warn((v)->load, (v)->at, "%s: " format, (v)->key, ##__VA_ARGS__)

/* ------------------------------------------------------------------ quotes and comments */

/*
 * Finds a # behind a space, which begins a comment in other programs.
 * Return: NULL if there is none.
 */
static char *find_comment(char *text)
{
	for (char *at = text; (at = strchr(at, '#')); at++) {
		if (at > text ? isspace((unsigned char)at[-1])
			      : !at[1] || isspace((unsigned char)at[1]))
			return at;
	}
	return NULL;
}

/* Removes the comment of each line. */
static void cut_comments(char *text)
{
	char *out = text, *rest = text, *comment;

	while ((comment = find_comment(rest))) {
		char *end = comment;

		while (end > rest && strchr(" \t", end[-1]))
			end--;
		memmove(out, rest, (size_t)(end - rest));
		out += end - rest;
		rest = comment + strcspn(comment, "\n");
	}
	memmove(out, rest, strlen(rest) + 1);
}

void conf_cut_quotes(char *text)
{
	const size_t len = strlen(text);

	if (!conf_is_quoted(text))
		return;
	memmove(text, text + 1, len - 2);
	text[len - 2] = '\0';
}

static bool is_space(long character)
{
	const bool is_no_break = character == 0xa0 || character == 0x202f || character == 0xfeff;
	const bool is_typographic =
		(character >= 0x2000 && character <= 0x200b) || character == 0x3000;

	return character == ' ' || is_no_break || is_typographic;
}

/*
 * Removes spaces at both ends, including no-break spaces and other Unicode spaces.
 * @inside: also replace such spaces within the text by ASCII spaces
 */
static void plain_spaces(char *text, bool inside)
{
	char *out = text, *end = text; /* `end`: behind the last character that is no space */

	for (const char *at = text; *at;) {
		const struct character c = character_at(at);
		const bool is_plain = inside && is_space(c.number);

		memmove(out, is_plain ? " " : at, is_plain ? 1 : c.len);
		out += is_plain ? 1 : c.len;
		at += c.len;
		if (!is_space(c.number))
			end = out;
		else if (end == text)
			out = text;
	}
	*end = '\0';
}

/* ------------------------------------------------------------------ doubtful values */

/* Warns of odd characters. The message shows each of them by its number. */
static void check_characters(const struct value *v, const char *text)
{
	const char *at = text;

	while (*at && !character_at(at).is_odd)
		at += character_at(at).len;
	if (*at)
		warn(v,
		     "\"%s\" contains an unusual character, possibly from copy and paste; if this "
		     "is unintended, correct the value on all hosts at the same time",
		     text);
}

/*
 * Does a placeholder of a template begin here: ${NAME}, $(NAME), {{ name }}, <%= name %>?
 *
 * Only names of letters, digits, _ and dots count, so that the warning shows no part of a real
 * password. Return: the length of the placeholder, or 0.
 */
static size_t placeholder_at(const char *text)
{
	static const struct {
		const char *start, *end;
	} forms[] = {{"${", "}"}, {"$(", ")"}, {"{{", "}}"}, {"<%=", "%>"}, {"%(", ")s"}};

	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		const char *at = text + strlen(forms[i].start);
		size_t len;

		if (strncmp(text, forms[i].start, strlen(forms[i].start)) != 0)
			continue;
		at += strspn(at, " ");
		len = strspn(at,
			     "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.");
		if (len == 0 || strncmp(text, "{{name}}", 8) == 0)
			continue; /* {{name}} is the mutex's name as a Redis Cluster hash tag */
		at += len + strspn(at + len, " ");
		if (strncmp(at, forms[i].end, strlen(forms[i].end)) == 0)
			return (size_t)(at - text) + strlen(forms[i].end);
	}
	return 0;
}

static void check_placeholders(const struct value *v, const char *text)
{
	for (const char *at = text; *at; at++) {
		const size_t len = placeholder_at(at);

		if (len == 0)
			continue;
		warn(v,
		     "variable %.*s is not expanded in this value; for a password, use "
		     "password_file = ${CREDENTIALS_DIRECTORY}/NAME",
		     (int)len, at);
		return;
	}
	if (strcmp(v->key, "url") == 0 && (strstr(text, ":***@") || strstr(text, "=***")))
		warn(v, "the password is the \"***\" placeholder from --dump-config; set the real "
			"password, or use password_file");
}

/* A line from another language's configuration. Files that have one must still pass --strict. */
static void warn_of_comma(const struct value *v, const char *text)
{
	const bool has_quotes = *text == '"' || *text == '\'';

	conf_note_add(v->load, SEVERITY_ADVISORY, v->at, "%s: %s treated as part of the value: %s",
		      v->key,
		      has_quotes ? "the quotes and the trailing comma are"
				 : "the trailing comma is",
		      text);
}

/*
 * A blank in a Redis key usually begins a comment in the syntax of another language. It may be
 * intended, though, and a key is hard to change. So only `//` fails --strict.
 */
static void warn_of_blank(const struct value *v, const char *text)
{
	const bool has_comment = strstr(text, " //") || strstr(text, "\t//");

	conf_note_add(v->load, has_comment ? SEVERITY_WARNING : SEVERITY_ADVISORY, v->at,
		      "key: all of \"%s\" is treated as the key, including the text after the "
		      "space; use ';' for inline comments",
		      text);
}

static void check_literal(const struct value *v, char *text)
{
	const char last = *text ? text[strlen(text) - 1] : 'x';

	if (*text && strchr("\"'", *text) && !strchr(text + 1, *text))
		warn(v,
		     "missing closing quote in %s; note that ' ;' starts a comment even inside "
		     "quotes",
		     text);
	else if (strchr(";\"'", last))
		warn(v, "%s has a trailing %c, which is treated as part of the value", text, last);
	else if (find_comment(text))
		warn(v,
		     "'#' in \"%s\" is treated as part of the value; use ';' for inline comments",
		     text);
	else if (strcmp(v->key, "key") == 0 && strpbrk(text, " \t"))
		warn_of_blank(v, text);
	else if (last == ',')
		warn_of_comma(v, text);
}

/* ------------------------------------------------------------------ paths */

/* Return: the absolute path in an environment variable, or NULL. HOME defaults to passwd(5). */
static const char *directory_of(const char *variable)
{
	char *saved = xasprintf(CONF_SAVED_VARIABLE "%s", variable);
	const char *path = getenv(getenv(variable) ? variable : saved);
	const struct passwd *user;

	free(saved);
	if (path && *path == '/')
		return path;
	user = strcmp(variable, "HOME") == 0 ? getpwuid(geteuid()) : NULL;
	return user ? user->pw_dir : NULL;
}

/* Return: NAME if the @len bytes at @text are `$NAME` or `${NAME}`, to be freed; or else NULL. */
static char *variable_name(const char *text, size_t len)
{
	if (len == 0 || *text != '$')
		return NULL;
	if (text[1] == '{' && text[len - 1] == '}')
		return xstrndup(text + 2, len - 3);
	return xstrndup(text + 1, len - 1);
}

/* Replaces `~/`, `$NAME/` or `${NAME}/` at the beginning of a path. Return: to be freed. */
static char *fill_in(const char *path)
{
	const size_t len = strcspn(path, "/");
	char *name = len == 1 && *path == '~' ? xstrdup("HOME") : variable_name(path, len);
	const char *directory = name ? directory_of(name) : NULL;

	free(name);
	return directory ? xasprintf("%s%s", directory, path + len) : xstrdup(path);
}

/* Resolves @path relative to the directory of @file. Return: an absolute path, to be freed. */
static char *beside(const char *file, const char *path)
{
	const char *slash = strrchr(file, '/');
	const int len = slash ? (int)(slash + 1 - file) : 0;
	char *cwd = *file == '/' ? NULL : getcwd(NULL, 0);
	char *whole = xasprintf("%s%s%.*s%s", cwd ? cwd : "", cwd ? "/" : "", len, file, path);

	free(cwd);
	return whole;
}

static bool is_in_working_directory(const struct conf_load *load, const char *path)
{
	char why[TRUSTED_WHY_SIZE];

	if (access(path, F_OK) < 0)
		return false;
	return !load->refuses_planted || !trusted_file_is_refused(path, PATH_FOUND, why);
}

/* Expands ~ or a variable in a path, and makes a CONF_FILE absolute. Return: to be freed. */
static char *path_value(const struct value *v, enum conf_writing writing, const char *text)
{
	char *path = fill_in(text), *other;

	if (writing == CONF_PATH || !*path || *path == '/' || *path == '$')
		return path;
	other = beside(v->load->conf->files[v->at.file], path);
	if (access(other, F_OK) < 0 && is_in_working_directory(v->load, path)) {
		warn(v, "using %s from the working directory, because %s does not exist", path,
		     other);
		free(other);
		other = beside("", path);
	}
	free(path);
	return other;
}

/* ------------------------------------------------------------------ a value */

/* Is the text only a variable? Its name must be plain, so that a warning shows no password. */
static bool is_variable(const char *text)
{
	return *text == '$' &&
	       text[strspn(text, "${}_0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ")] == '\0';
}

/*
 * Return: the value of the variable that all of @text names, or NULL if it names none, or is unset.
 */
static const char *url_from_environment(const char *text)
{
	char *name = variable_name(text, strlen(text));
	const char *url = name ? getenv(name) : NULL;

	free(name);
	return url;
}

char *conf_value(struct conf_load *load, const struct conf_row *row, const struct conf_given *given)
{
	const struct value v = {load, given->at, row->key};
	const enum conf_writing writing = row->type->writing;
	char *value = xstrdup(given->text), *path;
	const char *url;

	if (writing <= CONF_NAME) {
		if (writing == CONF_NAME && conf_is_quoted(value))
			conf_cut_quotes(value);
		else
			check_literal(&v, value);
		check_characters(&v, value);
	} else {
		cut_comments(value);
		plain_spaces(value, writing < CONF_PATH);
		if (row->type != &conf_type_include)
			conf_cut_quotes(value);
	}
	url = row->type == &conf_type_url ? url_from_environment(value) : NULL;
	if (url) {
		free(value);
		return xstrdup(url);
	}
	if (row->type == &conf_type_url && is_variable(value))
		warn(&v, "variable %s is not set in the daemon's environment", value);
	else if (writing <= CONF_NAME || row->type == &conf_type_url)
		check_placeholders(&v, value);
	if (writing < CONF_PATH)
		return value;
	path = path_value(&v, writing, value);
	free(value);
	return path;
}
