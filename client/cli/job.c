/* SPDX-License-Identifier: MIT */
/*
 * The job of a holder or waiter on this machine: its command line, its directory, and whether it
 * is busy. redmutex(1) reads these from /proc itself, so the daemon needs no rights for that.
 */
#include "config.h"

#include "client/cli/job.h"

#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/process.h"
#include "common/input.h"

enum { COMMAND_SIZE = 8192, WATCH_MS = 200 /* between two samples of the processor time */ };

struct job {
	struct process process;	      /* the one that the user has started */
	char arguments[COMMAND_SIZE]; /* the process's argv, each ending in NUL */
	const char *first, *end;      /* the arguments that belong to the job */
	char command[COMMAND_SIZE];   /* the job's arguments, quoted for a shell */
	char directory[PATH_MAX];     /* "": not known */
};

/* ---- the command line ---- */

/* Finds the process and its arguments. Return: false: it has ended, or is not visible. */
static bool find_process(const struct redmutex_info *info, struct job *job)
{
	/* Without `comm`, the client has disconnected, and the owner of the lock is the job. */
	const bool is_bound = info->comm[0] == '\0';
	const int64_t granted_ms = redmutex_now_us() / 1000 - info->held_ms;
	struct process *process = &job->process;

	if (info->host[0] != '\0' ||
	    !process_read(is_bound ? process_of_owner(info->owner) : (pid_t)info->pid, process))
		return false;
	/* The pid may belong to another pid namespace, or be in use again. */
	if (process->uid != info->uid || (!is_bound && strcmp(process->comm, info->comm) != 0) ||
	    (int64_t)process->start * 1000 / sysconf(_SC_CLK_TCK) > granted_ms)
		return false;
	if (process->is_guard && !(process_read(process->parent, process) && process->is_redmutex))
		return false;
	job->first = job->arguments;
	job->end = job->first + process_file(process->pid, "cmdline", job->arguments, COMMAND_SIZE);
	/* Of `redmutex run NAME -- COMMAND`, the job is COMMAND. */
	for (const char *at = job->first; at + sizeof("--") < job->end; at += strlen(at) + 1)
		if (process->is_redmutex && job->first == job->arguments && strcmp(at, "--") == 0)
			job->first = at + sizeof("--");
	return job->first < job->end;
}

static void put_quoted(FILE *to, const char *word)
{
	const bool quoted = word[0] == '\0' || strpbrk(word, " \t\n'\"\\$`!*?[]{}()<>|&;#~");

	fputs(quoted ? "'" : "", to);
	for (; *word != '\0'; word++)
		fprintf(to, *word == '\'' ? "'\\''" : "%c", *word);
	fputs(quoted ? "'" : "", to);
}

/* Return: false: /proc does not show the job, or the caller is neither its user nor root. */
static bool job_find(const struct redmutex_info *info, struct job *job)
{
	ssize_t len;
	FILE *to;

	if ((geteuid() != 0 && geteuid() != info->uid) || !find_process(info, job) ||
	    (to = fmemopen(job->command, COMMAND_SIZE, "w")) == NULL)
		return false;
	for (const char *at = job->first; at < job->end; at += strlen(at) + 1) {
		fputs(at == job->first ? "" : " ", to);
		put_quoted(to, at);
	}
	fclose(to);
	job->command[COMMAND_SIZE - 1] = '\0';
	len = readlink(text_of("/proc/%d/cwd", job->process.pid).s, job->directory, PATH_MAX - 1);
	job->directory[len > 0 ? len : 0] = '\0';
	return true;
}

struct text job_program(const struct redmutex_info *info)
{
	struct job job;
	const char *slash;

	if (!find_process(info, &job) || job.first == job.arguments)
		return (struct text){""};
	slash = strrchr(job.first, '/');
	return text_of("%.63s", slash != NULL ? slash + 1 : job.first);
}

/* ---- processor time ---- */

/* All processes but this one, sorted by pid. */
struct snapshot {
	struct process *list;
	size_t n;
};

static int compare_pids(const void *a, const void *b)
{
	return ((const struct process *)a)->pid - ((const struct process *)b)->pid;
}

static struct process *snapshot_find(const struct snapshot *all, pid_t pid)
{
	const struct process key = {.pid = pid};

	return bsearch(&key, all->list, all->n, sizeof(key), compare_pids);
}

static struct snapshot snapshot_take(void)
{
	struct snapshot all = {NULL, 0};
	glob_t paths = {0};

	glob("/proc/[0-9]*", GLOB_NOSORT, NULL, &paths);
	if ((all.list = calloc(paths.gl_pathc + 1, sizeof(*all.list))) == NULL)
		die(EXIT_OS, "calloc: %m");
	for (size_t i = 0; i < paths.gl_pathc; i++) {
		struct process *process = &all.list[all.n];

		all.n += process_read(atoi(paths.gl_pathv[i] + strlen("/proc/")), process) &&
			 process->pid != getpid();
		/* The guard of `redmutex run` wakes up by itself: ignore its CPU time. */
		if (process->is_guard)
			process->own_ticks = process->busy = 0;
	}
	globfree(&paths);
	qsort(all.list, all.n, sizeof(*all.list), compare_pids);
	return all;
}

/* Compares two snapshots. A process is busy if it or a descendant is new or used processor time. */
static struct snapshot snapshot_watch(void)
{
	const struct snapshot before = snapshot_take();
	struct snapshot now;

	poll(NULL, 0, WATCH_MS);
	now = snapshot_take();
	for (size_t i = 0; i < now.n; i++) {
		struct process *process = &now.list[i];
		const struct process *was = snapshot_find(&before, process->pid);

		if (!process->busy && was != NULL && was->own_ticks == process->own_ticks &&
		    was->reaped_ticks == process->reaped_ticks)
			continue;
		do
			process->busy = true;
		while ((process = snapshot_find(&now, process->parent)) != NULL && !process->busy);
	}
	free(before.list);
	return now;
}

/* The first call watches all processes for WATCH_MS; later calls reuse the result. */
static bool job_is_idle(const struct job *job)
{
	static struct snapshot all;
	const struct process *process;

	if (all.list == NULL)
		all = snapshot_watch();
	process = snapshot_find(&all, job->process.pid);
	return process != NULL && !process->busy;
}

/* ---- output ---- */

/* Return: @before, command and directory, valid until the next call. */
static const char *describe(const char *before, const struct job *job)
{
	static char text[2 * COMMAND_SIZE];
	char plain[sizeof(text)];

	snprintf(plain, sizeof(plain), job->directory[0] != '\0' ? "%.64s%s (in %s)" : "%.64s%s%s",
		 before, job->command, job->directory);
	return text_visible(plain, text, sizeof(text));
}

const char *job_text(const struct redmutex_info *info)
{
	struct job job;

	return job_find(info, &job) ? describe("", &job) : NULL;
}

const char *job_of_holder(const struct redmutex_info *info)
{
	const time_t since = time(NULL) - (time_t)(info->held_ms / 1000);
	char when[32];
	struct job job;
	struct tm tm;

	if (info->held_ms < 0 || !job_find(info, &job))
		return NULL;
	strftime(when, sizeof(when), info->held_ms < 12 * 3600000 ? "%H:%M:%S" : "%Y-%m-%d %H:%M",
		 localtime_r(&since, &tm));
	return describe(text_of("since %s, %s now: ", when, job_is_idle(&job) ? "idle" : "busy").s,
			&job);
}

void job_json(const struct redmutex_info *info)
{
	struct job job;

	if (!job_find(info, &job))
		return;
	json_text("command", job.command);
	json_text("directory", job.directory);
	if (info->held_ms >= 0)
		printf(",\"idle\":%s", job_is_idle(&job) ? "true" : "false");
}
