/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_SOCKET_PATH_H
#define REDMUTEXD_SERVE_SOCKET_PATH_H
#include <sys/types.h>

/*
 * socket_path_bind - bind a socket to a path
 * @mode: the file is created with it; a default ACL may restrict it further
 *
 * Replaces an old socket only if nobody listens there.
 * Return: a descriptor or a negative errno. That is -EADDRINUSE if somebody listens there, and
 * -EEXIST for a file that is not a socket.
 */
int socket_path_bind(const char *path, mode_t mode);

/* True if nobody listens there. False also if this user may not connect, and so cannot tell. */
bool socket_path_is_free(const char *path);

/* True if the socket is bound to a file, or was accepted on such a socket. */
bool socket_has_path(int fd);

#endif
