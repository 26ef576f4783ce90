/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/getent.h"

#include <errno.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

FILE *getent_open_key(const char *database, const char *key)
{
	const int fd = memfd_create("getent", MFD_CLOEXEC); /* fgetpwent(3) refuses a pipe */
	char *argv[] = {"getent", (char *)database, (char *)key, NULL};
	char *no_variables[] = {NULL}; /* every caller must get the same answer */
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	FILE *output;
	pid_t pid;

	if (fd < 0)
		return NULL;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO);
	posix_spawn_file_actions_addclose(&actions, STDIN_FILENO); /* it may be a daemon's socket */
	posix_spawnattr_init(&attributes);
	/* getent gets its own process group, so Ctrl-Z can't stop it while this process waits. */
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
	if (posix_spawn(&pid, "/usr/bin/getent", &actions, &attributes, argv, no_variables) == 0)
		while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
			continue;
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
	lseek(fd, 0, SEEK_SET);
	output = fdopen(fd, "r");
	if (output == NULL)
		close(fd);
	return output;
}

FILE *getent_open(const char *database, unsigned id)
{
	char number[16];

	snprintf(number, sizeof(number), "%u", id);
	return getent_open_key(database, number);
}
