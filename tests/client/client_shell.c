/* SPDX-License-Identifier: MIT */
/* Shell commands that use a daemon through redmutex(1). */
#include "config.h"

#include "client_shell.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define SECTIONS                                                                                   \
	"[mutex m]\nkey = m\n[mutex other]\nkey = other\n[mutex renewed]\nkey = r\nrenew = yes\n"  \
	"[mutex short]\nkey = s\nexpiration_in_seconds = 3\n[mutex job-*]\nurl = local:\n"         \
	"hold_seconds = 60\n[mutex two]\nkey = t\nslots = 2\n"                                     \
	"[mutex private]\nkey = p\nallow_users = root\n"                                           \
	"[mutex broken]\nkey = b\nurl = unix:///nonexistent/redis.sock\ncommand_timeout_ms = "     \
	"100\n"

struct daemon *daemon_;

void shell_spawn(const char *settings)
{
	daemon_ = daemon_spawn(settings, SECTIONS);
	ck_assert_int_eq(setenv("REDMUTEX_SOCKET", daemon_->socket_path, 1), 0);
	ck_assert_int_eq(setenv("D", daemon_->dir, 1), 0);
}

void shell_setup(void)
{
	shell_spawn("");
}

void shell_teardown(void)
{
	daemon_stop(daemon_);
}

void exec_shell(const char *text)
{
	sigset_t none;

	/* A shell lets its background jobs ignore some signals, and the tests may be such a job. */
	for (int signo = 1; signo < SIGRTMIN; signo++)
		signal(signo, SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	setenv("R", "exec " REDMUTEX, 1);
	setenv("X", REDMUTEX, 1);
	execl("/bin/sh", "sh", "-c", text, (char *)NULL);
	_exit(99);
}

pid_t start(const char *text)
{
	pid_t pid = fork();

	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		exec_shell(text);
	}
	return pid;
}

int status_of(pid_t pid)
{
	int status;

	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	return WIFSIGNALED(status) ? 1000 + WTERMSIG(status) : WEXITSTATUS(status);
}

int sh(const char *text)
{
	return status_of(start(text));
}

const char *output_of(const char *text)
{
	static char out[65536];
	int fds[2];
	size_t len = 0;
	ssize_t n;
	pid_t pid;

	ck_assert_int_eq(pipe(fds), 0);
	pid = fork();
	if (pid == 0) {
		dup2(fds[1], 1);
		dup2(fds[1], 2);
		close(fds[0]);
		close(fds[1]);
		exec_shell(text);
	}
	close(fds[1]);
	while ((n = read(fds[0], out + len, sizeof(out) - len - 1)) > 0)
		len += (size_t)n;
	close(fds[0]);
	status_of(pid);
	out[len] = '\0';
	if (len > 0 && out[len - 1] == '\n')
		out[len - 1] = '\0';
	return out;
}

void await_state(const char *name, const char *locked, int waiters)
{
	struct client *client = client_connect(daemon_);
	char pattern[64], count[64];

	snprintf(pattern, sizeof(pattern), "locked=%s ", locked);
	snprintf(count, sizeof(count), "waiters=%d", waiters);
	AWAIT(HARNESS_WAIT_MS,
	      strstr(REPLY_TO(client, "INFO %s", name), pattern) && strstr(client->line, count),
	      nap_ms(2), "%s has not come to %s %s: %s", name, pattern, count, client->line);
	client_close(client);
}

static bool read_pid(const char *path, long *pid)
{
	FILE *in = fopen(path, "r");
	const bool is_read = in != NULL && fscanf(in, "%ld\n", pid) == 1;

	if (in != NULL)
		fclose(in);
	return is_read;
}

pid_t await_pid(const char *file)
{
	char path[256];
	long pid = 0;

	snprintf(path, sizeof(path), "%s/%s", daemon_->dir, file);
	AWAIT(HARNESS_WAIT_MS, read_pid(path, &pid), nap_ms(2), "the command wrote no pid");
	ck_assert_int_eq(unlink(path), 0);
	return (pid_t)pid;
}

pid_t child_of(pid_t pid)
{
	char path[64];
	int child = 0;
	FILE *in;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/children", (int)pid, (int)pid);
	in = pid > 0 ? fopen(path, "r") : NULL;
	if (in == NULL)
		return 0;
	if (fscanf(in, "%d", &child) != 1)
		child = 0;
	fclose(in);
	return (pid_t)child;
}

char state_of(pid_t pid)
{
	char path[64], text[512] = "";
	const char *state;
	FILE *in;

	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	in = fopen(path, "r");
	if (in == NULL)
		return 'X';
	if (fgets(text, sizeof(text), in) == NULL)
		text[0] = '\0';
	fclose(in);
	state = strrchr(text, ')');
	return state != NULL ? state[2] : 'X';
}

bool is_alive(pid_t pid)
{
	return state_of(pid) != 'Z' && state_of(pid) != 'X';
}

pid_t guard_of(pid_t run)
{
	pid_t guard;

	AWAIT(HARNESS_WAIT_MS, (guard = child_of(run)) != 0, nap_ms(1), "there is no guard");
	return guard;
}

long size_of(const char *file)
{
	char path[256];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", daemon_->dir, file);
	return stat(path, &st) == 0 ? (long)st.st_size : 0;
}
