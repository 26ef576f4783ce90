/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_INDEX_H
#define REDMUTEX_LIB_INDEX_H
/* A hash table that grows with its entries. Adding never fails: without memory, it gets slower. */
#include <stddef.h>
#include <stdint.h>

constexpr int RM_INDEX_FIRST_SIZE = 16;

/* A member of the object that is to be found. */
struct rm_index_entry {
	struct rm_index_entry *next; /* in the same bucket */
	uint64_t hash;
};

/* The object whose @member is @entry. */
#define RM_INDEX_OBJECT(entry, type, member) ((type *)((char *)(entry)-offsetof(type, member)))

/* An index that is filled with zeros is empty. */
struct rm_index {
	struct rm_index_entry **grown; /* owned; NULL: the buckets are in `first` */
	size_t grown_size;	       /* a power of two */
	size_t n_entries;
	struct rm_index_entry *first[RM_INDEX_FIRST_SIZE];
};

void rm_index_add(struct rm_index *index, struct rm_index_entry *entry, uint64_t hash);
void rm_index_remove(struct rm_index *index, struct rm_index_entry *entry);

/* Return: the first entry of the bucket for @hash, or NULL. Compare it, and follow `next`. */
struct rm_index_entry *rm_index_bucket(struct rm_index *index, uint64_t hash);

/* Empties the index, without touching its entries. It can be used again. */
void rm_index_clear(struct rm_index *index);

#endif
