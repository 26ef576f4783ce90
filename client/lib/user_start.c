/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/user_start.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/spawn.h"
#include "common/user_client.h"
#include "common/user_socket.h"

constexpr int START_MS = 30000; /* the longest silence of a daemon that does not serve yet */

/* @out_fd: for the program's output; -1: none. Return: 0, or an errno. */
static int spawn_daemon(int out_fd, pid_t *pid)
{
	char *const argv[] = {"redmutexd", "--user", "--background", NULL};

	return rm_spawn_daemon(&(struct rm_spawn){argv, environ, -1, out_fd}, pid);
}

/* Return: @error. */
static int explain_spawn(int error, char *why, size_t size)
{
	rm_spawn_explain(error, USER_START_HINT, why, size);
	return error;
}

/* Reads the daemon's output until the daemon serves or exits. Only the last bytes are kept. */
static void read_output(int fd, char *text, size_t size)
{
	struct pollfd output = {.fd = fd, .events = POLLIN};
	size_t len = 0;

	for (;;) {
		const int n_ready = poll(&output, 1, START_MS);
		ssize_t n;

		if (n_ready < 0 && errno == EINTR)
			continue;
		if (len > size / 2) {
			memmove(text, text + len / 2, len - len / 2);
			len -= len / 2;
		}
		n = n_ready > 0 ? read(fd, text + len, size - 1 - len) : 0;
		if (n <= 0)
			break;
		len += (size_t)n;
	}
	text[len] = '\0';
}

/* Joins the error messages of a log into one line. */
static void join_errors(char *log, char *errors, size_t size)
{
	static const char word[] = "error: ";
	size_t n = 0;
	char *line;

	snprintf(errors, size,
		 "it exited without a message" PROTO_TEXT_HINT "try '" RM_DAEMON_COMMAND
		 " --user'");
	while ((line = strsep(&log, "\n")) != NULL && n < size)
		if (strncmp(line, word, strlen(word)) == 0)
			n += (size_t)snprintf(errors + n, size - n, "%s%s", n > 0 ? "; " : "",
					      line + strlen(word));
}

static void copy_upgrade_warning(const char *log, char *warning, size_t size)
{
	const char *found = strstr(log, USER_TEXT_NO_UPGRADE);

	warning[0] = '\0';
	if (found != NULL)
		snprintf(warning, size, "%.*s", (int)strcspn(found, "\n"), found);
}

int rm_user_start(char *why, size_t size)
{
	int fds[2], error, status = 0;
	char log[4096];
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC) < 0)
		return explain_spawn(errno, why, size);
	error = spawn_daemon(fds[1], &pid);
	close(fds[1]);
	if (error == 0)
		read_output(fds[0], log, sizeof(log));
	close(fds[0]);
	if (error != 0)
		return explain_spawn(error, why, size);
	/* The caller may reap all of its children by itself. The status then stays 0. */
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		continue;
	if (status == 0) {
		copy_upgrade_warning(log, why, size);
		return 0;
	}
	join_errors(log, why, size);
	return ECONNREFUSED;
}

int rm_user_start_nowait(pid_t *pid, char *why, size_t size)
{
	const int error = spawn_daemon(-1, pid);

	return error != 0 ? explain_spawn(error, why, size) : 0;
}
