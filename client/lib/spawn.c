/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <link.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/lib/system.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

#define SELF "/proc/self/exe"
#define INSTALLED SBINDIR "/redmutexd"

/* ---- which program ---- */

/*
 * Return: false if the path of the running program is unknown. It is found even if the file was
 * replaced.
 */
static bool find_self(char path[PATH_MAX])
{
	static const char mark[] = " (deleted)";
	const ssize_t len = readlink(SELF, path, PATH_MAX - 1), kept = len - (ssize_t)strlen(mark);

	path[max_i64(len, 0)] = '\0';
	if (kept > 0 && strcmp(path + kept, mark) == 0)
		path[kept] = '\0';
	return len > 0;
}

/* True if only root and @owner control the absolute path, from its first directory on. */
static bool is_protected(const char *path, uid_t owner)
{
	const char *const directory_end = strrchr(path, '/');
	char part[PATH_MAX];
	struct stat st;

	for (const char *end = path; *end != '\0';) {
		end = strchrnul(end + 1, '/');
		snprintf(part, sizeof(part), "%.*s", (int)(end - path), path);
		if (lstat(part, &st) < 0)
			return false;
		if (st.st_uid != owner && st.st_uid != 0)
			return false;
		if (S_ISLNK(st.st_mode) || !(st.st_mode & S_IWOTH))
			continue;
		/* The sticky bit protects a subdirectory, but a file may be anybody's hard link. */
		if (!(st.st_mode & S_ISVTX) || end >= directory_end)
			return false;
	}
	return true;
}

/* True if neither the file nor its directory was put there by a third party. @owner: ours */
static bool is_trusted(const char *path, uid_t owner)
{
	char directory[PATH_MAX];
	const char *const parts[] = {path, directory};
	struct stat st;

	/* With a hard link, the caller can choose the directory that a program runs from. */
	if (rm_is_privileged())
		return is_protected(path, owner);
	snprintf(directory, sizeof(directory), "%.*s", (int)(strrchr(path, '/') - path), path);
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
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
static int find_own_object(struct dl_phdr_info *object, size_t, void *arg)
{
	const uintptr_t offset = (uintptr_t)find_own_object - object->dlpi_addr;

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
		{"*/redmutex", 1, "/redmutexd"},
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
	for (size_t i = 0; i < ARRAY_SIZE(layouts); i++) {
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

/* A descriptor is copied before /dev/null is opened: it may have the number of another stream. */
static void add_streams(posix_spawn_file_actions_t *actions, const struct rm_spawn *spawn)
{
	if (spawn->in_fd >= 0)
		posix_spawn_file_actions_adddup2(actions, spawn->in_fd, STDIN_FILENO);
	if (spawn->out_fd >= 0)
		posix_spawn_file_actions_adddup2(actions, spawn->out_fd, STDOUT_FILENO);
	else
		posix_spawn_file_actions_addopen(actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
	posix_spawn_file_actions_adddup2(actions, STDOUT_FILENO, STDERR_FILENO);
	if (spawn->in_fd < 0)
		posix_spawn_file_actions_addopen(actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
}

int rm_spawn_daemon(const struct rm_spawn *spawn, pid_t *pid)
{
	char *const no_variables[] = {NULL};
	char *const *environment = rm_is_privileged() ? no_variables : spawn->environment;
	char *const *argv = spawn->argv;
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	char path[PATH_MAX];
	sigset_t signals;
	struct stat st;
	int error = ENOENT;

	posix_spawn_file_actions_init(&actions);
	add_streams(&actions, spawn);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attributes, &signals);

	if (find_companion(path))
		error = posix_spawn(pid, path, &actions, &attributes, argv, environment);
	if (error == ENOENT && stat(INSTALLED, &st) == 0)
		error = posix_spawn(pid, INSTALLED, &actions, &attributes, argv, environment);
	if (error == ENOENT && !rm_is_privileged())
		error = posix_spawnp(pid, argv[0], &actions, &attributes, argv, environment);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
	return error;
}

void rm_spawn_explain(int error, const char *sandbox_hint, char *why, size_t size)
{
	if (error == ENOENT && rm_is_privileged())
		snprintf(why, size,
			 "%s does not exist" PROTO_TEXT_HINT
			 "install it there; a set-uid or otherwise privileged program ignores PATH",
			 INSTALLED);
	else if (error == ENOENT)
		snprintf(why, size,
			 "'redmutexd' is not in PATH" PROTO_TEXT_HINT
			 "install redmutexd, or add its directory to PATH");
	else
		snprintf(why, size, "cannot run redmutexd: %s%s", strerror(error),
			 error == EACCES || error == EPERM ? sandbox_hint : "");
}
