/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_JOB_H
#define REDMUTEX_CLI_JOB_H
/*
 * The job of a holder or waiter on this machine: its command, its directory, and its activity.
 * The command reads these from /proc itself, so the daemon needs no rights for that.
 */
#include <limits.h>

#include "client/cli/text.h"
#include "common/process.h"

constexpr int JOB_ARGUMENTS_SIZE = 8192;

struct job {
	struct process process;		    /* the one that the user has started */
	char arguments[JOB_ARGUMENTS_SIZE]; /* its argv, each word ending in NUL */
	const char *end;		    /* of the arguments */
	const char *first;		    /* under `run`, the first word of its command */
	bool is_shell_text;		    /* `first` is the value of -c */
};

/* job_find - find the job of a holder or waiter. Return: false if /proc does not show it. */
bool job_find(const struct redmutex_info *info, struct job *job);

/* job_is_mine - true if the caller may see command and directory: it is the job's user, or root */
bool job_is_mine(const struct job *job);

/* process_of_owner - the process in the `owner` of a struct redmutex_info; -1: it names none */
pid_t process_of_owner(const char *owner);

/* job_program - the name of the job's program, which every user may see */
struct text job_program(const struct job *job);

/* job_command - the command line, quoted for a shell */
struct text job_command(const struct job *job);

/* directory_text - @path, with ~ for the home directory */
struct text directory_text(const char *path);
/* job_directory - the working directory, with ~ for the home directory; "": not known */
struct text job_directory(const struct job *job);

/*
 * job_is_idle - true if the job and its descendants use no processor time
 *
 * The first call watches all processes for 200 ms; later calls reuse the result.
 */
bool job_is_idle(const struct job *job);

/* job_remember - copy command and directory into @info, for job_json() after the job has exited */
void job_remember(struct redmutex_info *info);

/* job_json - print the members `command` and `directory`, and for a holder `idle`, if known */
void job_json(const struct redmutex_info *info);

#endif
