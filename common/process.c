/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/process.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/basics.h"

constexpr int FLAG_EXITING = 0x4;
constexpr int FLAG_SIGNALED = 0x400; /* PF_*, see proc_pid_stat(5) */

/* @status: out, if not NULL: the status of the file. Return: as process_file(). */
static size_t read_text(const char *path, char *out, size_t size, struct stat *status)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const bool is_open = fd >= 0 && (status == NULL || fstat(fd, status) == 0);
	const ssize_t len = is_open ? read(fd, out, size - 1) : 0;

	if (fd >= 0)
		close(fd);
	out[max_i64(len, 0)] = '\0';
	return len > 0 ? (size_t)len : 0;
}

size_t process_file(pid_t pid, const char *name, char *out, size_t size)
{
	char path[128];

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
	return read_text(path, out, size, NULL);
}

bool comm_is_redmutex(const char *comm)
{
	static const char prefix[] = "redmutex-";
	const char *rest;

	if (strncmp(comm, prefix, strlen(prefix)) != 0)
		return strcmp(comm, "redmutex") == 0;
	rest = comm + strlen(prefix);
	return strcmp(rest, "linux-") == 0 || (rest[0] >= '0' && rest[0] <= '9');
}

bool process_set_name(const char *comm)
{
	bool is_set;
	int fd;

	if (prctl(PR_SET_NAME, comm) == 0)
		return true;
	fd = open("/proc/self/comm", O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	is_set = write(fd, comm, strlen(comm)) > 0;
	close(fd);
	return is_set;
}

static bool has_signal(unsigned long long mask, int signo)
{
	return (mask & 1ULL << (signo - 1)) != 0;
}

bool process_read(pid_t pid, struct process *process)
{
	/* The numbers of the fields in proc(5). NAME is in parentheses, and may hold any byte. */
	enum { STATE = 3, PARENT, GROUP, SESSION, TERMINAL, FLAGS = 9 };
	enum { UTIME = 14, STIME, CUTIME, CSTIME, THREADS = 20, START = 22 };
	enum { PENDING = 31, BLOCKED, IGNORED, CAUGHT };
	unsigned long long fields[CAUGHT + 1];
	char path[32], line[1024], *name, *rest, *at;
	struct stat status = {0};

	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	read_text(path, line, sizeof(line), &status);
	if ((name = strchr(line, '(')) == NULL || (rest = strrchr(name, ')')) == NULL)
		return false;
	at = rest + strlen(") R");
	for (int i = STATE + 1; i <= CAUGHT; i++)
		fields[i] = strtoull(at, &at, 10);
	*process = (struct process){
		.pid = pid,
		.parent = (pid_t)fields[PARENT],
		.group = (pid_t)fields[GROUP],
		.session = (pid_t)fields[SESSION],
		.has_terminal = fields[TERMINAL] != 0,
		.uid = status.st_uid,
		.start = fields[START],
		.own_ticks = fields[UTIME] + fields[STIME],
		.reaped_ticks = fields[CUTIME] + fields[CSTIME],
		.state = rest[2],
		.exiting = (fields[FLAGS] & FLAG_EXITING) != 0,
		/* A process whose first thread has ended is a zombie while other threads run. */
		.ended = (rest[2] == 'Z' || rest[2] == 'X') && fields[THREADS] <= 1,
		.busy = rest[2] == 'R' || rest[2] == 'D',
		.killed = (fields[FLAGS] & FLAG_SIGNALED) != 0 ||
			  has_signal(fields[PENDING], SIGKILL),
		.ignored_signals = fields[IGNORED],
		.caught_signals = fields[CAUGHT] | fields[BLOCKED],
	};
	snprintf(process->comm, sizeof(process->comm), "%.*s", (int)(rest - name - 1), name + 1);
	process->is_redmutex = comm_is_redmutex(process->comm);
	process->is_guard = strcmp(process->comm, GUARD_NAME) == 0;
	return true;
}

bool process_ignores(const struct process *process, int signo)
{
	return has_signal(process->ignored_signals, signo);
}

bool process_catches(const struct process *process, int signo)
{
	return has_signal(process->caught_signals, signo);
}

bool process_survives(const struct process *process, int signo)
{
	return process_ignores(process, signo) || process_catches(process, signo);
}

bool process_ignores_keyboard(const struct process *process)
{
	return process_ignores(process, SIGINT) && process_ignores(process, SIGQUIT);
}

bool process_getenv(pid_t pid, const char *name, char *out, size_t size)
{
	const size_t len = strlen(name);
	char path[32], *entry = NULL;
	size_t entry_size = 0;
	FILE *file;

	out[0] = '\0';
	snprintf(path, sizeof(path), "/proc/%d/environ", (int)pid);
	file = fopen(path, "re");
	if (file == NULL)
		return false;
	while (getdelim(&entry, &entry_size, '\0', file) > 0)
		if (strncmp(entry, name, len) == 0 && entry[len] == '=')
			snprintf(out, size, "%s", entry + len + 1);
	free(entry);
	fclose(file);
	return true;
}

bool process_is_ancestor(pid_t pid)
{
	struct process process = {.parent = getppid()};

	while (process.parent > 0 && process_read(process.parent, &process))
		if (process.pid == pid)
			return true;
	return false;
}

bool process_is_under_nohup(const struct process *process, const struct process *guard)
{
	return process_ignores(process, SIGHUP) && !process_ignores(guard, SIGHUP);
}

/* A process that may not be inspected belongs to another user, as is usual after sudo(8). */
static bool may_descend_from_sudo(const struct process *process, const struct process *guard)
{
	char command[256], inherited[sizeof(command)];

	if (!process_getenv(process->pid, "SUDO_COMMAND", command, sizeof(command)))
		return true;
	process_getenv(guard->pid, "SUDO_COMMAND", inherited, sizeof(inherited));
	return command[0] != '\0' && strcmp(command, inherited) != 0;
}

/*
 * On a terminal, sudo(8) starts a session, and in it a process group for its command. A process
 * that has detached itself is in the group that it has made, or in that of its session, unless
 * timeout(1) has made a group in between.
 */
static bool is_in_session_of_sudo(const struct process *process, const struct process *guard)
{
	struct process leader;

	if (!guard->has_terminal || process->group == process->session ||
	    process->group == process->pid)
		return false;
	if (process_read(process->session, &leader))
		return strcmp(leader.comm, "sudo") == 0;
	return may_descend_from_sudo(process, guard);
}

bool process_is_detached(const struct process *process, const struct process *guard)
{
	if (process_is_under_nohup(process, guard))
		return true;
	return process->session != guard->session && !is_in_session_of_sudo(process, guard);
}

int process_open_pidfd(pid_t pid)
{
	return (int)syscall(SYS_pidfd_open, pid, 0);
}

bool boot_id_read(char id[BOOT_ID_SIZE])
{
	return read_text(BOOT_ID_PATH, id, BOOT_ID_SIZE, NULL) > 0;
}
