/* SPDX-License-Identifier: MIT */
/* redmutex run: its arguments, and the front. See run.h for what it does. */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "client/cli/run/run.h"

struct run_job run;

/* ---- the front ---- */

static int guard_fd;
static sigset_t got;				 /* signals that this process has received */
static struct run_report end = {RUN_STARTED, 0}; /* the last report other than RUN_MAY_STOP */

/* Reads the reports of the guard. Return: has it answered a stop signal, or ended? */
static bool hear_guard(void)
{
	struct run_report report;
	bool may_stop = false;
	ssize_t n;

	/* ECONNRESET comes once if the guard has ended without reading all signals. */
	while ((n = recv(guard_fd, &report, sizeof(report), MSG_DONTWAIT)) > 0 ||
	       (n < 0 && errno == ECONNRESET)) {
		if (n < 0 || report.event == RUN_MAY_STOP)
			may_stop = true;
		else
			end = report;
	}
	return may_stop || n == 0;
}

/* Relays all pending signals to the guard. Before this process stops, it waits for the guard to
 * give up its place in the queue and to erase its line on the terminal. */
static void relay_signals(void)
{
	struct pollfd answer = {.fd = guard_fd, .events = POLLIN};
	int signo;

	while ((signo = cmd_signal_next()) > 0) {
		sigaddset(&got, signo);
		if (signo != SIGCHLD)
			send(guard_fd, &signo, sizeof(signo), MSG_NOSIGNAL);
	}
	/* No shell can continue the session leader's process group, as under `ssh -t`. The kernel
	 * stops that group only because the guard looks like a shell: so undo the stop. */
	if (signo < 0 && getsid(0) == getpgrp() && getpgrp() != 0) {
		kill(0, SIGCONT);
	} else if (signo < 0) {
		send(guard_fd, &signo, sizeof(signo), MSG_NOSIGNAL);
		while (poll(&answer, 1, RUN_ANSWER_MS) > 0 && !hear_guard())
			continue;
		cmd_stop();
		raise(SIGCONT); /* is relayed to resume the guard, even if no stop happened */
	}
}

/* Has the guard ended? If it was stopped instead, continues it: it has to watch the leases. */
static bool has_ended(int *status)
{
	if (waitpid(run.guard, status, WNOHANG | WUNTRACED) != run.guard)
		return false;
	if (!WIFSTOPPED(*status))
		return true;
	kill(run.guard, SIGCONT);
	return false;
}

/* The guard was killed: kills the command and its work. Return: the exit status. */
static int replace_guard(int status)
{
	if (cmd.rest != CMD_AWAIT_REST)
		tree_leave_services(end.value, TREE_ALL);
	if (tree_kill())
		cmd_tell("%s was killed: ended the command", RUN_GUARD_NAME);
	return WIFSIGNALED(status) ? EXIT_SIGNAL + WTERMSIG(status) : EXIT_OS;
}

/* Starts the guard, and becomes the front. Return: the exit status. */
static int run_front(void)
{
	struct pollfd signals = {.events = POLLIN};
	int sockets[2], status = 0;
	bool ended = false;

	if (readlink("/proc/self", &(char){0}, 1) < 0)
		cmd_die(EXIT_OS,
			"/proc is not mounted, and without it nobody could end what the command "
			"starts; mount it, or take the lock by: redmutex acquire --pid $$ NAME");
	tree_leave_children();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	run.front = getpid();
	run.group = getpgrp();
	signals.fd = cmd_signals_block(&run.signals);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) < 0 ||
	    (run.guard = fork()) < 0)
		cmd_die(EXIT_OS, "cannot start: %m");
	if (run.guard == 0) {
		close(sockets[1]);
		run_guard(sockets[0], signals.fd);
		setpgid(0, run.group); /* spares that group a SIGHUP: see end_witness() */
		_exit(EXIT_DONE);
	}
	close(sockets[0]);
	guard_fd = sockets[1];
	sigemptyset(&got);
	while (!ended && end.event != RUN_GOES_ON) {
		poll(&signals, 1, -1); /* the guard's last report comes with SIGCHLD */
		relay_signals();
		ended = has_ended(&status);
		hear_guard(); /* if the guard has ended, its last report has come */
	}
	relay_signals(); /* the signal that has ended the command may be pending here, too */
	if (end.event == RUN_STARTED)
		return replace_guard(status);
	status = end.value;
	if (!WIFSIGNALED(status))
		return WEXITSTATUS(status);
	/* Die of the same signal: only then does a calling shell leave its loop on Ctrl-C. */
	if (sigismember(&got, WTERMSIG(status)) == 1)
		cmd_die_of(WTERMSIG(status));
	return EXIT_SIGNAL + WTERMSIG(status);
}

/* ---- the arguments ---- */

/* Return: the command of `-c TEXT`. */
static char **shell_command(void)
{
	static char *argv[] = {NULL, "-c", NULL, NULL};
	char *shell = getenv("SHELL");
	const char *name = shell != NULL ? strrchr(shell, '/') : NULL;

	/* nologin and false exit with 1 at once, which would look like a mutex that is locked. */
	if (name != NULL && (strcmp(name, "/nologin") == 0 || strcmp(name, "/false") == 0))
		cmd_die(EXIT_CANNOT_EXECUTE,
			"-c: %s, from SHELL in the environment, runs no command; try: "
			"SHELL=/bin/sh redmutex ...",
			shell);
	argv[0] = shell != NULL && shell[0] != '\0' ? shell : "/bin/sh";
	argv[2] = cmd.shell_text;
	return argv;
}

/* The default note of the lock: the command's name, or the first word of a shell text. */
static const char *name_command(void)
{
	static const char in_paths[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
				       "0123456789._-+/";
	static char name[REDMUTEX_NOTE_SIZE + 1];
	const char *text = cmd.shell_text ? cmd.shell_text + strspn(cmd.shell_text, " \t\n") : "";
	size_t len = strspn(text, in_paths);
	const char *slash;

	if (len == 0 || strchr(" \t\n;&|<>()", text[len]) == NULL)
		len = strlen(text = run.argv[0]);
	slash = memrchr(text, '/', len - 1);
	len -= slash != NULL ? slash + 1 - text : 0;
	memcpy(name, slash != NULL ? slash + 1 : text, least(len, sizeof(name) - 1));
	name[note_fitting(name)] = '\0';
	return name;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const struct cmd_wait *)a)->name, ((const struct cmd_wait *)b)->name);
}

/* Fills run.locks from `a,b,c`. */
static void split_names(char *text)
{
	for (char *name; (name = name_take(&text, true)) != NULL;) {
		if (run.n_locks == RUN_NAMES_MAX)
			cmd_usage("more than %d mutexes", RUN_NAMES_MAX);
		if (name[0] == '\0')
			cmd_usage("the name of a mutex is empty");
		run.locks[run.n_locks].meanwhile = run_read_holder;
		run.locks[run.n_locks++].name = name;
	}
	/* Every `run` acquires its locks in the same order, which prevents deadlocks. */
	qsort(run.locks, run.n_locks, sizeof(*run.locks), compare_names);
	for (unsigned i = 1; i < run.n_locks; i++)
		if (compare_names(&run.locks[i - 1], &run.locks[i]) == 0)
			cmd_usage("%s is named twice", run.locks[i].name);
}

/* Is this the name of a program in PATH? */
static bool is_program(const char *name)
{
	const char *list = getenv("PATH");
	char *folders = strdup(list != NULL ? list : ""), *rest = folders, *folder;
	struct stat st;
	bool found = false;

	while (!found && strchr(name, '/') == NULL && (folder = strsep(&rest, ":")) != NULL) {
		const struct text path = text_of("%s/%s", folder, name);

		found = access(path.s, X_OK) == 0 && stat(path.s, &st) == 0 && S_ISREG(st.st_mode);
	}
	free(folders);
	return found;
}

/* Parses what follows NAME: [--] COMMAND, or -c TEXT. Return: the words of COMMAND. */
static char **take_command(char **words)
{
	if (words[0] != NULL && strcmp(words[0], "--") == 0)
		return words + 1;
	if (words[0] != NULL && words[1] != NULL && cmd.shell_text == NULL &&
	    (strcmp(words[0], "-c") == 0 || strcmp(words[0], "--command") == 0)) {
		cmd.shell_text = words[1];
		return words + 2;
	}
	/* `run -- go test` would run test(1) under a lock with the name `go`. */
	if (cmd.shell_text == NULL && strcmp(words[-2], "--") == 0 && is_program(cmd.name))
		cmd_usage("%s is a program, and the name of the lock is missing; write: "
			  "redmutex run NAME -- %s ...",
			  cmd.name, cmd.name);
	return words;
}

int cmd_run(void)
{
	if (cmd.unlock)
		cmd_usage("there is no -u: what acquire gave is given back by: "
			  "redmutex release NAME LOCK");
	cmd.ignore_loss = cmd.on_lost != NULL && strcmp(cmd.on_lost, "ignore") == 0;
	if (cmd.on_lost != NULL && !cmd.ignore_loss && strcmp(cmd.on_lost, "kill") != 0)
		cmd_usage("--on-lost takes kill or ignore: %s", cmd.on_lost);
	run.argv = take_command(cmd.words + 1);
	if ((cmd.shell_text != NULL) == (run.argv[0] != NULL))
		cmd_usage(run.argv[0] != NULL ? "either -c or a command" : "a command is needed");
	if (cmd.no_fork && (cmd.rest != CMD_HOLD_FOR_REST || cmd.nested))
		cmd_usage("-F leaves no process for -o, --children and --nested");
	if (run.argv[0] != NULL && run.argv[0][0] == '\0')
		cmd_die(EXIT_NOT_FOUND, "run: the command is empty: is a variable not set?");
	cmd.nothing_ran = true;
	if (cmd.shell_text != NULL)
		run.argv = shell_command();
	if (cmd.lock.note == NULL)
		cmd.lock.note = name_command();
	split_names(cmd.name);
	cmd_connect(false);
	run_set_names();
	/* No output is buffered, and exit(3) would add 2 % to the time of `run`. */
	_exit(cmd.no_fork ? run_without_guard() : run_front());
}
