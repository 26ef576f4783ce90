/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_OUTPUT_H
#define REDMUTEX_LIB_OUTPUT_H
/* The bytes that are yet to be sent, and the descriptor that goes with them. */
#include "client/lib/internal.h"

/* Forgets the unsent output. */
void rm_drop_output(struct redmutex *rm);

/* Enlarges rm->out by at least PROTO_LINE_MAX. Return: 0 or an error. */
int rm_grow_output(struct redmutex *rm);

/*
 * Sends a descriptor of a process with the next request, if the daemon is in another
 * pid namespace, where @pid would mean a different process.
 *
 * Return: 1 if the descriptor will be sent, 0 if the pid can be sent as it is, or an error.
 */
int rm_pass_owner(struct redmutex *rm, int64_t pid);

/* Sends as much of the output as the socket takes without blocking. */
void rm_flush(struct redmutex *rm);

#endif
