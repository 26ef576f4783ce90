/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/url_search.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/spawn.h"
#include "client/lib/system.h"
#include "client/lib/url_address.h"
#include "common/listen_backlog.h"
#include "common/user_socket.h"
#include "proto/basics.h"

/* Daemons that exit leave gaps, so this many numbers are tried even after a free one. */
constexpr int NUMBERS_TRIED = 16;
constexpr int NUMBERS_MAX = 1000;
constexpr int REPLY_MS = 10000; /* a daemon that is silent for longer is stopped, or hangs */
constexpr int ROOM_MS = 10; /* between two tries to connect while the daemon's backlog is full */

struct rm_search {
	struct url_daemon_request request;
	struct url_daemon_reply reply; /* URL_DAEMON_OTHER, or a notice: the search continues */
	char prefix[URL_DAEMON_PATH_SIZE];
	int fd;			  /* the connection to the daemon that was asked last; -1: none */
	struct sockaddr_un asked; /* the address of that daemon */
	bool awaits_room;	  /* its backlog is full, so the request has not been sent yet */
	int64_t give_up_us;
	bool has_asked_job, has_started;
	int next, first_free; /* numbers of control sockets; -1: none was free so far */
};

__attribute__((format(printf, 3, 4))) static void fail(struct rm_search *search,
						       enum url_daemon_verdict verdict,
						       const char *format, ...)
{
	va_list args;

	search->reply.verdict = verdict;
	va_start(args, format);
	vsnprintf(search->reply.text, sizeof(search->reply.text), format, args);
	va_end(args);
}

/* ---- asking ---- */

static struct sockaddr_un address_of(const struct rm_search *search, int number)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	snprintf(address.sun_path, sizeof(address.sun_path), "%.90s-%d", search->prefix, number);
	return address;
}

static int control_socket(void)
{
	return rm_above_streams(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

/* Connects, and checks that the listener is this user. Return: false with errno set. */
static bool connect_to_own(int fd, const struct sockaddr_un *address)
{
	struct ucred peer;
	socklen_t size = sizeof(peer);

	if (connect(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 ||
	    getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0)
		return false;
	errno = EPERM;
	return user_socket_is_own(peer.uid);
}

/* Return: false with errno set. A full backlog only sets search->awaits_room. */
static bool connect_and_send(struct rm_search *search)
{
	const bool is_connected = connect_to_own(search->fd, &search->asked);

	search->awaits_room = !is_connected && errno == EAGAIN;
	if (!is_connected)
		return search->awaits_room;
	return send(search->fd, &search->request, sizeof(search->request), MSG_NOSIGNAL) > 0;
}

/* Sends the request to a control socket, now or in await_room(). Return: false with errno set. */
static bool ask(struct rm_search *search, const struct sockaddr_un *address)
{
	search->asked = *address;
	search->fd = control_socket();
	search->give_up_us = rm_time_after(REPLY_MS);
	if (search->fd >= 0 && connect_and_send(search))
		return true;
	rm_close_fd(&search->fd);
	return false;
}

/* After ask() has failed: true if no daemon listens there. Otherwise the search has failed. */
static bool is_free(struct rm_search *search, const struct sockaddr_un *address)
{
	if (errno == ENOENT || errno == ECONNREFUSED || errno == ECONNRESET || errno == EPIPE)
		return true;
	fail(search, URL_DAEMON_FAILED, "cannot connect to %s: %s", address->sun_path,
	     strerror(errno));
	return false;
}

/* Gives up on a daemon that has hung up, which is how it declines, or that stays silent. */
static void leave_daemon(struct rm_search *search, bool is_silent)
{
	search->reply = (struct url_daemon_reply){.verdict = URL_DAEMON_OTHER};
	search->awaits_room = false;
	rm_close_fd(&search->fd);
	if (search->has_started)
		fail(search, URL_DAEMON_FAILED, "cannot start redmutexd: it %s",
		     is_silent ? "does not reply" : "exited without a message");
}

/*
 * Tries to connect again, since poll(2) does not show when a backlog has room. This wait counts
 * towards REPLY_MS.
 * Return: false if the backlog is still full.
 */
static bool await_room(struct rm_search *search, bool block)
{
	if (block)
		poll(NULL, 0, ROOM_MS);
	if (!connect_and_send(search))
		leave_daemon(search, false);
	else if (search->awaits_room && redmutex_now_us() >= search->give_up_us)
		leave_daemon(search, true);
	return !search->awaits_room;
}

/* Reads the reply or a notice. Return: false if nothing has come. */
static bool read_reply(struct rm_search *search, bool block)
{
	struct pollfd input = {.fd = search->fd, .events = POLLIN};
	const int64_t left_ms = (search->give_up_us - redmutex_now_us()) / 1000;
	struct url_daemon_reply *reply = &search->reply;

	if (poll(&input, 1, block && left_ms > 0 ? (int)left_ms : 0) <= 0 && left_ms > 0)
		return false;
	if (recv(search->fd, reply, sizeof(*reply), 0) != sizeof(*reply) ||
	    reply->verdict == URL_DAEMON_OTHER) {
		leave_daemon(search, input.revents == 0);
		return true;
	}
	reply->text[sizeof(reply->text) - 1] = reply->warnings[sizeof(reply->warnings) - 1] = '\0';
	if (reply->verdict >= URL_DAEMON_TRYING)
		search->give_up_us = rm_time_after(REPLY_MS);
	else
		rm_close_fd(&search->fd);
	return true;
}

/* Return: false if nothing has happened. */
static bool await_daemon(struct rm_search *search, bool block)
{
	return search->awaits_room ? await_room(search, block) : read_reply(search, block);
}

/* ---- starting ---- */

/* Moves a socket to a name that no search tries. Return: false if that is refused. */
static bool hide_socket(int fd, const struct sockaddr_un *address, struct sockaddr_un *hidden)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return false;
	*hidden = (struct sockaddr_un){.sun_family = AF_UNIX};
	snprintf(hidden->sun_path, sizeof(hidden->sun_path), "%.94s.new-%x", address->sun_path,
		 (unsigned)st.st_ino);
	return rename(address->sun_path, hidden->sun_path) == 0;
}

static bool listen_and_ask(struct rm_search *search, int fd, const struct sockaddr_un *address)
{
	return listen(fd, LISTEN_BACKLOG) == 0 && ask(search, address);
}

/*
 * The first request configures the daemon, so other searches must not find the socket until ours is
 * queued. It is bound to its final name all the same, since the daemon gets that from
 * getsockname(2). Return: false with errno set.
 */
static bool ask_first(struct rm_search *search, int fd, const struct sockaddr_un *address)
{
	struct sockaddr_un hidden;

	if (!hide_socket(fd, address, &hidden)) /* a sandbox may forbid rename(2) */
		return listen_and_ask(search, fd, address);
	if (!listen_and_ask(search, fd, &hidden))
		return false;
	search->asked = *address;
	return rename(hidden.sun_path, address->sun_path) == 0;
}

/*
 * Creates a control socket, whose first request is ours.
 * Return: the socket, or -1 with errno set.
 */
static int create_control(struct rm_search *search, const struct sockaddr_un *address)
{
	int fd = control_socket();

	if (fd < 0)
		return -1;
	unlink(address->sun_path); /* left by a daemon that was killed */
	if (bind(fd, (const struct sockaddr *)address, sizeof(*address)) == 0 &&
	    ask_first(search, fd, address))
		return fd;
	rm_close_fd(&fd);
	return -1;
}

/*
 * A starter that has given up on the directory's lock replaces a socket that does not listen yet.
 * Our request has then gone to that starter's daemon.
 */
static bool was_replaced(int listen_fd)
{
	return poll(&(struct pollfd){.fd = listen_fd, .events = POLLIN}, 1, 0) == 0;
}

/* Runs the daemon, and waits until it has detached. */
static void run_daemon(struct rm_search *search, int listen_fd)
{
	char *const argv[] = {"redmutexd", "--" URL_DAEMON_OPTION, NULL};
	char *variables[2] = {NULL, NULL}, why[256];
	int error;
	pid_t pid;

	/* The daemon gets no variable but the one that it may need for its libraries. */
	for (char **variable = environ; variable != NULL && *variable != NULL; variable++)
		if (strncmp(*variable, "LD_LIBRARY_PATH=", strlen("LD_LIBRARY_PATH=")) == 0)
			variables[0] = *variable;
	error = rm_spawn_daemon(&(struct rm_spawn){argv, variables, listen_fd, -1}, &pid);
	if (error != 0) {
		rm_spawn_explain(error, "", why, sizeof(why));
		fail(search, URL_DAEMON_FAILED, "cannot start a daemon for the URL: %s", why);
		return;
	}
	while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
		continue;
	search->has_started = true;
}

/* Starts a daemon at the first free number, unless another process has just done that. */
static void start(struct rm_search *search)
{
	const struct sockaddr_un address = address_of(search, search->first_free);
	const int lock_fd = url_directory_lock(address.sun_path);
	int listen_fd = -1;

	search->next = search->first_free + 1;
	search->first_free = -1;
	if (!ask(search, &address) && is_free(search, &address)) {
		listen_fd = create_control(search, &address);
		if (listen_fd < 0)
			fail(search, URL_DAEMON_FAILED, "cannot create the socket %s: %s",
			     address.sun_path, strerror(errno));
	}
	url_directory_unlock(lock_fd);
	if (listen_fd < 0)
		return;
	if (!was_replaced(listen_fd))
		run_daemon(search, listen_fd);
	close(listen_fd);
}

/* ---- the search ---- */

static bool ask_job(struct rm_search *search)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const bool is_first = !search->has_asked_job;

	search->has_asked_job = true;
	return is_first && rm_url_daemon_of_job(address.sun_path) && ask(search, &address);
}

/* Sends the request to the next daemon, which may be a new one, or fails. */
static void ask_next(struct rm_search *search)
{
	if (ask_job(search))
		return;
	if (search->prefix[0] == '\0' &&
	    !rm_url_daemon_prefix(search->request.scope, search->request.target.url,
				  search->prefix)) {
		fail(search, URL_DAEMON_FAILED,
		     "cannot create a socket: neither /tmp nor /dev/shm is writable" PROTO_TEXT_HINT
		     "mount a tmpfs on one of them, or set TMPDIR to a short, writable path");
		return;
	}
	while (search->next < NUMBERS_TRIED || search->first_free < 0) {
		const int number = search->next++;
		const struct sockaddr_un address = address_of(search, number);

		if (number == NUMBERS_MAX) {
			fail(search, URL_DAEMON_FAILED,
			     "too many daemons with different URLs of this server (limit %d)",
			     NUMBERS_MAX);
			return;
		}
		if (ask(search, &address) || !is_free(search, &address))
			return;
		if (search->first_free < 0)
			search->first_free = number;
	}
	start(search);
}

const struct url_daemon_reply *rm_search_run(struct rm_search *search, bool block)
{
	const struct url_daemon_reply *reply = &search->reply;

	while (reply->verdict == URL_DAEMON_OTHER || reply->verdict >= URL_DAEMON_TRYING) {
		if (search->fd < 0)
			ask_next(search);
		else if (await_daemon(search, block)) /* the reply may follow a notice */
			block &= reply->verdict == URL_DAEMON_OTHER;
		else if (!block)
			return reply->verdict >= URL_DAEMON_TRYING ? reply : NULL;
	}
	return reply;
}

/* Copies a variable with a path, and makes that absolute. */
static void copy_path(const char *variable, char *out, size_t size)
{
	const char *path = secure_getenv(variable);
	size_t len = 0;

	if (path == NULL || path[0] == '\0')
		return;
	if (path[0] != '/' && getcwd(out, size - 1) != NULL) {
		len = strlen(out);
		out[len++] = '/';
	}
	snprintf(out + len, size - len, "%s", path);
}

/* Copies the end of REDMUTEX_HELD, which has the innermost locks. */
static void copy_held(char *out, size_t size)
{
	const char *held = secure_getenv("REDMUTEX_HELD");
	const size_t len = held != NULL ? strlen(held) : 0;

	if (held != NULL)
		snprintf(out, size, "%s", len < size ? held : held + len - (size - 1));
}

struct rm_search *rm_search_new(const char *url)
{
	struct rm_search *search = calloc(1, sizeof(*search));
	struct url_target *target;

	if (search == NULL)
		return NULL;
	search->fd = search->first_free = -1;
	search->reply.verdict = URL_DAEMON_OTHER;
	search->request.scope = rm_url_daemon_scope();
	copy_held(search->request.held, sizeof(search->request.held));
	target = &search->request.target;
	strcpy(target->release, PACKAGE_VERSION);
	copy_path("SSL_CERT_FILE", target->cert_file, sizeof(target->cert_file));
	copy_path("SSL_CERT_DIR", target->cert_dir, sizeof(target->cert_dir));
	if (strlen(url) < sizeof(target->url))
		strcpy(target->url, url);
	else
		fail(search, URL_DAEMON_INVALID, "the URL is too long (limit %zu bytes)",
		     sizeof(target->url) - 1);
	return search;
}

void rm_search_free(struct rm_search *search)
{
	if (search == NULL)
		return;
	rm_close_fd(&search->fd);
	explicit_bzero(search, sizeof(*search));
	free(search);
}
