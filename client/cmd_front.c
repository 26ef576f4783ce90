/* SPDX-License-Identifier: MIT */
/* The front of `redmutex run`; see cmd_run.h. */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cmd_run.h"
#include "client/cmd_tree.h"

struct front {
	int guard_fd;
	sigset_t got;	       /* signals that this process has received */
	pid_t command;	       /* 0: not started */
	struct run_report end; /* the report of the end; until then, its event is RUN_STARTED */
};

static void tell_guard(struct front *front, int signo)
{
	const unsigned char number = (unsigned char)signo;

	sigaddset(&front->got, signo);
	send(front->guard_fd, &number, 1, MSG_NOSIGNAL);
}

/* Reads the reports of the guard. Return: has it answered a stop signal, or ended? */
static bool hear_guard(struct front *front)
{
	struct run_report report;
	bool may_stop = false;
	ssize_t n;

	/* ECONNRESET comes once if the guard has ended without reading all signals. */
	while ((n = recv(front->guard_fd, &report, sizeof(report), MSG_DONTWAIT)) > 0 ||
	       (n < 0 && errno == ECONNRESET)) {
		if (n < 0 || report.event == RUN_MAY_STOP)
			may_stop = true;
		else if (report.event == RUN_STARTED)
			front->command = report.value;
		else
			front->end = report;
	}
	return may_stop || n == 0;
}

/* Relays all pending signals to the guard. Before this process stops, it waits for the guard to
 * give up its place in the queue and to erase its line on the terminal. */
static void relay_signals(struct front *front)
{
	struct pollfd answer = {.fd = front->guard_fd, .events = POLLIN};
	int signo;

	while ((signo = cmd_signal_next()) > 0)
		if (signo != SIGCHLD)
			tell_guard(front, signo);
	/* No shell could continue the first group of a session, as that of `ssh -t`. The kernel
	 * would not stop it, but the guard looks like such a shell. */
	if (signo < 0 && getsid(0) == getpgrp() && getpgrp() != 0) {
		kill(0, SIGCONT);
	} else if (signo < 0) {
		tell_guard(front, -signo);
		while (poll(&answer, 1, RUN_ANSWER_MS) > 0 && !hear_guard(front))
			continue;
		cmd_stop();
		raise(SIGCONT); /* for the guard, also if this process was not stopped */
	}
}

/* Has the guard ended? If it was stopped instead, continues it: it has to watch the leases. */
static bool has_ended(pid_t guard, int *status)
{
	if (waitpid(guard, status, WNOHANG | WUNTRACED) != guard)
		return false;
	if (!WIFSTOPPED(*status))
		return true;
	kill(guard, SIGCONT);
	return false;
}

static void become_guard(struct run_job *job, int fd)
{
	prctl(PR_SET_NAME, RUN_GUARD_NAME);
	memset(cmd_title, 0, cmd_title_size);
	snprintf(cmd_title, cmd_title_size, "%s", RUN_GUARD_NAME);
	if (job->group != 0)
		setpgid(0, 0);
	redmutex_take_over(job->line->rm);
	run_guard(job, fd);
	_exit(EXIT_DONE);
}

/* The guard was killed: ends what the command has started. Return: the exit status. */
static int replace_guard(const struct front *front, const struct run_job *job, int status)
{
	if (job->line->rest != CMD_AWAIT_REST)
		tree_leave_services(front->command, TREE_ALL);
	if (tree_kill())
		cmd_tell("%s was killed: ended the command", RUN_GUARD_NAME);
	return WIFSIGNALED(status) ? EXIT_SIGNAL + WTERMSIG(status) : EXIT_OS;
}

int run_front(struct run_job *job)
{
	struct front front = {.end.event = RUN_STARTED};
	struct pollfd signals = {.events = POLLIN};
	int sockets[2], status = 0;
	bool ended = false;
	pid_t guard;

	if (access("/proc/self/stat", R_OK) < 0) {
		cmd_complain(
			"/proc is not mounted, and without it nobody could end what the command "
			"starts; mount it, or take the lock by: redmutex acquire --pid $$ NAME");
		return EXIT_OS;
	}
	tree_leave_children();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	job->front = getpid();
	job->group = getpgrp();
	signals.fd = cmd_signals_block(&job->signals);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) < 0 ||
	    (guard = fork()) < 0)
		cmd_fatal("cannot start");
	if (guard == 0) {
		close(sockets[1]);
		become_guard(job, sockets[0]);
	}
	close(sockets[0]);
	front.guard_fd = sockets[1];
	sigemptyset(&front.got);
	while (!ended && front.end.event != RUN_GOES_ON) {
		poll(&signals, 1, -1); /* a report can wait until SIGCHLD comes */
		relay_signals(&front);
		/* At the end of the guard, its last report has come. */
		ended = has_ended(guard, &status);
		hear_guard(&front);
	}
	relay_signals(&front); /* what has ended the command may have come here, too */
	if (front.end.event == RUN_STARTED)
		return replace_guard(&front, job, status);
	status = front.end.value;
	if (!WIFSIGNALED(status))
		return WEXITSTATUS(status);
	/* A shell ends its loop when it sees that this process died of the keyboard's signal. */
	if (sigismember(&front.got, WTERMSIG(status)) == 1)
		cmd_die_of(WTERMSIG(status));
	return EXIT_SIGNAL + WTERMSIG(status);
}
