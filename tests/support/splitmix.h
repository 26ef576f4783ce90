/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SPLITMIX_H
#define REDMUTEXD_TESTS_SPLITMIX_H
/*
 * Random numbers that a seed repeats: splitmix64, in the public domain
 * (https://prng.di.unimi.it/splitmix64.c).
 */
#include <stdint.h>

/* @state: the seed at first, which can be any number */
static inline uint64_t splitmix_next(uint64_t *state)
{
	uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return z ^ (z >> 31);
}

#endif
