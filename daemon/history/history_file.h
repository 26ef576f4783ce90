/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_HISTORY_FILE_H
#define REDMUTEXD_HISTORY_HISTORY_FILE_H
/*
 * The file of the history. A thread writes it, so that a slow or full disk delays no client. Bytes
 * that cannot be written are dropped, with one warning until a write succeeds again.
 *
 * The file holds the command lines of all users. It is used only if it is a regular file that
 * belongs to the daemon's user and is closed to everybody else.
 */
#include <stddef.h>

struct history_file;

[[nodiscard]] struct history_file *history_file_new(const char *path);
/* The thread finishes its work, and then frees the file. Accepts NULL. */
void history_file_free(struct history_file *file);

/*
 * Reads at most `max` bytes, without the thread.
 * Return: the bytes, to be freed. If there are none, it returns NULL and sets *len to 0.
 */
[[nodiscard]] char *history_file_read(struct history_file *file, size_t max, size_t *len);
/* Replaces the file, without the thread. Return: false after an error, which was logged. */
bool history_file_write(struct history_file *file, char *bytes, size_t len);

/* Queues a copy of the bytes. The queue grows until they are written, or the file is replaced. */
void history_file_append(struct history_file *file, const char *bytes, size_t len);
/* Queues a new content for the file, in place of all that is queued. @bytes: taken over */
void history_file_replace(struct history_file *file, char *bytes, size_t len);
/* Waits until the queue is written, for @wait_ms at most. */
void history_file_flush(struct history_file *file, int wait_ms);

#endif
