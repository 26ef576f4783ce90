/* SPDX-License-Identifier: MIT */
/* Which section covers a name, and which mutex uses a key. */
#include "config.h"

#include "core/data/sections.h"

#include <stdlib.h>
#include <string.h>

#include "proto/name.h"
#include "util/alloc.h"

/* A key that a mutex with its own section needs, so no member of a family can use it. */
struct spot {
	char *location;
	const struct section *lock; /* the section of the mutex with this key; NULL: none */
	bool collides;		    /* a mutex's key collides with it, see store_key_hosts() */
	bool is_template;	    /* it is the key of a family, and contains {name} */
	UT_hash_handle hh;
};

static bool same_keyspace(const struct section *a, const struct section *b)
{
	return a->keyspace && b->keyspace ? strcmp(a->keyspace, b->keyspace) == 0
					  : a->store == b->store;
}

static bool same_template(const struct section *a, const struct section *b)
{
	return same_keyspace(a, b) && strcmp(a->key, b->key) == 0;
}

/* The keyspace and the key as one string. */
static char *location_of(const struct section *section, const char *key)
{
	return section->keyspace ? xasprintf("%s %s", section->keyspace, key)
				 : xasprintf("%p %s", (const void *)section->store, key);
}

static const struct spot *spot_find(const struct sections *sections, const struct section *section,
				    const char *key)
{
	struct spot *spot = NULL;
	char *location;

	/* Callers look for keys of sections without a pattern. Usually all sections have one. */
	if (sections->n_families == sections->n)
		return NULL;
	location = location_of(section, key);
	HASH_FIND_STR(sections->spots, location, spot);
	free(location);
	return spot;
}

static struct spot *spot_make(struct sections *sections, const struct section *section,
			      const char *key)
{
	char *location = location_of(section, key);
	struct spot *spot;

	HASH_FIND_STR(sections->spots, location, spot);
	if (spot) {
		free(location);
		return spot;
	}
	spot = xcalloc(1, sizeof(*spot));
	spot->location = location;
	HASH_ADD_KEYPTR(hh, sections->spots, spot->location, strlen(spot->location), spot);
	return spot;
}

static void note_keys(struct sections *sections, const struct section *section)
{
	char *hosts[STORE_HOSTS_MAX];
	const unsigned n = store_key_hosts(section->key, hosts);

	spot_make(sections, section, section->key)->lock = section;
	for (unsigned i = 0; i < n; i++) {
		spot_make(sections, section, hosts[i])->collides = true;
		free(hosts[i]);
	}
}

static void note_family(struct sections *sections, struct section *family)
{
	struct spot *spot = spot_make(sections, family, family->key);

	sections->families[sections->n_families++] = family;
	if (!spot->is_template)
		sections->templates[sections->n_templates++] = family;
	spot->is_template = true;
}

struct sections *sections_new(struct section *const *all, size_t n)
{
	struct sections *sections = xcalloc(1, sizeof(*sections));

	sections->n = n;
	sections->all = xcalloc(n + 1, sizeof(*sections->all));
	sections->families = xcalloc(n + 1, sizeof(*sections->families));
	sections->templates = xcalloc(n + 1, sizeof(*sections->templates));
	for (size_t i = 0; i < n; i++) {
		struct section *section = sections->all[i] = section_ref(all[i]);

		section->rank = pattern_specificity(section->name) * (n + 1) + n - i;
		HASH_ADD_KEYPTR(hh, sections->by_name, section->name, strlen(section->name),
				section);
		if (section->family)
			note_family(sections, section);
		else
			note_keys(sections, section);
	}
	return sections;
}

void sections_free(struct sections *sections)
{
	struct spot *spot, *next;

	HASH_ITER (hh, sections->spots, spot, next) {
		HASH_DELETE(hh, sections->spots, spot);
		free(spot->location);
		free(spot);
	}
	HASH_CLEAR(hh, sections->by_name);
	for (size_t i = 0; i < sections->n; i++)
		section_unref(sections->all[i]);
	free(sections->all);
	free(sections->families);
	free(sections->templates);
	free(sections);
}

/* An exact name wins over patterns. */
struct section *sections_cover(const struct sections *sections, const char *name, size_t len)
{
	struct section *best = NULL, *section;

	HASH_FIND(hh, sections->by_name, name, len, section);
	if (section)
		return section;
	for (size_t i = 0; i < sections->n_families; i++) {
		section = sections->families[i];
		if ((!best || section->rank > best->rank) &&
		    pattern_matches(span_of(section->name), (struct span){name, len}))
			best = section;
	}
	return best;
}

/*
 * Finds the mutex of a family that has this key. Among several, the family with the highest rank
 * wins. @name: out, the mutex's name, to be freed.
 * Return: its family, or NULL if there is none.
 */
static const struct section *member_at(const struct sections *sections,
				       const struct section *section, const char *key, char **name)
{
	const struct section *best = NULL;

	*name = NULL;
	for (size_t i = 0; i < sections->n_templates; i++) {
		const struct section *template = sections->templates[i], *family;
		char *other = same_keyspace(template, section) ? store_key_name(template->key, key)
							       : NULL;
		const struct span span = {other, other ? strlen(other) : 0};

		family = other && name_valid(span) ? sections_cover(sections, span.at, span.len)
						   : NULL;
		if (family && family->family && same_template(family, template) &&
		    (!best || family->rank > best->rank)) {
			best = family;
			free(*name);
			*name = other;
		} else {
			free(other);
		}
	}
	return best;
}

char *sections_user(const struct sections *sections, const struct section *section, const char *key)
{
	const struct spot *spot = spot_find(sections, section, key);
	char *name;

	if (spot && spot->lock)
		return xstrdup(spot->lock->name);
	member_at(sections, section, key, &name);
	return name;
}

/* Does the key belong to a member of another family, whose rank is higher? */
static bool is_taken(const struct sections *sections, const struct section *family, const char *key)
{
	char *name;
	const struct section *user;

	/* If all families have the same `key` setting, two names never get the same key. */
	if (sections->n_templates == 1)
		return false;
	user = member_at(sections, family, key, &name);
	free(name);
	return user && user != family;
}

bool section_splits_keys(const struct section *family, const char *name)
{
	char *key;
	bool splits;

	if (!family->store->has_hash_slots)
		return false;
	key = store_key_expand(family->key, name);
	splits = strchr(key, '}') && !store_key_has_tag(key);
	free(key);
	return splits;
}

bool sections_exclude(const struct sections *sections, const struct section *family,
		      const char *name)
{
	char *hosts[STORE_HOSTS_MAX], *key = store_key_expand(family->key, name);
	const struct spot *spot = spot_find(sections, family, key);
	bool is_forbidden = (spot && (spot->collides || spot->lock)) ||
			    is_taken(sections, family, key) || section_splits_keys(family, name);
	const unsigned n = store_key_hosts(key, hosts);

	for (unsigned i = 0; i < n; i++) {
		char *user = is_forbidden ? NULL : sections_user(sections, family, hosts[i]);

		is_forbidden |= user != NULL;
		free(user);
		free(hosts[i]);
	}
	free(key);
	return is_forbidden;
}
