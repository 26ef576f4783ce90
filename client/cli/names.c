/* SPDX-License-Identifier: MIT */
/* Lock names on the command line and in the environment, where a comma separates them. */
#include "config.h"

#include "client/cli/names.h"

#include <stdlib.h>
#include <string.h>

char *names_take(char **list, bool is_list)
{
	char *name = *list, *out = name, *at = name;

	if (name == NULL)
		return NULL;
	while (*at != '\0' && !(is_list && *at == ',')) {
		if (at[0] == '\\' && at[1] == ',')
			at++;
		*out++ = *at++;
	}
	*list = *at == ',' ? at + 1 : NULL;
	*out = '\0';
	return name;
}

const char *names_outer_item(const char *variable, const char *name)
{
	const char *names = getenv("REDMUTEX_NAME"), *item = getenv(variable), *next;
	char *copy = names != NULL ? strdup(names) : NULL, *rest = copy;

	/* Walk through both lists in step. */
	while ((next = names_take(&rest, true)) != NULL && item != NULL &&
	       strcmp(next, name) != 0) {
		item = strchr(item, ',');
		if (item != NULL)
			item++;
	}
	if (next == NULL)
		item = NULL;
	free(copy);
	return item;
}
