/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/singleton.h"

#include <errno.h>
#include <glob.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "util/log.h"

enum {
	PAUSE_US = 10000,
	TRIES = 100,	     /* to bind, while another process has the socket and does not listen */
	REPLACE_TRIES = 700, /* to see release 0.3.0 upgraded; its check may take 5 s */
};

/* Makes the address of the abstract socket. Return: its length */
static socklen_t singleton_address(struct sockaddr_un *address)
{
	*address = (struct sockaddr_un){.sun_family = AF_UNIX};
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) +
			   user_socket_name(USER_SOCKET_ABSTRACT, address->sun_path));
}

int singleton_bind(void)
{
	struct sockaddr_un address;
	const socklen_t len = singleton_address(&address);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int saved;

	if (fd >= 0 && bind(fd, (struct sockaddr *)&address, len) == 0 &&
	    listen(fd, SOMAXCONN) == 0)
		return fd;
	saved = errno;
	if (fd >= 0)
		close(fd);
	errno = saved;
	return -1;
}

/* Is this socket from the service manager the abstract one? */
static bool is_singleton_socket(int fd)
{
	struct sockaddr_un place, address = {0};
	const socklen_t len = singleton_address(&place);
	socklen_t size = sizeof(address);

	return fd >= 0 && getsockname(fd, (struct sockaddr *)&address, &size) == 0 && size == len &&
	       memcmp(&address, &place, len) == 0;
}

/*
 * Finds the process that serves the abstract socket, and waits up to a second for its answer to
 * PING. A process that hangs counts as serving; one that ends meanwhile does not.
 * Return: false: no process serves the socket
 */
static bool find_rival(struct ucred *peer)
{
	static const char ping[] = "PING\n";
	const struct timeval patience = {.tv_sec = 1};
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct sockaddr_un address;
	const socklen_t len = singleton_address(&address);
	socklen_t size = sizeof(*peer);
	bool is_served;
	char byte;

	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	is_served = connect(fd, (const struct sockaddr *)&address, len) == 0 &&
		    getsockopt(fd, SOL_SOCKET, SO_PEERCRED, peer, &size) == 0 &&
		    (!user_socket_is_own(peer->uid) ||
		     (send(fd, ping, strlen(ping), MSG_NOSIGNAL) > 0 &&
		      (recv(fd, &byte, 1, 0) > 0 || errno == EAGAIN)));
	close(fd);
	return is_served;
}

/* Exits, since another process serves the socket: with 0 for --background if it is this user's. */
static void give_way(const struct ucred *rival, bool in_background)
{
	if (!user_socket_is_own(rival->uid))
		log_error("user %u has taken the place of your own redmutexd; as root, end that "
			  "process: kill %d",
			  (unsigned)rival->uid, (int)rival->pid);
	else if (in_background)
		exit(EXIT_SUCCESS);
	else
		log_error("your own redmutexd runs already: process %d", (int)rival->pid);
	exit(EXIT_FAILURE);
}

/* ------------------------------------------------------------------ release 0.3.0 */

/* Does the process have the option --user? @process: its directory in /proc */
static bool is_of_user(const char *process)
{
	char path[64], text[4096];
	size_t len;
	FILE *in;

	snprintf(path, sizeof(path), "%s/cmdline", process);
	in = fopen(path, "re");
	len = in ? fread(text, 1, sizeof(text), in) : 0;
	if (in)
		fclose(in);
	return memmem(text, len, "\0--user", sizeof("\0--user"));
}

/* Does the process keep its state file beside its socket, as release 0.3.0 does? */
static bool has_old_state(const char *process)
{
	static const char file[] = "/redmutexd.sock.held";
	char path[64], target[4096];
	bool found = false;
	glob_t links;

	snprintf(path, sizeof(path), "%s/fd/*", process);
	if (glob(path, GLOB_NOSORT, NULL, &links) != 0)
		return false; /* the process is another user's */
	for (size_t i = 0; !found && i < links.gl_pathc; i++) {
		const ssize_t len = readlink(links.gl_pathv[i], target, sizeof(target) - 1);

		target[len > 0 ? len : 0] = '\0';
		found = len > (ssize_t)strlen(file) &&
			strcmp(target + len - strlen(file), file) == 0;
	}
	globfree(&links);
	return found;
}

/* Return: the pid of this user's daemon of release 0.3.0; 0: there is none */
static pid_t find_old(void)
{
	glob_t processes;
	pid_t found = 0;
	struct stat st;

	if (glob("/proc/[1-9]*", GLOB_NOSORT, NULL, &processes) != 0)
		return 0;
	for (size_t i = 0; !found && i < processes.gl_pathc; i++) {
		const char *process = processes.gl_pathv[i];

		if (is_of_user(process) && stat(process, &st) == 0 && st.st_uid == geteuid() &&
		    has_old_state(process))
			found = (pid_t)atoi(process + strlen("/proc/"));
	}
	globfree(&processes);
	return found;
}

/* Tells the old daemon to upgrade. Exits once it serves the abstract socket, or on a timeout. */
static void replace_old(pid_t pid, bool in_background)
{
	struct ucred rival;

	kill(pid, SIGUSR2);
	for (int i = 0; i < REPLACE_TRIES; i++) {
		if (find_rival(&rival))
			give_way(&rival, in_background);
		usleep(PAUSE_US);
	}
	log_error("process %d, your own redmutexd of release 0.3.0, still has locks, and can't "
		  "continue as this release; it ends five minutes after its last lock",
		  (int)pid);
	exit(EXIT_FAILURE);
}

/* ------------------------------------------------------------------ becoming the daemon */

int singleton_take(bool in_background, int *handed_fd)
{
	struct ucred rival;
	int fd = *handed_fd;
	pid_t old;

	/* An empty container has no /tmp, which the socket file and the state file may need. */
	if (access("/tmp", F_OK) < 0 && mkdir("/tmp", 0700) == 0)
		chmod("/tmp", 01777);
	if (is_singleton_socket(fd)) {
		*handed_fd = -1;
		return fd;
	}
	for (int i = 0; i < TRIES; i++) {
		fd = singleton_bind();
		if (fd >= 0) {
			old = find_old();
			if (old == 0)
				return fd;
			close(fd);
			replace_old(old, in_background);
		}
		if (errno != EADDRINUSE) {
			log_error("the socket @redmutexd-%lu: %s", user_socket_uid(),
				  strerror(errno));
			exit(EXIT_FAILURE);
		}
		if (find_rival(&rival))
			give_way(&rival, in_background);
		usleep(PAUSE_US); /* that process is about to listen, or to end */
	}
	log_error("a process has taken the place of your own redmutexd, and does not serve; as "
		  "root, find it: ss -xlp src @redmutexd-%lu",
		  user_socket_uid());
	exit(EXIT_FAILURE);
}
