/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_ALLOC_H
#define REDMUTEXD_UTIL_ALLOC_H
/*
 * Allocation that ends the process when memory is out. Memory that a client can make large comes
 * from malloc(3) instead, so that its request can be refused.
 */
#include <stddef.h>

[[nodiscard]] void *xcalloc(size_t n, size_t size) __attribute__((malloc, returns_nonnull));
[[nodiscard]] void *xrealloc(void *old, size_t n, size_t size) __attribute__((returns_nonnull));
[[nodiscard]] char *xstrdup(const char *text) __attribute__((malloc, returns_nonnull));
[[nodiscard]] char *xstrndup(const char *text, size_t len) __attribute__((malloc, returns_nonnull));
[[nodiscard]] char *xasprintf(const char *format, ...)
	__attribute__((format(printf, 1, 2), returns_nonnull));
/* Overwrites a text that may contain a password, and frees it. Accepts NULL. */
void secret_free(char *text);

/*
 * heap_expect - prepare the heap for many small allocations
 * @size: their total size in bytes
 *
 * Asks for large pages to have fewer page faults, each of which can take 10 us on a virtual
 * machine. Call heap_settle() after the allocations: it returns unused memory to the system.
 */
void heap_expect(size_t size);
void heap_settle(void);

/* Converts a pointer to a struct's `member` into a pointer to the struct. */
#define container_of(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))

#endif
