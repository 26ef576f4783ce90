/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_GETENT_H
#define REDMUTEX_COMMON_GETENT_H
/* Users and groups of LDAP and the like, for programs that cannot load nsswitch.conf(5) plugins. */
#include <stdio.h>

/* Runs getent(1) for one id. Return: its output, to be closed; NULL: out of descriptors. */
FILE *getent_open(const char *database, unsigned id);

#endif
