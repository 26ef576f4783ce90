/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/config_choice.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/trusted_file.h"
#include "common/user_files.h"
#include "conf/conf.h"
#include "proto/basics.h"
#include "user/state.h"
#include "util/log.h"

static char dropped[PATH_MAX]; /* see config_dropped() */

/* ---- kinds of files ---- */

static bool links_to(const char *link, const char *path)
{
	char target[PATH_MAX];

	return user_link_read(user_state_files(), link, target) && strcmp(target, path) == 0;
}

static bool is_below(const char *path, const char *directory)
{
	const size_t len = strlen(directory);

	return len > 1 && strncmp(path, directory, len) == 0 && path[len] == '/';
}

static bool is_in_tmp(const char *path)
{
	return is_below(path, "/tmp") || is_below(path, "/var/tmp") || is_below(path, "/dev/shm");
}

/* True if @path is in ~/.config of another home than the user's real one. @home: out */
static bool find_other_home(const char *path, char home[PATH_MAX])
{
	const char *real_home = user_state_files()->home;
	const char *end = strstr(path, USER_CONFIG_BELOW_HOME);

	if (!end || strcmp(end, USER_CONFIG_BELOW_HOME) != 0)
		return false;
	snprintf(home, PATH_MAX, "%.*s", (int)(end - path), path);
	return strcmp(home, real_home) != 0 && !conf_same_file(home, real_home);
}

/* True if a linked file belongs to a temporary HOME. */
static bool is_temporary(const char *path)
{
	char home[PATH_MAX];

	return find_other_home(path, home) &&
	       (is_in_tmp(path) || links_to(USER_LINK_TEMPORARY, path));
}

/*
 * True if the file of this environment belongs to a temporary HOME. Inside the real home, the path
 * alone does not show that: XDG_CONFIG_HOME=~/dotfiles/.config is permanent.
 */
static bool has_temporary_home(const char *own)
{
	const char *variable = getenv("HOME");
	char home[PATH_MAX];

	if (!find_other_home(own, home))
		return false;
	return is_in_tmp(own) || (variable && conf_same_file(home, variable) &&
				  is_below(home, user_state_files()->home));
}

static void ignore_error(void *, const char *, int, const char *)
{
}

/* A file with errors may name Redis, and so may a missing one that did so before. */
static bool may_name_redis(const char *path)
{
	struct conf *conf;
	bool is_local = true;

	if (access(path, F_OK) < 0 && errno == ENOENT)
		return links_to(USER_LINK_REDIS, path);
	conf = conf_load_trusted(path, ignore_error, NULL);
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
	static const char *const links[] = {USER_LINK_OVERRIDE, USER_LINK_CONFIG, USER_LINK_REDIS,
					    USER_LINK_TEMPORARY};

	for (size_t i = 0; i < ARRAY_SIZE(links); i++)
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

/* True if @own is the file that the daemon reads when nothing overrides it. */
static bool is_usual(const char *own)
{
	const struct user_files *files = user_state_files();
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s" USER_CONFIG_BELOW_HOME, files->home);
	return conf_same_file(own, path) || links_to(USER_LINK_CONFIG, own);
}

/*
 * True if a daemon has used the file's Redis without marking the file as temporary. Release 0.5.0
 * did so for every HOME, and promised that the file applies in all environments from then on.
 */
static bool is_established(const char *path)
{
	return links_to(USER_LINK_REDIS, path) && !links_to(USER_LINK_TEMPORARY, path) &&
	       access(path, F_OK) == 0;
}

static void drop_unless_needed(const char *path, const char *own, const struct journal_now *now)
{
	if (is_still_needed(path, own, now))
		return;
	if (links_to(USER_LINK_REDIS, path) && (!is_temporary(path) || access(path, F_OK) == 0))
		snprintf(dropped, sizeof(dropped), "%s", path);
	forget(path);
}

/* Forgets the files that were chosen only for an earlier daemon. @own: as above */
static void forget_passing_files(const char *own, const struct journal_now *now)
{
	const struct user_files *files = user_state_files();
	char path[PATH_MAX];

	if (user_link_read(files, USER_LINK_OVERRIDE, path)) {
		const bool is_lasting =
			!is_temporary(path) && !is_in_tmp(path) && may_name_redis(path);

		/* A client that sees the usual file refuses a daemon that has read another. */
		if (!is_lasting || (own && is_usual(own)))
			drop_unless_needed(path, own, now);
	}
	if (user_link_read(files, USER_LINK_CONFIG, path) && is_temporary(path) &&
	    !is_established(path))
		drop_unless_needed(path, own, now);
}

const char *config_dropped(void)
{
	return dropped[0] ? dropped : NULL;
}

void config_mark_if_temporary(const char *path)
{
	if (is_temporary(path) && !is_established(path))
		user_link_set(user_state_files(), USER_LINK_TEMPORARY, path);
}

bool config_overrides(const char *own, const char *usual)
{
	if (conf_same_file(own, usual) || may_name_redis(usual))
		return false;
	return has_temporary_home(own) || links_to(USER_LINK_CONFIG, usual) || may_name_redis(own);
}

bool config_choose_at_start(const struct journal_now *now)
{
	const struct user_files *files = user_state_files();
	char own[PATH_MAX], usual[PATH_MAX], why[TRUSTED_WHY_SIZE];
	const bool has_own = user_config_in_environment(own);

	if (has_own && trusted_file_is_refused(own, user_config_origin(own), why)) {
		log_error("%s: %s", own, why);
		return false;
	}
	forget_passing_files(has_own ? own : NULL, now);
	if (!has_own)
		return true;
	if (!user_config_find(files, usual))
		user_config_offer(files, own);
	else if (config_overrides(own, usual))
		user_link_set(files, USER_LINK_OVERRIDE, own);
	if (has_temporary_home(own) && !is_established(own) && user_config_find(files, usual) &&
	    strcmp(usual, own) == 0)
		user_link_set(files, USER_LINK_TEMPORARY, own);
	return true;
}

bool config_forget_vanished(void)
{
	char path[PATH_MAX], home[PATH_MAX];

	if (!user_link_read(user_state_files(), USER_LINK_REDIS, path) || !is_temporary(path))
		return false;
	find_other_home(path, home);
	if (access(home, F_OK) == 0 || errno != ENOENT)
		return false;
	forget(path);
	return true;
}
