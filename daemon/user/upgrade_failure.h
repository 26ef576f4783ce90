/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_UPGRADE_FAILURE_H
#define REDMUTEXD_USER_UPGRADE_FAILURE_H
/*
 * Tells the process that has asked for an upgrade why it has failed.
 *
 * The old daemon runs the new program for a compatibility check, but only logs the result. So the
 * check itself leaves a note in the state directory.
 */
#include <limits.h>
#include <sys/types.h>

struct upgrade_failure {
	pid_t pid; /* of the check */
	char reason[PATH_MAX];
};

/* For a check that has failed. The reason is the first error that it has printed. */
void upgrade_failure_write(void);

/* Return: false if there is no note. */
bool upgrade_failure_read(struct upgrade_failure *failure);

void upgrade_failure_remove(void);

#endif
