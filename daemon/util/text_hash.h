/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_TEXT_HASH_H
#define REDMUTEXD_UTIL_TEXT_HASH_H
#include <stdint.h>

/* FNV-1a. It is the same on all hosts and in all releases, so don't use it for hash tables. */
static inline uint32_t text_hash(const char *text)
{
	uint32_t hash = 2166136261u;

	for (; *text; text++)
		hash = (hash ^ (unsigned char)*text) * 16777619u;
	return hash;
}

#endif
