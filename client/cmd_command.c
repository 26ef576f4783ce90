/* SPDX-License-Identifier: MIT */
/* The command of `redmutex run`: its environment, and its start. */
#include "config.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cmd_run.h"

/* Sets a list with an item for each mutex, or removes the variable if all items are empty.
 * @offset: of a number in struct cmd_wait; 0: the lock string */
static void set_list(const struct run_job *job, const char *variable, size_t offset)
{
	char list[RUN_NAMES_MAX * REDMUTEX_LOCK_SIZE + 1], *at = list;

	for (const struct cmd_wait *wait = job->locks; wait < job->locks + job->n_names; wait++) {
		const int64_t number = offset > 0 ? *(const int64_t *)((char *)wait + offset) : 0;

		at += number > 0 ? sprintf(at, "%lld,", (long long)number)
				 : sprintf(at, "%s,", offset > 0 ? "" : wait->lock.lock);
	}
	at[-1] = '\0';
	if (list[strspn(list, ",")] != '\0')
		setenv(variable, list, 1);
	else
		unsetenv(variable);
}

void run_set_environment(struct run_job *job)
{
	char names[RUN_NAMES_MAX * 2 * REDMUTEX_NAME_SIZE], *at = names;

	for (unsigned i = 0; i < job->n_names; i++) {
		const char *slot = cmd_outer_item("REDMUTEX_SLOT", job->names[i]);

		if (job->locks[i].nested && slot != NULL)
			job->locks[i].lock.slot = atoi(slot);
		at = name_put(stpcpy(at, i > 0 ? "," : ""), job->names[i]);
		cmd_add_held(job->names[i], job->line->lock.mode == REDMUTEX_MODE_SHARED);
	}
	setenv("REDMUTEX_NAME", names, 1);
	set_list(job, "REDMUTEX_LOCK", 0);
	set_list(job, "REDMUTEX_FENCE", offsetof(struct cmd_wait, lock.fence));
	set_list(job, "REDMUTEX_SLOT", offsetof(struct cmd_wait, lock.slot));
}

/* As execvp(3) of glibc. That of musl does not give a script without `#!` to the shell. */
static void execute(char **argv)
{
	size_t n = 1;

	execvp(argv[0], argv);
	if (errno != ENOEXEC)
		return;
	while (argv[n] != NULL)
		n++;

	char *words[n + 4]; /* a child of vfork(2) must not allocate */

	words[0] = "sh";
	words[1] = "-c";
	words[2] = "exec \"$0\" \"$@\"";
	memcpy(words + 3, argv, (n + 1) * sizeof(*argv));
	execv("/bin/sh", words);
	errno = ENOEXEC;
}

/* Prints why a command can't be run. Return: the exit status, as in a shell. */
static int tell_failure(const char *command, int error)
{
	const char *hint = "";

	if (command[0] == '-')
		hint = "; options of run stand before the name of the mutex";
	else if (strpbrk(command, " |&;<>") != NULL)
		hint = "; a shell runs such a text with: -c";
	else if (error == ENOENT && strchr(command, '/') == NULL)
		hint = "; it is in no folder of PATH";
	else if (error == EACCES)
		hint = "; try: chmod +x, or run it by its interpreter";
	cmd_complain("cannot execute %s: %s%s", command, strerror(error), hint);
	return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE;
}

pid_t run_start_command(const struct run_job *job, pid_t *witness, int *status)
{
	volatile int error = 0; /* set by the child, which shares the memory until it executes */
	pid_t pid;

	if (job->line->verbose)
		cmd_tell("executing %s", job->argv[0]);
	witness_prepare(job);
	pid = vfork(); /* a tenth of the time of `run` would go into fork(2) */
	if (pid == 0) {
		if (job->group != 0)
			setpgid(0, job->group);
		*witness = witness_start();
		sigprocmask(SIG_SETMASK, &job->signals, NULL);
		execute(job->argv);
		error = errno;
		/* Under qemu, the memory is not shared, and only this status tells. */
		_exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE);
	}
	if (pid > 0 && error == 0)
		return pid;
	if (pid < 0)
		cmd_complain("cannot fork: %s", strerror(errno));
	else
		waitpid(pid, NULL, 0);
	*status = pid < 0 ? EXIT_OS : tell_failure(job->argv[0], error);
	return 0;
}

int run_without_guard(struct run_job *job)
{
	sigprocmask(SIG_SETMASK, NULL, &job->signals);
	job->line->lock.owner = REDMUTEX_OWNER_PID;
	job->line->lock.owner_pid = getpid();
	for (unsigned i = 0; i < job->n_names; i++) {
		const int status = cmd_wait_here(&job->locks[i]);

		if (!job->locks[i].held)
			return status;
	}
	run_set_environment(job);
	sigprocmask(SIG_SETMASK, &job->signals, NULL);
	execute(job->argv);
	return tell_failure(job->argv[0], errno);
}
