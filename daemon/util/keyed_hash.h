/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_KEYED_HASH_H
#define REDMUTEXD_UTIL_KEYED_HASH_H
/*
 * Hashes that clients can't predict: SipHash-1-3 with a random key. Otherwise clients could choose
 * names, tags and tokens that all fall into one bucket of a table. Each file that changes a
 * table includes this header in place of uthash.h.
 */
#include <stddef.h>
#include <stdint.h>
#include <uthash.h>

constexpr int KEYED_HASH_KEY = 16;

/* Sets the key, before the first table is made. Tests omit it, and get the same hashes each run. */
void keyed_hash_seed(const unsigned char key[KEYED_HASH_KEY]);
uint64_t keyed_hash(const void *bytes, size_t len);
/* Like keyed_hash(), but with the caller's key, for a table that another process will use. */
uint64_t keyed_hash_with(const uint64_t key[2], const void *bytes, size_t len);

/*
 * Call this after each addition to a table that is going to have n items. Doubling the buckets
 * rehashes all items, so this function doubles them early, while the items are few.
 */
void keyed_hash_expect(UT_hash_table *table, size_t n);

#undef HASH_FUNCTION
#define HASH_FUNCTION(bytes, len, hash) ((hash) = (unsigned)keyed_hash(bytes, len))

#endif
