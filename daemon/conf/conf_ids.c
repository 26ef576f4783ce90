/* SPDX-License-Identifier: MIT */
/* The types of values that name users and groups. */
#include "config.h"

#include "conf/conf_table.h"

#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/number.h"

#include "conf/conf.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"
#include "util/text.h"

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
static int id_look_up(const char *what, const char *text, int64_t *id)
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

/* The result of id_look_up() for one name. */
struct id_lookup {
	char *name;
	int error;
	int64_t id;
	UT_hash_handle hh;
};

/*
 * The lookups of the current load, as hash tables. Thousands of sections may share one list, and
 * each lookup may go to a directory service.
 */
static struct id_lookup *users_seen, *groups_seen;

/* As id_look_up(), but asks the system only once for each name. */
static int id_read(const char *what, const char *text, int64_t *id)
{
	struct id_lookup **seen = what == user ? &users_seen : &groups_seen;
	struct id_lookup *lookup;

	HASH_FIND_STR(*seen, text, lookup);
	if (!lookup) {
		lookup = xcalloc(1, sizeof(*lookup));
		lookup->name = xstrdup(text);
		lookup->error = id_look_up(what, text, &lookup->id);
		HASH_ADD_KEYPTR(hh, *seen, lookup->name, strlen(lookup->name), lookup);
	}
	*id = lookup->id;
	return lookup->error;
}

static void lookups_free(struct id_lookup **seen)
{
	struct id_lookup *lookup, *next;

	HASH_ITER (hh, *seen, lookup, next) {
		HASH_DEL(*seen, lookup);
		free(lookup->name);
		free(lookup);
	}
}

void conf_ids_forget(void)
{
	lookups_free(&users_seen);
	lookups_free(&groups_seen);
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

static void warn_unknown(const char *what, const char *names, char *why)
{
	const int shown_max = CONF_ERROR_MAX / 2;
	const bool is_cut = strnlen(names, (size_t)shown_max + 1) > (size_t)shown_max;

	snprintf(why, CONF_ERROR_MAX,
		 "unknown %s \"%.*s%s\"; ignored until it is created" NAMES_NOTE, what, shown_max,
		 names, is_cut ? "..." : "");
}

static bool group_parse(const struct conf_row *, const char *text, void *field, char *why)
{
	struct conf_group *result = field;
	int64_t id;
	const int error = id_read(group, text, &id);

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
	return conf_type_text.format(row, &value->unknown);
}

const struct conf_type conf_type_group = {CONF_PLAIN, group_parse, group_format};

static_assert(sizeof(uid_t) == sizeof(uint32_t) && sizeof(gid_t) == sizeof(uint32_t),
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
	const char *comma = ids->unknown ? ", " : "";

	ids->unknown =
		xrealloc(ids->unknown, ids->unknown_len + strlen(comma) + strlen(name) + 1, 1);
	ids->unknown_len += (size_t)sprintf(ids->unknown + ids->unknown_len, "%s%s", comma, name);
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

static char *ids_format(const struct conf_row *, const void *field)
{
	const struct conf_ids *ids = field;
	char *text = NULL;
	size_t len;
	FILE *out = ids->n > 0 || ids->unknown ? open_memstream(&text, &len) : NULL;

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
