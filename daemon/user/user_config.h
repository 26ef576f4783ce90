/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_USER_CONFIG_H
#define REDMUTEXD_USER_USER_CONFIG_H
/* The configuration of the user's daemon. */
#include "conf/conf.h"

/*
 * user_config_load - load the configuration of this user's own daemon, and set its paths
 * @path: the file; NULL: ~/.config/redmutexd.ini. If that does not exist, each name is a lock in
 *	memory.
 *
 * Return: to be freed; NULL after an error, which was reported.
 */
struct conf *user_config_load(const char *path, conf_error_fn *report, void *arg);
/* Has the file changed since it was loaded, or since the last call? @path: as above */
bool user_config_has_changed(const char *path);

#endif
