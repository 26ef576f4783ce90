/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/user_start.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <link.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/user_socket.h"

#define SELF "/proc/self/exe"

enum { START_MS = 30000 }; /* the longest silence of a daemon that does not serve yet */

/* ---- which program ---- */

/* Return: the path of the running program, even if its file was replaced; false: unknown. */
static bool find_self(char path[PATH_MAX])
{
	static const char mark[] = " (deleted)";
	const ssize_t len = readlink(SELF, path, PATH_MAX - 1), kept = len - (ssize_t)strlen(mark);

	path[len > 0 ? len : 0] = '\0';
	if (kept > 0 && strcmp(path + kept, mark) == 0)
		path[kept] = '\0';
	return len > 0;
}

/* True if neither the file nor its directory was put there by a third party. @owner: ours */
static bool is_trusted(const char *path, uid_t owner)
{
	char directory[PATH_MAX];
	const char *const parts[] = {path, directory};
	struct stat st;

	snprintf(directory, sizeof(directory), "%.*s", (int)(strrchr(path, '/') - path), path);
	for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++)
		if (lstat(parts[i], &st) < 0 ||
		    (st.st_uid != owner && st.st_uid != 0 && st.st_uid != geteuid()))
			return false;
	return true;
}

#ifdef SINGLE

/* This program is the daemon, too. A file that has replaced it is preferred. */
static bool find_companion(char path[PATH_MAX])
{
	struct stat st;

	if (!find_self(path) || stat(SELF, &st) < 0 || !is_trusted(path, st.st_uid))
		strcpy(path, SELF);
	return true;
}

#else

/* For dl_iterate_phdr(3). @arg: out: the name of the object that contains this code */
static int find_own_object(struct dl_phdr_info *object, size_t size, void *arg)
{
	const uintptr_t offset = (uintptr_t)find_own_object - object->dlpi_addr;

	(void)size;
	for (size_t i = 0; i < object->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &object->dlpi_phdr[i];

		if (segment->p_type == PT_LOAD && offset - segment->p_vaddr < segment->p_memsz) {
			*(const char **)arg = object->dlpi_name;
			return 1;
		}
	}
	return 0;
}

/*
 * Finds the daemon that was built or installed together with this code: with the command, or with
 * the shared library. The location of a program that merely calls the library means nothing.
 */
static bool find_companion(char path[PATH_MAX])
{
	static const struct {
		const char *pattern;
		int n_up; /* path components to remove */
		const char *daemon;
	} layouts[] = {
		{"*/client/redmutex", 2, "/daemon/redmutexd"},
		{"*/client/.libs/libredmutex.so*", 3, "/daemon/redmutexd"},
		{"*/bin/redmutex", 2, "/sbin/redmutexd"},
		{"*/bin/redmutex", 1, "/redmutexd"},
	};
	const char *object = NULL;
	char own[PATH_MAX];
	struct stat st;

	dl_iterate_phdr(find_own_object, &object);
	if (object != NULL && strstr(object, "libredmutex.so") != NULL) {
		if (realpath(object, own) == NULL || stat(own, &st) < 0)
			return false;
	} else if (!find_self(own) || stat(SELF, &st) < 0) {
		return false;
	}
	for (size_t i = 0; i < sizeof(layouts) / sizeof(*layouts); i++) {
		size_t len = strlen(own);

		if (fnmatch(layouts[i].pattern, own, 0) != 0)
			continue;
		for (int up = 0; up < layouts[i].n_up; up++)
			len = (size_t)((char *)memrchr(own, '/', len) - own);
		if (snprintf(path, PATH_MAX, "%.*s%s", (int)len, own, layouts[i].daemon) <
			    PATH_MAX &&
		    is_trusted(path, st.st_uid))
			return true;
	}
	return false;
}

#endif

/* ---- running it ---- */

/* @out_fd: for the program's output. Return: 0, or an errno. */
static int spawn_daemon(int out_fd, pid_t *pid)
{
	char *const argv[] = {"redmutexd", "--user", "--background", NULL};
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	char path[PATH_MAX];
	sigset_t signals;
	int error = ENOENT;

	/* Standard input comes last: if the caller has closed it, @out_fd may be 0. */
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, out_fd, STDERR_FILENO);
	posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attributes, &signals);

	if (find_companion(path))
		error = posix_spawn(pid, path, &actions, &attributes, argv, environ);
	if (error == ENOENT)
		error = posix_spawnp(pid, argv[0], &actions, &attributes, argv, environ);
	/* EACCES may only mean that PATH has a directory that cannot be searched. */
	if (error == ENOENT || (error == EACCES && access(SBINDIR "/redmutexd", X_OK) == 0))
		error = posix_spawn(pid, SBINDIR "/redmutexd", &actions, &attributes, argv,
				    environ);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
	return error;
}

/* Return: @error */
static int explain_spawn(int error, char *why, size_t size)
{
	if (error == ENOENT)
		snprintf(why, size,
			 "'redmutexd' is not in PATH" PROTO_TEXT_HINT
			 "install redmutexd, or add its directory to PATH");
	else
		snprintf(why, size, "cannot run redmutexd: %s%s", strerror(error),
			 error == EACCES || error == EPERM ? USER_START_HINT : "");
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
		 "it exited without a message" PROTO_TEXT_HINT "try 'redmutexd --user'");
	while ((line = strsep(&log, "\n")) != NULL && n < size)
		if (strncmp(line, word, strlen(word)) == 0)
			n += (size_t)snprintf(errors + n, size - n, "%s%s", n > 0 ? "; " : "",
					      line + strlen(word));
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
	if (status == 0)
		return 0;
	join_errors(log, why, size);
	return ECONNREFUSED;
}

int rm_user_start_nowait(pid_t *pid, char *why, size_t size)
{
	const int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
	const int error = null < 0 ? errno : spawn_daemon(null, pid);

	if (null >= 0)
		close(null);
	return error != 0 ? explain_spawn(error, why, size) : 0;
}
