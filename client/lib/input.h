/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_INPUT_H
#define REDMUTEX_LIB_INPUT_H
/* Reads from the socket, and handles each line. */
#include "client/lib/internal.h"

/*
 * Sends the output, reads once, and handles each line. For the reading thread. Calls
 * back.
 * @block: wait until there is something to read
 * @deadline_us: the end of that wait; INT64_MAX: none
 *
 * Connects first if requests wait for a connection. Calls rm_lost() if it finds that the
 * connection is lost.
 *
 * Return: true if any bytes were read.
 */
bool rm_receive(struct redmutex *rm, bool block, int64_t deadline_us);

/*
 * Handles all lines that have arrived, without blocking. Calls back. While another thread
 * reads, it only sends the output.
 *
 * Return: false if a callback closed the connection, which is freed.
 */
bool rm_read(struct redmutex *rm);

#endif
