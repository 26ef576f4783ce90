/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/new_sections.h"

#include <stdlib.h>
#include <string.h>

#include "proto/error_texts.h"
#include "util/alloc.h"

static const struct conf_mutex *find_section(const struct conf *conf, const char *name)
{
	for (size_t i = 0; i < conf->n_mutexes; i++)
		if (strcmp(conf->mutexes[i].name, name) == 0)
			return &conf->mutexes[i];
	return NULL;
}

static bool has_key_of(const struct conf_mutex *mutex, const struct conf_mutex *family)
{
	char *key =
		mutex->family ? xstrdup(family->key) : store_key_expand(family->key, mutex->name);
	const bool is_same = strcmp(key, mutex->key) == 0;

	free(key);
	return is_same;
}

/* Return: what the section needs to keep the family's locks in place, to be freed; or NULL. */
static char *missing_lines(const struct conf_mutex *mutex, const struct conf_mutex *family)
{
	const bool has_other_store = strcmp(mutex->keyspace, family->keyspace) != 0;

	/* Other hosts share no local lock, and a section with its own store is meant to move. */
	if (conf_mutex_is_local(family) || (has_other_store && mutex->has_own_url))
		return NULL;
	if (mutex->has_own_key || has_key_of(mutex, family))
		return has_other_store ? xstrdup("the pattern's url") : NULL;
	return xasprintf("%s\"key = %s\"", has_other_store ? "the pattern's url and " : "",
			 family->key);
}

bool new_sections_check(const struct conf *conf, const struct table *table, conf_error_fn *report,
			void *arg)
{
	const struct section *previous = NULL;
	const struct conf_mutex *family = NULL;

	for (size_t i = 0; i < conf->n_mutexes; i++) {
		const struct conf_mutex *mutex = &conf->mutexes[i];
		const struct section *old = table_covers(table, mutex->name, strlen(mutex->name));
		char *lines, *text;

		/* Locks that have been local so far have no key in Redis to stay at. */
		if (!old || old->store->in_process || strcmp(old->name, mutex->name) == 0)
			continue;
		/* Compare with the pattern's new settings: the same edit may have changed them. */
		if (old != previous)
			family = find_section(conf, old->name);
		previous = old;
		lines = family ? missing_lines(mutex, family) : NULL;
		if (!lines)
			continue;
		text = xasprintf(
			"this new section would move locks away from [mutex %s]" PROTO_TEXT_HINT
			"to keep them in place, add %s to the section",
			family->name, lines);
		report(arg, mutex->file, mutex->line, text);
		free(text);
		free(lines);
		return false;
	}
	return true;
}
