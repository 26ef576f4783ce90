/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/background.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "conf/conf.h"
#include "proto/basics.h"
#include "upgrade/upgrade_state.h"
#include "util/alloc.h"
#include "util/log.h"

static int ready_fd = -1; /* the pipe on which the parent waits for background_ready() */

static bool is_kept(const char *variable)
{
	static const char *const kept[] = {"HOME=",	    "XDG_CONFIG_HOME=", "XDG_RUNTIME_DIR=",
					   "PATH=",	    "LD_LIBRARY_PATH=", "SSL_CERT_FILE=",
					   "SSL_CERT_DIR=", CONF_SAVED_VARIABLE};

	for (size_t i = 0; i < ARRAY_SIZE(kept); i++)
		if (strncmp(variable, kept[i], strlen(kept[i])) == 0)
			return true;
	return false;
}

/*
 * Executes the program again, with only a few environment variables and without the caller's
 * descriptors; in that second run, it just returns. Some CI servers kill each process that has the
 * variables of a finished job. And LD_PRELOAD would keep fakeroot(1) in the daemon. Variables with
 * absolute paths are saved under another name, since the configuration may refer to them.
 */
static void run_clean(const char *path, char *const *argv)
{
	static const char mark[] = "REDMUTEXD_CLEAN";
	char **variables;
	size_t n = 0;

	if (getenv(mark)) {
		unsetenv(mark);
		return;
	}
	while (environ[n])
		n++;
	variables = xcalloc(n + 2, sizeof(*variables));
	n = 0;
	variables[n++] = xasprintf("%s=1", mark);
	for (char **variable = environ; *variable; variable++) {
		const char *equals = strchr(*variable, '=');

		if (is_kept(*variable))
			variables[n++] = *variable;
		else if (equals && equals[1] == '/')
			variables[n++] = xasprintf(CONF_SAVED_VARIABLE "%s", *variable);
	}
	upgrade_close_on_exec();
	execve(path, argv, variables);
	log_error("cannot execute %s: %s", path, strerror(errno));
	_exit(EX_OSERR);
}

/* Lifts the limits of the caller's shell or service, as far as this user may. */
static void reset_limits(void)
{
	struct rlimit limit;

	for (int i = 0; i < RLIM_NLIMITS; i++) {
		if (getrlimit(i, &limit) < 0 || i == RLIMIT_STACK || i == RLIMIT_CORE)
			continue;
		limit.rlim_cur = limit.rlim_max;
		setrlimit(i, &limit);
	}
	/* musl's sched_setscheduler() always fails with ENOSYS. */
	pthread_setschedparam(pthread_self(), SCHED_OTHER, &(struct sched_param){0});
	setpriority(PRIO_PROCESS, 0, 0);
	umask(077);
}

/* Signals to the caller's process group must not reach the daemon, which serves others too. */
static void leave_caller(void)
{
	if (setsid() < 0 && setpgid(0, 0) < 0)
		log_warning("cannot leave the caller's process group: %s", strerror(errno));
}

void background_start(const char *path, char *const *argv)
{
	int fds[2], status;
	sigset_t none;
	pid_t pid;
	char byte;

	run_clean(path, argv);
	if (pipe2(fds, O_CLOEXEC) < 0 || (pid = fork()) < 0) {
		log_error("cannot fork: %s", strerror(errno));
		exit(EX_OSERR);
	}
	if (pid > 0) {
		close(fds[1]);
		if (read(fds[0], &byte, 1) == 1)
			_exit(EXIT_SUCCESS);
		waitpid(pid, &status, 0);
		_exit(WIFEXITED(status) ? WEXITSTATUS(status) : EX_SOFTWARE);
	}
	close(fds[0]);
	ready_fd = fds[1];
	log_to_both(); /* a client shows standard error only if the start fails */
	leave_caller();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	for (int number = 1; number < NSIG; number++)
		signal(number, SIG_DFL);
	reset_limits();
}

void background_end_output(void)
{
	int null;

	if (ready_fd < 0)
		return;
	log_to_journal();
	null = open("/dev/null", O_RDWR | O_CLOEXEC);
	/* The caller may wait for the end of these streams. Without /dev/null, our pipe will do. */
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		dup2(null >= 0 ? null : ready_fd, fd);
	if (null >= 0)
		close(null);
}

void background_ready(void)
{
	if (ready_fd < 0)
		return;
	if (write(ready_fd, "", 1) < 0)
		log_warning("the command that started the daemon has exited");
	close(ready_fd);
	ready_fd = -1;
}

static void close_inherited(void)
{
	const struct dirent *entry;
	DIR *dir = opendir("/proc/self/fd");

	if (!dir) {
		for (int fd = STDERR_FILENO + 1; fd < FD_SETSIZE; fd++)
			close(fd);
		return;
	}
	while ((entry = readdir(dir))) {
		const int fd = atoi(entry->d_name);

		if (fd > STDERR_FILENO && fd != dirfd(dir))
			close(fd);
	}
	closedir(dir);
}

void background_detach(void)
{
	const pid_t pid = fork();

	if (pid != 0)
		_exit(pid > 0 ? EXIT_SUCCESS : EX_OSERR);
	leave_caller();
	close_inherited();
	reset_limits();
	log_to_journal();
	if (chdir("/") < 0)
		log_warning("cannot change directory to /: %s", strerror(errno));
}
