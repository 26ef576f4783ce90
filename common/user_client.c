/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/user_client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "proto/percent.h"

constexpr int REPLY_MS = 10000;

void user_client_close(struct user_client *client)
{
	if (client->fd >= 0)
		close(client->fd);
	client->fd = -1;
}

static bool is_readable(int fd, int wait_ms)
{
	struct pollfd input = {.fd = fd, .events = POLLIN};
	int n;

	do
		n = poll(&input, 1, wait_ms);
	while (n < 0 && errno == EINTR);
	return n > 0;
}

/*
 * Copies the next line without consuming it.
 * Return: its length with the LF, 0 if it is incomplete, or -1 if the connection is closed.
 */
static ssize_t peek_line(int fd, char line[PROTO_REPLY_MAX])
{
	const ssize_t n = recv(fd, line, PROTO_REPLY_MAX, MSG_PEEK);
	const char *end = n > 0 ? memchr(line, '\n', (size_t)n) : NULL;

	if (n <= 0)
		return -1;
	return end != NULL ? end + 1 - line : 0;
}

static void decode(struct span value, char *out, size_t size)
{
	if (value.len == 0 || percent_decode(value, out, size) < 0)
		out[0] = '\0';
}

/* ---- the search ---- */

/* Classifies errno after a failed socket call. */
static enum user_search failure(struct user_client *client)
{
	client->error = errno; /* NOLINT(clang-analyzer-unix.Errno): a good close() keeps it */
	switch (client->error) {
	case ECONNREFUSED:
	case ECONNRESET:
	case ENOENT:
	case ENOTDIR:
	case EPIPE:
		return USER_NOT_RUNNING;
	case EAGAIN:
		return USER_BACKLOG_FULL;
	case EACCES:
	case EAFNOSUPPORT:
	case ENOSYS:
	case EPERM:
		return USER_FORBIDDEN;
	default:
		return USER_FAILED;
	}
}

/* Return: false with errno set. */
static bool connect_to(struct user_client *client, const char *name, size_t len)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	client->fd = fd;
	if (fd >= 0 && fd <= STDERR_FILENO) { /* the program's output must not go to the daemon */
		client->fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
		close(fd);
	}
	memcpy(address.sun_path, name, len);
	return client->fd >= 0 && connect(client->fd, (struct sockaddr *)&address, size) == 0;
}

static enum user_search read_hello(struct user_client *client, int wait_ms)
{
	char line[PROTO_REPLY_MAX];
	struct reply reply;
	int64_t pid = 0;
	ssize_t len;

	if (!is_readable(client->fd, wait_ms))
		return USER_FOUND;
	len = peek_line(client->fd, line);
	if (len < 0)
		return USER_NOT_RUNNING; /* it is exiting */
	if (len == 0 || !reply_parse((struct span){line, (size_t)len - 1}, &reply))
		return USER_FOUND;
	if (reply.kind == REPLY_ERR && reply.error == PROTO_E_DENIED) {
		client->error = EACCES;
		return USER_FORBIDDEN;
	}
	decode(reply_find(&reply, MEMBER_VERSION), client->version, sizeof(client->version));
	decode(reply_find(&reply, MEMBER_CONFIG_ID), client->config_id, sizeof(client->config_id));
	decode(reply_find(&reply, MEMBER_CONFIG), client->config_path, sizeof(client->config_path));
	reply_find_number(&reply, MEMBER_PID, &pid);
	client->pid = (pid_t)pid;
	client->has_warnings = reply_find(&reply, MEMBER_WARNINGS).len > 0;
	return USER_FOUND;
}

static enum user_search try_socket(struct user_client *client, enum user_socket which, int wait_ms)
{
	static const char hello[] = "HELLO\n";
	char name[USER_SOCKET_SIZE];
	const size_t len = user_socket_name(which, name);
	struct ucred peer;
	socklen_t size = sizeof(peer);

	if (len == 0)
		return USER_NOT_RUNNING;
	if (!connect_to(client, name, len) ||
	    getsockopt(client->fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0)
		return failure(client);
	client->peer_pid = peer.pid;
	client->peer_uid = peer.uid;
	if (!user_socket_is_own(peer.uid)) {
		client->error = EPERM;
		return which == USER_SOCKET_ABSTRACT ? USER_IMPOSTOR : USER_NOT_RUNNING;
	}
	/* A daemon that refuses us may have closed already. Its reason can still be read. */
	if (send(client->fd, hello, strlen(hello), MSG_NOSIGNAL) < 0 && errno != EPIPE)
		return failure(client);
	return read_hello(client, wait_ms);
}

enum user_search user_client_open(struct user_client *client, int wait_ms)
{
	int forbidden = 0;

	*client = (struct user_client){.fd = -1};
	for (int which = 0; which <= USER_SOCKET_TMP2; which++) {
		const enum user_search result = try_socket(client, which, wait_ms);

		if (result == USER_FOUND)
			return result;
		user_client_close(client);
		if (result == USER_NOT_RUNNING)
			continue;
		if (result != USER_FORBIDDEN)
			return result;
		forbidden = client->error; /* Landlock can forbid just the abstract socket */
	}
	client->error = forbidden != 0 ? forbidden : ECONNREFUSED;
	return forbidden != 0 ? USER_FORBIDDEN : USER_NOT_RUNNING;
}

static void explain_impostor(const struct user_client *client, char *text, size_t size)
{
	char buffer[4096], number[24], remedy[64];
	struct passwd entry, *found = NULL;

	snprintf(number, sizeof(number), "uid %u", (unsigned)client->peer_uid);
	getpwuid_r(client->peer_uid, &entry, buffer, sizeof(buffer), &found);
	if (client->peer_pid > 0)
		snprintf(remedy, sizeof(remedy), "stop that process: kill %d",
			 (int)client->peer_pid);
	else
		snprintf(remedy, sizeof(remedy), "find that process: ss -xlp src @redmutexd-%lu",
			 user_socket_uid());
	snprintf(text, size,
		 "the user daemon's socket is in use by %s" PROTO_TEXT_HINT "as root, %s",
		 found != NULL ? found->pw_name : number, remedy);
}

void user_client_explain(const struct user_client *client, enum user_search result, char *text,
			 size_t size)
{
	switch (result) {
	case USER_NOT_RUNNING:
		snprintf(text, size, "the user daemon is not running");
		break;
	case USER_BACKLOG_FULL:
		snprintf(text, size,
			 "cannot connect to the user daemon: too many pending connections");
		break;
	case USER_FORBIDDEN:
		snprintf(text, size,
			 "the connection to the user daemon was blocked by a sandbox "
			 "(%s)" PROTO_TEXT_HINT
			 "allow Unix sockets and /tmp/redmutexd-%lu, or take the lock outside the "
			 "sandbox",
			 strerror(client->error), user_socket_uid());
		break;
	case USER_IMPOSTOR:
		explain_impostor(client, text, size);
		break;
	default:
		snprintf(text, size, "cannot connect to the user daemon: %s",
			 strerror(client->error));
		break;
	}
}

bool user_client_is_newer(const struct user_client *client)
{
	return client->version[0] != '\0' && strverscmp(client->version, PACKAGE_VERSION) < 0;
}

/* ---- requests ---- */

/* Return: the length of the line without its LF, or -1 if the daemon has closed, or is silent. */
static ssize_t read_line(int fd, char line[PROTO_REPLY_MAX])
{
	for (ssize_t len = 0; len < PROTO_REPLY_MAX; len++) {
		if (!is_readable(fd, REPLY_MS) || recv(fd, &line[len], 1, 0) != 1)
			return -1;
		if (line[len] == '\n')
			return len;
	}
	return -1;
}

enum proto_error user_client_ask(struct user_client *client, const char *request,
				 user_item_fn *item, void *arg, char *why, size_t size)
{
	char line[PROTO_REPLY_MAX], key[256], value[PROTO_REPLY_MAX];
	struct reply reply;
	ssize_t len = snprintf(line, sizeof(line), "@ask %s\n", request);

	/* If this fails, the daemon has closed the connection, perhaps after giving a reason. */
	send(client->fd, line, (size_t)len, MSG_NOSIGNAL);
	while ((len = read_line(client->fd, line)) >= 0 &&
	       reply_parse((struct span){line, (size_t)len}, &reply)) {
		if (reply.kind == REPLY_ERR) {
			snprintf(why, size, "%.*s", (int)reply.text.len, reply.text.at);
			return reply.error;
		}
		if (reply.kind == REPLY_OK && reply.tag.len > 0)
			return PROTO_OK;
		if (reply.kind == REPLY_ITEM && reply.n_words == 2 && item != NULL) {
			decode(reply.words[0], key, sizeof(key));
			decode(reply.words[1], value, sizeof(value));
			item(arg, key, value);
		}
	}
	snprintf(why, size, "no reply from the user daemon");
	return PROTO_E_UNAVAILABLE;
}

bool user_client_await_close(struct user_client *client)
{
	char ignored[256];

	while (is_readable(client->fd, REPLY_MS))
		if (recv(client->fd, ignored, sizeof(ignored), 0) <= 0)
			return true;
	return false;
}
