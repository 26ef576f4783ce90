/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_USER_H
#define REDMUTEX_LIB_USER_H
/* REDMUTEX_SOCKET=user: connects to the user daemon, and starts or upgrades it if necessary. */
#include "client/lib/internal.h"

/*
 * Connects to the user daemon, and starts it if there is none.
 *
 * Return: 0, with rm->fd; or an error, with its text and errno set.
 */
int rm_user_connect(struct redmutex *rm, bool block);

#endif
