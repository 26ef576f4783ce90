/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_JOB_H
#define REDMUTEX_CLI_JOB_H
/* The job of a holder or waiter on this machine: its command, its directory, and its activity. */
#include "client/cli/text.h"

/* job_program - the name of the job's program, which every user may see; "": not known */
struct text job_program(const struct redmutex_info *info);

/*
 * job_text - command and directory, without control characters; valid until the next call
 *
 * Return: NULL if /proc does not show the job, or the caller is neither its user nor root.
 */
const char *job_text(const struct redmutex_info *info);

/*
 * job_of_holder - job_text(), plus when the holder got its lock and whether it is idle
 *
 * The first call of this function or job_json() for a holder takes 200 ms, to sample CPU time.
 */
const char *job_of_holder(const struct redmutex_info *info);

/* job_json - print the members `command` and `directory`, and for a holder `idle`, if known */
void job_json(const struct redmutex_info *info);

#endif
