/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_IDENTITY_H
#define REDMUTEXD_PROCESS_IDENTITY_H
/* The ids of a daemon that a client has started. */

/*
 * identity_settle - make the real, effective and saved ids equal
 *
 * They differ if the client is set-uid, or has called seteuid(2). The real user could then signal
 * the daemon, and a daemon of root could become root again.
 *
 * Return: false after an error, which was logged.
 */
bool identity_settle(bool is_user_daemon);

#endif
