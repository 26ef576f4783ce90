/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/user_config.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "user/state.h"
#include "util/alloc.h"

/* Return: the folder that a variable names; NULL if it is not this user's. After su(1) or sudo(8),
 * variables may still name the folders of another user. */
static const char *own_directory(const char *variable)
{
	const char *directory = getenv(variable);
	struct stat st;

	return directory && directory[0] == '/' && stat(directory, &st) == 0 &&
			       st.st_uid == geteuid()
		       ? directory
		       : NULL;
}

/* Return: the path of the user's configuration file, to be freed; NULL: there is none. */
static char *find_file(void)
{
	const char *directory = own_directory("XDG_CONFIG_HOME"), *home = own_directory("HOME");
	const struct passwd *user = home ? NULL : getpwuid((uid_t)user_socket_uid());
	char *path;

	if (directory)
		path = xasprintf("%s/redmutexd.ini", directory);
	else
		path = xasprintf("%s/.config/redmutexd.ini", home   ? home
							     : user ? user->pw_dir
								    : "");
	if (access(path, F_OK) == 0 || errno != ENOENT)
		return path;
	free(path);
	return NULL;
}

struct conf *user_config_load(const char *path, conf_error_fn *report, void *arg)
{
	char *found = path ? NULL : find_file(), *socket_path, *state_file;
	struct conf *conf;

	user_config_has_changed(path);
	if (path || found)
		conf = conf_load(path ? path : found, report, arg);
	else
		conf = conf_load_text("[mutex *]\nurl = local:\n", report);
	free(found);
	if (conf) {
		socket_path = xasprintf("/tmp/redmutexd-%lu/redmutexd.sock", user_socket_uid());
		state_file = user_state_file(socket_path);
		conf_set_socket(conf, socket_path, state_file);
		free(state_file);
		free(socket_path);
	}
	return conf;
}

bool user_config_has_changed(const char *path)
{
	static struct stat last;
	char *found = path ? NULL : find_file();
	struct stat now = {0};
	bool is_outdated;

	if (path || found)
		stat(path ? path : found, &now);
	free(found);
	is_outdated = now.st_ino != last.st_ino || now.st_size != last.st_size ||
		      now.st_mtim.tv_sec != last.st_mtim.tv_sec ||
		      now.st_mtim.tv_nsec != last.st_mtim.tv_nsec;
	last = now;
	return is_outdated;
}
