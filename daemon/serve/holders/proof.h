/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_PROOF_H
#define REDMUTEXD_SERVE_HOLDERS_PROOF_H
/*
 * Proofs of life. A proof is an open file description with a lock on one byte of an empty file
 * (F_OFD_SETLK). The client keeps its only descriptor, so the kernel removes the lock when the
 * client ends, and any later daemon can test it, whichever namespaces the two are in.
 *
 * A client can lock further bytes through its descriptor. So each user has separate files, and
 * cannot keep the locks of others alive.
 */
#include <stdint.h>
#include <sys/types.h>

#include "core/data/absent.h"
#include "core/data/clock.h"

/* Return: the directory of the proofs that belong to this state file; to be freed. */
[[nodiscard]] char *proof_directory(const char *state_file);
/* Creates that directory ahead of its use. After a failure, proof_open() tries again. */
void proof_make_directory(const char *state_file);

/*
 * proof_open - create a proof for a client of user @uid
 * @path: the directory of proofs
 * @n_clients: how many connections the user has
 * @proof: out: the number that identifies it, which is above 0
 *
 * Return: a read-only descriptor, or a negative errno.
 */
[[nodiscard]] int proof_open(const char *path, uid_t uid, size_t n_clients, struct entropy *entropy,
			     uint64_t *proof);

/* Return: HOLDER_UNSEEN if the proof's file is gone, cannot be opened, or is not the same. */
enum liveness proof_check(const char *path, uid_t uid, uint64_t proof);

#endif
