/* SPDX-License-Identifier: MIT */
/* An index of the work that the previous process has left. */
#include "config.h"

#include "core/backlog.h"

#include <assert.h>

#include "util/keyed_hash.h"

/* Rises with each change of these two structs, or of the hash. */
enum { INDEX_FORMAT = 1 };

/* The buckets follow this struct, and the entries follow the buckets. */
struct backlog_index {
	uint32_t format;
	uint32_t n, size, n_buckets;
	uint64_t key[2]; /* for the hashes of names */
};

struct backlog_entry {
	struct backlog_range range; /* len is 0 after the entry has left the backlog */
	uint32_t hash;
	uint32_t next_of_bucket, next_of_holder; /* numbers of older entries; 0: none */
};

static uint32_t n_buckets_for(uint32_t n)
{
	uint32_t n_buckets = 1;

	while (n_buckets < n / 2)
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
		/* Clients can predict these no better than the key of this process. */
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

bool backlog_is_full(const struct backlog *backlog)
{
	return backlog->index->n == backlog->index->size;
}

uint32_t backlog_n_added(const struct backlog *backlog)
{
	return backlog->index->n;
}

static uint32_t hash_of(const struct backlog *backlog, const char *name, size_t len)
{
	return (uint32_t)keyed_hash_with(backlog->index->key, name, len);
}

static uint32_t *bucket_of(struct backlog *backlog, uint32_t hash)
{
	return &backlog->buckets[hash & (backlog->index->n_buckets - 1)];
}

uint32_t backlog_add(struct backlog *backlog, struct span name, struct backlog_range range,
		     struct holder_backlog *of_holder)
{
	const uint32_t hash = hash_of(backlog, name.at, name.len);
	const uint32_t number = ++backlog->index->n;
	uint32_t *const bucket = bucket_of(backlog, hash);

	assert(number <= backlog->index->size && range.len > 0);
	backlog->entries[number] = (struct backlog_entry){
		.range = range,
		.hash = hash,
		.next_of_bucket = *bucket,
		.next_of_holder = of_holder && of_holder->n > 0 ? of_holder->first : 0,
	};
	*bucket = number;
	if (of_holder)
		*of_holder = (struct holder_backlog){.first = number, .n = of_holder->n + 1};
	return number;
}

struct backlog_range backlog_remove(struct backlog *backlog, uint32_t number)
{
	const struct backlog_range range = backlog->entries[number].range;

	backlog->entries[number].range.len = 0;
	return range;
}

/* Return: false: the entry has left the backlog before. */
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

void backlog_take_name(struct backlog *backlog, const char *name, size_t len)
{
	uint32_t hash;

	if (backlog->is_taking)
		return;
	hash = hash_of(backlog, name, len);
	for (uint32_t i = *bucket_of(backlog, hash); is_entry(backlog, i);
	     i = backlog->entries[i].next_of_bucket) {
		if (backlog->entries[i].hash == hash)
			take(backlog, i);
	}
}

void backlog_take_holder(struct backlog *backlog, struct holder_backlog *of_holder, size_t n)
{
	while (of_holder->n > 0 && n > 0 && is_entry(backlog, of_holder->first)) {
		const uint32_t number = of_holder->first;

		of_holder->first = backlog->entries[number].next_of_holder;
		n -= take(backlog, number);
	}
}

bool backlog_take(struct backlog *backlog, size_t n)
{
	while (backlog->next <= backlog->index->n && n > 0)
		n -= take(backlog, backlog->next++);
	return backlog->next <= backlog->index->n;
}
