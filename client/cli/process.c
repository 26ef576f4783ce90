/* SPDX-License-Identifier: MIT */
/* Facts about a process, from /proc. */
#include "config.h"

#include "client/cli/process.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/text.h"

size_t process_file(pid_t pid, const char *name, char *out, size_t size)
{
	const int fd = open(text_of("/proc/%d/%s", (int)pid, name).s, O_RDONLY | O_CLOEXEC);
	const ssize_t len = fd >= 0 ? read(fd, out, size - 1) : 0;

	if (fd >= 0)
		close(fd);
	out[len > 0 ? len : 0] = '\0';
	return len > 0 ? (size_t)len : 0;
}

pid_t process_of_owner(const char *owner)
{
	return strncmp(owner, "pid:", 4) == 0 ? atoi(owner + 4) : -1;
}

bool process_read(pid_t pid, struct process *process)
{
	/* The numbers of the fields in proc(5). NAME is in parentheses, and may hold any byte. */
	enum { STATE = 3, PARENT = 4, SESSION = 6, THREADS = 20, START = 22, IGNORED = 33 };
	enum { UTIME = 14, STIME, CUTIME, CSTIME };
	unsigned long long fields[IGNORED + 1];
	char line[1024], *name, *rest, *at;
	struct stat st;

	process_file(pid, "stat", line, sizeof(line));
	if ((name = strchr(line, '(')) == NULL || (rest = strrchr(name, ')')) == NULL ||
	    stat(text_of("/proc/%d/stat", (int)pid).s, &st) < 0)
		return false;
	at = rest + strlen(") R");
	for (int i = STATE + 1; i <= IGNORED; i++)
		fields[i] = strtoull(at, &at, 10);
	*process = (struct process){
		.pid = pid,
		.parent = (pid_t)fields[PARENT],
		.session = (pid_t)fields[SESSION],
		.uid = st.st_uid,
		.start = fields[START],
		.own_ticks = fields[UTIME] + fields[STIME],
		.reaped_ticks = fields[CUTIME] + fields[CSTIME],
		/* A process whose first thread has ended is a zombie while other threads run. */
		.ended = (rest[2] == 'Z' || rest[2] == 'X') && fields[THREADS] <= 1,
		.busy = rest[2] == 'R' || rest[2] == 'D',
		.stopped = rest[2] == 'T',
		.ignores_hangup = (fields[IGNORED] & 1ULL << (SIGHUP - 1)) != 0,
	};
	snprintf(process->comm, sizeof(process->comm), "%.*s", (int)(rest - name - 1), name + 1);
	process->is_redmutex = strcmp(process->comm, "redmutex") == 0;
	process->is_guard = strcmp(process->comm, GUARD_NAME) == 0;
	return true;
}
