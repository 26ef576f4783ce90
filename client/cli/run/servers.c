/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/servers.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/text.h"

/* ---- how a process was started ---- */

/*
 * bash puts the path of each program that it starts into the variable `_`. That is the only trace
 * of nohup(1) in a program that resets SIGHUP, as Node.js does.
 */
static bool has_launcher_variable(pid_t pid)
{
	const char *inherited = getenv("_"), *name;
	struct text path;

	process_getenv(pid, "_", path.s, sizeof(path.s));
	name = strrchr(path.s, '/');
	if (name == NULL || (inherited != NULL && strcmp(path.s, inherited) == 0))
		return false;
	return strcmp(name, "/nohup") == 0 || strcmp(name, "/setsid") == 0;
}

bool server_is_launched(const struct process *process, const struct process *guard, pid_t command)
{
	/* Below another parent, a session may be that of `su -c`, which runs a step. */
	const bool is_setsid_job = process->session == process->pid &&
				   (process->parent == guard->pid || process->parent == command) &&
				   process_ignores_keyboard(process) &&
				   !process_ignores_keyboard(guard);

	return is_setsid_job || process_is_under_nohup(process, guard) ||
	       has_launcher_variable(process->pid);
}

/* ---- pipes ---- */

/* @link: /proc/PID/fd/N, whose mode shows how the file is open */
static void add_pipe(struct server_pipes *pipes, const char *link)
{
	struct server_pipe *pipe = pipes->items;
	unsigned long long inode;
	char target[32] = "";
	struct stat status;

	if (readlink(link, target, sizeof(target) - 1) < 0 ||
	    sscanf(target, "pipe:[%llu]", &inode) != 1 || lstat(link, &status) < 0)
		return;
	while (pipe < pipes->items + pipes->n && pipe->inode != inode)
		pipe++;
	if (pipe == pipes->items + pipes->n)
		pipes->items[pipes->n++] = (struct server_pipe){.inode = inode};
	pipe->is_read |= (status.st_mode & S_IRUSR) != 0;
	pipe->is_written |= (status.st_mode & S_IWUSR) != 0;
	pipe->is_standard |= atoi(strrchr(link, '/') + 1) <= STDERR_FILENO;
}

void server_find_pipes(pid_t pid, struct server_pipes *pipes)
{
	glob_t links = {0};

	pipes->n = 0;
	glob(text_of("/proc/%d/fd/*", (int)pid).s, GLOB_NOSORT, NULL, &links);
	for (size_t i = 0; i < links.gl_pathc && pipes->n < SERVER_PIPES_MAX; i++)
		add_pipe(pipes, links.gl_pathv[i]);
	globfree(&links);
}

/* A pipe of which one process has both ends does not count: make(1) gives that to all its jobs. */
static bool writes_to(const struct server_pipes *writer, const struct server_pipes *reader,
		      bool only_standard)
{
	for (const struct server_pipe *out = writer->items; out < writer->items + writer->n;
	     out++) {
		if (out->is_read || (only_standard && !out->is_standard))
			continue;
		for (const struct server_pipe *in = reader->items; in < reader->items + reader->n;
		     in++)
			if (in->inode == out->inode && !in->is_written)
				return true;
	}
	return false;
}

bool server_needs(const struct server_pipes *server, const struct server_pipes *helper)
{
	/* A proxy needs both directions: in `ssh host dump | psql`, the master writes to a step. */
	return writes_to(server, helper, true) ||
	       (writes_to(server, helper, false) && writes_to(helper, server, false));
}
