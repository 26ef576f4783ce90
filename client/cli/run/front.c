/* SPDX-License-Identifier: MIT */
/* The front of `run`: relays signals to the guard, and exits as the command did. See state.h. */
#include "config.h"

#include "client/cli/run/front.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/run/guard.h"
#include "client/cli/run/process_tree.h"

struct front {
	struct run *run;
	int guard_fd;
	sigset_t received;	  /* the signals that this process has received */
	struct guard_report last; /* the last GUARD_STARTED, GUARD_ENDED or GUARD_DETACHED */
	int lifelines[GUARD_N_LIFELINES]; /* kept open until the command's work has ended */
	size_t n_lifelines;
	bool must_flush; /* a GUARD_FLUSH is unanswered */
};

/* Receives a report without waiting, and keeps its descriptors. Return: as recv(2). */
static ssize_t receive_report(struct front *front, struct guard_report *report)
{
	union guard_control control;
	struct iovec bytes = {report, sizeof(*report)};
	struct msghdr message = {
		.msg_iov = &bytes,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = sizeof(control),
	};
	const ssize_t n = recvmsg(front->guard_fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	const struct cmsghdr *header = n > 0 ? CMSG_FIRSTHDR(&message) : NULL;

	if (header == NULL)
		return n;
	while (front->n_lifelines > 0)
		close(front->lifelines[--front->n_lifelines]);
	front->n_lifelines = (header->cmsg_len - CMSG_LEN(0)) / sizeof(int);
	memcpy(front->lifelines, CMSG_DATA(header), front->n_lifelines * sizeof(int));
	return n;
}

/* Return: true if the guard has answered a stop signal, or has ended. */
static bool read_reports(struct front *front)
{
	bool may_stop = false;

	for (;;) {
		struct guard_report report = {GUARD_MAY_STOP, 0};
		const ssize_t n = receive_report(front, &report);

		if (n == 0)
			return true;
		/* ECONNRESET comes once if the guard has ended without reading all signals. */
		if (n < 0 && errno != ECONNRESET)
			return may_stop;
		if (n < 0 || report.event == GUARD_MAY_STOP)
			may_stop = true;
		else if (report.event == GUARD_FLUSH)
			front->must_flush = true;
		else if (report.event != GUARD_LIFELINES)
			front->last = report;
	}
}

/* Stops this process, once the guard has left the queue and erased its line on the terminal. */
static void obey_stop(struct front *front, int signo)
{
	struct pollfd answer = {.fd = front->guard_fd, .events = POLLIN};

	/* No shell can continue the session leader's process group, as under `ssh -t`. The kernel
	 * stops that group only because the guard looks like a shell, so undo the stop. */
	if (getsid(0) == getpgrp() && getpgrp() != 0) {
		kill(0, SIGCONT);
		return;
	}
	send(front->guard_fd, &signo, sizeof(signo), MSG_NOSIGNAL);
	while (poll(&answer, 1, RUN_ANSWER_MS) > 0 && !read_reports(front))
		continue;
	signals_stop();
	/* This SIGCONT is relayed to resume the guard, even if no stop happened. One from raise(3)
	 * would overtake a pending SIGTERM, and the guard could then start the command. */
	kill(getpid(), SIGCONT);
}

static void relay_signals(struct front *front)
{
	int signo;

	while ((signo = signals_next()) > 0) {
		sigaddset(&front->received, signo);
		if (signo != SIGCHLD)
			send(front->guard_fd, &signo, sizeof(signo), MSG_NOSIGNAL);
	}
	if (signo < 0)
		obey_stop(front, signo);
}

static void flush_signals(struct front *front)
{
	const int signo = SIGCHLD;

	front->must_flush = false;
	relay_signals(front);
	send(front->guard_fd, &signo, sizeof(signo), MSG_NOSIGNAL);
	raise(SIGCHLD); /* relay_signals() may have taken the one for the guard's last report */
}

/*
 * Return: true if the guard has ended. A stopped guard is continued, since it has to watch the
 * leases.
 */
static bool reap_guard(pid_t guard, int *status)
{
	if (waitpid(guard, status, WNOHANG | WUNTRACED) != guard)
		return false;
	if (!WIFSTOPPED(*status))
		return true;
	kill(guard, SIGCONT);
	return false;
}

/* The guard was killed: kills the command and its work. Return: the exit status. */
static int replace_guard(const struct front *front, int guard_status)
{
	if (front->run->background != BACKGROUND_AWAIT)
		tree_leave_detached(front->last.value, TREE_ALL);
	if (tree_kill())
		print_notice("the helper process %s was killed, so the command was killed too",
			     GUARD_NAME);
	return WIFSIGNALED(guard_status) ? EXIT_SIGNAL + WTERMSIG(guard_status) : EXIT_OS;
}

/* Return: the exit status for a command that has ended with @status from waitpid(2). */
static int mirror_status(const struct front *front, int status)
{
	if (!WIFSIGNALED(status))
		return WEXITSTATUS(status);
	/* Die of the same signal: only then does a calling shell leave its loop on Ctrl-C. */
	if (sigismember(&front->received, WTERMSIG(status)) == 1)
		signals_die_of(WTERMSIG(status));
	return EXIT_SIGNAL + WTERMSIG(status);
}

/* Return: the socket to the guard. */
static int start_guard(struct run *run)
{
	int sockets[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) < 0 ||
	    (run->guard = fork()) < 0)
		die(EXIT_OS, "cannot fork: %m");
	if (run->guard == 0) {
		close(sockets[1]);
		/* Under gVisor, an inherited signalfd reports the signals of its creator. */
		guard_main(run, sockets[0], signals_open());
		connection_say_goodbye(run->conn);
		/* Returning to the front's group spares it a SIGHUP: see witness_stop(). */
		if (run->group != 0)
			setpgid(0, run->group);
		_exit(EXIT_DONE);
	}
	close(sockets[0]);
	return sockets[1];
}

int front_main(struct run *run)
{
	struct front front = {.run = run, .last = {GUARD_STARTED, 0}};
	struct pollfd signals = {.events = POLLIN};
	int guard_status = 0;
	bool guard_ended = false;
	char byte;

	if (readlink("/proc/self", &byte, 1) < 0)
		die(EXIT_OS, "cannot supervise the command: /proc is not mounted" HINT
			     "mount /proc, or use 'redmutex acquire --pid $$ NAME'");
	tree_leave_children();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	run->front = getpid();
	run->group = getpgrp();
	signals.fd = signals_block(&run->signals).fd;
	front.guard_fd = start_guard(run);
	sigemptyset(&front.received);

	while (!guard_ended && front.last.event != GUARD_DETACHED) {
		poll(&signals, 1, -1); /* the guard's last report comes with SIGCHLD */
		relay_signals(&front);
		guard_ended = reap_guard(run->guard, &guard_status);
		read_reports(&front); /* if the guard has ended, its last report has come */
		if (front.must_flush)
			flush_signals(&front);
	}
	relay_signals(&front); /* the signal that has ended the command may be pending here, too */
	if (front.last.event == GUARD_STARTED)
		return replace_guard(&front, guard_status);
	return mirror_status(&front, front.last.value);
}
