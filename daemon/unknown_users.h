/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UNKNOWN_USERS_H
#define REDMUTEXD_UNKNOWN_USERS_H
/*
 * Users and groups of the configuration that the system does not know yet, as those of a company's
 * directory may be at boot. A thread looks them up again, since a directory may take its time.
 */
#include "conf/conf.h"

struct event_base;
struct unknown_users;

/* @known: called when a name has become known, with the text of the configuration that has it */
struct unknown_users *unknown_users_open(struct event_base *base,
					 void (*known)(void *arg, const char *conf_text),
					 void *arg);
/* Watches for the unknown names of this configuration, and no longer for those of another. */
void unknown_users_watch(struct unknown_users *users, const struct conf *conf);
void unknown_users_close(struct unknown_users *users); /* accepts NULL */

#endif
