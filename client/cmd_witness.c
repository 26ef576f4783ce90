/* SPDX-License-Identifier: MIT */
/* A process that gets the signals of the command's group. */
#include "config.h"

#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "client/cmd_witness.h"

enum {
	GROUP_MS = 5,	  /* the time in which a signal for a group reaches all its processes */
	ANSWER_MS = 1000, /* for the answer of a witness that somebody may have stopped */
	FRONT_MS = 10,	  /* between two looks at the front */
};

/*
 * Has this process got the signal, too? SIGCONT deletes pending stop signals, and a stop signal
 * deletes a pending SIGCONT, so any of these counts as that signal.
 */
static bool has_got(int signo)
{
	static const int jobs[] = {SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT};
	const struct timespec patience = {.tv_nsec = GROUP_MS * 1000000L};
	bool is_job = false;
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof(jobs) / sizeof(*jobs); i++) {
		sigaddset(&set, jobs[i]);
		is_job = is_job || signo == jobs[i];
	}
	if (!is_job)
		sigemptyset(&set);
	sigaddset(&set, signo);
	return sigtimedwait(&set, NULL, &patience) > 0;
}

/* As closefrom(3), which musl and glibc before 2.34 don't have. */
static void close_all_but_input(void)
{
	const struct dirent *entry;
	DIR *folder;

#ifdef SYS_close_range
	if (syscall(SYS_close_range, STDIN_FILENO + 1, ~0U, 0) == 0)
		return;
#endif
	folder = opendir("/proc/self/fd");
	if (folder == NULL)
		return;
	while ((entry = readdir(folder)) != NULL) {
		const int fd = atoi(entry->d_name);

		if (fd > STDIN_FILENO && fd != dirfd(folder))
			close(fd);
	}
	closedir(folder);
}

/* In the child, where all signals are blocked. */
static void be_witness(int fd, pid_t front, pid_t command)
{
	unsigned char signo;

	dup2(fd, STDIN_FILENO);
	close_all_but_input();
	while (read(STDIN_FILENO, &signo, 1) == 1) {
		signo = has_got(signo);
		send(STDIN_FILENO, &signo, 1, MSG_NOSIGNAL);
	}
	/* The guard was killed. The front ends the command, and this process too. */
	while (getppid() == front)
		poll(NULL, 0, FRONT_MS);
	kill(command, SIGKILL);
	_exit(0);
}

void witness_start(struct witness *witness, pid_t front, pid_t group, pid_t command)
{
	int fds[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) < 0)
		return;
	witness->fd = fds[0];
	witness->pid = fork();
	if (witness->pid == 0) {
		setpgid(0, group);
		be_witness(fds[1], front, command);
	}
	close(fds[1]);
}

bool witness_saw(const struct witness *witness, int signo)
{
	struct pollfd fd = {.fd = witness->fd, .events = POLLIN};
	unsigned char byte = (unsigned char)signo;

	return send(witness->fd, &byte, 1, MSG_NOSIGNAL) == 1 && poll(&fd, 1, ANSWER_MS) > 0 &&
	       recv(witness->fd, &byte, 1, MSG_DONTWAIT) == 1 && byte != 0;
}

void witness_end(struct witness *witness)
{
	if (witness->pid > 0) {
		kill(witness->pid, SIGKILL);
		waitpid(witness->pid, NULL, 0);
	}
	close(witness->fd);
	*witness = (struct witness)WITNESS_INIT;
}
