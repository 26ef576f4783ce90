/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/user_files.h"

#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/getent.h"
#include "common/user_socket.h"
#include "proto/basics.h"

/* The state directory and its parents, below the home. */
static const char *const state_steps[] = {"/.local", "/.local/state", "/.local/state/redmutexd"};
constexpr int N_STATE_STEPS = ARRAY_SIZE(state_steps);

/* ---- directories ---- */

/* @directory: may be NULL */
static void take_home(const char *directory, char home[USER_HOME_SIZE])
{
	const bool is_usable =
		directory != NULL && directory[0] == '/' && strlen(directory) < USER_HOME_SIZE;

	strcpy(home, is_usable ? directory : "");
}

static void ask_getent_for_home(uid_t uid, char home[USER_HOME_SIZE])
{
	constexpr int HOME_FIELD = 6;
	FILE *output = getent_open("passwd", uid);
	char *line = NULL, *field = NULL;
	size_t size = 0;

	if (output != NULL && getline(&line, &size, output) > 0) {
		char *rest = line;

		for (int i = 0; i < HOME_FIELD; i++)
			field = strsep(&rest, ":");
	}
	take_home(field, home);
	free(line);
	if (output != NULL)
		fclose(output);
}

/*
 * Every build has to find the same home, or their daemons would miss each other's locks. A static
 * one does not know the users of LDAP by itself.
 * @home: out; "" if passwd(5) has no absolute path for the user
 */
static void find_home(uid_t uid, char home[USER_HOME_SIZE])
{
	struct passwd entry, *found = NULL;
	char buffer[4096];

	getpwuid_r(uid, &entry, buffer, sizeof(buffer), &found);
	if (found != NULL)
		take_home(found->pw_dir, home);
	else
		ask_getent_for_home(uid, home);
}

/*
 * True if the user has a home for the state, even one that this process cannot use. The answer must
 * be the same inside and outside of a sandbox, or their daemons would use different state files.
 */
static bool has_own_home(const char *home)
{
	char path[PATH_MAX];
	struct stat st, root;

	if (stat(home, &st) < 0) {
		if (errno != ENOENT)
			return true;
		/* ProtectHome= mounts an empty file system over the homes. */
		snprintf(path, sizeof(path), "%s", home);
		return stat(dirname(path), &st) == 0 && stat("/", &root) == 0 &&
		       st.st_dev != root.st_dev;
	}
	/* A process that is root only in nested user namespaces must not start root's daemon. */
	if (user_socket_uid() == 0)
		return true;
	/* The deepest directory that exists decides: sudo(8) may have left ~/.local to root. */
	for (size_t i = 0; i < N_STATE_STEPS; i++) {
		struct stat below;

		snprintf(path, sizeof(path), "%s%s", home, state_steps[i]);
		if (stat(path, &below) == 0)
			st = below;
	}
	return st.st_uid == geteuid();
}

/* A chroot or a minimal container may lack /dev/shm, or have only its mount point. */
static bool has_shm(void)
{
	struct stat st;

	return stat("/dev/shm", &st) == 0 && (st.st_mode & S_IWOTH);
}

void user_files_init(struct user_files *files)
{
	const unsigned long uid = user_socket_uid();

	find_home((uid_t)uid, files->home);
	files->directories[USER_DIRECTORY_HOME][0] = '\0';
	if (files->home[0] != '\0' && has_own_home(files->home))
		strcat(strcpy(files->directories[USER_DIRECTORY_HOME], files->home),
		       state_steps[N_STATE_STEPS - 1]);
	snprintf(files->directories[USER_DIRECTORY_FALLBACK], sizeof(files->directories[0]),
		 "%s/redmutexd-%lu", has_shm() ? "/dev/shm" : "/tmp", uid);
}

int user_directory_make(const struct user_files *files, enum user_directory which)
{
	const char *directory = files->directories[which];
	char path[PATH_MAX];

	if (directory[0] == '\0')
		return ENOENT;
	if (which == USER_DIRECTORY_FALLBACK) {
		if (mkdir(directory, 0700) < 0 && errno != EEXIST)
			return errno;
		return user_directory_is_private(directory) ? 0 : EEXIST;
	}
	for (size_t i = 0; i < N_STATE_STEPS; i++) {
		snprintf(path, sizeof(path), "%s%s", files->home, state_steps[i]);
		if (mkdir(path, 0700) < 0 && errno != EEXIST)
			return errno;
	}
	return 0;
}

/* ---- links ---- */

/* Return: false if the directory does not apply to this user, or cannot be trusted. */
static bool link_path(const struct user_files *files, int which, const char *name,
		      char path[PATH_MAX])
{
	const char *directory = files->directories[which];

	snprintf(path, PATH_MAX, "%s/%s", directory, name);
	return which == USER_DIRECTORY_HOME ? directory[0] != '\0'
					    : user_directory_is_private(directory);
}

bool user_link_find(const struct user_files *files, const char *name, char path[PATH_MAX])
{
	struct stat st;

	for (int which = 0; which < N_USER_DIRECTORIES; which++)
		if (link_path(files, which, name, path) && lstat(path, &st) == 0)
			return true;
	return false;
}

bool user_link_read(const struct user_files *files, const char *name, char target[PATH_MAX])
{
	char path[PATH_MAX];
	const ssize_t len =
		user_link_find(files, name, path) ? readlink(path, target, PATH_MAX - 1) : -1;

	target[max_i64(len, 0)] = '\0';
	return len > 0;
}

void user_link_set(const struct user_files *files, const char *name, const char *target)
{
	char path[PATH_MAX];

	if (user_link_read(files, name, path)) {
		if (target != NULL && strcmp(path, target) == 0)
			return;
		for (int which = 0; which < N_USER_DIRECTORIES; which++)
			if (link_path(files, which, name, path))
				unlink(path);
	}
	for (int which = 0; target != NULL && which < N_USER_DIRECTORIES; which++)
		if (user_directory_make(files, which) == 0 && link_path(files, which, name, path) &&
		    (symlink(target, path) == 0 || errno == EEXIST))
			return;
}

/* ---- the configuration ---- */

/* An unreadable file counts, too: ignoring it would silently fall back to local locks. */
static bool may_exist(const char *path)
{
	struct stat st;

	/* In a set-uid program, access(2) would answer for the caller. */
	return stat(path, &st) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

bool user_config_find(const struct user_files *files, char path[PATH_MAX])
{
	char redis[PATH_MAX];

	if (user_link_read(files, USER_LINK_OVERRIDE, path)) {
		if (may_exist(path))
			return true;
		if (user_link_read(files, USER_LINK_REDIS, redis) && strcmp(redis, path) == 0)
			return false;
	}
	snprintf(path, PATH_MAX, "%s" USER_CONFIG_BELOW_HOME, files->home);
	if (files->home[0] != '\0' && may_exist(path))
		return true;
	return user_link_read(files, USER_LINK_CONFIG, path) && may_exist(path);
}

/* True if the directory is this user's, or one that an administrator provides. */
static bool is_meant_for_user(const char *directory)
{
	char root_home[USER_HOME_SIZE];
	struct stat st;
	size_t len;

	if (stat(directory, &st) < 0)
		return false;
	if (st.st_uid == geteuid())
		return true;
	if (st.st_uid != 0 && !user_uid_is_ambiguous(st.st_uid))
		return false;
	find_home(0, root_home);
	len = strlen(root_home);
	return len <= 1 || strncmp(directory, root_home, len) != 0 ||
	       (directory[len] != '/' && directory[len] != '\0');
}

static bool has_config(const char *directory, const char *below, char path[PATH_MAX])
{
	struct stat st;

	return directory != NULL && directory[0] == '/' &&
	       snprintf(path, PATH_MAX, "%s%s/" USER_CONFIG_NAME, directory, below) < PATH_MAX &&
	       stat(path, &st) == 0 && is_meant_for_user(directory);
}

bool user_config_in_environment(char path[PATH_MAX])
{
	const char *home = secure_getenv("HOME");
	char default_home[USER_HOME_SIZE];

	if (has_config(secure_getenv("XDG_CONFIG_HOME"), "", path))
		return true;
	if (home == NULL) {
		find_home((uid_t)user_socket_uid(), default_home);
		home = default_home;
	}
	return has_config(home, "/.config", path);
}

enum path_origin user_config_origin(const char *path)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof(copy), "%s", path);
	return strcmp(basename(dirname(copy)), ".config") == 0 ? PATH_FOUND : PATH_NAMED;
}

bool user_config_has_changed_hands(const char *path, uid_t *owner)
{
	char copy[PATH_MAX], *directory;
	struct stat st;

	if (lstat(path, &st) < 0 || !uid_is_stranger(st.st_uid))
		return false;
	*owner = st.st_uid;
	snprintf(copy, sizeof(copy), "%s", path);
	directory = dirname(copy);
	if (is_meant_for_user(directory))
		return false;
	if (user_config_origin(path) == PATH_NAMED)
		return true;
	return !is_meant_for_user(dirname(directory));
}

void user_config_offer(const struct user_files *files, const char *path)
{
	char other[PATH_MAX];

	if (!user_config_find(files, other) && !user_link_find(files, USER_LINK_REDIS, other))
		user_link_set(files, USER_LINK_CONFIG, path);
}

void user_file_id(const char *path, char id[USER_FILE_ID_SIZE])
{
	struct stat st;

	if (path != NULL && stat(path, &st) == 0)
		snprintf(id, USER_FILE_ID_SIZE, "%llu:%llu", (unsigned long long)st.st_dev,
			 (unsigned long long)st.st_ino);
	else
		strcpy(id, "none");
}
