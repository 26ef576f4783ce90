/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_REPLY_H
#define REDMUTEX_LIB_REPLY_H
/* Handles the lines from the daemon, and hands each reply to the call that waits for it. */
#include "client/lib/internal.h"

/* Handles a line from the daemon. Calls back. Return: 0, or -1 if the line is malformed. */
int rm_line(struct redmutex *rm, struct span line);

#endif
