/* SPDX-License-Identifier: MIT */
/* Names of mutexes on the command line, in lists with commas, and on a screen. */
#include "config.h"

#include "client/cmd.h"

#include <string.h>

#include "common/input.h"

char *name_take(char **list, bool is_list)
{
	char *name = *list, *out = name, *at = name;

	if (name == NULL)
		return NULL;
	for (; *at != '\0' && !(is_list && *at == ','); at++) {
		at += at[0] == '\\' && at[1] == ',';
		*out++ = *at;
	}
	*list = *at == ',' ? at + 1 : NULL;
	*out = '\0';
	return name;
}

char *name_put(char *out, const char *name)
{
	for (; *name != '\0'; name++) {
		if (*name == ',')
			*out++ = '\\';
		*out++ = *name;
	}
	*out = '\0';
	return out;
}

/* Terminals show the scripts of East Asia and emoji in two columns. */
static int columns_of(const char *at)
{
	return character_at(at).number >= 0x2e80 ? 2 : 1;
}

int name_columns(const char *name)
{
	int columns = 0;

	for (; *name != '\0'; name += character_at(name).len)
		columns += columns_of(name);
	return columns;
}

void name_fit(char *name, int columns)
{
	int left = name_columns(name), head = 0;
	char *cut = name, *tail;

	if (left <= columns || left <= 1)
		return;
	for (; head + columns_of(cut) <= columns / 3; cut += character_at(cut).len)
		head += columns_of(cut);
	for (tail = cut; *tail != '\0' && left + 1 > columns; tail += character_at(tail).len)
		left -= columns_of(tail);
	memmove(cut + 1, tail, strlen(tail) + 1);
	*cut = '~';
}

struct name_filter {
	const char *name;
	redmutex_info_fn *fn;
	void *arg;
};

static void take_own(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	const struct name_filter *filter = arg;

	if (strcmp(info->name, filter->name) == 0)
		filter->fn(rm, info, filter->arg);
}

int cmd_list_one(redmutex_t *rm, const char *name, redmutex_info_fn *fn, void *arg)
{
	struct name_filter filter = {name, fn, arg};

	return redmutex_list(rm, name, take_own, &filter);
}
