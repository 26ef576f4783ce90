/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_GETENT_H
#define REDMUTEX_COMMON_GETENT_H
/* Users, groups and hosts as the system's C library finds them, for static programs. */
#include <stdio.h>

/*
 * Runs getent(1) for one key.
 * Return: its output, to be closed, or NULL if descriptors have run out.
 */
FILE *getent_open_key(const char *database, const char *key);
/* The same for the id of a user or group. */
FILE *getent_open(const char *database, unsigned id);

#endif
