/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/key_walk.h"

#include <stdlib.h>
#include <string.h>

#include "proto/name.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"

/* Further names are not remembered, so they may be listed more than once. */
enum { NAMES_NOTED_MAX = 100000 };

struct noted_name {
	UT_hash_handle hh;
	enum name_state state;
	char text[];
};

struct key_walk {
	size_t section;		       /* the index of the section whose keys are scanned */
	struct scan_position position; /* of its next batch */
	char *template;		       /* the `key` of that section */
	char *batch, *rest;	       /* keys, one on each line; `rest` points into `batch` */
	struct noted_name *names;      /* uthash */
	bool needs_hosts;
};

struct key_walk *key_walk_new(bool needs_hosts)
{
	struct key_walk *walk = xcalloc(1, sizeof(*walk));

	walk->needs_hosts = needs_hosts;
	return walk;
}

void key_walk_free(struct key_walk *walk)
{
	struct noted_name *name, *next;

	if (!walk)
		return;
	name = walk->names;
	HASH_CLEAR(hh, walk->names);
	for (; name; name = next) {
		next = name->hh.next;
		free(name);
	}
	free(walk->template);
	free(walk->batch);
	free(walk);
}

enum name_state key_walk_note(struct key_walk *walk, const char *name, enum name_state state)
{
	struct noted_name *noted;
	enum name_state before;

	HASH_FIND_STR(walk->names, name, noted);
	if (!noted && HASH_COUNT(walk->names) >= NAMES_NOTED_MAX)
		return NAME_NEW;
	if (!noted) {
		noted = xcalloc(1, sizeof(*noted) + strlen(name) + 1);
		strcpy(noted->text, name);
		HASH_ADD_STR(walk->names, text, noted);
	}
	before = noted->state;
	if (state > before)
		noted->state = state;
	return before;
}

/*
 * The name of the mutex that has this lock key or auxiliary key.
 * Return: a string to be freed, or NULL.
 */
static char *name_of_key(const char *template, const char *key, enum key_kind *kind)
{
	char *locks[STORE_HOSTS_MAX], *name = NULL;
	const unsigned n_locks = store_key_hosts(key, locks);

	for (unsigned i = 0; i < n_locks; i++) {
		name = name ? name : store_key_name(template, locks[i]);
		free(locks[i]);
	}
	if (name) {
		*kind = store_key_is_of_queue(key) ? KEY_QUEUE : KEY_OTHER;
		return name;
	}
	*kind = KEY_LOCK;
	return store_key_name(template, key);
}

char *key_walk_next(struct key_walk *walk, enum key_kind *kind)
{
	for (const char *key; (key = strsep(&walk->rest, "\n"));) {
		char *name = name_of_key(walk->template, key, kind);

		if (name && name_valid(span_of(name)))
			return name;
		free(name);
	}
	return NULL;
}

static bool key_walk_wants(const struct key_walk *walk, const struct section *section)
{
	if (!section->family || section->store->in_process)
		return false;
	return !walk->needs_hosts || (section->settings.announce && section->store->has_queue);
}

struct mutex *key_walk_prepare(struct key_walk *walk, struct table *table,
			       struct lock_request *request)
{
	for (; walk->section < table_n_sections(table); walk->section++) {
		const struct section *section = table_section_at(table, walk->section);
		struct mutex *mutex = NULL;

		/* The member with the name of the family has the pattern of all keys. */
		if (key_walk_wants(walk, section) && !walk->position.is_at_end)
			mutex = table_find(table, section->name, strlen(section->name));
		if (mutex) {
			free(walk->template);
			walk->template = xstrdup(section->key);
			request->scans = true;
			request->scan = walk->position;
			return mutex;
		}
		walk->position = (struct scan_position){0};
	}
	return NULL;
}

void key_walk_take(struct key_walk *walk, const struct lock_request *request)
{
	free(walk->batch);
	walk->batch = walk->rest = xstrdup(request->found ? request->found : "");
	walk->position = request->scan;
}
