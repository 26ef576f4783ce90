/* SPDX-License-Identifier: MIT */
/* An index of the work that the previous process has left. */
#include "config.h"

#include "core/data/backlog.h"

#include <assert.h>

#include "util/keyed_hash.h"

/* Increase this when struct backlog_index, struct backlog_entry or the hash function changes. */
constexpr int INDEX_FORMAT = 1;

/* The buckets follow this struct, and the entries follow the buckets. */
struct backlog_index {
	uint32_t format;
	uint32_t n, size, n_buckets;
	uint64_t key[2]; /* for the hashes of names */
};

/* An entry, or a link from a holder to an entry. */
struct backlog_entry {
	struct backlog_range range; /* len is 0 in a link, and in a removed entry */
	union {
		uint32_t hash;
		uint32_t target; /* in a link: the number of the entry that it points to */
	};
	uint32_t next; /* the bucket's next older entry, or the holder's next older link; 0: none */
};

static uint32_t n_buckets_for(uint32_t n)
{
	uint32_t n_buckets = 1;

	while (n_buckets < n / 8)
		n_buckets *= 2;
	return n_buckets;
}

size_t backlog_bytes(uint32_t n)
{
	return sizeof(struct backlog_index) + n_buckets_for(n) * sizeof(uint32_t) +
	       ((size_t)n + 1) * sizeof(struct backlog_entry);
}

static void use_index(struct backlog *backlog, struct backlog_index *index)
{
	backlog->index = index;
	backlog->buckets = (uint32_t *)(index + 1);
	backlog->entries = (struct backlog_entry *)(backlog->buckets + index->n_buckets);
	backlog->next = 1;
}

void backlog_init(struct backlog *backlog, void *memory, uint32_t n)
{
	struct backlog_index *index = memory;

	*index = (struct backlog_index){
		.format = INDEX_FORMAT,
		.size = n,
		.n_buckets = n_buckets_for(n),
		/* Derived from this process's secret hash key, so clients cannot predict hashes. */
		.key = {keyed_hash(" 0", 2), keyed_hash(" 1", 2)},
	};
	use_index(backlog, index);
}

bool backlog_open(struct backlog *backlog, void *memory, size_t size)
{
	struct backlog_index *index = memory;

	if (size < sizeof(*index) || index->format != INDEX_FORMAT || index->n > index->size ||
	    index->n_buckets != n_buckets_for(index->size) || size != backlog_bytes(index->size))
		return false;
	use_index(backlog, index);
	return true;
}

uint32_t backlog_room(const struct backlog *backlog)
{
	return backlog->index->size - backlog->index->n;
}

uint32_t backlog_n_added(const struct backlog *backlog)
{
	return backlog->index->n;
}

/* The highest bit is the kind, so that a lookup never matches an entry of the other kind. */
static uint32_t hash_of(const struct backlog *backlog, enum backlog_kind kind, struct span name)
{
	const uint32_t hash = (uint32_t)keyed_hash_with(backlog->index->key, name.at, name.len);

	return hash >> 1 | (uint32_t)kind << 31;
}

static uint32_t *bucket_of(struct backlog *backlog, uint32_t hash)
{
	return &backlog->buckets[hash & (backlog->index->n_buckets - 1)];
}

static uint32_t append(struct backlog *backlog, struct backlog_entry entry)
{
	assert(backlog_room(backlog) > 0);
	backlog->entries[++backlog->index->n] = entry;
	return backlog->index->n;
}

uint32_t backlog_add(struct backlog *backlog, enum backlog_kind kind, struct span name,
		     struct backlog_range range)
{
	const uint32_t hash = hash_of(backlog, kind, name);
	uint32_t *const bucket = bucket_of(backlog, hash);

	assert(range.len > 0);
	*bucket = append(backlog,
			 (struct backlog_entry){.range = range, .hash = hash, .next = *bucket});
	return *bucket;
}

uint32_t backlog_link(struct backlog *backlog, uint32_t number, struct holder_backlog *of_holder)
{
	const uint32_t next = of_holder->n++ > 0 ? of_holder->first : 0;

	of_holder->first = append(backlog, (struct backlog_entry){.target = number, .next = next});
	return of_holder->first;
}

struct backlog_range backlog_remove(struct backlog *backlog, uint32_t number)
{
	const struct backlog_range range = backlog->entries[number].range;

	backlog->entries[number].range.len = 0;
	return range;
}

/*
 * Removes the entry and calls take_over().
 * Return: false if it was removed already, or is a link.
 */
static bool take(struct backlog *backlog, uint32_t number)
{
	if (backlog->entries[number].range.len == 0)
		return false;
	backlog->is_taking = true;
	backlog->take_over(backlog, backlog_remove(backlog, number));
	backlog->is_taking = false;
	return true;
}

static bool is_entry(const struct backlog *backlog, uint32_t number)
{
	return number >= 1 && number <= backlog->index->n;
}

void backlog_remove_name(struct backlog *backlog, enum backlog_kind kind, struct span name,
			 void (*note)(struct backlog *backlog, struct backlog_range range))
{
	const uint32_t hash = hash_of(backlog, kind, name);

	for (uint32_t i = *bucket_of(backlog, hash); is_entry(backlog, i);
	     i = backlog->entries[i].next) {
		if (backlog->entries[i].hash == hash && backlog->entries[i].range.len > 0)
			note(backlog, backlog_remove(backlog, i));
	}
}

void backlog_take_name(struct backlog *backlog, enum backlog_kind kind, struct span name)
{
	if (backlog->is_taking)
		return;
	backlog->is_taking = true;
	backlog_remove_name(backlog, kind, name, backlog->take_over);
	backlog->is_taking = false;
}

bool backlog_take_linked(struct backlog *backlog, struct holder_backlog *of_holder)
{
	while (of_holder->n > 0 && is_entry(backlog, of_holder->first)) {
		const struct backlog_entry *link = &backlog->entries[of_holder->first];

		of_holder->first = link->next;
		if (is_entry(backlog, link->target) && take(backlog, link->target))
			return true;
	}
	return false;
}

bool backlog_take(struct backlog *backlog, size_t n)
{
	while (backlog->next <= backlog->index->n && n > 0)
		n -= take(backlog, backlog->next++);
	return backlog->next <= backlog->index->n;
}
