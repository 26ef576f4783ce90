/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_SECTIONS_H
#define REDMUTEXD_CORE_DATA_SECTIONS_H
/*
 * All sections of a configuration: which one covers a name, and which mutex uses a key.
 *
 * Two mutexes must not use the same key, not even as an auxiliary key. A mutex of a family (a
 * "member") whose key collides cannot exist: see sections_exclude(). A collision between two
 * sections without a pattern is an error, which the reader of the configuration reports.
 */
#include "core/data/section.h"

struct sections {
	struct section **all; /* reference-counted, in the order of the file */
	size_t n;
	struct section *by_name;   /* uthash: all sections, by name or pattern */
	struct section **families; /* the sections with a pattern */
	size_t n_families;
	/* One family for each distinct `key` setting. Usually all families have the same one. */
	struct section **templates;
	size_t n_templates;
	struct spot *spots; /* uthash: keys that no member of a family can use */
};

[[nodiscard]] struct sections *sections_new(struct section *const *all, size_t n);
void sections_free(struct sections *sections);
/* The section whose name or pattern fits best; NULL: none. */
struct section *sections_cover(const struct sections *sections, const char *name, size_t len);
/*
 * The name of the mutex with that key in the section's store.
 * Return: the name, to be freed, or NULL if there is none.
 */
[[nodiscard]] char *sections_user(const struct sections *sections, const struct section *section,
				  const char *key);
/*
 * True if the store is a cluster, and the keys of this family member would be in different hash
 * slots: a `}` in a key K without a hash tag ends the tag of {K}:fence early.
 */
bool section_splits_keys(const struct section *family, const char *name);
/*
 * sections_exclude - is this family member impossible, because another mutex has its keys?
 * @family: the section that covers the name
 *
 * A mutex with a section of its own always exists. If two family members have the same key, only
 * the one whose family has the higher section->rank exists. If the key of member A is an auxiliary
 * key of member B, only B exists. The result does not depend on which members are in use, so all
 * hosts agree. A member for which section_splits_keys() is true is impossible, too.
 */
bool sections_exclude(const struct sections *sections, const struct section *family,
		      const char *name);

#endif
