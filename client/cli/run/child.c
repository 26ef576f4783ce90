/* SPDX-License-Identifier: MIT */
/* The command of `redmutex run`: sets its environment, and starts it and the witness. */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "client/cli/run/run.h"

enum { STACK_SIZE = 65536, FRONT_MS = 10 /* how often the witness checks on the front */ };

static int fds[2] = {-1, -1}; /* a socket pair: [0] is the guard's, [1] the witness's */

/* ---- the environment ---- */

/* Sets the variable to a list with an item for each mutex, or unsets it if all items are empty.
 * @offset: where the item, a number, is in struct cmd_wait; 0: the item is the lock string */
static void set_list(const char *variable, size_t offset)
{
	char list[RUN_NAMES_MAX * REDMUTEX_LOCK_SIZE + 1], *at = list;

	for (const struct cmd_wait *wait = run.locks; wait < run.locks + run.n_locks; wait++) {
		const intmax_t number = offset > 0 ? *(const int64_t *)((char *)wait + offset) : 0;

		at += number > 0 ? sprintf(at, "%jd,", number)
				 : sprintf(at, "%s,", offset > 0 ? "" : wait->lock.lock);
	}
	at[-1] = '\0';
	if (list[strspn(list, ",")] != '\0')
		setenv(variable, list, 1);
	else
		unsetenv(variable);
}

void run_set_names(void)
{
	char names[run.n_locks * 2 * REDMUTEX_NAME_SIZE], *at = names;

	for (struct cmd_wait *wait = run.locks; wait < run.locks + run.n_locks; wait++) {
		const char *slot = cmd_outer_item("REDMUTEX_SLOT", wait->name);

		wait->lock.slot = slot != NULL ? atoi(slot) : 0; /* nested runs inherit the slot */
		/* Escape commas for name_take(). A name that is cut here gets no lock anyway. */
		for (size_t i = 0; i < REDMUTEX_NAME_SIZE - 1 && wait->name[i] != '\0'; i++) {
			if (wait->name[i] == ',')
				*at++ = '\\';
			*at++ = wait->name[i];
		}
		*at++ = ',';
	}
	at[-1] = '\0';
	setenv("REDMUTEX_NAME", names, 1);
}

void run_read_holder(void)
{
	if (run.holder.pid == 0)
		process_read(getpid(), &run.holder);
}

void run_set_environment(void)
{
	for (unsigned i = 0; i < run.n_locks; i++)
		cmd_add_held(run.locks[i].name);
	set_list("REDMUTEX_LOCK", 0);
	set_list("REDMUTEX_FENCE", offsetof(struct cmd_wait, lock.fence));
	set_list("REDMUTEX_SLOT", offsetof(struct cmd_wait, lock.slot));
}

/* ---- the witness; see run.h ---- */

/* Has this process got the signal, too? SIGCONT and the signals that stop a process delete each
 * other while they are pending, so any of these counts as that signal. */
static bool has_got(int signo)
{
	const struct timespec patience = {.tv_nsec = RUN_GROUP_MS * 1000000L};
	sigset_t set = stop_signals();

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
	unsigned char signo;
	pid_t parent;

	(void)arg;
	close(fds[0]);
	while (read(fds[1], &signo, 1) == 1) {
		signo = has_got(signo);
		send(fds[1], &signo, 1, MSG_NOSIGNAL);
	}
	/* The guard was killed. The front cleans up; if it dies too, kill the command here. */
	while ((parent = getppid()) == run.guard || parent == run.front)
		poll(NULL, 0, FRONT_MS);
	return run.command > 0 && kill(run.command, SIGKILL) < 0;
}

bool run_witness_saw(int signo)
{
	struct pollfd fd = {.fd = fds[0], .events = POLLIN};
	unsigned char byte = (unsigned char)signo;

	return run.witness > 0 && send(fds[0], &byte, 1, MSG_NOSIGNAL) == 1 &&
	       poll(&fd, 1, RUN_ANSWER_MS) > 0 && recv(fds[0], &byte, 1, MSG_DONTWAIT) == 1 &&
	       byte != 0;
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

/* Prints why a command can't be run. Return: the exit status, as in a shell. */
static int tell_failure(int error)
{
	const char *command = run.argv[0], *hint = "";

	if (command[0] == '-')
		hint = "; options of run stand before the name of the mutex";
	else if (strpbrk(command, " |&;<>") != NULL)
		hint = "; a shell runs such a text with: -c";
	else if (error == ENOENT && strchr(command, '/') == NULL)
		hint = "; it is in no folder of PATH";
	else if (error == EACCES)
		hint = "; try: chmod +x, or run it by its interpreter";
	cmd_complain("cannot execute %s: %s%s", command, strerror(error), hint);
	return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE;
}

int run_start_command(void)
{
	static _Alignas(16) char stack[STACK_SIZE]; /* of the witness */
	volatile int error = 0; /* set by the child, which shares the memory until it executes */
	pid_t pid;

	if (cmd.verbose)
		cmd_tell("executing %s", run.argv[0]);
	socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds);
	pid = vfork(); /* fork(2) would take a tenth of the time of `run` */
	if (pid == 0) {
		if (run.group != 0)
			setpgid(0, run.group);
		run.command = getpid();
		/* Started here, the witness misses no signal that the command gets. */
		if (fds[0] >= 0)
			run.witness = clone(be_witness, stack + STACK_SIZE,
					    CLONE_VM | CLONE_PARENT | SIGCHLD, NULL);
		sigprocmask(SIG_SETMASK, &run.signals, NULL);
		execute(run.argv);
		error = errno;
		/* Under qemu, the memory is not shared: only this status reports the failure. */
		_exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE);
	}
	if (pid < 0) {
		cmd_complain("cannot fork: %m");
		return EXIT_OS;
	}
	run.command = error == 0 ? pid : 0;
	if (error != 0)
		waitpid(pid, NULL, 0);
	return error != 0 ? tell_failure(error) : 0;
}

int run_without_guard(void)
{
	sigprocmask(SIG_SETMASK, NULL, &run.signals);
	cmd.lock.owner = REDMUTEX_OWNER_PID;
	cmd.lock.owner_pid = getpid();
	for (unsigned i = 0; i < run.n_locks; i++)
		cmd_wait_here(&run.locks[i]);
	run_set_environment();
	sigprocmask(SIG_SETMASK, &run.signals, NULL);
	execute(run.argv);
	return tell_failure(errno);
}
