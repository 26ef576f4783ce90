/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_USER_ALIAS_H
#define REDMUTEX_COMMON_USER_ALIAS_H
/*
 * Clients of release 0.3.0 look for the user daemon only in $XDG_RUNTIME_DIR, unless that is
 * /run/user/UID, and would start a second daemon there. An alias is a symbolic link from that
 * address to the socket file. Aliases are recorded beside the socket, for the daemon to remove.
 */

/* Creates the alias for this process's $XDG_RUNTIME_DIR, if it needs one. */
void user_alias_add(void);
void user_alias_remove_all(void);

#endif
