/* SPDX-License-Identifier: MIT */
/* Lock names on the command line and in the environment, where a comma separates them. */
#include "config.h"

#include "client/cli/names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "common/input.h"

char *names_take(char **list)
{
	char *name = *list, *out = name, *at = name;

	if (name == NULL)
		return NULL;
	while (*at != '\0' && *at != ',') {
		if (at[0] == '\\' && at[1] == ',')
			at++;
		*out++ = *at++;
	}
	*list = *at == ',' ? at + 1 : NULL;
	*out = '\0';
	return name;
}

bool names_unescape(char *name)
{
	bool has_bare_comma = false;
	char *out = name;

	for (const char *at = name; *at != '\0'; at++) {
		has_bare_comma |= *at == ',';
		if (at[0] == '\\' && at[1] == ',')
			at++;
		*out++ = *at;
	}
	*out = '\0';
	return has_bare_comma;
}

struct text names_escape(const char *name)
{
	struct text text = {""};

	for (; *name != '\0'; name++)
		text_add(&text, "%s%c", *name == ',' ? "\\" : "", *name);
	return text;
}

void names_print(const char *name)
{
	const struct text escaped = names_escape(name);

	puts(isatty(STDOUT_FILENO) ? visible(escaped.s).s : escaped.s);
}

void names_warn_if_misleading(const char *name)
{
	const size_t len = strlen(name);
	bool has_hidden = false;

	for (const char *at = name; *at != '\0';) {
		const struct character c = character_at(at);

		if (c.is_hidden && c.number < 0xa0)
			return; /* the name is invalid, and an error follows */
		has_hidden |= c.is_hidden;
		at += c.len;
	}
	if (len > 0 && (name[0] == ' ' || name[len - 1] == ' '))
		print_notice("warning: lock name '%s' %s with a space", name,
			     name[0] == ' ' ? "starts" : "ends");
	else if (has_hidden)
		print_notice("warning: lock name '%s' contains an invisible character", name);
	else if (strncmp(name, "./", 2) == 0 || strncmp(name, "../", 3) == 0)
		print_notice("warning: lock name '%s' is a relative path, and other paths to the "
			     "same file are different locks" HINT
			     "use the same fixed name in all callers",
			     name);
}

void names_warn_if_pattern(const char *name)
{
	if (strchr(name, '*') != NULL)
		print_notice("warning: '%s' was taken literally, as the name of one lock" HINT
			     "to match a pattern, use 'redmutex list'",
			     name);
}

const char *names_outer_item(const char *variable, const char *name)
{
	const char *names = getenv("REDMUTEX_NAME"), *item = getenv(variable), *next;
	char *copy = names != NULL ? strdup(names) : NULL, *rest = copy;

	/* Walk through both lists in step. */
	while ((next = names_take(&rest)) != NULL && item != NULL && strcmp(next, name) != 0) {
		item = strchr(item, ',');
		if (item != NULL)
			item++;
	}
	if (next == NULL)
		item = NULL;
	free(copy);
	return item;
}
