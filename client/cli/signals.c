/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/signals.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "proto/basics.h"

static const int stops[] = {SIGTSTP, SIGTTIN, SIGTTOU};

static int next_own(int)
{
	return signals_next();
}

static void stop_own(int)
{
	signals_stop();
}

int signals_open(void)
{
	sigset_t all;
	int fd;

	sigfillset(&all);
	fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
	if (fd < 0)
		die(EXIT_OS, "signalfd: %m");
	return fd;
}

struct signal_source signals_block(sigset_t *old)
{
	struct signal_source source = {.next = next_own, .stop = stop_own};
	sigset_t all;

	/* While SIGCHLD is ignored, as some parents leave it, waitpid(2) reports no child. */
	signal(SIGCHLD, SIG_DFL);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, old);
	source.fd = signals_open();
	return source;
}

static bool is_ignored(int signo)
{
	struct sigaction action;

	return sigaction(signo, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static void exit_by_signal(int signo)
{
	_exit(EXIT_SIGNAL + signo);
}

void signals_init(void)
{
	static const int endings[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};

	if (getpid() != 1)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(endings); i++)
		if (!is_ignored(endings[i]))
			signal(endings[i], exit_by_signal);
}

int signals_next(void)
{
	static const struct timespec at_once;
	sigset_t others, pending;
	int signo;

	sigfillset(&others);
	for (size_t i = 0; i < ARRAY_SIZE(stops); i++)
		if (!is_ignored(stops[i]))
			sigdelset(&others, stops[i]);
	while ((signo = sigtimedwait(&others, NULL, &at_once)) > 0)
		if (!is_ignored(signo))
			return signo;
	sigpending(&pending);
	for (size_t i = 0; i < ARRAY_SIZE(stops); i++)
		if (sigismember(&pending, stops[i]) == 1)
			return -stops[i];
	return 0;
}

bool signals_need_action(int signo)
{
	return signo != SIGCHLD && signo != SIGCONT && signo != SIGURG && signo != SIGWINCH;
}

int signals_take(const struct signal_source *source)
{
	int signo;

	do
		signo = source->next(source->fd);
	while (!signals_need_action(signo));
	return signo;
}

sigset_t signals_stop_set(void)
{
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_SIZE(stops); i++)
		sigaddset(&set, stops[i]);
	return set;
}

void signals_stop(void)
{
	sigset_t set = signals_stop_set(), old;

	sigprocmask(SIG_UNBLOCK, &set, &old);
	sigprocmask(SIG_SETMASK, &old, NULL);
}

void signals_die_of(int signo)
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
