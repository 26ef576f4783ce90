/* SPDX-License-Identifier: MIT */
/* The job of a holder or waiter on this machine, from /proc. */
#include "config.h"

#include "client/cli/job.h"

#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/json.h"
#include "client/cli/message.h"
#include "common/secrets.h"
#include "proto/basics.h"

constexpr int WATCH_MS = 200; /* between two samples of the processor time */

/* ---- the command line ---- */

static const char *next_word(const char *word)
{
	return word + strlen(word) + 1;
}

static const char *base_name(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL ? slash + 1 : path;
}

/* Return: the word after the first `--` in the arguments of redmutex(1), or else the first word. */
static const char *after_dashes(const struct job *job)
{
	for (const char *at = job->arguments; job->process.is_redmutex && at < job->end;
	     at = next_word(at))
		if (strcmp(at, "--") == 0 && next_word(at) < job->end)
			return next_word(at);
	return job->arguments;
}

/* Finds the command in the arguments of `run`. Without `--`, its name is the default note. */
static void find_command(struct job *job, const char *note)
{
	const char *at = job->arguments, *previous = "";

	job->first = after_dashes(job);
	job->is_shell_text = false;
	if (!job->process.is_redmutex)
		return;
	while (at < job->end && strcmp(at, "run") != 0)
		at = next_word(at);
	for (; at < job->end && strcmp(at, "--") != 0; previous = at, at = next_word(at)) {
		const char *next = next_word(at);
		const bool precedes_dashes = next < job->end && strcmp(next, "--") == 0;

		job->is_shell_text =
			strcmp(previous, "-c") == 0 || strcmp(previous, "--command") == 0;
		if (job->is_shell_text ||
		    (strcmp(base_name(at), note) == 0 && !precedes_dashes &&
		     strcmp(previous, "run") != 0 && strcmp(previous, "--note") != 0)) {
			job->first = at;
			return;
		}
	}
}

pid_t process_of_owner(const char *owner)
{
	return strncmp(owner, "pid:", 4) == 0 ? atoi(owner + 4) : -1;
}

/* A program that sets its title overwrites its arguments with one text, and pads it with NULs. */
static void drop_title_padding(struct job *job)
{
	const char *padding = next_word(job->arguments), *at = padding;

	while (at < job->end && *at == '\0')
		at++;
	/* A single empty word is more likely an argument. */
	if (at == job->end && at - padding > 1 && !job->process.is_redmutex) {
		job->end = padding;
		job->is_shell_text = true;
	}
}

/* After a restart of the daemon, the guard of `run` resumes the lock, which keeps its first pid. */
static bool has_reported_name(const struct process *process, const struct redmutex_info *info)
{
	return strcmp(process->comm, info->comm) == 0 ||
	       (process->is_redmutex && strcmp(info->comm, GUARD_NAME) == 0);
}

bool job_find(const struct redmutex_info *info, struct job *job)
{
	/* Without `comm`, the client has disconnected, and the owner of the lock is the job. */
	const bool is_bound = info->comm[0] == '\0';
	const int64_t granted_ms = redmutex_now_us() / 1000 - info->held_ms;
	struct process *process = &job->process;

	if (info->host[0] != '\0' ||
	    !process_read(is_bound ? process_of_owner(info->owner) : (pid_t)info->pid, process))
		return false;
	/* The pid may belong to another pid namespace, or be in use again. */
	if (process->uid != info->uid || (!is_bound && !has_reported_name(process, info)) ||
	    (int64_t)process->start * 1000 / sysconf(_SC_CLK_TCK) > granted_ms)
		return false;
	if (process->is_guard && !(process_read(process->parent, process) && process->is_redmutex))
		return false;
	job->end = job->arguments +
		   process_file(process->pid, "cmdline", job->arguments, sizeof(job->arguments));
	find_command(job, info->note);
	drop_title_padding(job);
	return job->first < job->end;
}

bool job_is_mine(const struct job *job)
{
	return geteuid() == 0 || geteuid() == job->process.uid;
}

struct text job_program(const struct job *job)
{
	if (job->first == job->arguments)
		return text_of("%s", job->process.is_redmutex ? "" : job->process.comm);
	return text_of("%.63s", job->is_shell_text ? "sh" : base_name(job->first));
}

static void put_quoted(FILE *to, const char *word)
{
	const bool quoted = word[0] == '\0' || strpbrk(word, " \t\n'\"\\$`!*?[]{}()<>|&;#~");

	fputs(quoted ? "'" : "", to);
	for (; *word != '\0'; word++)
		fprintf(to, *word == '\'' ? "'\\''" : "%c", *word);
	fputs(quoted ? "'" : "", to);
}

/* Writes the words from @first on into @out, quoted for a shell, and without their secrets. */
static void join_words(const struct job *job, const char *first, char *out, size_t size)
{
	const char *previous = "";
	char *line = NULL;
	size_t len;
	FILE *to = check_allocation(open_memstream(&line, &len));

	for (const char *at = first; at < job->end; previous = at, at = next_word(at)) {
		const bool is_script = is_shell_option(previous);
		char script[JOB_ARGUMENTS_SIZE];

		if (is_script)
			secrets_mask_text(at, script, sizeof(script));
		fputs(at == first ? "" : " ", to);
		put_quoted(to, is_script ? script : at);
	}
	fclose(to);
	secrets_mask_text(check_allocation(line), out, size);
	free(line);
}

struct text job_command(const struct job *job)
{
	struct text text;

	if (job->is_shell_text)
		return without_secrets(job->first);
	join_words(job, job->first, text.s, sizeof(text.s));
	return text;
}

static void read_directory(const struct job *job, char out[PATH_MAX])
{
	const ssize_t len =
		readlink(text_of("/proc/%d/cwd", job->process.pid).s, out, PATH_MAX - 1);

	out[max_i64(len, 0)] = '\0';
}

struct text directory_text(const char *path)
{
	const char *home = getenv("HOME");
	const size_t len = home != NULL ? strlen(home) : 0;

	if (len > 1 && strncmp(path, home, len) == 0 && (path[len] == '/' || path[len] == '\0'))
		return text_of("~%s", path + len);
	return text_of("%s", path);
}

struct text job_directory(const struct job *job)
{
	char path[PATH_MAX];

	read_directory(job, path);
	return directory_text(path);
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
	all.list = check_allocation(calloc(paths.gl_pathc + 1, sizeof(*all.list)));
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

bool job_is_idle(const struct job *job)
{
	static struct snapshot all;
	const struct process *process;

	if (all.list == NULL)
		all = snapshot_watch();
	process = snapshot_find(&all, job->process.pid);
	return process != NULL && !process->busy;
}

/* ---- JSON ---- */

void job_remember(struct redmutex_info *info)
{
	char directory[PATH_MAX];
	struct job job;

	if (!job_find(info, &job) || !job_is_mine(&job))
		return;
	join_words(&job, after_dashes(&job), info->command, sizeof(info->command));
	read_directory(&job, directory);
	if (strlen(directory) < sizeof(info->directory))
		strcpy(info->directory, directory);
}

void job_json(const struct redmutex_info *info)
{
	char command[JOB_ARGUMENTS_SIZE], directory[PATH_MAX];
	struct job job;

	if (!job_find(info, &job) || !job_is_mine(&job)) {
		json_text("command", info->command); /* of a kept place, or from job_remember() */
		json_text("directory", info->directory);
		return;
	}
	join_words(&job, after_dashes(&job), command, sizeof(command));
	read_directory(&job, directory);
	json_text("command", command[0] != '\0' ? command : info->command);
	json_text("directory", directory[0] != '\0' ? directory : info->directory);
	if (info->held_ms >= 0)
		printf(",\"idle\":%s", job_is_idle(&job) ? "true" : "false");
}
