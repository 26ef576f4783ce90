/* SPDX-License-Identifier: MIT */
/* Locks that an ancestor of this process holds. */
#include "config.h"

#include "client/cli/nested.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/*
 * REDMUTEX_HELD has a word for each lock of a `redmutex run` around this process:
 * PID.START:MODE:SOCKET:NAME. PID and START are those of the guard of `run`; MODE is x or s; in
 * NAME, the space and % are percent-encoded. Return: the part behind START.
 */
static struct text held_word(const struct connection *conn, const char *name, bool shared)
{
	struct text word = text_of(":%c:%s:", shared ? 's' : 'x', connection_path(conn));

	for (char *at = word.s + strlen(":x:"); at[0] != '\0' && at[1] != '\0'; at++)
		if (*at <= ' ' || *at == ':')
			*at = '%';
	for (; *name != '\0'; name++)
		text_add(&word, strchr(" %", *name) ? "%%%02X" : "%c", *name);
	return word;
}

/* The nearest `redmutex run` around this process that runs its command under a lock of the mutex.
 * Return: its pid from REDMUTEX_HELD; 0: none is known. */
static pid_t find_run(const struct connection *conn, const char *name, bool shared)
{
	const char *value = getenv("REDMUTEX_HELD");
	const struct text held = held_word(conn, name, shared);
	char *words = value != NULL ? strdup(value) : NULL, *rest = words, *word;
	unsigned long long start;
	struct process process;
	int pid, end;
	pid_t found = 0;

	while ((word = strsep(&rest, " ")) != NULL)
		if (sscanf(word, "%d.%llu%n", &pid, &start, &end) == 2 &&
		    strcmp(word + end, held.s) == 0 && process_is_ancestor(pid) &&
		    process_read(pid, &process) && process.start == start)
			found = pid;
	free(words);
	return found;
}

/*
 * Is the holder of this lock an ancestor? A daemon in another pid namespace reports other pids,
 * so the process name must match, too.
 * @for_ever: the ancestor must keep the lock until this process ends, as `redmutex run` does.
 * A shell with `acquire --pid`, or a program with the library, may release it earlier.
 */
static bool is_held_by_ancestor(const struct connection *conn, const struct redmutex_info *info,
				bool for_ever)
{
	const bool shared = info->mode == REDMUTEX_MODE_SHARED;
	const pid_t owner = process_of_owner(info->owner), pid = (pid_t)info->pid;
	struct process process;

	if (info->holder != REDMUTEX_HOLDER_HERE)
		return false;
	/* `redmutex acquire --pid` has ended: the lock belongs to the process that it named. */
	if (owner >= 0)
		return process_is_ancestor(owner) &&
		       (!for_ever || find_run(conn, info->name, shared) == owner);
	if (strcmp(info->owner, "connection") != 0)
		return false;
	/* INFO names only one of several holders, and the front of `run` may have ended. */
	if ((shared && info->holders > 1) || !process_read(pid, &process))
		return find_run(conn, info->name, shared) > 0;
	/* Skip the parent, this guard's front: INFO may show our own lock before the grant does. */
	return process_is_ancestor(pid) && strcmp(process.comm, info->comm) == 0 &&
	       (!for_ever || (process.is_redmutex && pid != getppid()));
}

int nested_count_outer(struct connection *conn, const struct redmutex_info *info, bool for_ever)
{
	const struct redmutex_info *locks = info;
	const int n = info->slots > 1 ? connection_list_slots(conn, info, &locks) : 1;
	int count = 0;

	for (int i = 0; i < n; i++)
		count += is_held_by_ancestor(conn, &locks[i], for_ever);
	return count;
}

bool nested_applies(struct connection *conn, const struct wait_options *options, const char *name,
		    bool requested)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const bool shared = options->acquire.mode == REDMUTEX_MODE_SHARED;

	/* Below `--user run build -- make`, the Makefile or a hook may ask for `build` again. */
	if (!requested && !(conn->user && !options->no_wait && find_run(conn, name, shared) > 0))
		return false;
	return connection_ping(conn)->error == 0 && redmutex_info(conn->rm, name, &info) == 0 &&
	       info.mode == options->acquire.mode && nested_count_outer(conn, &info, false) > 0;
}

/* Nested runs exclude each other by locking a byte of the outer guard's /proc file: no cleanup. */
bool nested_take_turn(const struct connection *conn, const char *name, bool shared)
{
	struct flock byte = {.l_type = F_WRLCK, .l_len = 1};
	struct process process = {.parent = getppid()};
	pid_t outer = find_run(conn, name, false);
	int fd;

	/* Without REDMUTEX_HELD, as behind sudo(8), the outer guard is the nearest one. */
	while (outer == 0 && process.parent > 0 && process_read(process.parent, &process))
		outer = process.is_guard ? process.pid : 0;
	for (const char *c = name; *c != '\0'; c++)
		byte.l_start = (byte.l_start * 31 + *c) & INT32_MAX;
	if (shared || (fd = open(text_of("/proc/%d/comm", (int)outer).s, O_RDWR | O_CLOEXEC)) < 0 ||
	    fcntl(fd, F_OFD_SETLK, &byte) == 0 || errno != EAGAIN)
		return true;
	close(fd);
	return false;
}

void nested_export(const struct connection *conn, const struct process *holder, const char *name,
		   bool shared)
{
	const char *before = getenv("REDMUTEX_HELD");
	char *words;

	if (holder->pid == 0 ||
	    asprintf(&words, "%s%s%d.%llu%s", before != NULL ? before : "", before ? " " : "",
		     (int)holder->pid, holder->start, held_word(conn, name, shared).s) < 0)
		return;
	setenv("REDMUTEX_HELD", words, 1);
	free(words);
}
