/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_OLD_DAEMON_H
#define REDMUTEX_COMMON_OLD_DAEMON_H
/* Recognizes a daemon that is too old for the library and the command. */
#include <stddef.h>
#include <stdint.h>

/* @version: from the daemon's reply to HELLO; "": not known, which does not count as too old */
bool old_daemon_is_refused(const char *version);

/* Writes the text of the error, with its hint. */
void old_daemon_explain(const char *version, int64_t pid, char *text, size_t size);

#endif
