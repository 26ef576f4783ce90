/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/user_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/user_socket.h"
#include "user/config_choice.h"
#include "user/state.h"
#include "util/alloc.h"

/* What a load would find. */
struct source {
	char path[PATH_MAX]; /* "": no file */
	struct stat st;	     /* zero if the file cannot be inspected */
	bool is_missing;     /* there is no file, but the last one named a Redis server */
};

static struct source loaded;
static bool is_preview; /* user_config_preview() has chosen the path, and not the option -c */

/*
 * The path of the socket file. Node.js cannot use the abstract socket, so if somebody else has the
 * usual directory, the file goes into a second one. The choice is made once: a reload cannot move
 * the socket.
 */
static const char *socket_path(void)
{
	static char path[USER_SOCKET_SIZE];
	char usual[USER_SOCKET_SIZE];
	struct stat st;
	bool is_taken;

	if (path[0])
		return path;
	snprintf(usual, sizeof(usual), "/tmp/redmutexd-%lu", user_socket_uid());
	is_taken = lstat(usual, &st) == 0 && !user_directory_is_private(usual);
	snprintf(path, sizeof(path), "/tmp/redmutexd%s-%lu/redmutexd.sock", is_taken ? "2" : "",
		 user_socket_uid());
	return path;
}

static bool find_file(char path[PATH_MAX])
{
	const struct user_files *files = user_state_files();

	return user_config_find(files, path) ||
	       (config_forget_vanished() && user_config_find(files, path));
}

static void find_source(const char *path, struct source *source)
{
	memset(&source->st, 0, sizeof(source->st));
	source->is_missing = false;
	if (path) {
		snprintf(source->path, sizeof(source->path), "%s", path);
	} else if (!find_file(source->path)) {
		source->is_missing =
			user_link_read(user_state_files(), USER_LINK_REDIS, source->path);
		return;
	}
	stat(source->path, &source->st);
}

static bool is_same_content(const struct stat *a, const struct stat *b)
{
	const bool is_same_file = a->st_dev == b->st_dev && a->st_ino == b->st_ino;
	const bool is_same_time =
		a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;

	if (a->st_uid != b->st_uid) /* the owner may decide whether the file is refused */
		return false;
	return is_same_file && is_same_time && a->st_size == b->st_size;
}

bool user_config_has_changed(const char *path)
{
	struct source now;

	find_source(path, &now);
	return strcmp(now.path, loaded.path) != 0 || now.is_missing != loaded.is_missing ||
	       !is_same_content(&now.st, &loaded.st);
}

const char *user_config_file(char id[USER_FILE_ID_SIZE])
{
	const char *path = loaded.path[0] ? loaded.path : NULL;

	user_file_id(path, id);
	return path;
}

char *user_config_preview(void)
{
	struct source source;
	char own[PATH_MAX];

	find_source(NULL, &source);
	if (!user_config_in_environment(own) ||
	    (source.path[0] && !config_overrides(own, source.path)))
		return NULL; /* user_config_load() finds the same */
	is_preview = true;
	return xstrdup(own);
}

/* Makes `~` in the file mean the same, whichever HOME the daemon was started with. */
static void set_home(const char *path)
{
	const char *end = strstr(path, USER_CONFIG_BELOW_HOME), *now = getenv("HOME");
	char *home = end && strcmp(end, USER_CONFIG_BELOW_HOME) == 0
			     ? xstrndup(path, (size_t)(end - path))
			     : xstrdup(user_state_files()->home);

	if (home[0] && (!now || strcmp(now, home) != 0))
		setenv("HOME", home, 1);
	free(home);
}

static void report_missing(conf_error_fn *report, void *arg)
{
	char link[PATH_MAX], *text;

	user_link_find(user_state_files(), USER_LINK_REDIS, link);
	text = xasprintf("configuration file not found, but the previous configuration used "
			 "Redis" PROTO_TEXT_HINT
			 "restore the file; if no other host shares its locks, you can switch to "
			 "local locks with: rm '%s'",
			 link);
	report(arg, loaded.path, 0, text);
	free(text);
}

/* Reports a recorded link that now leads to a stranger's file. Return: true if it is one. */
static bool report_stale_link(const char *name, conf_error_fn *report, void *arg)
{
	char path[PATH_MAX], *text;
	uid_t owner;

	if (!user_link_read(user_state_files(), name, path) || strcmp(path, loaded.path) != 0)
		return false;
	if (!user_config_has_changed_hands(path, &owner))
		return false;
	user_link_find(user_state_files(), name, path);
	text = xasprintf("this file now belongs to another user (uid %u)" PROTO_TEXT_HINT
			 "to stop using it: rm '%s'",
			 (unsigned)owner, path);
	report(arg, loaded.path, 0, text);
	free(text);
	return true;
}

/* Loads a file that the daemon has found by itself. */
static struct conf *load_found_file(conf_error_fn *report, void *arg)
{
	if (report_stale_link(USER_LINK_OVERRIDE, report, arg))
		return NULL;
	if (report_stale_link(USER_LINK_CONFIG, report, arg))
		return NULL;
	return conf_load_trusted(loaded.path, report, arg);
}

static bool names_redis(const struct conf *conf)
{
	for (size_t i = 0; i < conf->n_mutexes; i++)
		if (strncmp(conf->mutexes[i].store.url, "local:", strlen("local:")) != 0)
			return true;
	return false;
}

struct conf *user_config_load(const char *path, conf_error_fn *report, void *arg)
{
	struct conf *conf;

	find_source(path, &loaded);
	if (loaded.is_missing) {
		report_missing(report, arg);
		return NULL;
	}
	if (!path)
		set_home(loaded.path);
	if (!loaded.path[0])
		conf = conf_load_text("[mutex *]\nurl = local:\n", report);
	else if (path && !is_preview)
		conf = conf_load(path, report, arg);
	else
		conf = load_found_file(report, arg);
	if (!conf)
		return NULL;
	conf_set_socket(conf, socket_path(), user_state_file());
	if (config_dropped() && !names_redis(conf))
		conf_advise(
			conf, config_dropped(), 0,
			xstrdup("this file is no longer read, so your locks are now local instead "
				"of in Redis" PROTO_TEXT_HINT
				"to use it everywhere, make ~/.config/redmutexd.ini a link to it"));
	return conf;
}

void user_config_remember(const struct conf *conf)
{
	const struct user_files *files = user_state_files();
	char linked[PATH_MAX];

	/* Neither the built-in configuration nor a truncated file proves anything. */
	if (!loaded.path[0] || strcmp(conf->path, loaded.path) != 0 || conf->n_mutexes == 0)
		return;
	config_mark_if_temporary(loaded.path);
	user_link_set(files, USER_LINK_REDIS, names_redis(conf) ? loaded.path : NULL);
	if (user_link_read(files, USER_LINK_OVERRIDE, linked) && strcmp(linked, loaded.path) == 0)
		return;
	/* A superseded link must not take over while ~/.config/redmutexd.ini is moved away. */
	if (user_link_read(files, USER_LINK_CONFIG, linked) && strcmp(linked, loaded.path) != 0)
		user_link_set(files, USER_LINK_CONFIG, NULL);
}
