/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/upgrade_failure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conf/conf.h"
#include "proto/basics.h"
#include "user/state.h"
#include "util/alloc.h"

/* The note is "PID REASON". As the target of a link, it appears whole or not at all. */
static const char link_name[] = "upgrade-failure";

constexpr int OUTPUT_SIZE = 16384;
constexpr int REASON_MAX = 1000; /* XFS allows 1024 bytes in a link */

static const char *first_error(char *output)
{
	const char *line;

	while ((line = strsep(&output, "\n")))
		if (line[0] && !strstr(line, CONF_WARNING))
			return line;
	return "the compatibility check has failed";
}

void upgrade_failure_write(void)
{
	char output[OUTPUT_SIZE];
	/* The old daemon collects the check's output in a file. */
	const ssize_t len = pread(STDERR_FILENO, output, sizeof(output) - 1, 0);
	char *note;

	output[max_i64(len, 0)] = '\0';
	note = xasprintf("%d %.*s", (int)getpid(), REASON_MAX, first_error(output));
	user_link_set(user_state_files(), link_name, note);
	free(note);
}

bool upgrade_failure_read(struct upgrade_failure *failure)
{
	char note[PATH_MAX], *rest;

	if (!user_link_read(user_state_files(), link_name, note))
		return false;
	failure->pid = (pid_t)strtol(note, &rest, 10);
	snprintf(failure->reason, sizeof(failure->reason), "%s", rest + strspn(rest, " "));
	return true;
}

void upgrade_failure_remove(void)
{
	user_link_set(user_state_files(), link_name, NULL);
}
