/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CMD_JOB_H
#define REDMUTEX_CMD_JOB_H
/*
 * The job of a holder or waiter on this machine: its command line, its directory, and whether it
 * works. The command reads all of that from /proc, so the daemon needs no rights for it.
 */
#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "client/redmutex.h"

enum { JOB_COMMAND_SIZE = 8192 };

struct job {
	pid_t pid;
	char command[JOB_COMMAND_SIZE]; /* with quotes, as a shell would read it */
	char directory[PATH_MAX];	/* "": not known */
};

/*
 * job_find - the job of the client that @info describes
 *
 * Return: false: /proc does not show it, or the caller is neither its user nor root.
 */
bool job_find(const struct redmutex_info *info, struct job *job);
/* job_program - the name of the job's program, which is no secret. @out: unchanged if not known */
void job_program(const struct redmutex_info *info, char *out, size_t size);
/* job_text - command and directory, without control characters; valid until the next call */
const char *job_text(const struct job *job);
/*
 * job_of_holder - the same for a holder, with the start of its lock and whether it is idle
 *
 * For the first holder, this function and job_json() watch the processes for a fifth of a second.
 * Return: NULL: the job is not known.
 */
const char *job_of_holder(const struct redmutex_info *info);
/* job_json - print the members `command` and `directory`, and for a holder `idle`, if known */
void job_json(const struct redmutex_info *info);

#endif
