/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_MAPPING_H
#define REDMUTEXD_JOURNAL_MAPPING_H
/*
 * Maps the state file into memory, and survives SIGBUS.
 *
 * The kernel sends SIGBUS when it cannot back a page: the file was truncated, the disk has failed,
 * or a copy-on-write file system is full, which posix_fallocate(3) does not prevent. The handler
 * then "detaches" the affected part, that is, replaces it by a private copy, and the interrupted
 * access continues there. Bytes that the file no longer has read as 0, so any part can turn to
 * zeros at any moment.
 */
#include <signal.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "journal/state_file.h"

/* Part 0 is the file's header. Each further part is a chunk of cells. */
constexpr int MAPPING_PARTS_MAX = 1 + STATE_FILE_MAX_CHUNKS;

struct mapping {
	int fd; /* borrowed */
	uint32_t n_parts;
	char *parts[MAPPING_PARTS_MAX];
	/* Set by the signal handler. */
	volatile sig_atomic_t n_detached;
	volatile sig_atomic_t has_lost_data; /* a detached part could not be read from the file */
	volatile bool is_detached[MAPPING_PARTS_MAX];
	LIST_ENTRY(mapping) entry;
};

/* Maps the header. @mapping must not move until mapping_close(). Return: 0, or a negative errno. */
int mapping_open(struct mapping *mapping, int fd);
void mapping_close(struct mapping *mapping);

/* Maps the next @n chunks, which the file already has. Return: 0, or a negative errno. */
int mapping_add_chunks(struct mapping *mapping, uint32_t n);
/* Unmaps the last part. */
void mapping_drop_last(struct mapping *mapping);
/* The offset in the file at which the mapped parts end. */
off_t mapping_end(const struct mapping *mapping);

/* Writes all parts to another file. Return: 0, or a negative errno. */
int mapping_copy(const struct mapping *mapping, int fd);
/* Marks all parts as detached, after the descriptor has come to refer to another file. */
void mapping_detach_all(struct mapping *mapping);
/* Writes the detached parts to the file, and maps it there again. Return: 0, or a negative errno.
 */
int mapping_reattach(struct mapping *mapping);

#endif
