/* SPDX-License-Identifier: MIT */
/* The witness of `redmutex run`; see cmd_run.h. */
#include "config.h"

#include <poll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "client/cmd_run.h"

enum { FRONT_MS = 10 }; /* between two looks at the front */

static int witness_fd = -1;

/* Has this process got the signal, too? SIGCONT and the signals that stop a process delete each
 * other while they are pending, so any of these counts as that signal. */
static bool has_got(int signo)
{
	const struct timespec patience = {.tv_nsec = RUN_GROUP_MS * 1000000L};
	sigset_t set;

	cmd_stop_signals(&set);
	sigaddset(&set, SIGCONT);
	if (sigismember(&set, signo) != 1)
		sigemptyset(&set);
	sigaddset(&set, signo);
	return sigtimedwait(&set, NULL, &patience) > 0;
}

pid_t witness_start(const struct run_job *job, pid_t command)
{
	const pid_t guard = getpid();
	unsigned char signo;
	int fds[2];
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) < 0)
		return -1;
	witness_fd = fds[0];
	if ((pid = fork()) != 0) {
		run_join_group(job, pid);
		close(fds[1]);
		return pid;
	}
	close(fds[0]);
	while (read(fds[1], &signo, 1) == 1) {
		signo = has_got(signo);
		send(fds[1], &signo, 1, MSG_NOSIGNAL);
	}
	/* The guard was killed. The front ends the command, and this process too. */
	while ((pid = getppid()) == guard || pid == job->front)
		poll(NULL, 0, FRONT_MS);
	kill(command, SIGKILL);
	_exit(0);
}

bool witness_saw(int signo)
{
	struct pollfd fd = {.fd = witness_fd, .events = POLLIN};
	unsigned char byte = (unsigned char)signo;

	return send(witness_fd, &byte, 1, MSG_NOSIGNAL) == 1 && poll(&fd, 1, RUN_ANSWER_MS) > 0 &&
	       recv(witness_fd, &byte, 1, MSG_DONTWAIT) == 1 && byte != 0;
}
