/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/config_choice.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/user_files.h"
#include "conf/conf.h"
#include "user/state.h"

/* ---- kinds of files ---- */

/* True for a path below a directory in which everybody may create files, such as /tmp. */
static bool is_in_scratch_space(const char *path)
{
	char directory[PATH_MAX], *slash;
	struct stat st;

	snprintf(directory, sizeof(directory), "%s", path);
	while ((slash = strrchr(directory, '/')) != NULL && slash > directory) {
		*slash = '\0';
		if (stat(directory, &st) == 0 && (st.st_mode & S_ISVTX) && (st.st_mode & S_IWOTH))
			return true;
	}
	return false;
}

/* True if @path is in ~/.config of a temporary HOME: one in scratch space, or in the real home. */
static bool find_temporary_home(const char *path, char home[PATH_MAX])
{
	const char *real_home = user_state_files()->home;
	const char *end = strstr(path, USER_CONFIG_BELOW_HOME);
	const size_t len = strlen(real_home);
	bool is_in_real_home;

	if (!end || strcmp(end, USER_CONFIG_BELOW_HOME) != 0)
		return false;
	snprintf(home, PATH_MAX, "%.*s", (int)(end - path), path);
	if (strcmp(home, real_home) == 0 || conf_same_file(home, real_home))
		return false;
	is_in_real_home = len > 1 && strncmp(home, real_home, len) == 0 && home[len] == '/';
	return is_in_real_home || is_in_scratch_space(path);
}

static bool is_temporary(const char *path)
{
	char home[PATH_MAX];

	return find_temporary_home(path, home);
}

static void ignore_error(void *arg, const char *file, int line, const char *text)
{
	(void)arg, (void)file, (void)line, (void)text;
}

static bool links_to(const char *link, const char *path)
{
	char target[PATH_MAX];

	return user_link_read(user_state_files(), link, target) && strcmp(target, path) == 0;
}

/* A file with errors may name Redis, and so may a missing one that did so before. */
static bool may_name_redis(const char *path)
{
	struct conf *conf;
	bool is_local = true;

	if (access(path, F_OK) < 0 && errno == ENOENT)
		return links_to(USER_LINK_REDIS, path);
	conf = conf_load(path, ignore_error, NULL);
	if (!conf)
		return true;
	for (size_t i = 0; i < conf->n_mutexes; i++)
		is_local &= conf_mutex_is_local(&conf->mutexes[i]);
	conf_free(conf);
	return !is_local;
}

/* ---- the choice ---- */

/* Removes all links to @path. */
static void forget(const char *path)
{
	static const char *const links[] = {USER_LINK_OVERRIDE, USER_LINK_CONFIG, USER_LINK_REDIS};

	for (size_t i = 0; i < sizeof(links) / sizeof(*links); i++)
		if (links_to(links[i], path))
			user_link_set(user_state_files(), links[i], NULL);
}

/*
 * True if a new daemon needs the file that an earlier one has read, although that is not the user's
 * usual file. @own: the file of this environment; NULL: none
 */
static bool is_still_needed(const char *path, const char *own, const struct journal_now *now)
{
	if (own && conf_same_file(path, own))
		return true;
	if (access(path, F_OK) < 0 || !user_state_has_locks(now))
		return false;
	return !own || may_name_redis(path);
}

/* Forgets the files that were chosen only for an earlier daemon. @own: as above */
static void forget_passing_files(const char *own, const struct journal_now *now)
{
	const struct user_files *files = user_state_files();
	char path[PATH_MAX];

	if (user_link_read(files, USER_LINK_OVERRIDE, path)) {
		const bool is_lasting =
			!is_temporary(path) && !is_in_scratch_space(path) && may_name_redis(path);

		if (!is_lasting && !is_still_needed(path, own, now))
			forget(path);
	}
	if (user_link_read(files, USER_LINK_CONFIG, path) && is_temporary(path) &&
	    !is_still_needed(path, own, now))
		forget(path);
}

bool config_overrides(const char *own, const char *usual)
{
	if (conf_same_file(own, usual) || may_name_redis(usual))
		return false;
	return is_temporary(own) || links_to(USER_LINK_CONFIG, usual) || may_name_redis(own);
}

void config_choose_at_start(const struct journal_now *now)
{
	const struct user_files *files = user_state_files();
	char own[PATH_MAX], usual[PATH_MAX];
	const bool has_own = user_config_in_environment(own);

	forget_passing_files(has_own ? own : NULL, now);
	if (!has_own)
		return;
	if (!user_config_find(files, usual))
		user_config_offer(files, own);
	else if (config_overrides(own, usual))
		user_link_set(files, USER_LINK_OVERRIDE, own);
}

void config_choose_as_before(void)
{
	const struct user_files *files = user_state_files();
	char own[PATH_MAX], usual[PATH_MAX];

	if (!user_config_in_environment(own))
		return;
	user_config_offer(files, own);
	if (!user_config_find(files, usual) || !conf_same_file(own, usual))
		user_link_set(files, USER_LINK_OVERRIDE, own);
}

bool config_forget_vanished(void)
{
	char path[PATH_MAX], home[PATH_MAX];

	if (!user_link_read(user_state_files(), USER_LINK_REDIS, path) ||
	    !find_temporary_home(path, home) || access(home, F_OK) == 0 || errno != ENOENT)
		return false;
	forget(path);
	return true;
}
