/* SPDX-License-Identifier: MIT */
/* Pooled byte buffers. */
#include "config.h"

#include "serve/buffer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Return: NULL when memory is out. */
static char *block_get(struct spares *pool, size_t size)
{
	char *block = size == BUFFER_BLOCK ? spares_take(pool, size) : NULL;

	return block ? block : malloc(size);
}

static void block_put(struct spares *pool, char *block, size_t size)
{
	if (block && size == BUFFER_BLOCK)
		spares_put(pool, block, size, BUFFER_POOL_MAX);
	else
		free(block);
}

/* Makes room for len more bytes at the end. */
static bool buffer_grow(struct spares *pool, struct buffer *buffer, size_t len)
{
	size_t need = buffer->len + len, size = BUFFER_BLOCK;
	char *data;

	if (buffer->start + need <= buffer->size)
		return true;
	if (need <= buffer->size) {
		memmove(buffer->data, buffer_bytes(buffer), buffer->len);
		buffer->start = 0;
		return true;
	}
	while (size < need)
		size *= 2;
	data = block_get(pool, size);
	if (!data)
		return false;
	if (buffer->data)
		memcpy(data, buffer_bytes(buffer), buffer->len);
	block_put(pool, buffer->data, buffer->size);
	*buffer = (struct buffer){.data = data, .len = buffer->len, .size = size};
	return true;
}

bool buffer_append(struct spares *pool, struct buffer *buffer, const char *bytes, size_t len)
{
	if (len == 0)
		return true;
	if (!buffer_grow(pool, buffer, len))
		return false;
	memcpy(buffer->data + buffer->start + buffer->len, bytes, len);
	buffer->len += len;
	return true;
}

bool buffer_append_file(struct spares *pool, struct buffer *buffer, int fd, int64_t at, size_t len)
{
	if (!buffer_grow(pool, buffer, len))
		return false;
	while (len > 0) {
		ssize_t n = pread(fd, buffer->data + buffer->start + buffer->len, len, (off_t)at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		buffer->len += (size_t)n;
		at += n;
		len -= (size_t)n;
	}
	return true;
}

void buffer_consume(struct spares *pool, struct buffer *buffer, size_t len)
{
	buffer->start += len;
	buffer->len -= len;
	if (buffer->len == 0)
		buffer_clear(pool, buffer);
}

void buffer_clear(struct spares *pool, struct buffer *buffer)
{
	block_put(pool, buffer->data, buffer->size);
	*buffer = (struct buffer){0};
}
