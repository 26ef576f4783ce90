/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_SPARES_H
#define REDMUTEXD_UTIL_SPARES_H
/*
 * Freed objects of one size, kept for reuse. This is for objects that each request needs: with many
 * clients, malloc(3) caches too few of them.
 */
#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"

/* The address sanitizer detects a use after free only if the object is really freed. */
#if defined(__SANITIZE_ADDRESS__)
#define SPARES_ARE_KEPT 0
#elif defined(__has_feature)
#define SPARES_ARE_KEPT (!__has_feature(address_sanitizer))
#else
#define SPARES_ARE_KEPT 1
#endif

/* All zero: empty. */
struct spares {
	void *first; /* each object begins with a pointer to the next */
	unsigned n;
};

/* Return: a zeroed object, for spares_put(). @size: always the same, and at least a pointer's */
static inline void *spares_get(struct spares *spares, size_t size)
{
	void *object = spares->first;

	if (!object)
		return xcalloc(1, size);
	memcpy(&spares->first, object, sizeof(spares->first));
	spares->n--;
	return memset(object, 0, size);
}

/* Keeps the object, or frees it if n_max are kept already. */
static inline void spares_put(struct spares *spares, void *object, unsigned n_max)
{
	if (spares->n >= (SPARES_ARE_KEPT ? n_max : 0)) {
		free(object);
		return;
	}
	memcpy(object, &spares->first, sizeof(spares->first));
	spares->first = object;
	spares->n++;
}

static inline void spares_deinit(struct spares *spares)
{
	while (spares->first)
		free(spares_get(spares, sizeof(spares->first)));
}

#endif
