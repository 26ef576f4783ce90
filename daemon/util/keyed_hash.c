/* SPDX-License-Identifier: MIT */
/* SipHash-1-3, as its authors describe it: one SipRound per 8 bytes, and three at the end. */
#include "config.h"

#include "util/keyed_hash.h"

#include <endian.h>
#include <string.h>

static uint64_t seed[2];

/* Reads 8 bytes as a little-endian number. */
static inline uint64_t word(const unsigned char *bytes)
{
	uint64_t value;

	memcpy(&value, bytes, sizeof(value));
	return le64toh(value);
}

static inline uint64_t rotate(uint64_t value, int bits)
{
	return value << bits | value >> (64 - bits);
}

static inline void sip_round(uint64_t v[4])
{
	v[0] += v[1];
	v[2] += v[3];
	v[1] = rotate(v[1], 13) ^ v[0];
	v[3] = rotate(v[3], 16) ^ v[2];
	v[0] = rotate(v[0], 32);
	v[2] += v[1];
	v[0] += v[3];
	v[1] = rotate(v[1], 17) ^ v[2];
	v[3] = rotate(v[3], 21) ^ v[0];
	v[2] = rotate(v[2], 32);
}

void keyed_hash_seed(const unsigned char key[KEYED_HASH_KEY])
{
	seed[0] = word(key);
	seed[1] = word(key + 8);
}

uint64_t keyed_hash_with(const uint64_t key[2], const void *bytes, size_t len)
{
	uint64_t v[4] = {
		key[0] ^ UINT64_C(0x736f6d6570736575),
		key[1] ^ UINT64_C(0x646f72616e646f6d),
		key[0] ^ UINT64_C(0x6c7967656e657261),
		key[1] ^ UINT64_C(0x7465646279746573),
	};
	const unsigned char *in = bytes;
	unsigned char last[8] = {0};
	uint64_t m;

	for (size_t left = len; left >= 8; left -= 8, in += 8) {
		m = word(in);
		v[3] ^= m;
		sip_round(v);
		v[0] ^= m;
	}
	memcpy(last, in, len % 8);
	last[7] = (unsigned char)len;
	m = word(last);
	v[3] ^= m;
	sip_round(v);
	v[0] ^= m;
	v[2] ^= 0xff;
	for (int i = 0; i < 3; i++)
		sip_round(v);
	return v[0] ^ v[1] ^ v[2] ^ v[3];
}

uint64_t keyed_hash(const void *bytes, size_t len)
{
	return keyed_hash_with(seed, bytes, len);
}

void keyed_hash_expect(UT_hash_table *table, size_t n)
{
	if (table->num_buckets < n && table->num_buckets / 16 < table->num_items)
		HASH_EXPAND_BUCKETS(hh, table, unused);
}
