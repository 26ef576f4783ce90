/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/root_files.h"

#include <libgen.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history/history.h"
#include "serve/holders/proof.h"
#include "serve/listener.h"
#include "util/alloc.h"
#include "util/log.h"

static bool is_in_own_directory(const char *path)
{
	char *copy = xstrdup(path);
	struct stat status;
	const bool is_own = stat(dirname(copy), &status) == 0 && status.st_uid == geteuid();

	free(copy);
	return is_own;
}

/* A failure shows when the file is opened. @path: is freed. @mode: as a daemon creates the file */
static void set_aside(char *path, mode_t mode)
{
	struct stat status;
	const bool is_roots = lstat(path, &status) == 0 && status.st_uid == 0;

	if (is_roots && (status.st_mode & ~S_ISGID) == mode && is_in_own_directory(path)) {
		/* With the inode number, the name differs from those of earlier files. */
		char *aside = xasprintf("%s.root-%ju", path, (uintmax_t)status.st_ino);

		if (rename(path, aside) == 0)
			log_warning("%s belongs to root; renamed to %s", path, aside);
		free(aside);
	}
	free(path);
}

void root_files_set_aside(const char *socket_path, const char *state_file)
{
	if (geteuid() == 0)
		return;
	set_aside(listener_lock_path(socket_path), S_IFREG | 0600);
	set_aside(xstrdup(state_file), S_IFREG | 0600);
	set_aside(history_path(state_file), S_IFREG | 0600);
	set_aside(proof_directory(state_file), S_IFDIR | 0700);
}
