/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_USER_CONFIG_H
#define REDMUTEXD_USER_USER_CONFIG_H
/* The configuration of the user daemon. common/user_files.h explains which file that is. */

#include "common/user_files.h"
#include "conf/conf.h"

/*
 * For -t and --dump-config, which change nothing.
 * Return: the file that the daemon would read if this process started it, to be freed, or NULL if
 * there is none.
 */
[[nodiscard]] char *user_config_preview(void);

/*
 * user_config_load - load the configuration, and set the paths of the socket and the state file
 * @path: from -c; NULL: the user's file. Without one, every name is a local lock, unless the file
 *	has named a Redis server.
 *
 * Return: the configuration, to be freed, or NULL after passing an error to @report.
 */
[[nodiscard]] struct conf *user_config_load(const char *path, conf_error_fn *report, void *arg);

/* To be called when the daemon uses the user's file: records whether that names a Redis server. */
void user_config_remember(const struct conf *conf);

/* The file of the last load. Return: NULL if there was none. @id is set as by user_file_id(). */
const char *user_config_file(char id[USER_FILE_ID_SIZE]);

/* True if a load would find something else than the last one did. @path: as above */
bool user_config_has_changed(const char *path);

#endif
