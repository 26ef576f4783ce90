/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/user_alias.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "proto/basics.h"

/* The name of a record is that of the socket, this, and the id of the runtime directory. */
#define RECORD ".alias-"

void user_alias_add(void)
{
	const char *runtime_dir = secure_getenv("XDG_RUNTIME_DIR");
	char usual[32], alias[USER_SOCKET_SIZE], target[USER_SOCKET_SIZE];
	char record[2 * USER_SOCKET_SIZE], *slash;
	struct stat st;

	snprintf(usual, sizeof(usual), "/run/user/%lu", (unsigned long)geteuid());
	if (runtime_dir == NULL || strcmp(runtime_dir, usual) == 0 ||
	    user_socket_name(USER_SOCKET_RUNTIME_DIR, alias) == 0 || access(alias, F_OK) == 0)
		return;
	if (stat(runtime_dir, &st) < 0 || st.st_uid != geteuid() ||
	    user_socket_name(USER_SOCKET_TMP, target) == 0 || access(target, F_OK) < 0)
		return;
	snprintf(record, sizeof(record), "%s" RECORD "%llx-%llx", target,
		 (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
	slash = strrchr(alias, '/');
	*slash = '\0';
	mkdir(alias, 0700);
	*slash = '/';
	unlink(record);
	if (symlink(alias, record) == 0 && symlink(target, alias) < 0 && access(alias, F_OK) < 0)
		unlink(record);
}

/* Return: false if @path is not a symbolic link. */
static bool read_link(const char *path, char target[USER_SOCKET_SIZE])
{
	const ssize_t len = readlink(path, target, USER_SOCKET_SIZE - 1);

	target[max_i64(len, 0)] = '\0';
	return len > 0;
}

void user_alias_remove_all(void)
{
	char socket_path[USER_SOCKET_SIZE], pattern[2 * USER_SOCKET_SIZE];
	char alias[USER_SOCKET_SIZE], target[USER_SOCKET_SIZE];
	glob_t records;

	if (user_socket_name(USER_SOCKET_TMP, socket_path) == 0)
		return;
	snprintf(pattern, sizeof(pattern), "%s" RECORD "*", socket_path);
	if (glob(pattern, GLOB_NOSORT, NULL, &records) != 0)
		return;
	for (size_t i = 0; i < records.gl_pathc; i++) {
		if (read_link(records.gl_pathv[i], alias) && read_link(alias, target) &&
		    strcmp(target, socket_path) == 0) {
			unlink(alias);
			*strrchr(alias, '/') = '\0';
			rmdir(alias);
		}
		unlink(records.gl_pathv[i]);
	}
	globfree(&records);
}
