/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_SOCKET_FILES_H
#define REDMUTEXD_URL_SOCKET_FILES_H
/* The two socket files of a URL daemon, which are all that it writes. */
#include <sys/types.h>

#include "common/url_control.h"
#include "core/data/clock.h"

struct socket_files {
	char control[URL_DAEMON_PATH_SIZE]; /* empty: removed */
	ino_t control_inode;
	char clients[URL_DAEMON_PATH_SIZE]; /* empty: not created, or removed */
};

/* Return: false if @control_fd is not a control socket. */
bool socket_files_init(struct socket_files *files, int control_fd);
/* Creates the socket for clients. Return: the listening socket, or a negative errno. */
int socket_files_listen(struct socket_files *files, struct entropy *entropy);
/* False once something has removed the socket for clients, as a cleanup of /tmp may. */
bool socket_files_exist(const struct socket_files *files);
/* Removes the sockets that killed daemons have left in the same directory. */
void socket_files_sweep(const struct socket_files *files);
/* Removes both files. May be called again. */
void socket_files_remove(struct socket_files *files);

/* Creates both sockets again: see url_doorbell_address(). */
bool socket_files_restore(struct socket_files *files, int *control_fd, int *clients_fd);

/* Return: a listening socket that does not block, or a negative errno. */
int socket_listen_at(const struct sockaddr_un *address, socklen_t size, int type);

#endif
