/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_SURVIVORS_H
#define REDMUTEXD_SERVE_HOLDERS_SURVIVORS_H
/*
 * Finds out which holders have survived the previous daemon: by their proofs, or else in /proc. A
 * process that this daemon cannot see is never reported as dead.
 *
 * A system container shows the host's boot ID. After the container has rebooted, a dead owner
 * therefore looks like a live one in another container, and keeps its lock for one lease.
 */
#include "core/data/absent.h"

struct survivors {
	struct life_probe probe; /* the interface for the core */
	char *proof_directory;	 /* owned; NULL: the daemon has no state file */
	uint64_t pid_namespace;	 /* of this process */
	/* Owned. The processes in /proc at the first survivors_locate() that needed them. */
	struct listed_process *processes;
	size_t n_processes;
};

/* @state_file: NULL if there is none. @pid_namespace: the inode of this process's namespace */
void survivors_init(struct survivors *survivors, const char *state_file, uint64_t pid_namespace);
void survivors_deinit(struct survivors *survivors);

/*
 * survivors_locate - find out what this daemon would call the process of @id
 * @born: out: its start time, for the caller to verify
 *
 * Return: its pid in this daemon's namespace; 0 if that is not known.
 */
pid_t survivors_locate(struct survivors *survivors, const struct holder_id *id, uint64_t *born);

#endif
