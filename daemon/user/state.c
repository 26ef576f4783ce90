/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/state.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "util/alloc.h"
#include "util/log.h"

/* Removes the links of earlier boots (see boot_link()) that point to the state file @file. */
static void unlink_old(const char *directory, const char *file)
{
	char *pattern = xasprintf("%s/*", directory), target[PATH_MAX];
	glob_t links;

	if (glob(pattern, GLOB_NOSORT, NULL, &links) == 0) {
		for (size_t i = 0; i < links.gl_pathc; i++) {
			const ssize_t len = readlink(links.gl_pathv[i], target, sizeof(target) - 1);

			target[len > 0 ? len : 0] = '\0';
			if (strcmp(target, file) == 0)
				unlink(links.gl_pathv[i]);
		}
		globfree(&links);
	}
	free(pattern);
}

/*
 * Does the user have a home directory, even one that this process can't use? A service with
 * ProtectHome= sees an empty file system where the homes are; its user has a home. So does root,
 * for a process that is root only in nested user namespaces: that process does not own root's home,
 * and must not start a daemon in root's name.
 */
static bool has_home(const struct passwd *user)
{
	const char *home = user->pw_dir;
	char copy[PATH_MAX];
	struct stat st, root;

	if (stat(home, &st) == 0)
		return st.st_uid == geteuid() || user->pw_uid == 0;
	if (errno != ENOENT)
		return true;
	snprintf(copy, sizeof(copy), "%s", home);
	return stat(dirname(copy), &st) == 0 && stat("/", &root) == 0 && st.st_dev != root.st_dev;
}

/*
 * Moves the state file of release 0.3.0, which was beside the socket, to @path. journal_open()
 * checks its content.
 */
static void take_over_old(const char *path)
{
	char socket_path[USER_SOCKET_SIZE], *old, block[65536];
	ssize_t n = 0;
	int in, out;

	for (int which = USER_SOCKET_TMP; which < N_USER_SOCKETS && access(path, F_OK) < 0;
	     which++) {
		if (user_socket_name(which, socket_path) == 0)
			continue;
		old = xasprintf("%s.held", socket_path);
		in = open(old, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
		/* A file that is locked is still in use by a daemon. */
		out = in < 0 || flock(in, LOCK_EX | LOCK_NB) < 0
			      ? -1
			      : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
		while (out >= 0 && (n = read(in, block, sizeof(block))) > 0)
			n = write(out, block, (size_t)n);
		if (out >= 0) {
			unlink(n == 0 ? old : path);
			close(out);
		}
		if (in >= 0)
			close(in);
		free(old);
	}
}

/* Return: the folder of state files, to be freed; NULL: the user has no home. */
static char *find_directory(void)
{
	const struct passwd *user = getpwuid((uid_t)user_socket_uid());

	return user && user->pw_dir[0] == '/' && has_home(user)
		       ? xasprintf("%s/.local/state/redmutexd", user->pw_dir)
		       : NULL;
}

/*
 * Several machines can share a home, so the state file is named after the host. The host name can
 * change while the machine runs, so a symbolic link, named after the boot id, leads to the file.
 * Return: the path of that link, to be freed
 */
static char *boot_link(const char *directory)
{
	char boot[37] = "boot";
	FILE *in = fopen("/proc/sys/kernel/random/boot_id", "re");

	if (in && !fgets(boot, sizeof(boot), in))
		strcpy(boot, "boot");
	if (in)
		fclose(in);
	return xasprintf("%s/%s", directory, boot);
}

char *user_state_file(const char *socket_path)
{
	char *directory = find_directory(), *link, *path;
	char host[HOST_NAME_MAX + 1] = "", file[HOST_NAME_MAX + 8];
	ssize_t len;

	if (!directory)
		return xasprintf("%s.held", socket_path);
	link = boot_link(directory);
	len = readlink(link, file, sizeof(file) - 1);
	file[len > 0 ? len : 0] = '\0';
	if (len <= 0) {
		gethostname(host, sizeof(host) - 1);
		snprintf(file, sizeof(file), "%s.held", host);
	}
	path = xasprintf("%s/%s", directory, file);
	free(link);
	free(directory);
	return path;
}

/* Exits if the state file @path is in /tmp/redmutexd-UID, and another user can write there. */
static void check_tmp_directory(const char *path)
{
	char *directory = xasprintf("/tmp/redmutexd-%lu", user_socket_uid()),
	     name[USER_SOCKET_SIZE];
	const size_t len = strlen(directory);
	const struct passwd *owner;
	struct stat st;

	mkdir(directory, 0700);
	if (strncmp(path, directory, len) == 0 && path[len] == '/' && lstat(directory, &st) == 0 &&
	    user_socket_name(USER_SOCKET_TMP, name) == 0) {
		owner = getpwuid(st.st_uid);
		log_error("%s has to be a directory of yours with the mode 700; it belongs to %s "
			  "(uid %u): remove it, as that user or as root",
			  directory, owner ? owner->pw_name : "a user", (unsigned)st.st_uid);
		exit(EXIT_FAILURE);
	}
	free(directory);
}

void user_state_prepare(const char *path)
{
	char *directory = find_directory(), *link;
	const size_t len = directory ? strlen(directory) : 0;

	if (directory && strncmp(path, directory, len) == 0 && path[len] == '/') {
		for (char *end = strstr(directory, "/.local/"); end; end = strchr(end + 1, '/')) {
			*end = '\0';
			mkdir(directory, 0700); /* the first one is the home, which exists */
			*end = '/';
		}
		mkdir(directory, 0700);
		link = boot_link(directory);
		if (access(link, F_OK) < 0) {
			unlink_old(directory, path + len + 1);
			if (symlink(path + len + 1, link) < 0 && errno != EEXIST)
				log_warning("%s: %s", link, strerror(errno));
		}
		free(link);
	}
	free(directory);
	check_tmp_directory(path);
	take_over_old(path);
}
