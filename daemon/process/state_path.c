/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/state_path.h"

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

/* Removes a state file without entries. Return: false if the file is still needed, or in use. */
static bool remove_if_unused(const struct journal_env *env)
{
	struct journal_file *file;
	bool is_unused = true;

	if (access(env->path, F_OK) < 0)
		return true;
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
	if (remove_if_unused(&beside_socket))
		return DISK_FILE;
	log_info("state file %s still contains locks; postponing migration to %s", conf->state_file,
		 DISK_FILE);
	return conf->state_file;
}

void state_path_move_history(const struct conf *conf, const struct journal_file *journal)
{
	if (!conf->has_state_file && strcmp(conf->state_file, journal->path) != 0)
		history_move(conf->state_file, journal->path, false);
}
