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

/* A kept object is poisoned, so that the address sanitizer still detects a use after free. */
#if __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, size) ((void)(address), (void)(size))
#define ASAN_UNPOISON_MEMORY_REGION(address, size) ((void)(address), (void)(size))
#endif

/* All zero: empty. */
struct spares {
	void *first; /* each object begins with a pointer to the next */
	unsigned n;
};

/*
 * Return: a kept object with any content, or NULL. @size must always be the same, and at least that
 * of a pointer.
 */
static inline void *spares_take(struct spares *spares, size_t size)
{
	void *object = spares->first;

	if (!object)
		return NULL;
	ASAN_UNPOISON_MEMORY_REGION(object, size);
	memcpy(&spares->first, object, sizeof(spares->first));
	spares->n--;
	return object;
}

/* Return: a zeroed object, for spares_put(). */
static inline void *spares_get(struct spares *spares, size_t size)
{
	void *object = spares_take(spares, size);

	return object ? memset(object, 0, size) : xcalloc(1, size);
}

/* Keeps the object, or frees it if n_max are kept already. */
static inline void spares_put(struct spares *spares, void *object, size_t size, unsigned n_max)
{
	if (spares->n >= n_max) {
		free(object);
		return;
	}
	memcpy(object, &spares->first, sizeof(spares->first));
	/* The link stays readable, because the leak checker does not follow poisoned pointers. */
	ASAN_POISON_MEMORY_REGION((char *)object + sizeof(spares->first),
				  size - sizeof(spares->first));
	spares->first = object;
	spares->n++;
}

static inline void spares_deinit(struct spares *spares)
{
	while (spares->first)
		free(spares_take(spares, sizeof(spares->first)));
}

#endif
