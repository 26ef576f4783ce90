/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/old_clients.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/user_alias.h"
#include "common/user_socket.h"
#include "util/alloc.h"

/*
 * The old command opens the file SOCKET.start before it starts a daemon. If that is a directory, it
 * fails and prints the path, where the user finds this text.
 */
static const char reason[] =
	"This directory prevents redmutex 0.3.0 from starting a daemon, because a newer version "
	"may\nhold locks that 0.3.0 cannot see. To downgrade, release all locks and run\n'redmutex "
	"--user stop' with the newer version, or remove this directory.\n";

/* Return: the path of the barrier with @suffix, to be freed, or NULL if there is no socket file. */
static char *barrier_path(const char *suffix)
{
	char socket_path[USER_SOCKET_SIZE];

	if (user_socket_name(USER_SOCKET_TMP, socket_path) == 0)
		return NULL;
	return xasprintf("%s.start%s", socket_path, suffix);
}

void old_clients_block(void)
{
	char *directory = barrier_path(""), *readme = barrier_path("/README");
	FILE *out;

	if (directory && readme) {
		unlink(directory);
		mkdir(directory, 0700);
		out = fopen(readme, "we");
		if (out) {
			fputs(reason, out);
			fclose(out);
		}
	}
	free(readme);
	free(directory);
	user_alias_add();
}

void old_clients_unblock(void)
{
	char *directory = barrier_path(""), *readme = barrier_path("/README");

	if (directory && readme) {
		unlink(readme);
		rmdir(directory);
	}
	free(readme);
	free(directory);
	user_alias_remove_all();
}
