/* SPDX-License-Identifier: MIT */
/* The listening socket, and the limits on connections. */
#include "config.h"

#include "serve/listener.h"

#include <assert.h>
#include <errno.h>
#include <event2/event_struct.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/listen_backlog.h"
#include "proto/error_texts.h"
#include "proto/reply.h"
#include "serve/closer.h"
#include "serve/fd_passing.h"
#include "serve/holders/peer.h"
#include "serve/report/debug_log.h"
#include "serve/scheduler.h"
#include "serve/session.h"
#include "serve/socket_path.h"
#include "serve/user_daemon.h"
#include "util/alloc.h"
#include "util/log.h"
#include "util/path_error.h"
#include "util/record.h"

constexpr int ACCEPTS_PER_TICK = 64;
constexpr int CONGESTED_PAUSE_US = 1000;
/*
 * Beyond max_clients, users with fewer than FEW_CLIENTS connections can still connect, up to
 * another 1/SPARE_PART of max_clients. So users with many connections can't keep all others out.
 */
constexpr int FEW_CLIENTS = 8;
constexpr int SPARE_PART = 8;

/* The minimum interval between two log lines about refused clients. */
constexpr int64_t WARNING_INTERVAL_US = 10 * SECOND_US;

/* The daemon listens on at most one socket file and one abstract socket. */
constexpr int SOCKETS_MAX = 2;

struct listener {
	struct server *server;
	char *path;	  /* of the socket file that listener_close() removes; NULL: none */
	struct stat file; /* of `path`, when this process got it */
	int lock_fd;	  /* has the flock(2) on the file `path`.lock; -1: none */
	struct {
		int fd;
		struct event event;
	} sockets[SOCKETS_MAX];
	int n_sockets;
	const char *closed; /* why no client is served; NULL: clients are served */
	struct event pause_event;
	bool paused;
	int64_t next_warning_us; /* refusals before this time are not logged */
};

static void listener_pause(struct listener *listener, struct timeval duration)
{
	listener->paused = true;
	for (int i = 0; i < listener->n_sockets; i++)
		event_del(&listener->sockets[i].event);
	event_add(&listener->pause_event, &duration);
}

void listener_resume(struct listener *listener)
{
	if (!listener->paused)
		return;
	listener->paused = false;
	event_del(&listener->pause_event);
	for (int i = 0; i < listener->n_sockets; i++)
		event_add(&listener->sockets[i].event, NULL);
}

/* Logs why clients are refused, at most once in WARNING_INTERVAL_US. */
static void warn_throttled(struct listener *listener, const char *what, const char *why)
{
	int64_t now_us = server_now_us(listener->server);

	if (now_us < listener->next_warning_us)
		return;
	listener->next_warning_us = now_us + WARNING_INTERVAL_US;
	log_warning("%s: %s", what, why);
}

/*
 * Tells a client why it is refused, and closes the connection. The message fits into the socket's
 * buffer, since nothing was sent to the client before.
 */
static void refuse_client(struct listener *listener, const struct peer *peer, int fd,
			  enum proto_error error, const char *text)
{
	char line[PROTO_REPLY_MAX];
	size_t len = reply_error(line, sizeof(line), NO_TAG, error, text);

	listener->server->report.stats.clients_refused++;
	if (debug_log_is_on())
		debug_log_refused(peer, fd, error, text);
	warn_throttled(listener, "refusing new clients", text);
	if (send(fd, line, len, MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
		log_debug("cannot send an error to a rejected client: %s", strerror(errno));
	fd_passing_close(fd);
}

/* Does max_clients forbid another connection of this user? See FEW_CLIENTS for the exception. */
static bool is_full(const struct server *server, const struct account *account)
{
	const unsigned max = server->conf->max_clients;

	if (server->n_sessions < max || account->uid == 0)
		return false; /* root can always connect and break locks */
	return account->charged[ACCOUNT_CLIENTS] >= FEW_CLIENTS ||
	       server->n_sessions >= max + max / SPARE_PART;
}

/* Is the user's client refused? @why: out: the reason, for the client */
static bool is_refused(const struct server *server, const struct account *account, int fd,
		       char *why, size_t size)
{
	if (descriptors_scarce_for(fd, account)) {
		snprintf(why, size,
			 "RLIMIT_NOFILE: the daemon is running out of file descriptors; hint: "
			 "raise its limit, with LimitNOFILE= or ulimit -n");
		return true;
	}
	if (is_full(server, account)) {
		snprintf(why, size, "max_clients: %u clients are already connected",
			 server->n_sessions);
		return true;
	}
	return account_refuses(account, ACCOUNT_CLIENTS, why, size);
}

static void serve_client(struct listener *listener, int fd)
{
	struct server *server = listener->server;
	struct account *account;
	struct peer peer;
	char why[160];

	if (peer_init(&peer, fd) < 0) {
		log_warning("cannot get a client's credentials: %s", strerror(errno));
		fd_passing_close(fd);
		return;
	}
	if (debug_log_is_on())
		debug_log_connected(&peer, fd);
	if (server->env.is_single_user && !user_daemon_admits(&peer, fd)) {
		refuse_client(listener, &peer, fd, PROTO_E_DENIED,
			      "this daemon belongs to another user");
		return;
	}
	if (listener->closed) {
		refuse_client(listener, &peer, fd, PROTO_E_UNAVAILABLE, listener->closed);
		return;
	}
	account = account_find(&server->accounts, peer.uid);
	if (is_refused(server, account, fd, why, sizeof(why)))
		refuse_client(listener, &peer, fd, PROTO_E_LIMIT, why);
	else if (!session_open(server, fd, &peer, false))
		refuse_client(listener, &peer, fd, PROTO_E_LIMIT, "the daemon is out of memory");
	else
		return;
	account_credit(account, ACCOUNT_CLIENTS, 0); /* frees the account if it is unused */
}

static void accept_some(struct listener *listener, int listen_fd)
{
	for (int i = 0; i < ACCEPTS_PER_TICK; i++) {
		int fd;

		if (closer_is_congested()) {
			listener_pause(listener, (struct timeval){.tv_usec = CONGESTED_PAUSE_US});
			return;
		}
		fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd >= 0) {
			listener->server->scheduler.has_accepted = true;
			serve_client(listener, fd);
			continue;
		}
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
			warn_throttled(listener, "temporarily not accepting clients",
				       strerror(errno));
			listener_pause(listener, (struct timeval){.tv_sec = 1});
			return;
		}
		if (errno == EINTR || errno == ECONNABORTED)
			continue;
		if (errno != EAGAIN)
			log_warning("cannot accept a client: %s", strerror(errno));
		return;
	}
}

void listener_accept(struct listener *listener)
{
	for (int i = 0; i < listener->n_sockets; i++)
		accept_some(listener, listener->sockets[i].fd);
}

static void listener_cb(evutil_socket_t fd, short, void *arg)
{
	struct listener *listener = arg;
	const struct server_env *env = &listener->server->env;

	server_tick(listener->server);
	if (env->before_accept)
		listener->closed = env->before_accept(env->arg);
	for (int i = 0; i < listener->n_sockets; i++)
		if (listener->sockets[i].fd == fd) /* before_accept() may have closed it */
			accept_some(listener, fd);
}

static void listener_pause_cb(evutil_socket_t, short, void *arg)
{
	struct listener *listener = arg;

	server_tick(listener->server);
	listener_resume(listener);
}

struct listener *listener_new(struct server *server)
{
	struct listener *listener = xcalloc(1, sizeof(*listener));

	listener->server = server;
	listener->lock_fd = -1;
	event_assign(&listener->pause_event, server->base, -1, 0, listener_pause_cb, listener);
	return listener;
}

/* Return: the path SOCKET.stopped, to be freed; NULL for an abstract socket. */
static char *stop_marker_path(int fd)
{
	struct sockaddr_un address = {0};
	socklen_t size = sizeof(address);

	if (getsockname(fd, (struct sockaddr *)&address, &size) < 0 || !address.sun_path[0])
		return NULL;
	return xasprintf("%.*s.stopped", (int)sizeof(address.sun_path), address.sun_path);
}

void listener_mark_stopped(struct listener *listener)
{
	/* The daemon's own socket file is removed, so a connection starts nothing. */
	for (int i = 0; !listener->path && i < listener->n_sockets; i++) {
		char *marker = stop_marker_path(listener->sockets[i].fd);
		int fd = marker ? open(marker, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644) : -1;

		if (fd >= 0)
			close(fd);
		free(marker);
	}
}

static void add_socket(struct listener *listener, int fd)
{
	struct event *event = &listener->sockets[listener->n_sockets].event;
	char *marker = stop_marker_path(fd);

	if (marker)
		unlink(marker);
	free(marker);
	assert(listener->n_sockets < SOCKETS_MAX);
	listener->sockets[listener->n_sockets++].fd = fd;
	event_assign(event, listener->server->base, fd, EV_READ | EV_PERSIST, listener_cb,
		     listener);
	event_add(event, NULL);
}

int listener_adopt(struct listener *listener, int fd)
{
	int flags = fcntl(fd, F_GETFL);

	if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0) {
		log_error("cannot use the inherited socket: %s", strerror(errno));
		return -errno;
	}
	add_socket(listener, fd);
	return 0;
}

void listener_inherit(struct listener *listener, char *path, int lock_fd)
{
	listener->path = path;
	listener->lock_fd = lock_fd;
	if (path)
		lstat(path, &listener->file);
}

void listener_save(struct listener *listener, struct record_writer *w,
		   void (*put_fd)(void *arg, const char *key, int fd), void *arg)
{
	static const char *const keys[SOCKETS_MAX] = {"fd", "fd2"};

	for (int i = 0; i < SOCKETS_MAX && i < listener->n_sockets; i++)
		put_fd(arg, keys[i], listener->sockets[i].fd);
	record_put_text(w, "path", listener->path);
	if (listener->lock_fd >= 0)
		put_fd(arg, "lock_fd", listener->lock_fd);
}

static bool names_file(const char *path, const struct stat *file)
{
	struct stat named;

	return lstat(path, &named) == 0 && named.st_dev == file->st_dev &&
	       named.st_ino == file->st_ino;
}

/* Return: 0, or an errno. */
static int lock_file(int fd, const char *path)
{
	struct stat file;

	if (flock(fd, LOCK_EX | LOCK_NB) < 0 || fstat(fd, &file) < 0)
		return errno;
	/* A daemon that could not bind the socket may just have removed the file. */
	return names_file(path, &file) ? 0 : EWOULDBLOCK;
}

/* Return: a descriptor that holds the lock file, or a negative errno that was logged. */
static int take_lock_file(const char *path, const char *socket_path)
{
	const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	const int error = fd < 0 ? errno : lock_file(fd, path);
	char text[256];

	if (!error)
		return fd;
	if (fd >= 0)
		close(fd);
	if (error == EWOULDBLOCK) {
		log_error("another daemon is already listening on %s (lock file %s)", socket_path,
			  path);
		return -EADDRINUSE;
	}
	log_error("%s: %s", path, path_error(path, error, text, sizeof(text)));
	return -error;
}

/*
 * A client that waits for the daemon takes "permission denied" as final, so the socket file has its
 * mode from the start. But while it has the wrong group, only its owner may connect.
 */
static mode_t initial_mode(const struct conf *conf)
{
	return conf->socket_group.is_known ? 0600 : conf->socket_mode;
}

/* Gives the socket file its configured group and mode, and listens. Return: as listener_bind(). */
static int socket_listen(int fd, const char *path, const struct conf *conf)
{
	if (conf->socket_group.is_known && lchown(path, (uid_t)-1, conf->socket_group.id) < 0) {
		log_error("%s: cannot change its group to %u: %s", path,
			  (unsigned)conf->socket_group.id, strerror(errno));
		return -errno;
	}
	if (chmod(path, conf->socket_mode) < 0) {
		log_error("%s: cannot set its mode: %s", path, strerror(errno));
		return -errno;
	}
	if (listen(fd, LISTEN_BACKLOG) < 0) {
		log_error("%s: cannot listen: %s", path, strerror(errno));
		return -errno;
	}
	return 0;
}

/* Return: a listening socket, or a negative errno that was logged. */
static int socket_create(const struct conf *conf)
{
	const char *path = conf->socket_path;
	const int fd = socket_path_bind(path, initial_mode(conf));
	int error;

	if (fd < 0) {
		log_error("%s: cannot bind the socket: %s", path,
			  fd == -EADDRINUSE ? "another process is listening on it" : strerror(-fd));
		return fd;
	}
	error = socket_listen(fd, path, conf);
	if (!error)
		return fd;
	unlink(path);
	close(fd);
	return error;
}

char *listener_lock_path(const char *socket_path)
{
	return xasprintf("%s.lock", socket_path);
}

static int lock_and_bind(struct listener *listener, const struct conf *conf)
{
	char *lock_path = listener_lock_path(conf->socket_path);
	const bool is_lock_new = access(lock_path, F_OK) < 0;
	const int lock_fd = take_lock_file(lock_path, conf->socket_path);
	const int fd = lock_fd < 0 ? lock_fd : socket_create(conf);

	if (fd >= 0) {
		add_socket(listener, fd);
		listener_inherit(listener, xstrdup(conf->socket_path), lock_fd);
	} else if (lock_fd >= 0) {
		if (is_lock_new)
			unlink(lock_path);
		close(lock_fd);
	}
	free(lock_path);
	return fd < 0 ? fd : 0;
}

/* True for another user's socket that this user cannot test by connecting. */
static bool is_forbidden_socket(const char *path)
{
	struct stat file;

	if (lstat(path, &file) < 0 || !S_ISSOCK(file.st_mode) || file.st_uid == geteuid())
		return false;
	/* Before Linux 5.8, faccessat(2) ignores capabilities, so connect(2) has the last word. */
	return faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) < 0 && !socket_path_is_free(path);
}

int listener_bind(struct listener *listener, const struct conf *conf)
{
	if (!is_forbidden_socket(conf->socket_path))
		return lock_and_bind(listener, conf);
	log_error("the socket %s belongs to another user" PROTO_TEXT_HINT
		  "if no other daemon is running, remove the socket and its .lock file",
		  conf->socket_path);
	return -EADDRINUSE;
}

/* Stops listening on the socket file, whose name is gone. */
static void forget_file(struct listener *listener)
{
	int fds[SOCKETS_MAX];
	const int n = listener->n_sockets;

	for (int i = 0; i < n; i++) {
		event_del(&listener->sockets[i].event);
		fds[i] = listener->sockets[i].fd;
	}
	listener->n_sockets = 0;
	for (int i = 0; i < n; i++) {
		if (socket_has_path(fds[i]))
			closer_close_listener(fds[i]);
		else
			add_socket(listener, fds[i]);
	}
	if (listener->lock_fd >= 0)
		close(listener->lock_fd);
	free(listener->path);
	listener_inherit(listener, NULL, -1);
}

/* True if the listener has a socket file that a service manager has created. */
static bool has_adopted_file(const struct listener *listener)
{
	for (int i = 0; i < listener->n_sockets && !listener->path; i++)
		if (socket_has_path(listener->sockets[i].fd))
			return true;
	return false;
}

bool listener_lacks_file(const struct listener *listener, const struct conf *conf)
{
	if (has_adopted_file(listener))
		return false;
	/* The previous program may have bound its socket at another path. */
	if (listener->path && strcmp(listener->path, conf->socket_path) != 0)
		return false;
	return access(conf->socket_path, F_OK) < 0 && errno == ENOENT;
}

void listener_replace(struct listener *listener, int fd)
{
	forget_file(listener);
	add_socket(listener, fd);
}

int listener_rebind(struct listener *listener, const struct conf *conf)
{
	forget_file(listener);
	return listener_bind(listener, conf);
}

void listener_close(struct listener *listener)
{
	if (!listener)
		return;
	event_del(&listener->pause_event);
	/* systemd replaces the file when it starts the socket unit, even if a daemon listens. */
	if (listener->path && names_file(listener->path, &listener->file))
		unlink(listener->path);
	for (int i = 0; i < listener->n_sockets; i++) {
		event_del(&listener->sockets[i].event);
		if (!listener->server->env.is_single_user)
			closer_close_listener(listener->sockets[i].fd);
	}
	if (listener->lock_fd >= 0)
		close(listener->lock_fd);
	free(listener->path);
	free(listener);
}
