/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_OUTDATED_H
#define REDMUTEXD_USER_OUTDATED_H
/* Replaces a running daemon of an earlier release, without losing a lock. */

#include "common/user_client.h"

/*
 * outdated_replace - upgrade the daemon to which @client is connected; closes @client
 *
 * If a new program was installed over the daemon's, the daemon executes it. A daemon of another
 * installation can only be stopped, which is done when no other client would notice.
 *
 * Return: true if it has exited and the caller takes over, or false if it still serves, upgraded or
 * not.
 */
bool outdated_replace(struct user_client *client);

#endif
