/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/state_path.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history/history.h"
#include "util/log.h"

/* systemd creates this directory for redmutexd.service, whatever the installation's prefix is. */
#define DISK_DIRECTORY "/var/lib/redmutexd"
#define DISK_FILE DISK_DIRECTORY "/state"
#define DEFAULT_BESIDE_SOCKET "/run/redmutexd/redmutexd.sock.held"

static bool owns_disk_directory(void)
{
	struct stat st;

	return stat(DISK_DIRECTORY, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
	       access(DISK_DIRECTORY, W_OK) == 0;
}

/* False for the files that root leaves beside the socket when it runs the daemon by hand. */
static bool is_own_file(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 && st.st_uid == geteuid();
}

/* Removes a state file without entries. Return: false if the file is still needed, or in use. */
static bool remove_if_unused(const struct journal_env *env)
{
	struct journal_file *file;
	bool is_unused = true;

	if (journal_open(env, &file) != 0)
		return false;
	for (uint32_t number = 1; is_unused && number <= space_n_cells(&file->space); number++)
		is_unused = !space_has_entry(&file->space, number);
	is_unused = is_unused && unlink(env->path) == 0;
	journal_close(file);
	return is_unused;
}

const char *state_path_choose(const struct conf *conf, const struct journal_now *now)
{
	const struct journal_env beside_socket = {.path = conf->state_file, .now = *now};

	if (conf->has_state_file || strcmp(conf->state_file, DEFAULT_BESIDE_SOCKET) != 0 ||
	    !owns_disk_directory())
		return conf->state_file;
	if (!is_own_file(conf->state_file) || remove_if_unused(&beside_socket))
		return DISK_FILE;
	log_info("state file %s still contains locks; postponing migration to %s", conf->state_file,
		 DISK_FILE);
	return conf->state_file;
}

void state_path_move_history(const struct conf *conf, const struct journal_file *journal)
{
	char *history;

	if (conf->has_state_file || strcmp(conf->state_file, journal->path) == 0)
		return;
	history = history_path(conf->state_file);
	if (is_own_file(history))
		history_move(conf->state_file, journal->path, false);
	free(history);
}
