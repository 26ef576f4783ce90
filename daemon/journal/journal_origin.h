/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_JOURNAL_ORIGIN_H
#define REDMUTEXD_JOURNAL_JOURNAL_ORIGIN_H
/*
 * Tells the state file of this machine from a copy, which comes with a disk image, a backup or a
 * cloned container. The machine that wrote the file may still hold the locks in it.
 */
#include <stdbool.h>
#include <stdint.h>

#include "journal/journal_cell.h"

enum { ORIGIN_CARDS_MAX = 4 };

/* Where a state file was written. Texts are kept as hashes. */
struct journal_origin {
	uint64_t commit; /* checksum of the rest; 0: not known, as in files of older releases */
	unsigned char boot[JOURNAL_BOOT_SIZE];
	uint64_t device, inode; /* of the file */
	uint64_t path, machine_id, host_name;
	/* Hardware addresses of network cards. Unlike the machine id, a clone has its own. */
	uint64_t cards[ORIGIN_CARDS_MAX]; /* 0: there are no more */
	uint64_t pid_namespace, net_namespace;
};

/* Finds out where this process runs. @path, @fd: of the state file */
void origin_find(struct journal_origin *here, const char *path, int fd,
		 const unsigned char boot[JOURNAL_BOOT_SIZE]);
/* The commit word of a valid origin. */
uint64_t origin_sum(const struct journal_origin *origin);
/* Was the file written on another machine? False if its origin is not known. */
bool origin_is_elsewhere(const struct journal_origin *file, const struct journal_origin *here);
/* Has the machine rebooted since the file was written? False if that is not known. */
bool origin_is_earlier_boot(const struct journal_origin *file, const struct journal_origin *here);
/*
 * May the processes in the file still run, in a pid namespace that this process can't see? False if
 * the network namespace differs, too: then another container wrote the file, and has ended.
 */
bool origin_hides_processes(const struct journal_origin *file, const struct journal_origin *here);

#endif
