/* SPDX-License-Identifier: MIT */
/* Starts the command of `run` and its witness; see state.h. */
#include "config.h"

#include "client/cli/run/child.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/run/program.h"

constexpr int WITNESS_STACK_SIZE = 65536;
constexpr int FRONT_CHECK_MS = 10; /* how often the witness checks on the front */
constexpr int AT_ONCE = 0x80;	   /* in a question to the witness: don't wait for the signal */

/* ---- the witness ---- */

/* True if this process got the signal, too. SIGCONT and the stop signals cancel each
 * other while they are pending, so any of these counts as that signal. */
static bool has_got(int signo, bool waits)
{
	const struct timespec patience = {.tv_nsec = waits ? RUN_GROUP_MS * 1000000L : 0};
	sigset_t set = signals_stop_set();

	sigaddset(&set, SIGCONT);
	if (sigismember(&set, signo) != 1)
		sigemptyset(&set);
	sigaddset(&set, signo);
	return sigtimedwait(&set, NULL, &patience) > 0;
}

/* The witness shares the guard's memory and errno. So it makes nothing but system calls, and only
 * while the guard waits. */
static int be_witness(void *arg)
{
	const struct run *run = arg;
	unsigned char signo;
	pid_t parent;

	close(run->witness_fds[0]);
	while (read(run->witness_fds[1], &signo, 1) == 1) {
		signo = has_got(signo & ~AT_ONCE, (signo & AT_ONCE) == 0);
		send(run->witness_fds[1], &signo, 1, MSG_NOSIGNAL);
	}
	/* The guard was killed. The front cleans up; if it dies too, kill the command here. */
	while ((parent = getppid()) == run->guard || parent == run->front)
		poll(NULL, 0, FRONT_CHECK_MS);
	return run->command > 0 && kill(run->command, SIGKILL) < 0;
}

/* Starts the witness where processes cannot share memory, as under qemu. It starts just after the
 * command, so a signal that the group gets in between reaches the command twice. */
static void fork_witness(struct run *run)
{
	run->witness = fork();
	if (run->witness == 0)
		_exit(be_witness(run));
	if (run->witness > 0 && run->group != 0)
		setpgid(run->witness, run->group);
}

bool witness_saw(const struct run *run, int signo)
{
	struct pollfd fd = {.fd = run->witness_fds[0], .events = POLLIN};
	unsigned char byte = (unsigned char)signo;

	return run->witness > 0 && send(run->witness_fds[0], &byte, 1, MSG_NOSIGNAL) == 1 &&
	       poll(&fd, 1, RUN_ANSWER_MS) > 0 &&
	       recv(run->witness_fds[0], &byte, 1, MSG_DONTWAIT) == 1 && byte != 0;
}

void witness_forget(const struct run *run, int signo)
{
	witness_saw(run, signo | AT_ONCE);
}

void witness_stop(struct run *run)
{
	if (run->witness > 0) {
		/* Move it out of the front's process group first. Its exit could otherwise orphan
		 * that group, as under cron: the kernel then sends SIGHUP if a member is stopped.
		 */
		setpgid(run->witness, run->guard);
		if (kill(run->witness, SIGKILL) == 0)
			waitpid(run->witness, NULL, 0);
	}
	run->witness = 0;
}

/* ---- the start ---- */

/* execvp(3) that passes a script without `#!` to the shell, as glibc does and musl does not. */
static void execute(char **argv)
{
	size_t n = 1;

	execvp(argv[0], argv);
	if (errno != ENOEXEC)
		return;
	while (argv[n] != NULL)
		n++;

	char *words[n + 4]; /* a child of vfork(2) must not allocate */

	words[0] = "sh";
	words[1] = "-c";
	words[2] = "exec \"$0\" \"$@\"";
	memcpy(words + 3, argv, (n + 1) * sizeof(*argv));
	execv("/bin/sh", words);
	errno = ENOEXEC;
}

/* Reports why the command cannot be executed. Return: the exit status. */
static int report_failure(const struct run *run, int error)
{
	const char *name = run->locks[0].name, *command = run->argv[0];
	/* In `run npm run build`, the lock is npm and the command is run. */
	const bool lacks_name = error == ENOENT && run->name_hint != NULL &&
				strpbrk(command, "/= ") == NULL && program_exists(name);

	if (!lacks_name)
		return program_report_error(command, error);
	print_error("command not found: '%s' ('%s' was taken as the lock name)" HINT "%s", command,
		    name, run->name_hint);
	return EXIT_NOT_FOUND;
}

int child_start(struct run *run)
{
	static alignas(16) char stack[WITNESS_STACK_SIZE];
	volatile int error = 0; /* set by the child, which shares the memory until it executes */
	pid_t pid;

	if (run->options.verbose)
		print_notice("executing %s", without_secrets(run->argv[0]).s);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, run->witness_fds) < 0)
		run->witness_fds[0] = -1; /* the command runs without a witness */
	/* NOLINTNEXTLINE(bugprone-unsafe-functions): fork(2) would take a tenth of run's time */
	pid = vfork();
	if (pid == 0) {
		if (run->group != 0)
			setpgid(0, run->group);
		run->command = getpid();
		/* Started here, the witness misses no signal that the command gets. */
		if (run->witness_fds[0] >= 0)
			run->witness = clone(be_witness, stack + sizeof(stack),
					     CLONE_VM | CLONE_PARENT | SIGCHLD, run);
		sigprocmask(SIG_SETMASK, &run->signals, NULL);
		execute(run->argv);
		error = errno;
		/* Under qemu, the memory is not shared: only this status reports the failure. */
		_exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE);
	}
	if (pid < 0) {
		print_error("cannot fork: %m");
		return EXIT_OS;
	}
	if (error != 0) {
		run->command = 0;
		waitpid(pid, NULL, 0);
		return report_failure(run, error);
	}
	run->command = pid;
	if (run->witness_fds[0] >= 0 && run->witness == 0)
		fork_witness(run);
	return 0;
}

int child_become(const struct run *run)
{
	sigprocmask(SIG_SETMASK, &run->signals, NULL);
	execute(run->argv);
	return report_failure(run, errno);
}
