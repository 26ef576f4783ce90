/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_UNKNOWN_USERS_H
#define REDMUTEXD_PROCESS_UNKNOWN_USERS_H
/*
 * Users and groups of the configuration that the system does not know yet, as may happen at boot
 * with LDAP. A thread looks them up again and again, since a lookup can block.
 */
#include "conf/conf.h"

struct event;
struct event_base;

/* The caller sets `base`, `known` and `arg`, and zeroes the other members. */
struct unknown_users {
	struct event_base *base;
	/* Called when a name has become known, with the text of the configuration that has it. */
	void (*known)(void *arg, const char *conf_text);
	void *arg;
	struct event *event; /* for the pipe from the thread; NULL: no thread runs */
	char *conf_text;     /* the text for known(); it contains passwords */
};

/* Starts to look up the unknown names of @conf, and stops the lookups for an earlier one. */
void unknown_users_watch(struct unknown_users *users, const struct conf *conf);
void unknown_users_stop(struct unknown_users *users);

#endif
