/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_CONNECTION_H
#define REDMUTEX_LIB_CONNECTION_H
/* The life of a connection: connecting, reconnecting, closing. */
#include "client/lib/internal.h"

/*
 * Connects, if requests or locks wait for a connection and the next try is due. Calls
 * back.
 * @block: if the user daemon has to be started, wait until it serves
 *
 * Return: true if any request has ended.
 */
bool rm_retry(struct redmutex *rm, bool block);

/* Closes the socket, ends the open calls, and reports the lost locks. Calls back. */
void rm_lost(struct redmutex *rm, int error, const char *text);

#endif
