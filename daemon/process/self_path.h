/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_SELF_PATH_H
#define REDMUTEXD_PROCESS_SELF_PATH_H
/* The file from which this program was started. */

/*
 * self_path - the absolute path that an upgrade executes
 * @name: argv[0]
 *
 * This is the path by which the program was started, so that a symbolic link is followed again; if
 * that is unknown, the target of /proc/self/exe.
 * Return: to be freed.
 */
[[nodiscard]] char *self_path(const char *name);

#endif
