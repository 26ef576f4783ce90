/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/old_jobs.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/job.h"
#include "client/cli/message.h"
#include "client/cli/text.h"
#include "common/process.h"

enum { RETRY_MS = 50 };

/* A word of REDMUTEX_HELD as release 0.4.0 writes it: PID.START:MODE:SOCKET:NAME. */
struct old_job {
	pid_t guard;
	struct text lock; /* from the colon before MODE */
};

/* @lock: ":MODE:SOCKET:NAME", where SOCKET has no colon, and NAME has its spaces and % encoded */
static bool has_name(const char *lock, const char *name)
{
	const char *colon = strchr(lock + strlen(":x:"), ':');
	struct text encoded = {""};

	for (; *name != '\0'; name++)
		text_add(&encoded, *name == ' ' || *name == '%' ? "%%%02X" : "%c", *name);
	return colon != NULL && strcmp(colon + 1, encoded.s) == 0;
}

/* Finds the innermost job of release 0.4.0 around this process that has a lock of this name. */
static bool find_job(const char *name, struct old_job *job)
{
	const char *held = getenv("REDMUTEX_HELD");
	char *words = held != NULL ? strdup(held) : NULL, *rest = words, *word;
	bool is_found = false;

	while ((word = strsep(&rest, " ")) != NULL) {
		char *end;
		const pid_t pid = (pid_t)strtol(word, &end, 10);
		const unsigned long long start = *end == '.' ? strtoull(end + 1, &end, 10) : 0;
		const bool has_mode = strncmp(end, ":x:", 3) == 0 || strncmp(end, ":s:", 3) == 0;

		if (has_mode && has_name(end, name) && process_is_ancestor(pid, start)) {
			*job = (struct old_job){pid, text_of("%s", end)};
			is_found = true;
		}
	}
	free(words);
	return is_found;
}

bool old_job_encloses(const char *name)
{
	struct old_job job;

	return find_job(name, &job);
}

/*
 * The guard whose file a nested command of release 0.4.0 would lock here.
 * Return: its pid, or 0 if there is none.
 */
static pid_t find_outer_guard(const char *name)
{
	struct process process = {.parent = getppid()};
	struct old_job job;

	if (find_job(name, &job))
		return job.guard;
	while (process.parent > 0 && process_read(process.parent, &process))
		if (process.is_guard)
			return process.pid;
	return 0;
}

bool old_job_take_turn(const char *name)
{
	const struct text path = text_of("/proc/%d/comm", (int)find_outer_guard(name));
	const int fd = open(path.s, O_RDONLY | O_CLOEXEC);
	struct flock byte = {.l_type = F_RDLCK, .l_len = 1};

	for (; *name != '\0'; name++)
		byte.l_start = (byte.l_start * 31 + *name) & INT32_MAX;
	if (fd < 0 || fcntl(fd, F_OFD_SETLK, &byte) == 0 || errno != EAGAIN)
		return true;
	close(fd);
	return false;
}

bool old_job_await_turn(struct lock_wait *wait)
{
	struct exchange *exchange = &wait->exchange;
	const struct signal_source *signals = exchange->signals;
	redmutex_t *rm = wait->conn->rm;

	while (!old_job_take_turn(wait->name)) {
		struct pollfd fds[2] = {{.fd = signals->fd, .events = POLLIN},
					{.fd = redmutex_fd(rm), .events = POLLIN}};

		if (redmutex_now_us() >= wait->options->deadline_us || *wait->aborted) {
			exchange->error = REDMUTEX_EALREADY_LOCKED;
			return false;
		}
		poll(fds, 2, RETRY_MS);
		redmutex_dispatch(rm);
		exchange->signo = fds[0].revents != 0 ? signals_take(signals) : 0;
		if (exchange->signo > 0)
			return false;
		if (exchange->signo < 0)
			signals->stop(signals->fd);
		exchange->signo = 0;
	}
	return true;
}

void old_job_export(const char *name)
{
	struct old_job job;
	struct process self;
	char *words;

	if (!find_job(name, &job) || !process_read(getpid(), &self))
		return;
	if (asprintf(&words, "%s %d.%llu%s", getenv("REDMUTEX_HELD"), (int)self.pid, self.start,
		     job.lock.s) < 0)
		return;
	setenv("REDMUTEX_HELD", words, 1);
	free(words);
}

/* @arg: out: true if the daemon is older than 0.5.0 */
static void note_version(redmutex_t *rm, const char *metric, const char *value, void *arg)
{
	static const char start[] = "redmutexd_build_info{version=\"";

	(void)rm, (void)value;
	if (strncmp(metric, start, strlen(start)) == 0)
		*(bool *)arg = strverscmp(metric + strlen(start), "0.5.0") < 0;
}

bool old_daemon_cannot_nest(struct lock_wait *wait)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	redmutex_t *rm = wait->conn->rm;
	bool is_old = false;
	pid_t owner;

	if (redmutex_can_resume(rm) != 0 || redmutex_info(rm, wait->name, &info) < 0 ||
	    info.holder != REDMUTEX_HOLDER_HERE)
		return false;
	owner = process_of_owner(info.owner);
	if (process_is_ancestor(owner > 0 ? owner : (pid_t)info.pid, 0))
		redmutex_stats(rm, note_version, &is_old);
	if (!is_old)
		return false;
	wait->exchange.error = REDMUTEX_EUNSUPPORTED;
	snprintf(wait->exchange.text, sizeof(wait->exchange.text),
		 "the running daemon is too old for nested locks" HINT
		 "upgrade it in place with SIGUSR2; see UPGRADE in redmutexd(8)");
	return true;
}
