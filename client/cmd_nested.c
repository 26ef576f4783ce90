/* SPDX-License-Identifier: MIT */
/* Locks that an ancestor of this process holds. */
#include "config.h"

#include "client/cmd_run.h"
#include "client/cmd_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { HELD_SIZE = 256 + 3 * REDMUTEX_NAME_SIZE };

/*
 * REDMUTEX_HELD has a word for each lock of a `redmutex run` around this process:
 * PID.START:MODE:SOCKET:NAME. PID and START are those of the guard of `run`; MODE is x or s; in
 * NAME, the space and % are percent-encoded. Writes the part behind START.
 */
static void write_held(char *out, size_t size, const char *name, bool shared)
{
	size_t n = (size_t)snprintf(out, size, ":%c:%s", shared ? 's' : 'x', cmd_socket_path());

	for (size_t i = 3; i < n && i < size; i++)
		if (out[i] <= ' ' || out[i] == ':')
			out[i] = '%';
	if (n < size)
		n += (size_t)snprintf(out + n, size - n, ":");
	for (; *name != '\0' && n < size; name++)
		n += (size_t)snprintf(out + n, size - n, strchr(" %", *name) ? "%%%02X" : "%c",
				      *name);
}

/*
 * The nearest `redmutex run` around this process that runs its command under a lock of the mutex.
 * Return: its pid from REDMUTEX_HELD; 0: none is known.
 */
static pid_t find_run(const char *name, bool shared)
{
	const char *value = getenv("REDMUTEX_HELD");
	char held[HELD_SIZE], *words, *rest, *word;
	unsigned long long start;
	struct process process;
	int pid, end;
	pid_t found = 0;

	write_held(held, sizeof(held), name, shared);
	words = rest = value != NULL ? strdup(value) : NULL;
	while ((word = strsep(&rest, " ")) != NULL)
		if (sscanf(word, "%d.%llu%n", &pid, &start, &end) == 2 &&
		    strcmp(word + end, held) == 0 && process_is_ancestor(pid) &&
		    process_read(pid, &process) && process.start == start)
			found = pid;
	free(words);
	return found;
}

/*
 * Is the holder of this lock an ancestor? A daemon in another pid namespace has other numbers for
 * processes, so the name must match, too.
 * @for_ever: does it keep the lock until this process ends? So does `redmutex run`. A shell with
 * `acquire --pid`, or a program with the library, may release it.
 */
static bool is_around(const struct redmutex_info *info, bool for_ever)
{
	const bool shared = info->mode == REDMUTEX_MODE_SHARED;
	long long pid = info->pid;
	struct process process;

	if (info->holder != REDMUTEX_HOLDER_HERE)
		return false;
	/* `redmutex acquire --pid` has ended: the lock belongs to the process that it named. */
	if (sscanf(info->owner, "pid:%lld", &pid) == 1)
		return process_is_ancestor((pid_t)pid) &&
		       (!for_ever || find_run(info->name, shared) == pid);
	if (strcmp(info->owner, "connection") != 0)
		return false;
	/* INFO names only one of several holders, and the first process of `run` may have left. */
	if ((shared && info->holders > 1) || !process_read((pid_t)pid, &process))
		return find_run(info->name, shared) > 0;
	/* A parent of that name is this guard's own front: INFO may show a grant before it comes.
	 */
	return process_is_ancestor((pid_t)pid) && strcmp(process.comm, info->comm) == 0 &&
	       (!for_ever || (strcmp(process.comm, "redmutex") == 0 && pid != getppid()));
}

struct count {
	bool for_ever;
	int n;
};

static void count_slot(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	struct count *count = arg;

	(void)rm;
	count->n += info->slot > 0 && is_around(info, count->for_ever);
}

int cmd_held_around(redmutex_t *rm, const struct redmutex_info *info, bool for_ever)
{
	struct count count = {.for_ever = for_ever};

	if (info->slots <= 1)
		return is_around(info, for_ever);
	cmd_list_one(rm, info->name, count_slot, &count);
	return count.n;
}

bool cmd_is_nested(struct cmd_line *line, const char *name)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const bool shared = line->lock.mode == REDMUTEX_MODE_SHARED;
	const char *text;

	/* Below `--user run build -- make`, the Makefile or a hook may ask for `build` again. */
	if (!line->nested && !(cmd_is_user() && !line->no_wait && find_run(name, shared) > 0))
		return false;
	return cmd_await_pong(line, &text) == 0 && redmutex_info(line->rm, name, &info) == 0 &&
	       (info.mode == REDMUTEX_MODE_SHARED) == shared &&
	       cmd_held_around(line->rm, &info, false) > 0;
}

/* The calls lock a byte of a file that exists as long as the outer guard: nothing is left over. */
bool cmd_take_turn(const struct cmd_line *line, const char *name)
{
	struct flock byte = {.l_type = F_WRLCK, .l_len = 1};
	struct process process = {.parent = getppid()};
	pid_t run = find_run(name, false);
	char path[40];
	int fd;

	/* Without REDMUTEX_HELD, as behind sudo(8), the outer guard is the nearest one. */
	while (run == 0 && process.parent > 0 && process_read(process.parent, &process))
		if (strcmp(process.comm, RUN_GUARD_NAME) == 0)
			run = process.pid;
	snprintf(path, sizeof(path), "/proc/%d/comm", (int)run);
	for (const char *c = name; *c != '\0'; c++)
		byte.l_start = (byte.l_start * 31 + *c) & INT32_MAX;
	if (line->lock.mode == REDMUTEX_MODE_SHARED || (fd = open(path, O_RDWR | O_CLOEXEC)) < 0 ||
	    fcntl(fd, F_OFD_SETLK, &byte) == 0 || errno != EAGAIN)
		return true;
	close(fd);
	return false;
}

const char *cmd_outer_item(const char *variable, const char *name)
{
	const char *names = getenv("REDMUTEX_NAME"), *item = getenv(variable), *next;
	char *copy = names != NULL ? strdup(names) : NULL, *rest = copy;

	while ((next = name_take(&rest, true)) != NULL && item != NULL && strcmp(next, name) != 0) {
		item = strchr(item, ',');
		item += item != NULL;
	}
	if (next == NULL)
		item = NULL;
	free(copy);
	return item;
}

void cmd_add_held(const char *name, bool shared)
{
	const char *before = getenv("REDMUTEX_HELD");
	char held[HELD_SIZE], *words = NULL;
	struct process self;

	write_held(held, sizeof(held), name, shared);
	if (process_read(getpid(), &self) &&
	    asprintf(&words, "%s%s%d.%llu%s", before != NULL ? before : "",
		     before != NULL ? " " : "", (int)self.pid, self.start, held) >= 0)
		setenv("REDMUTEX_HELD", words, 1);
	free(words);
}
