/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/key_walk.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "core/state/view.h"
#include "proto/basics.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"

/* Further names are not remembered, so they may be listed more than once. */
constexpr int NAMES_NOTED_MAX = 100000;
/* The pattern of a scan tests at most this many bytes of a key. */
constexpr int PREFIX_MAX = 64;

struct noted_name {
	UT_hash_handle hh;
	enum name_state state;
	char text[];
};

struct key_walk {
	/* A family of each store whose scan has begun, with a reference. The last is the current.
	 */
	struct section **families;
	size_t n_families;
	struct scan_position position; /* of the next batch */
	char *pattern;		       /* of the current scan */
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
	for (size_t i = 0; i < walk->n_families; i++)
		section_unref(walk->families[i]);
	free(walk->families);
	free(walk->pattern);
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

bool key_walk_has_keys(const struct key_walk *walk)
{
	return walk->rest && *walk->rest;
}

char *key_walk_next(struct key_walk *walk, const struct table *table, enum key_kind *kind)
{
	const struct section *family = walk->families[walk->n_families - 1];
	const char *key = strsep(&walk->rest, "\n");
	char *locks[STORE_HOSTS_MAX], *name = NULL;
	const unsigned n_locks = store_key_hosts(key, locks);

	for (unsigned i = 0; i < n_locks; i++) {
		name = name ? name : table_key_user(table, family, locks[i]);
		free(locks[i]);
	}
	if (name) {
		*kind = store_key_is_of_queue(key) ? KEY_QUEUE : KEY_OTHER;
		return name;
	}
	*kind = KEY_LOCK;
	return table_key_user(table, family, key);
}

static bool key_walk_wants(const struct key_walk *walk, const struct section *section)
{
	if (!section->family || section->store->in_process)
		return false;
	return !walk->needs_hosts || (section->settings.announce && section->store->has_queue);
}

/* ------------------------------------------------------------------ the pattern */

/* Writes a pattern that matches one byte of the set. Return: its end. */
static char *write_choice(char *out, const bool set[UCHAR_MAX + 1])
{
	unsigned n = 0;

	for (unsigned byte = 1; byte <= UCHAR_MAX; byte++)
		n += set[byte];
	if (n > 1)
		*out++ = '[';
	for (unsigned byte = 1; byte <= UCHAR_MAX; byte++) {
		if (set[byte] && strchr(n > 1 ? "[]\\^-" : "[]\\?", (int)byte))
			*out++ = '\\';
		if (set[byte])
			*out++ = (char)byte;
	}
	if (n > 1)
		*out++ = ']';
	return out;
}

/*
 * A pattern for the keys of all families in the store. SCAN takes only one, so the prefixes are
 * merged byte by byte: "app:" and "ops:job-" give *[ao]p[ps]:*. The first * is for auxiliary keys.
 * Return: to be freed.
 */
static char *pattern_new(const struct key_walk *walk, const struct table *table,
			 const struct store *store)
{
	bool sets[PREFIX_MAX][UCHAR_MAX + 1] = {};
	char pattern[sizeof(sets) * 2], *end = pattern;
	size_t len = PREFIX_MAX;

	for (size_t i = 0; i < table_n_sections(table); i++) {
		const struct section *family = table_section_at(table, i);
		char *key;

		if (family->store != store || !key_walk_wants(walk, family))
			continue;
		key = store_key_expand(family->key, family->name);
		len = (size_t)min_i64((int64_t)len, (int64_t)strcspn(key, "*"));
		for (size_t at = 0; at < len; at++)
			sets[at][(unsigned char)key[at]] = true;
		free(key);
	}
	for (size_t at = 0; at < len; at++)
		end = write_choice(end, sets[at]);
	return xasprintf("*%.*s*", (int)(end - pattern), pattern);
}

/* ------------------------------------------------------------------ the stores */

/* Return: a mutex in the family's store that can take a request, or NULL. */
static struct mutex *member_of(struct table *table, const struct section *family)
{
	struct mutex *mutex = table_find(table, family->name, strlen(family->name));

	return mutex && view_section(mutex)->store == family->store ? mutex : NULL;
}

static bool has_begun(const struct key_walk *walk, const struct store *store)
{
	for (size_t i = 0; i < walk->n_families; i++)
		if (walk->families[i]->store == store)
			return true;
	return false;
}

/* Return: a mutex in that store, or NULL if all stores are scanned. */
static struct mutex *begin_next_store(struct key_walk *walk, struct table *table)
{
	for (size_t i = 0; i < table_n_sections(table); i++) {
		const struct section *family = table_section_at(table, i);
		struct mutex *mutex;

		if (!key_walk_wants(walk, family) || has_begun(walk, family->store))
			continue;
		mutex = member_of(table, family);
		if (!mutex)
			continue;
		walk->families =
			xrealloc(walk->families, walk->n_families + 1, sizeof(struct section *));
		walk->families[walk->n_families++] = section_ref((struct section *)family);
		walk->position = (struct scan_position){0};
		free(walk->pattern);
		walk->pattern = pattern_new(walk, table, family->store);
		return mutex;
	}
	return NULL;
}

struct mutex *key_walk_prepare(struct key_walk *walk, struct table *table,
			       struct lock_request *request)
{
	struct mutex *mutex = NULL;

	if (walk->n_families > 0 && !walk->position.is_at_end) {
		mutex = member_of(table, walk->families[walk->n_families - 1]);
		if (!mutex) /* a reload has taken the family away: start again with another */
			section_unref(walk->families[--walk->n_families]);
	}
	if (!mutex)
		mutex = begin_next_store(walk, table);
	request->scans = true;
	request->scan = walk->position;
	request->scan_pattern = walk->pattern;
	return mutex;
}

void key_walk_take(struct key_walk *walk, const struct lock_request *request)
{
	free(walk->batch);
	walk->batch = walk->rest = xstrdup(request->found ? request->found : "");
	walk->position = request->scan;
}
