/* SPDX-License-Identifier: MIT */
/* REDMUTEX_SOCKET=user: finds the user's own daemon, and starts it if none runs. */
#include "config.h"

#include "client/lib/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/user_socket.h"

enum {
	ANSWER_MS = 1000, /* timeout of PING; a silent daemon still counts as running */
	START_MS = 30000, /* how long a new daemon may take until it serves */
	STARTS = 8,	  /* the most attempts to start a daemon that keeps exiting */
	/* Between two starts in the background: the daemon may be unable to start here. */
	START_PAUSE_MS = 5000,
};

/* ---- finding the daemon ---- */

/* Sends PING. Return: true if the daemon answers or hangs; false if it closes, as when it exits. */
static bool is_served(int fd, bool block)
{
	static const char ping[] = "PING\n";
	struct pollfd answer = {.fd = fd, .events = POLLIN};
	char byte;

	if (send(fd, ping, strlen(ping), MSG_NOSIGNAL) < 0)
		return false;
	/* The answer stays in the socket: rm_line() ignores an OK without a tag. */
	return poll(&answer, 1, block ? ANSWER_MS : 0) == 0 ||
	       recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

/* Another user has bound the abstract socket. Return: the error, whose text names that user. */
static int singleton_is_bound(const struct redmutex *rm, const struct ucred *peer)
{
	char room[1024], number[24];
	struct passwd entry, *found = NULL;

	snprintf(number, sizeof(number), "user %u", (unsigned)peer->uid);
	getpwuid_r(peer->uid, &entry, room, sizeof(room), &found);
	errno = EPERM;
	return rm_error_note(
		rm, REDMUTEX_EDENIED,
		"%s has taken the place of your own redmutexd; as root, end that process: "
		"kill %d",
		found != NULL ? found->pw_name : number, (int)peer->pid);
}

/*
 * Tries one of the sockets. Return: 0: connected; REDMUTEX_ECLOSED: no daemon of this user serves
 * it; or another error, after which no daemon may be started.
 */
static int try_socket(struct redmutex *rm, enum user_socket which, bool block)
{
	char name[USER_SOCKET_SIZE];
	const size_t len = user_socket_name(which, name);
	struct ucred peer = {.pid = 0};
	socklen_t size = sizeof(peer);

	if (len == 0)
		return REDMUTEX_ECLOSED;
	rm->fd = rm_open_socket(name, len);
	if (rm->fd < 0 && (which != USER_SOCKET_ABSTRACT || errno == ECONNREFUSED))
		return REDMUTEX_ECLOSED;
	if (rm->fd < 0)
		return rm_connect_failed(rm);
	if (getsockopt(rm->fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
	    user_socket_is_own(peer.uid) && is_served(rm->fd, block))
		return 0;
	rm_close_fd(&rm->fd);
	return which == USER_SOCKET_ABSTRACT && !user_socket_is_own(peer.uid)
		       ? singleton_is_bound(rm, &peer)
		       : REDMUTEX_ECLOSED;
}

/* ---- starting the daemon ---- */

static int not_started(const struct redmutex *rm, const char *why, int os_error)
{
	errno = os_error;
	return rm_error_note(rm, REDMUTEX_ECONNECT, "your own redmutexd does not start: %s", why);
}

/* Runs `redmutexd --user --background`. @out_fd: for what it prints. Return: 0, or an errno. */
static int spawn_daemon(int out_fd, pid_t *pid)
{
	/* Where the daemon is if this program is redmutex(1), installed or in a build directory. */
	static const char *const beside[] = {"../daemon", "../sbin", "."};
	char *const argv[] = {"redmutexd", "--user", "--background", NULL};
	char directory[3072], path[4096];
	const ssize_t len = readlink("/proc/self/exe", directory, sizeof(directory) - 1);
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	sigset_t signals;
	int error;

	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDWR, 0);
	posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, out_fd, STDERR_FILENO);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attributes, &signals);

	directory[len > 0 ? len : 0] = '\0';
	error = ENOENT;
#ifdef SINGLE /* this program is the daemon, too */
	error = posix_spawn(pid, directory, &actions, &attributes, argv, environ);
#endif
	if (len > 0)
		*strrchr(directory, '/') = '\0';
	for (size_t i = 0; error != 0 && i < sizeof(beside) / sizeof(*beside); i++) {
		snprintf(path, sizeof(path), "%s/%s/redmutexd", directory, beside[i]);
		error = posix_spawn(pid, path, &actions, &attributes, argv, environ);
	}
	if (error != 0)
		error = posix_spawnp(pid, argv[0], &actions, &attributes, argv, environ);
	if (error != 0)
		error = posix_spawn(pid, SBINDIR "/redmutexd", &actions, &attributes, argv,
				    environ);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
	return error;
}

/* Reads the daemon's output until the daemon serves or exits. Only the last bytes are kept. */
static void read_output(int fd, char *text, size_t size)
{
	const int64_t until_us = rm_time_after(START_MS);
	struct pollfd output = {.fd = fd, .events = POLLIN};
	size_t len = 0;
	ssize_t n = 1;

	while (n > 0 && redmutex_now_us() < until_us) {
		if (poll(&output, 1, START_MS) <= 0)
			continue;
		if (len > size / 2) {
			memmove(text, text + len / 2, len - len / 2);
			len -= len / 2;
		}
		n = read(fd, text + len, size - 1 - len);
		len += n > 0 ? (size_t)n : 0;
	}
	text[len] = '\0';
}

/* Joins the error messages of a log into one line. */
static void join_errors(char *text, char *errors, size_t size)
{
	static const char word[] = "error: ";
	size_t n = 0;
	char *line;

	errors[0] = '\0';
	while ((line = strsep(&text, "\n")) != NULL && n < size)
		if (strncmp(line, word, strlen(word)) == 0)
			n += (size_t)snprintf(errors + n, size - n, "%s%s", n > 0 ? "; " : "",
					      line + strlen(word));
}

/* Starts the daemon, and waits until it serves, or finds that another one has bound the socket. */
static int start(struct redmutex *rm)
{
	char text[4096], errors[RM_TEXT_SIZE - 64];
	int fds[2], error, status = 0;
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC) < 0)
		return rm_connect_failed(rm);
	fds[1] = rm_above_streams(fds[1]);
	error = spawn_daemon(fds[1], &pid);
	close(fds[1]);
	if (error == 0)
		read_output(fds[0], text, sizeof(text));
	close(fds[0]);
	if (error != 0)
		return not_started(rm, strerror(error), error);
	/* The program may reap all of its children by itself: then the status stays 0. */
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		continue;
	if (status == 0)
		return 0;
	join_errors(text, errors, sizeof(errors));
	return not_started(rm, errors[0] != '\0' ? errors : "it ended without a word",
			   ECONNREFUSED);
}

/* Starts the daemon unless a start is in progress. Return: always an error, as it is not up yet. */
static int start_without_wait(struct redmutex *rm)
{
	int null, error = 0;

	if (rm->starter == 0 && redmutex_now_us() >= rm->start_us) {
		rm->start_us = rm_time_after(START_PAUSE_MS);
		null = rm_above_streams(open("/dev/null", O_WRONLY | O_CLOEXEC));
		error = spawn_daemon(null, &rm->starter);
		close(null);
	}
	return not_started(rm, error != 0 ? strerror(error) : "it is still being started",
			   error != 0 ? error : ECONNREFUSED);
}

int rm_user_connect(struct redmutex *rm, bool block)
{
	int error = REDMUTEX_ECLOSED, started = 0;

	if (rm->starter > 0 && waitpid(rm->starter, NULL, block ? 0 : WNOHANG) != 0)
		rm->starter = 0;
	for (int i = 0; i < STARTS; i++) {
		for (int which = 0; error == REDMUTEX_ECLOSED && which < N_USER_SOCKETS; which++)
			error = try_socket(rm, which, block);
		if (error == 0)
			rm->start_us = 0;
		if (error != REDMUTEX_ECLOSED)
			return error;
		if (!block)
			return start_without_wait(rm);
		/* After a failed start, the sockets were tried once more: a command in another
		 * network namespace may have been faster, and its daemon serves the one in /tmp. */
		if (started < 0)
			return started;
		started = start(rm);
	}
	return not_started(rm, "it ends before it has answered; try: redmutexd --user",
			   ECONNREFUSED);
}
