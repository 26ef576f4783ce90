/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "upgrade/handover_state.h"
#include "user/state.h"
#include "util/alloc.h"
#include "util/log.h"

/* ------------------------------------------------------------------ configuration */

/* Return: the folder that a variable names; NULL if it is not this user's. After su(1) or sudo(8),
 * variables may still name the folders of another user. */
static const char *own_directory(const char *variable)
{
	const char *directory = getenv(variable);
	struct stat st;

	return directory && directory[0] == '/' && stat(directory, &st) == 0 &&
			       st.st_uid == geteuid()
		       ? directory
		       : NULL;
}

/* Return: the path of the user's configuration file, to be freed; NULL: there is none. */
static char *find_file(void)
{
	const char *directory = own_directory("XDG_CONFIG_HOME"), *home = own_directory("HOME");
	const struct passwd *user = home ? NULL : getpwuid((uid_t)user_socket_uid());
	char *path;

	if (directory)
		path = xasprintf("%s/redmutexd.ini", directory);
	else
		path = xasprintf("%s/.config/redmutexd.ini", home   ? home
							     : user ? user->pw_dir
								    : "");
	if (access(path, F_OK) == 0 || errno != ENOENT)
		return path;
	free(path);
	return NULL;
}

struct conf *user_daemon_load(const char *path, conf_error_fn *fault)
{
	char *found = path ? NULL : find_file(), *socket_path, *state_file;
	struct conf *conf;

	user_daemon_is_outdated(path);
	if (path || found)
		conf = conf_load(path ? path : found, fault, NULL);
	else
		conf = conf_load_text("[mutex *]\nurl = local:\n", fault);
	free(found);
	if (conf) {
		socket_path = xasprintf("/tmp/redmutexd-%lu/redmutexd.sock", user_socket_uid());
		state_file = user_state_file(socket_path);
		conf_set_socket(conf, socket_path, state_file);
		free(state_file);
		free(socket_path);
	}
	return conf;
}

bool user_daemon_is_outdated(const char *path)
{
	static struct stat last;
	char *found = path ? NULL : find_file();
	struct stat now = {0};
	bool is_outdated;

	if (path || found)
		stat(path ? path : found, &now);
	free(found);
	is_outdated = now.st_ino != last.st_ino || now.st_size != last.st_size ||
		      now.st_mtim.tv_sec != last.st_mtim.tv_sec ||
		      now.st_mtim.tv_nsec != last.st_mtim.tv_nsec;
	last = now;
	return is_outdated;
}

/* ------------------------------------------------------------------ in the background */

static int ready_fd = -1; /* the pipe on which the parent waits for background_ready() */

/*
 * Executes the program again, with only a few environment variables and without the caller's
 * descriptors; in that second run, it just returns. Some CI servers kill each process that has the
 * variables of a finished job. And LD_PRELOAD would keep fakeroot(1) in the daemon.
 */
static void run_clean(const char *path, char **argv)
{
	static const char mark[] = "REDMUTEXD_CLEAN";
	static const char *const kept[] = {
		mark, "HOME", "XDG_CONFIG_HOME", "XDG_RUNTIME_DIR", "PATH", "LD_LIBRARY_PATH"};
	char *variables[sizeof(kept) / sizeof(*kept) + 1] = {NULL};
	size_t n = 0;

	if (getenv(mark)) {
		unsetenv(mark);
		return;
	}
	setenv(mark, "1", 1);
	for (size_t i = 0; i < sizeof(kept) / sizeof(*kept); i++)
		if (getenv(kept[i]))
			variables[n++] = xasprintf("%s=%s", kept[i], getenv(kept[i]));
	handover_close_on_exec();
	execve(path, argv, variables);
	log_error("%s: %s", path, strerror(errno));
	exit(EX_OSERR);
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
	sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
	setpriority(PRIO_PROCESS, 0, 0);
	umask(077);
}

void background_start(const char *path, char **argv)
{
	int fds[2], status;
	sigset_t none;
	pid_t pid;
	char byte;

	run_clean(path, argv);
	if (pipe2(fds, O_CLOEXEC) < 0 || (pid = fork()) < 0) {
		log_error("can't go to the background: %s", strerror(errno));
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
	setsid();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	for (int number = 1; number < NSIG; number++)
		signal(number, SIG_DFL);
	reset_limits();
}

void background_ready(void)
{
	int null;

	if (ready_fd < 0)
		return;
	log_to_journal();
	null = open("/dev/null", O_RDWR | O_CLOEXEC);
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		dup2(null, fd);
	close(null);
	if (write(ready_fd, "", 1) < 0)
		log_warning("the command that started this daemon is gone");
	close(ready_fd);
	ready_fd = -1;
}
