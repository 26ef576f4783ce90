/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_PATH_ERROR_H
#define REDMUTEXD_UTIL_PATH_ERROR_H
#include <stddef.h>

/*
 * path_error - say why a path can't be used, and what helps
 * @error: an errno
 * @text: out: the message, cut to @size
 *
 * A service may see other files than its administrator does. So if systemd has started this
 * process, the text also names the setting of the unit that may be the cause, such as ProtectHome=.
 * Return: @text.
 */
const char *path_error(const char *path, int error, char *text, size_t size);

/* True if systemd started this process, and PrivateTmp= would hide a socket at @path from others.
 */
bool path_is_in_private_tmp(const char *path);

#endif
