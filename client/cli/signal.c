/* SPDX-License-Identifier: MIT */
/* Blocks signals, so that the program can poll for them. There are no signal handlers. */
#include "config.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <time.h>

#include "client/cli/cmd.h"

static const int stops[] = {SIGTSTP, SIGTTIN, SIGTTOU};

int cmd_signals_block(sigset_t *old)
{
	sigset_t all;
	int fd;

	/* While SIGCHLD is ignored, as some parents leave it, waitpid(2) reports no child. */
	signal(SIGCHLD, SIG_DFL);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, old);
	fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
	if (fd < 0)
		cmd_die(EXIT_OS, "signalfd: %m");
	return fd;
}

static bool is_ignored(int signo)
{
	struct sigaction action;

	return sigaction(signo, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

int cmd_signal_next(void)
{
	static const struct timespec at_once;
	sigset_t others, pending;
	int signo;

	sigfillset(&others);
	for (size_t i = 0; i < COUNT(stops); i++)
		if (!is_ignored(stops[i]))
			sigdelset(&others, stops[i]);
	while ((signo = sigtimedwait(&others, NULL, &at_once)) > 0)
		if (!is_ignored(signo))
			return signo;
	sigpending(&pending);
	for (size_t i = 0; i < COUNT(stops); i++)
		if (sigismember(&pending, stops[i]) == 1)
			return -stops[i];
	return 0;
}

int cmd_obey(int (*next)(void))
{
	int signo;

	do
		signo = next();
	while (signo == SIGCHLD || signo == SIGCONT || signo == SIGURG || signo == SIGWINCH);
	return signo;
}

sigset_t stop_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < COUNT(stops); i++)
		sigaddset(&set, stops[i]);
	return set;
}

void cmd_stop(void)
{
	sigset_t set = stop_signals(), old;

	sigprocmask(SIG_UNBLOCK, &set, &old);
	sigprocmask(SIG_SETMASK, &old, NULL);
}

void cmd_die_of(int signo)
{
	sigset_t one;

	/* Writes no core file, and gives none to a core_pattern program. */
	setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
	prctl(PR_SET_DUMPABLE, 0);
	signal(signo, SIG_DFL);
	raise(signo);
	sigemptyset(&one);
	sigaddset(&one, signo);
	sigprocmask(SIG_UNBLOCK, &one, NULL);
}
