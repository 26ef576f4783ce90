/* SPDX-License-Identifier: MIT */
/* Allocation that ends the process when memory is out. */
#include "config.h"

#include "util/alloc.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

/* The size in bytes up to which glibc caches freed blocks per thread: see xcalloc(). */
constexpr int SMALL_MAX = 1024;

static void *check(void *p)
{
	if (!p) {
		fputs("redmutexd: out of memory\n", stderr); /* log_error() may need memory */
		abort();
	}
	return p;
}

/*
 * Small blocks come from reallocarray(3) and memset(3). Before glibc 2.41, calloc(3) ignores the
 * thread's cache of freed blocks, so it takes several times as long. malloc(3) is no alternative:
 * the compiler replaces malloc() and memset() by calloc().
 */
void *xcalloc(size_t n, size_t size)
{
	if (n == 0 || size == 0)
		n = size = 1; /* the result is never NULL */
	if (size > SMALL_MAX || n > SMALL_MAX / size)
		return check(calloc(n, size));
	return memset(check(reallocarray(NULL, n, size)), 0, n * size);
}

void *xrealloc(void *old, size_t n, size_t size)
{
	return check(reallocarray(old, n, size));
}

char *xstrdup(const char *text)
{
	return check(strdup(text));
}

char *xstrndup(const char *text, size_t len)
{
	return check(strndup(text, len));
}

char *xasprintf(const char *format, ...)
{
	va_list args;
	char *text = NULL;
	int len;

	va_start(args, format);
	len = vasprintf(&text, format, args);
	va_end(args);
	return check(len < 0 ? NULL : text);
}

void secret_free(char *text)
{
	if (text)
		explicit_bzero(text, strlen(text));
	free(text);
}

/* ------------------------------------------------------------------ large pages */

#ifdef __GLIBC__
/* The size of large pages on most machines, and the defaults of malloc(3). */
constexpr int LARGE_PAGE = 2 << 20;
constexpr int HEAP_STEP = 128 << 10;
constexpr int MAPPINGS_MAX = 65536;

/* Asks the kernel for large pages in this range. If it has none, nothing changes. */
static void use_large_pages(const void *from, const void *to)
{
	const uintptr_t mask = LARGE_PAGE - 1;
	const uintptr_t begin = ((uintptr_t)from + mask) & ~mask, end = (uintptr_t)to & ~mask;

	if (begin < end)
		madvise((void *)begin, end - begin, MADV_HUGEPAGE);
}

void heap_expect(size_t size)
{
	char *piece;

	if (size < LARGE_PAGE)
		return;
	if (size > INT32_MAX / 2) /* mallopt(3) takes an int */
		size = INT32_MAX / 2;
	/*
	 * Grow the heap by allocating and freeing one large block, whose memory later allocations
	 * reuse. The two settings keep malloc(3) from using mmap(2) for the block, and free(3) from
	 * shrinking the heap again.
	 */
	mallopt(M_MMAP_MAX, 0);
	mallopt(M_TRIM_THRESHOLD, INT32_MAX);
	piece = malloc(size + LARGE_PAGE);
	if (piece)
		use_large_pages(piece, piece + size + LARGE_PAGE);
	free(piece);
	mallopt(M_MMAP_MAX, MAPPINGS_MAX);
}

void heap_settle(void)
{
	mallopt(M_TRIM_THRESHOLD, 8 * HEAP_STEP);
	malloc_trim(HEAP_STEP);
}
#else /* other C libraries have no such settings */
void heap_expect(size_t)
{
}

void heap_settle(void)
{
}
#endif
