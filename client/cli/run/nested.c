/* SPDX-License-Identifier: MIT */
/* Locks that an ancestor of this process holds. */
#include "config.h"

#include "client/cli/run/run.h"

#include <errno.h>
#include <fcntl.h>

/*
 * REDMUTEX_HELD has a word for each lock of a `redmutex run` around this process:
 * PID.START:MODE:SOCKET:NAME. PID and START are those of the guard of `run`; MODE is x or s; in
 * NAME, the space and % are percent-encoded. Return: the part behind START.
 */
static struct text held_word(const char *name, bool shared)
{
	struct text word = text_of(":%c:%s:", shared ? 's' : 'x', cmd_socket_path());

	for (char *at = word.s + strlen(":x:"); at[0] != '\0' && at[1] != '\0'; at++)
		if (*at <= ' ' || *at == ':')
			*at = '%';
	for (; *name != '\0'; name++)
		text_add(&word, strchr(" %", *name) ? "%%%02X" : "%c", *name);
	return word;
}

/* The nearest `redmutex run` around this process that runs its command under a lock of the mutex.
 * Return: its pid from REDMUTEX_HELD; 0: none is known. */
static pid_t find_run(const char *name, bool shared)
{
	const char *value = getenv("REDMUTEX_HELD");
	const struct text held = held_word(name, shared);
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
static bool is_around(const struct redmutex_info *info, bool for_ever)
{
	const bool shared = info->mode == REDMUTEX_MODE_SHARED;
	const pid_t owner = process_of_owner(info->owner), pid = (pid_t)info->pid;
	struct process process;

	if (info->holder != REDMUTEX_HOLDER_HERE)
		return false;
	/* `redmutex acquire --pid` has ended: the lock belongs to the process that it named. */
	if (owner >= 0)
		return process_is_ancestor(owner) &&
		       (!for_ever || find_run(info->name, shared) == owner);
	if (strcmp(info->owner, "connection") != 0)
		return false;
	/* INFO names only one of several holders, and the front of `run` may have ended. */
	if ((shared && info->holders > 1) || !process_read(pid, &process))
		return find_run(info->name, shared) > 0;
	/* Skip the parent, this guard's front: INFO may show our own lock before the grant does. */
	return process_is_ancestor(pid) && strcmp(process.comm, info->comm) == 0 &&
	       (!for_ever || (process.is_redmutex && pid != getppid()));
}

int cmd_held_around(const struct redmutex_info *info, bool for_ever)
{
	const struct redmutex_info *locks = info;
	int count = 0;

	for (int i = 0, n = info->slots > 1 ? cmd_list_slots(info, &locks) : 1; i < n; i++)
		count += is_around(&locks[i], for_ever);
	return count;
}

bool cmd_is_nested(const char *name)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const bool shared = cmd.lock.mode == REDMUTEX_MODE_SHARED;

	/* Below `--user run build -- make`, the Makefile or a hook may ask for `build` again. */
	if (!cmd.nested && !(cmd.user && !cmd.no_wait && find_run(name, shared) > 0))
		return false;
	return cmd_await_pong()->error == 0 && redmutex_info(cmd.rm, name, &info) == 0 &&
	       info.mode == cmd.lock.mode && cmd_held_around(&info, false) > 0;
}

/* Nested runs exclude each other by locking a byte of the outer guard's /proc file: no cleanup. */
bool cmd_take_turn(const char *name)
{
	struct flock byte = {.l_type = F_WRLCK, .l_len = 1};
	struct process process = {.parent = getppid()};
	pid_t outer = find_run(name, false);
	int fd;

	/* Without REDMUTEX_HELD, as behind sudo(8), the outer guard is the nearest one. */
	while (outer == 0 && process.parent > 0 && process_read(process.parent, &process))
		outer = process.is_guard ? process.pid : 0;
	for (const char *c = name; *c != '\0'; c++)
		byte.l_start = (byte.l_start * 31 + *c) & INT32_MAX;
	if (cmd.lock.mode == REDMUTEX_MODE_SHARED ||
	    (fd = open(text_of("/proc/%d/comm", (int)outer).s, O_RDWR | O_CLOEXEC)) < 0 ||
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
	item = next != NULL ? item : NULL;
	free(copy);
	return item;
}

void cmd_add_held(const char *name)
{
	const char *before = getenv("REDMUTEX_HELD");
	char *words;

	if (run.holder.pid == 0 ||
	    asprintf(&words, "%s%s%d.%llu%s", before != NULL ? before : "", before ? " " : "",
		     (int)run.holder.pid, run.holder.start,
		     held_word(name, cmd.lock.mode == REDMUTEX_MODE_SHARED).s) < 0)
		return;
	setenv("REDMUTEX_HELD", words, 1);
	free(words);
}
