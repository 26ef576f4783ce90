/* SPDX-License-Identifier: MIT */
/* REDMUTEX_SOCKET=user: connects to the user daemon, and starts or upgrades it if necessary. */
#include "config.h"

#include "client/lib/user.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/spawn.h"
#include "client/lib/system.h"
#include "client/lib/url.h"
#include "client/lib/user_start.h"
#include "common/old_daemon.h"
#include "common/trusted_file.h"
#include "common/user_client.h"
#include "common/user_files.h"
#include "common/user_socket.h"

constexpr int ATTEMPTS = 8; /* a daemon may exit between being started and being contacted */
/* Between two starts in the background: the daemon may be unable to start here. */
constexpr int START_PAUSE_MS = 5000;
constexpr int WHY_SIZE = RM_TEXT_SIZE - 64;

/* ---- errors ---- */

static int search_failed(const struct redmutex *rm, const struct user_client *client,
			 enum user_search result)
{
	char text[RM_TEXT_SIZE];
	int error = REDMUTEX_ECONNECT;

	if (result == USER_BACKLOG_FULL)
		error = REDMUTEX_ETIMEDOUT;
	else if (result == USER_FORBIDDEN || result == USER_IMPOSTOR)
		error = REDMUTEX_EDENIED;
	user_client_explain(client, result, text, sizeof(text));
	errno = client->error;
	return rm_error_note(rm, error, "%s", text);
}

static int start_failed(const struct redmutex *rm, const char *why, int os_error)
{
	errno = os_error;
	return rm_error_note(rm, REDMUTEX_ECONNECT, "cannot start the user daemon: %s", why);
}

static int too_old(const struct redmutex *rm, const struct user_client *client)
{
	char text[RM_TEXT_SIZE];

	old_daemon_explain(client->version, client->pid, text, sizeof(text));
	errno = EPROTO;
	return rm_error_note(rm, REDMUTEX_EUNSUPPORTED, "%s", text);
}

static const char *hint_for_two_configs(const char *used)
{
	struct user_files files;
	char override[PATH_MAX];

	user_files_init(&files);
	if (user_link_read(&files, USER_LINK_OVERRIDE, override) && strcmp(override, used) == 0)
		return "it was started with another HOME or XDG_CONFIG_HOME; unless other hosts "
		       "share its locks, run: redmutex --user stop";
	return "only one configuration file per user is supported; keep the one that uses Redis, "
	       "if any, and make the other a symlink to it";
}

/* @used: by the daemon; "": none. @seen: by this process */
static int config_differs(const struct redmutex *rm, const char *used, const char *seen)
{
	errno = EINVAL;
	if (used[0] == '\0' || strcmp(used, seen) == 0)
		return rm_error_note(
			rm, REDMUTEX_ECONNECT,
			"%s differs between this process and the user daemon" PROTO_TEXT_HINT
			"outside any sandbox, run: redmutex --user stop && redmutex "
			"--user start",
			seen);
	return rm_error_note(
		rm, REDMUTEX_ECONNECT,
		"the user daemon uses %s, but this command would use %s" PROTO_TEXT_HINT "%s", used,
		seen, hint_for_two_configs(used));
}

/* ---- the configuration ---- */

static bool has_id(const char *path, const char *id)
{
	char own[USER_FILE_ID_SIZE];

	user_file_id(path, own);
	return strcmp(own, id) == 0;
}

/* True if the daemon reports another file than the one in @seen, which is an output. */
static bool sees_other_config(const struct user_client *client, char seen[PATH_MAX])
{
	return client->config_id[0] != '\0' && user_config_in_environment(seen) &&
	       !has_id(seen, client->config_id);
}

/* Refuses the environment's file if it is a stranger's, so that it is never recorded. */
static int check_config_owner(const struct redmutex *rm)
{
	char path[PATH_MAX], why[TRUSTED_WHY_SIZE];

	if (!user_config_in_environment(path))
		return 0;
	if (!trusted_file_is_refused(path, user_config_origin(path), why))
		return 0;
	errno = EPERM;
	return rm_error_note(rm, REDMUTEX_ECONNECT, "%s: %s", path, why);
}

static void offer_config(const char *path)
{
	struct user_files files;

	user_files_init(&files);
	user_config_offer(&files, path);
}

/* Compares with the file that the daemon would choose, for a caller that cannot await HELLO. */
static int check_config_locally(const struct redmutex *rm)
{
	char seen[PATH_MAX], used[PATH_MAX], id[USER_FILE_ID_SIZE];
	struct user_files files;

	if (!user_config_in_environment(seen))
		return 0;
	user_files_init(&files);
	user_config_offer(&files, seen);
	if (!user_config_find(&files, used))
		return config_differs(rm, "", seen);
	user_file_id(used, id);
	return has_id(seen, id) ? 0 : config_differs(rm, used, seen);
}

/* ---- connecting ---- */

/* @client: its connection is taken over */
static int use_daemon(struct redmutex *rm, const struct user_client *client)
{
	rm->fd = client->fd; /* rm_line() gets the unread reply to HELLO, which has no tag */
	rm->start_us = 0;
	rm->has_warnings = client->has_warnings;
	return 0;
}

/* Starts the daemon in the background if there is none, and fails until it serves. */
static int connect_nowait(struct redmutex *rm, bool is_first)
{
	struct user_client client;
	enum user_search result;
	char why[WHY_SIZE];
	int error = is_first ? check_config_owner(rm) : 0;

	if (error < 0)
		return error;
	if (is_first)
		error = check_config_locally(rm);
	result = user_client_open(&client, 0);
	/* Without a daemon, nothing is decided: the one that starts may choose this process's file.
	 */
	if (error < 0 && result != USER_NOT_RUNNING) {
		user_client_close(&client);
		return error;
	}
	if (result == USER_FOUND)
		return use_daemon(rm, &client);
	if (result != USER_NOT_RUNNING)
		return search_failed(rm, &client, result);
	if (rm->starter == 0 && redmutex_now_us() >= rm->start_us) {
		rm->start_us = rm_time_after(START_PAUSE_MS);
		error = rm_user_start_nowait(&rm->starter, why, sizeof(why));
		if (error != 0)
			return start_failed(rm, why, error);
	}
	errno = ECONNREFUSED;
	return rm_error_note(rm, REDMUTEX_ECONNECT, "the user daemon has not started yet");
}

/* If this fails, the outdated daemon may still be usable, so the caller only gets a warning. */
static void upgrade_daemon(struct redmutex *rm)
{
	char why[WHY_SIZE];

	if (rm_user_start(why, sizeof(why)) != 0 || why[0] == '\0')
		return;
	free(rm->upgrade_warning);
	rm->upgrade_warning = strdup(why);
}

static int connect_wait(struct redmutex *rm, bool is_first)
{
	bool may_upgrade = is_first, has_offered = false;
	char why[WHY_SIZE], seen[PATH_MAX];
	struct user_client client;
	int start_error = 0;

	for (int i = 0; i < ATTEMPTS; i++) {
		const enum user_search result = user_client_open(&client, USER_HELLO_MS);

		if (result == USER_NOT_RUNNING) {
			/* A failed start is followed by one more search: a command in another
			 * network namespace may have been faster. */
			if (start_error != 0)
				return start_failed(rm, why, start_error);
			start_error = rm_user_start(why, sizeof(why));
		} else if (result != USER_FOUND) {
			return search_failed(rm, &client, result);
		} else if (may_upgrade && user_client_is_newer(&client)) {
			user_client_close(&client);
			upgrade_daemon(rm);
			may_upgrade = false;
		} else if (old_daemon_is_refused(client.version)) {
			user_client_close(&client);
			return too_old(rm, &client);
		} else if (is_first && sees_other_config(&client, seen)) {
			user_client_close(&client);
			if (check_config_owner(rm) < 0)
				return REDMUTEX_ECONNECT;
			if (has_offered)
				return config_differs(rm, client.config_path, seen);
			offer_config(seen);
			has_offered = true;
		} else {
			return use_daemon(rm, &client);
		}
	}
	return start_failed(rm,
			    "the daemon exited before replying" PROTO_TEXT_HINT
			    "try '" RM_DAEMON_COMMAND " --user'",
			    ECONNREFUSED);
}

int rm_user_connect(struct redmutex *rm, bool block)
{
	/* A reconnect checks nothing: a running job must get back to its locks. */
	const bool is_first = rm->client == 0;

	if (rm->starter > 0 && waitpid(rm->starter, NULL, block ? 0 : WNOHANG) != 0)
		rm->starter = 0;
	return block ? connect_wait(rm, is_first) : connect_nowait(rm, is_first);
}

/* ---- warnings ---- */

struct warning_receiver {
	redmutex_warning_fn *fn;
	void *arg;
};

static void pass_warning(void *arg, const char *key, const char *text)
{
	const struct warning_receiver *receiver = arg;

	if (strcmp(key, "warning") == 0)
		receiver->fn(text, receiver->arg);
}

void redmutex_warnings(redmutex_t *rm, redmutex_warning_fn *fn, void *arg)
{
	struct warning_receiver receiver = {fn, arg};
	struct user_client client;
	char why[WHY_SIZE], *lines, *rest, *upgrade_warning;
	bool has_warnings;

	if (fn == NULL || rm_enter(rm) < 0)
		return;
	has_warnings = rm->has_warnings;
	rm->has_warnings = false;
	rest = lines = rm_url_take_warnings(rm);
	upgrade_warning = rm->upgrade_warning;
	rm->upgrade_warning = NULL;
	rm_leave(rm);
	if (upgrade_warning != NULL)
		fn(upgrade_warning, arg);
	free(upgrade_warning);
	while (rest != NULL && *rest != '\0')
		fn(strsep(&rest, "\n"), arg);
	free(lines);
	if (!has_warnings || user_client_open(&client, 0) != USER_FOUND)
		return;
	user_client_ask(&client, "DAEMON warnings", pass_warning, &receiver, why, sizeof(why));
	user_client_close(&client);
}
