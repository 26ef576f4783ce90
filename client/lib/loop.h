/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_LOOP_H
#define REDMUTEX_LIB_LOOP_H
/* The descriptor that an event loop waits for. */
#include "client/lib/internal.h"

/* Watches rm->fd, a new socket. Return: 0 or -1. */
int rm_loop_add(struct redmutex *rm);

/* Stops watching rm->fd, before it is closed. */
void rm_loop_remove(struct redmutex *rm);
bool rm_loop_has_output(const struct redmutex *rm);

/*
 * Makes redmutex_fd() readable when redmutex_dispatch() has something to do. While
 * a thread reads in a blocking call, there is nothing to do.
 */
void rm_loop_update(struct redmutex *rm);

/* Creates rm->loop_fd. Return: 0 or an error. */
int rm_loop_open(struct redmutex *rm);

#endif
