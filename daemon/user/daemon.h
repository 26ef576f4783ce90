/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_DAEMON_H
#define REDMUTEXD_USER_DAEMON_H
/* The options --user and --background. */
#include "conf/conf.h"

/* ------------------------------------------------------------------ configuration */
/*
 * user_daemon_load - load the configuration of this user's own daemon, and set its paths
 * @path: the file; NULL: ~/.config/redmutexd.ini. If that does not exist, each name is a lock in
 *	memory.
 *
 * Return: to be freed; NULL after a fault, which was reported.
 */
struct conf *user_daemon_load(const char *path, conf_error_fn *fault);
/* Has the file changed since it was loaded, or since the last call? @path: as above */
bool user_daemon_is_outdated(const char *path);

/* ------------------------------------------------------------------ in the background */
/*
 * background_start - continue in a child that is detached from the caller
 * @path: of this program
 *
 * The child has its own session, a clean environment, and the usual limits and priority. The parent
 * does not return: it exits with 0 when the child calls background_ready(), or with the child's
 * status if the child ends first.
 */
void background_start(const char *path, char **argv);
/* After background_start(): redirects the standard streams to /dev/null; the parent then exits. */
void background_ready(void);

#endif
