/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/index.h"

#include <stdlib.h>

static size_t n_buckets(const struct rm_index *index)
{
	return index->grown != NULL ? index->grown_size : RM_INDEX_FIRST_SIZE;
}

static struct rm_index_entry **buckets(struct rm_index *index)
{
	return index->grown != NULL ? index->grown : index->first;
}

static struct rm_index_entry **head_of(struct rm_index *index, uint64_t hash)
{
	return &buckets(index)[hash & (n_buckets(index) - 1)];
}

static void push(struct rm_index_entry **head, struct rm_index_entry *entry)
{
	entry->next = *head;
	*head = entry;
}

static void grow(struct rm_index *index)
{
	const size_t size = 4 * n_buckets(index);
	struct rm_index_entry **grown = calloc(size, sizeof(struct rm_index_entry *));
	struct rm_index_entry *entry, *next;

	if (grown == NULL)
		return;
	for (size_t i = 0; i < n_buckets(index); i++) {
		for (entry = buckets(index)[i]; entry != NULL; entry = next) {
			next = entry->next;
			push(&grown[entry->hash & (size - 1)], entry);
		}
	}
	free(index->grown);
	index->grown = grown;
	index->grown_size = size;
}

void rm_index_add(struct rm_index *index, struct rm_index_entry *entry, uint64_t hash)
{
	if (++index->n_entries > n_buckets(index))
		grow(index);
	entry->hash = hash;
	push(head_of(index, hash), entry);
}

void rm_index_remove(struct rm_index *index, struct rm_index_entry *entry)
{
	struct rm_index_entry **link = head_of(index, entry->hash);

	while (*link != entry)
		link = &(*link)->next;
	*link = entry->next;
	index->n_entries--;
}

struct rm_index_entry *rm_index_bucket(struct rm_index *index, uint64_t hash)
{
	return *head_of(index, hash);
}

void rm_index_clear(struct rm_index *index)
{
	free(index->grown);
	*index = (struct rm_index){.grown = NULL};
}
