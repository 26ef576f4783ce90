/* SPDX-License-Identifier: MIT */
/* The witness of `redmutex run`; see cmd_run.h. */
#include "config.h"

#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "client/cmd_run.h"

enum { STACK_SIZE = 65536, FRONT_MS = 10 /* between two looks at the front */ };

static int fds[2] = {-1, -1}; /* the guard's end of a socket, and that of the witness */
static pid_t front, guard, command;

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

/* Shares the guard's memory, errno too: it makes only system calls, and while the guard waits. */
static int be_witness(void *arg)
{
	unsigned char signo;
	pid_t parent;

	(void)arg;
	close(fds[0]);
	while (read(fds[1], &signo, 1) == 1) {
		signo = has_got(signo);
		send(fds[1], &signo, 1, MSG_NOSIGNAL);
	}
	/* The guard was killed. The front ends the command, and this process too. */
	while ((parent = getppid()) == guard || parent == front)
		poll(NULL, 0, FRONT_MS);
	return kill(command, SIGKILL);
}

void witness_prepare(const struct run_job *job)
{
	front = job->front;
	guard = getpid();
	socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds);
}

pid_t witness_start(void)
{
	static _Alignas(16) char stack[STACK_SIZE];

	command = getpid();
	return fds[0] < 0 ? -1
			  : clone(be_witness, stack + STACK_SIZE, CLONE_VM | CLONE_PARENT | SIGCHLD,
				  NULL);
}

bool witness_saw(pid_t witness, int signo)
{
	struct pollfd fd = {.fd = fds[0], .events = POLLIN};
	unsigned char byte = (unsigned char)signo;

	return witness > 0 && send(fds[0], &byte, 1, MSG_NOSIGNAL) == 1 &&
	       poll(&fd, 1, RUN_ANSWER_MS) > 0 && recv(fds[0], &byte, 1, MSG_DONTWAIT) == 1 &&
	       byte != 0;
}
