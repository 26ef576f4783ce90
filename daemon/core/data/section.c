/* SPDX-License-Identifier: MIT */
/* References to sections, and sets of keys. */
#include "config.h"

#include "core/data/section.h"

#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"

struct section *section_ref(struct section *section)
{
	section->n_refs++;
	return section;
}

void section_unref(struct section *section)
{
	if (--section->n_refs == 0)
		section->free(section);
}

void section_note_fence(struct section *section, int64_t fence)
{
	if (fence > section->fence_seen)
		section->fence_seen = fence;
}

/* ------------------------------------------------------------------ keys */

struct key_set *key_set_new_at(struct section *section, const char *key, unsigned n_keys)
{
	struct key_set *key_set;

	if (n_keys < section->settings.n_slots)
		n_keys = section->settings.n_slots;
	if (n_keys < 1)
		n_keys = 1;
	key_set = xcalloc(1, sizeof(*key_set) + n_keys * sizeof(*key_set->keys));
	key_set->section = section_ref(section);
	key_set->store = section->store;
	key_set->n_refs = 1;
	key_set->n_keys = n_keys;
	for (unsigned i = 0; i < key_set->n_keys; i++)
		store_key_init_slot(&key_set->keys[i], key, i + 1);
	return key_set;
}

struct key_set *key_set_new(struct section *section, const char *name)
{
	char *key = store_key_expand(section->key, name);
	struct key_set *key_set = key_set_new_at(section, key, 1);

	free(key);
	return key_set;
}

struct key_set *key_set_ref(struct key_set *key_set)
{
	key_set->n_refs++;
	return key_set;
}

void key_set_unref(struct key_set *key_set)
{
	if (!key_set || --key_set->n_refs)
		return;
	for (unsigned i = 0; i < key_set->n_keys; i++)
		store_key_deinit(&key_set->keys[i]);
	section_unref(key_set->section);
	free(key_set);
}

bool key_set_is(const struct key_set *key_set, const struct store *store, const char *key)
{
	return key_set->store == store && strcmp(key_set->keys[0].key, key) == 0;
}

bool key_set_equal(const struct key_set *a, const struct key_set *b)
{
	return a == b || key_set_is(a, b->store, b->keys[0].key);
}

void key_set_address(const struct key_set *key_set, struct store_op *op, unsigned slot_no)
{
	op->key = &key_set->keys[0];
	op->slots.n = 0;
	op->slots.selected = 0;
	if (key_set->n_keys < 2 || op->shared)
		return;
	if (slot_no > 0 && slot_no <= key_set->n_keys) {
		op->key = &key_set->keys[slot_no - 1];
		return;
	}
	op->slots.n = op->slots.limit = key_set->n_keys;
	op->slots.selected = UINT64_MAX >> (64 - key_set->n_keys);
}
