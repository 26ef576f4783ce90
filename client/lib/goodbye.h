/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_GOODBYE_H
#define REDMUTEX_LIB_GOODBYE_H
/*
 * The goodbye of a connection with a URL: see GOODBYE in PROTOCOL.md. Connections that are still
 * open at exit(3) say it by themselves. Both functions are called without rm->mutex.
 */
#include "client/lib/internal.h"

/* Prepares the goodbye of a new connection, if it has a URL. Return: false with errno set. */
bool rm_goodbye_open(struct redmutex *rm);
/* Says goodbye unless another process shares the connection, and prints any warning. */
void rm_goodbye_close(struct redmutex *rm);

#endif
