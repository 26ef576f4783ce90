/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_RANDOM_H
#define REDMUTEXD_TESTS_SIM_RANDOM_H
/*
 * Random numbers that a seed repeats: xoshiro256** 1.0, seeded by splitmix64. Both are by David
 * Blackman and Sebastiano Vigna, in the public domain (https://prng.di.unimi.it/).
 */
#include <assert.h>
#include <stdint.h>

#include "tests/support/splitmix.h"

struct random {
	uint64_t s[4];
};

static inline uint64_t random_rotate(uint64_t x, int k)
{
	return (x << k) | (x >> (64 - k));
}

static inline void random_seed(struct random *random, uint64_t seed)
{
	for (int i = 0; i < 4; i++)
		random->s[i] = splitmix_next(&seed);
}

static inline uint64_t random_next(struct random *random)
{
	uint64_t *s = random->s;
	uint64_t result = random_rotate(s[1] * 5, 7) * 9;
	uint64_t t = s[1] << 17;

	s[2] ^= s[0];
	s[3] ^= s[1];
	s[1] ^= s[2];
	s[0] ^= s[3];
	s[2] ^= t;
	s[3] = random_rotate(s[3], 45);
	return result;
}

/* The upper 64 bits of a * b. 32-bit machines have no __int128. */
static inline uint64_t random_multiply_high(uint64_t a, uint64_t b)
{
	uint64_t low = (a & UINT32_MAX) * (b & UINT32_MAX);
	uint64_t first = (a >> 32) * (b & UINT32_MAX) + (low >> 32);
	uint64_t second = (a & UINT32_MAX) * (b >> 32) + (first & UINT32_MAX);

	return (a >> 32) * (b >> 32) + (first >> 32) + (second >> 32);
}

/* A number from 0 to n - 1. */
static inline int64_t random_below(struct random *random, int64_t n)
{
	assert(n >= 0);
	return (int64_t)random_multiply_high(random_next(random), (uint64_t)n);
}

/* A number from low to high, inclusive. */
static inline int64_t random_range(struct random *random, int64_t low, int64_t high)
{
	return low + random_below(random, high - low + 1);
}

/* Returns true with a probability of n / 10 000. */
static inline bool random_chance(struct random *random, unsigned n)
{
	return random_below(random, 10000) < (int64_t)n;
}

#endif
