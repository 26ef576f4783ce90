/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_LISTENER_H
#define REDMUTEXD_SERVE_LISTENER_H
/*
 * The sockets that clients connect to. The daemon binds a socket file, or gets its socket from the
 * service manager. The user daemon also listens on an abstract socket. A lock file beside the
 * socket file keeps a second daemon from taking over the path.
 */
#include "conf/conf.h"

struct listener;
struct record_writer;
struct server;

[[nodiscard]] struct listener *listener_new(struct server *server);
/*
 * listener_bind - create the socket at the configured path
 *
 * Replaces an old socket there, if no daemon holds the lock file and nobody listens on the socket.
 * Return: 0, or a negative errno after logging the reason. -EADDRINUSE means that another daemon
 * runs there.
 */
int listener_bind(struct listener *listener, const struct conf *conf);
/* Return: the path of the lock file; to be freed. */
[[nodiscard]] char *listener_lock_path(const char *socket_path);
/* True if the socket file at the configured path has been removed, as by a cleanup of /tmp. */
bool listener_lacks_file(const struct listener *listener, const struct conf *conf);
/* Creates that file again. Return: as listener_bind(). */
int listener_rebind(struct listener *listener, const struct conf *conf);
/* Takes over a socket that listens already. Return: 0, or a negative errno after logging it. */
int listener_adopt(struct listener *listener, int fd);
/* Takes over a listening socket that does not block, in place of the present socket file. */
void listener_replace(struct listener *listener, int fd);

/*
 * listener_inherit - take over the socket file of the previous process
 * @path: taken over; the socket file that listener_close() removes; NULL: none
 * @lock_fd: holds the lock file; -1: there is none
 */
void listener_inherit(struct listener *listener, char *path, int lock_fd);
/* For an upgrade: adds the sockets, path and lock file to a record. put_fd() adds a descriptor. */
void listener_save(struct listener *listener, struct record_writer *w,
		   void (*put_fd)(void *arg, const char *key, int fd), void *arg);

/* Accepts waiting clients. Only needed while the event loop does not run. */
void listener_accept(struct listener *listener);

/* Resumes accepting clients after a lack of descriptors. To be called when a client has left. */
void listener_resume(struct listener *listener);

/*
 * If the socket belongs to a service manager, creates the file SOCKET.stopped, which the next
 * daemon removes. It tells clients that connecting would start a service that was stopped on
 * purpose.
 */
void listener_mark_stopped(struct listener *listener);

/*
 * Accepts no more clients. Removes the socket file if the daemon made it. Accepts NULL.
 *
 * The user daemon keeps its sockets open until it exits. So a client that connects meanwhile
 * waits for the exit, and only then starts the next daemon.
 */
void listener_close(struct listener *listener);

#endif
