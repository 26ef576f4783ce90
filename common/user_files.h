/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_USER_FILES_H
#define REDMUTEX_COMMON_USER_FILES_H
/*
 * The directories and the configuration file of the user daemon.
 *
 * They depend on the user id alone, never on the environment of the command that happens to start
 * the daemon. A configuration that only the environment names, through XDG_CONFIG_HOME or HOME, is
 * recorded as a symbolic link in the state directory, where later daemons find it.
 * daemon/user/config_choice.h has the rules for an environment that names a second file.
 */
#include <limits.h>
#include <sys/types.h>

#include "common/trusted_file.h"

#define USER_CONFIG_NAME "redmutexd.ini"
#define USER_CONFIG_BELOW_HOME "/.config/" USER_CONFIG_NAME

/* Links in the state directory. */
#define USER_LINK_CONFIG "config"	       /* to the configuration, unless it is in ~/.config */
#define USER_LINK_OVERRIDE "config-override"   /* to a file that is read instead of both */
#define USER_LINK_TEMPORARY "config-temporary" /* to either, if it is in a temporary HOME */
#define USER_LINK_REDIS "uses-redis" /* to the configuration, while it names a Redis server */

enum user_directory {
	USER_DIRECTORY_HOME,	 /* ~/.local/state/redmutexd */
	USER_DIRECTORY_FALLBACK, /* /dev/shm/redmutexd-UID; in /tmp if there is no /dev/shm */
	N_USER_DIRECTORIES,
};

constexpr int USER_HOME_SIZE = 1024;
constexpr int USER_FILE_ID_SIZE = 48;

struct user_files {
	char home[USER_HOME_SIZE]; /* from passwd(5); "": the user has no entry */
	/* The state directories, which need not exist. "": the user has no home of their own. */
	char directories[N_USER_DIRECTORIES][USER_HOME_SIZE + 32];
};

void user_files_init(struct user_files *files);

/*
 * Creates a state directory.
 * Return: 0 or an errno, which is EEXIST if the fallback is not private.
 */
int user_directory_make(const struct user_files *files, enum user_directory which);

/* Reads the link @name from either state directory. Return: false if there is none. */
bool user_link_read(const struct user_files *files, const char *name, char target[PATH_MAX]);
/* As user_link_read(), but yields the path of the link itself. */
bool user_link_find(const struct user_files *files, const char *name, char path[PATH_MAX]);
/* Sets the link, in the first state directory that can be written. @target: NULL removes it */
void user_link_set(const struct user_files *files, const char *name, const char *target);

/* Finds the file that the daemon reads. Return: false if there is none. */
bool user_config_find(const struct user_files *files, char path[PATH_MAX]);
/*
 * Finds the file that this process's environment names. After su(1) or sudo(8) the variables may
 * still name another user's directories, which do not count. Return: false if there is none.
 */
bool user_config_in_environment(char path[PATH_MAX]);
/*
 * A file in a directory .config is found through a home, and any other is named by XDG_CONFIG_HOME.
 * The path alone decides, so that a daemon without the variable trusts the same recorded file.
 */
enum path_origin user_config_origin(const char *path);
/*
 * True if a file that was recorded now belongs to a stranger, and so does the directory that HOME
 * or XDG_CONFIG_HOME named. @owner: out
 */
bool user_config_has_changed_hands(const char *path, uid_t *owner);
/* Makes @path the daemon's configuration, unless the daemon has one or is missing one. */
void user_config_offer(const struct user_files *files, const char *path);
/* Identifies a file as "DEVICE:INODE". @path: NULL, or a missing file, gives "none" */
void user_file_id(const char *path, char id[USER_FILE_ID_SIZE]);

#endif
