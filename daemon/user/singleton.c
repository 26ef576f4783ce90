/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/singleton.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/listen_backlog.h"
#include "common/user_client.h"
#include "common/user_socket.h"
#include "user/outdated.h"
#include "util/log.h"

constexpr int PAUSE_US = 10000;
constexpr int TRIES = 100; /* to bind, while another process has the socket and does not listen */

/* Makes the address of the abstract socket. Return: its length. */
static socklen_t singleton_address(struct sockaddr_un *address)
{
	*address = (struct sockaddr_un){.sun_family = AF_UNIX};
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) +
			   user_socket_name(USER_SOCKET_ABSTRACT, address->sun_path));
}

/* Binds the abstract socket. Return: the socket, which listens; or -1 with errno. */
static int singleton_bind(void)
{
	struct sockaddr_un address;
	const socklen_t len = singleton_address(&address);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int saved;

	if (fd >= 0 && bind(fd, (struct sockaddr *)&address, len) == 0 &&
	    listen(fd, LISTEN_BACKLOG) == 0)
		return fd;
	saved = errno;
	if (fd >= 0)
		close(fd);
	errno = saved;
	return -1;
}

/* True if the socket from the service manager is the abstract one. */
static bool is_singleton_socket(int fd)
{
	struct sockaddr_un place, address = {0};
	const socklen_t len = singleton_address(&place);
	socklen_t size = sizeof(address);

	return fd >= 0 && getsockname(fd, (struct sockaddr *)&address, &size) == 0 && size == len &&
	       memcmp(&address, &place, len) == 0;
}

/*
 * Exits if another daemon serves: with 0 for --background, after upgrading it if it is outdated.
 * Returns if there is none, or if it has made way.
 */
static void give_way(bool in_background)
{
	struct user_client rival;
	const enum user_search result = user_client_open(&rival, USER_HELLO_MS);
	char text[512];

	if (result == USER_NOT_RUNNING)
		return;
	if (result != USER_FOUND && result != USER_BACKLOG_FULL) {
		user_client_explain(&rival, result, text, sizeof(text));
		log_error("%s", text);
		exit(EXIT_FAILURE);
	}
	if (user_client_is_newer(&rival) && outdated_replace(&rival))
		return;
	if (in_background)
		exit(EXIT_SUCCESS);
	log_error("the user daemon is already running (pid %d)" PROTO_TEXT_HINT
		  "see 'redmutex --user status'",
		  (int)rival.peer_pid);
	exit(EXIT_FAILURE);
}

int singleton_take(bool in_background, int *handed_fd)
{
	int fd = *handed_fd;

	/* An empty container has no /tmp, which the socket file and the state file may need. */
	if (access("/tmp", F_OK) < 0 && mkdir("/tmp", 0700) == 0)
		chmod("/tmp", 01777);
	if (is_singleton_socket(fd)) {
		*handed_fd = -1;
		return fd;
	}
	for (int i = 0; i < TRIES; i++) {
		if (*handed_fd < 0) /* or this process would find its own socket */
			give_way(in_background);
		fd = singleton_bind();
		if (fd >= 0)
			return fd;
		if (errno != EADDRINUSE) {
			log_error("cannot bind @redmutexd-%lu: %s" USER_START_HINT,
				  user_socket_uid(), strerror(errno));
			exit(EXIT_FAILURE);
		}
		usleep(PAUSE_US); /* that process is about to listen, or to exit */
	}
	log_error("another process has bound the user daemon's socket, but is not accepting "
		  "connections" PROTO_TEXT_HINT
		  "to find the process, run as root: ss -xlp src @redmutexd-%lu",
		  user_socket_uid());
	exit(EXIT_FAILURE);
}
