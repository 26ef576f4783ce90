/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_BUFFER_H
#define REDMUTEXD_SERVE_BUFFER_H
/*
 * Buffers for the input and output of sessions. An empty buffer uses no memory: blocks of
 * BUFFER_BLOCK bytes come from a pool, and return to it when their bytes are consumed.
 */
#include <stddef.h>
#include <stdint.h>

#include "util/spares.h"

constexpr int BUFFER_BLOCK = 4096;
constexpr int BUFFER_POOL_MAX = 1024;

/* A zero-initialized struct buffer is a valid, empty buffer. */
struct buffer {
	char *data;
	size_t start, len, size;
};

static inline const char *buffer_bytes(const struct buffer *buffer)
{
	return buffer->data + buffer->start;
}

/* Return: false when memory is out; nothing was added then. */
bool buffer_append(struct spares *pool, struct buffer *buffer, const char *bytes, size_t len);
/* Appends `len` bytes of a file. Return: false if memory runs out or the file can't be read. */
bool buffer_append_file(struct spares *pool, struct buffer *buffer, int fd, int64_t at, size_t len);
/* Removes the first `len` bytes. Frees the memory if no bytes are left. */
void buffer_consume(struct spares *pool, struct buffer *buffer, size_t len);
void buffer_clear(struct spares *pool, struct buffer *buffer);

#endif
