/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_SINGLETON_H
#define REDMUTEXD_USER_SINGLETON_H
/*
 * The process that binds the user's abstract socket is the user daemon; see
 * common/user_socket.h.
 */

/*
 * singleton_take - become the user daemon
 * @in_background: the caller accepts any daemon, so exit with 0 if another one serves
 * @handed_fd: the service manager's socket, or -1; set to -1 if it is the abstract socket
 *
 * A running daemon of an earlier release is upgraded or replaced, if it can be; see outdated.h.
 *
 * Exits if there is another daemon. Return: the abstract socket, which listens.
 */
int singleton_take(bool in_background, int *handed_fd);

#endif
