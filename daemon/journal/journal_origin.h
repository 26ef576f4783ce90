/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_JOURNAL_ORIGIN_H
#define REDMUTEXD_JOURNAL_JOURNAL_ORIGIN_H
/*
 * Distinguishes this machine's own state file from a copy that came with a disk image, a backup or
 * a cloned container. The machine that wrote a copied file may still hold the locks in it.
 */
#include <stdint.h>

#include "journal/journal_cell.h"

constexpr int ORIGIN_CARDS_MAX = 4;

/* Where a state file was written. Texts are kept as hashes. */
struct journal_origin {
	uint64_t commit; /* checksum of the other members; 0: no origin, as in older releases */
	unsigned char boot[JOURNAL_BOOT_SIZE];
	uint64_t device, inode; /* of the file */
	uint64_t path, machine_id, host_name;
	/* Addresses of network cards. A cloned machine has the same machine id, but other cards. */
	uint64_t cards[ORIGIN_CARDS_MAX]; /* 0: there are no more */
	uint64_t pid_namespace;
	uint64_t net_namespace; /* part of the format; nothing reads it */
};

/* Fills in @here with the origin that this process would write. @path, @fd: of the state file */
void origin_find(struct journal_origin *here, const char *path, int fd,
		 const unsigned char boot[JOURNAL_BOOT_SIZE]);
/* The commit word of a valid origin. */
uint64_t origin_sum(const struct journal_origin *origin);
/* Was the file written on another machine? False if its origin is not known. */
bool origin_is_elsewhere(const struct journal_origin *file, const struct journal_origin *here);
/* Has the machine rebooted since the file was written? False if that is not known. */
bool origin_is_earlier_boot(const struct journal_origin *file, const struct journal_origin *here);
/* True if the pids in the file belong to another pid namespace of this boot. */
bool origin_hides_processes(const struct journal_origin *file, const struct journal_origin *here);

#endif
