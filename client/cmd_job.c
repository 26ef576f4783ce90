/* SPDX-License-Identifier: MIT */
/* The command line, directory and activity of a holder or waiter, from /proc. */
#include "config.h"

#include "client/cmd_job.h"

#include <glob.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/cmd.h"
#include "client/cmd_run.h"
#include "client/cmd_tree.h"
#include "common/input.h"

enum { WATCH_MS = 200 }; /* between the two looks at the processor time */

/* ---- the command line ---- */

/* Finds the process that the user has started. Return: false: it has ended, or is not visible. */
static bool find_process(const struct redmutex_info *info, struct process *process)
{
	/* Without a name, the client has disconnected, and the process of the lock is the job. */
	const bool is_bound = info->comm[0] == '\0' && strncmp(info->owner, "pid:", 4) == 0;
	const int64_t pid = is_bound ? strtoll(info->owner + 4, NULL, 10) : info->pid;
	const int64_t granted_ms = redmutex_now_us() / 1000 - info->held_ms;

	if (info->host[0] != '\0' || (!is_bound && info->comm[0] == '\0') || pid <= 0 ||
	    !process_read((pid_t)pid, process))
		return false;
	/* The number may be one of another pid namespace, or in use again. */
	if (process->uid != info->uid || (!is_bound && strcmp(process->comm, info->comm) != 0) ||
	    (int64_t)process->start * 1000 / sysconf(_SC_CLK_TCK) > granted_ms)
		return false;
	return strcmp(process->comm, RUN_GUARD_NAME) != 0 ||
	       (process_read(process->parent, process) && strcmp(process->comm, "redmutex") == 0);
}

/*
 * Reads the arguments of a process, each with its NUL. Of `redmutex run NAME -- COMMAND`, the job
 * is COMMAND. @end: out. Return: the first argument of the job, or *end
 */
static const char *read_arguments(const struct process *process, char out[JOB_COMMAND_SIZE],
				  const char **end)
{
	char path[64];
	size_t len = 0;
	FILE *file;

	snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)process->pid);
	file = fopen(path, "re");
	if (file != NULL) {
		len = fread(out, 1, JOB_COMMAND_SIZE - 1, file);
		fclose(file);
	}
	out[len] = '\0';
	*end = out + len;
	if (strcmp(process->comm, "redmutex") != 0)
		return out;
	for (const char *at = out; at + sizeof("--") < *end; at += strlen(at) + 1)
		if (strcmp(at, "--") == 0)
			return at + sizeof("--");
	return out;
}

static void put_quoted(FILE *to, const char *word)
{
	if (word[0] != '\0' && strpbrk(word, " \t\n'\"\\$`!*?[]{}()<>|&;#~") == NULL) {
		fputs(word, to);
		return;
	}
	fputc('\'', to);
	for (; *word != '\0'; word++) {
		if (*word == '\'')
			fputs("'\\''", to);
		else
			fputc(*word, to);
	}
	fputc('\'', to);
}

bool job_find(const struct redmutex_info *info, struct job *job)
{
	char arguments[JOB_COMMAND_SIZE], path[64];
	struct process process;
	const char *first, *end;
	ssize_t len;
	FILE *to;

	if ((geteuid() != 0 && geteuid() != info->uid) || !find_process(info, &process))
		return false;
	first = read_arguments(&process, arguments, &end);
	to = first < end ? fmemopen(job->command, sizeof(job->command), "w") : NULL;
	if (to == NULL)
		return false;
	for (const char *at = first; at < end; at += strlen(at) + 1) {
		fputs(at == first ? "" : " ", to);
		put_quoted(to, at);
	}
	fclose(to);
	job->command[sizeof(job->command) - 1] = '\0';
	job->pid = process.pid;
	snprintf(path, sizeof(path), "/proc/%d/cwd", (int)process.pid);
	len = readlink(path, job->directory, sizeof(job->directory) - 1);
	job->directory[len > 0 ? len : 0] = '\0';
	return true;
}

void job_program(const struct redmutex_info *info, char *out, size_t size)
{
	char arguments[JOB_COMMAND_SIZE];
	struct process process;
	const char *first, *end, *slash;

	if (!find_process(info, &process))
		return;
	first = read_arguments(&process, arguments, &end);
	slash = strrchr(first, '/');
	if (first != arguments)
		snprintf(out, size, "%.*s", (int)size - 1, slash != NULL ? slash + 1 : first);
}

/* ---- processor time ---- */

struct usage {
	pid_t pid, parent;
	unsigned long long ticks; /* its own, and those of the children that it has reaped */
	bool is_busy;
};

struct usages {
	struct usage *list; /* by pid */
	size_t n;
};

static int compare_pids(const void *a, const void *b)
{
	return ((const struct usage *)a)->pid - ((const struct usage *)b)->pid;
}

static struct usage *usage_of(const struct usages *usages, pid_t pid)
{
	const struct usage key = {.pid = pid};

	return usages->n > 0 ? bsearch(&key, usages->list, usages->n, sizeof(key), compare_pids)
			     : NULL;
}

/* Return: false: the process has ended, or is this one. */
static bool usage_read(pid_t pid, struct usage *usage)
{
	struct process process;

	if (pid == getpid() || !process_read(pid, &process))
		return false;
	*usage =
		(struct usage){.pid = pid, .parent = process.parent, .ticks = process.reaped_ticks};
	/* The guard of `redmutex run` wakes up by itself, which is no work of the job. */
	if (strcmp(process.comm, RUN_GUARD_NAME) != 0) {
		usage->ticks += process.own_ticks;
		usage->is_busy = process.busy;
	}
	return true;
}

static struct usages usages_read(void)
{
	struct usages usages = {NULL, 0};
	glob_t paths;

	if (glob("/proc/[0-9]*", GLOB_NOSORT, NULL, &paths) != 0)
		return usages;
	usages.list = calloc(paths.gl_pathc, sizeof(*usages.list));
	if (usages.list == NULL)
		cmd_fatal("calloc");
	for (size_t i = 0; i < paths.gl_pathc; i++)
		usages.n += usage_read(atoi(paths.gl_pathv[i] + strlen("/proc/")),
				       &usages.list[usages.n]);
	globfree(&paths);
	qsort(usages.list, usages.n, sizeof(*usages.list), compare_pids);
	return usages;
}

/* Looks twice. A process is busy if it or a descendant is new, or has used processor time. */
static struct usages usages_watch(void)
{
	const struct usages before = usages_read();
	struct usages now;

	poll(NULL, 0, WATCH_MS);
	now = usages_read();
	for (size_t i = 0; i < now.n; i++) {
		struct usage *usage = &now.list[i];
		const struct usage *was = usage_of(&before, usage->pid);

		if (!usage->is_busy && was != NULL && was->ticks == usage->ticks)
			continue;
		do
			usage->is_busy = true;
		while ((usage = usage_of(&now, usage->parent)) != NULL && !usage->is_busy);
	}
	free(before.list);
	return now;
}

/* The first call looks at all processes twice; later ones use the result. */
static bool job_is_idle(const struct job *job)
{
	static struct usages usages;
	const struct usage *usage;

	if (usages.list == NULL)
		usages = usages_watch();
	usage = usage_of(&usages, job->pid);
	return usage != NULL && !usage->is_busy;
}

/* ---- output ---- */

const char *job_text(const struct job *job)
{
	static char text[2 * JOB_COMMAND_SIZE];
	char plain[sizeof(job->command) + sizeof(job->directory) + 8];

	snprintf(plain, sizeof(plain), job->directory[0] != '\0' ? "%s (in %s)" : "%s%s",
		 job->command, job->directory);
	return text_visible(plain, text, sizeof(text));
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

const char *job_of_holder(const struct redmutex_info *info)
{
	static char text[2 * JOB_COMMAND_SIZE + 64];
	const time_t since = time(NULL) - (time_t)(info->held_ms / 1000);
	char when[32];
	struct job job;
	struct tm tm;

	if (info->held_ms < 0 || !job_find(info, &job))
		return NULL;
	strftime(when, sizeof(when), info->held_ms < 12 * 3600000 ? "%H:%M:%S" : "%Y-%m-%d %H:%M",
		 localtime_r(&since, &tm));
	snprintf(text, sizeof(text), "since %s, %s now: %s", when,
		 job_is_idle(&job) ? "idle" : "busy", job_text(&job));
	return text;
}
