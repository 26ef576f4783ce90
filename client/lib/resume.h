/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_RESUME_H
#define REDMUTEX_LIB_RESUME_H
/* The proof of life, with which a connection's locks survive a restart of the daemon. */
#include "client/lib/internal.h"

/* To be called once rm->reconnect_ms is set. @restart_wait_ms: as in the options */
void rm_resume_init(struct redmutex *rm, int64_t restart_wait_ms);

/* Closes all proofs. A forked child may call it without rm->mutex. */
void rm_resume_close(struct redmutex *rm);

/* True once a connection, if the caller is to send HELLO resume=yes. */
bool rm_resume_wants_proof(struct redmutex *rm);

/* Receives from rm->fd without waiting, and keeps the proof if it arrives. */
ssize_t rm_resume_receive(struct redmutex *rm, void *buffer, size_t size);

/* Notes that the daemon stops for good, or cannot keep locks. */
void rm_resume_expect_no_restart(struct redmutex *rm);

/* Notes the reply to HELLO resume=yes. */
void rm_resume_answered(struct redmutex *rm);

/* Sets the connection's proof aside. rm_resume_settle() has to follow. */
void rm_resume_disconnected(struct redmutex *rm);

/* To be called when n_absent has changed. Closes the earlier proofs if no lock needs them. */
void rm_resume_settle(struct redmutex *rm);

/* Shortens the pause between two tries to connect, soon after a restart. */
int64_t rm_resume_pause_ms(const struct redmutex *rm, int64_t pause_ms);

#endif
