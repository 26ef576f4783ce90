/* SPDX-License-Identifier: MIT */
/* redmutex run: its options and arguments. state.h describes how it works. */
#include "config.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/run/child.h"
#include "client/cli/run/environment.h"
#include "client/cli/run/front.h"
#include "common/input.h"

/* ---- the command ---- */

/* Return: the command of `-c TEXT`. */
static char **shell_command(char *text)
{
	static char *argv[] = {NULL, "-c", NULL, NULL};
	char *shell = getenv("SHELL");
	const char *name = shell != NULL ? strrchr(shell, '/') : NULL;

	/* nologin and false exit with 1 at once, which would look like a mutex that is locked. */
	if (name != NULL && (strcmp(name, "/nologin") == 0 || strcmp(name, "/false") == 0))
		die(EXIT_CANNOT_EXECUTE,
		    "-c: %s, from SHELL in the environment, runs no command; try: "
		    "SHELL=/bin/sh redmutex ...",
		    shell);
	argv[0] = shell != NULL && shell[0] != '\0' ? shell : "/bin/sh";
	argv[2] = text;
	return argv;
}

/* The default note of the lock: the command's name, or the first word of a shell text. */
static const char *default_note(const char *program, const char *shell_text)
{
	static const char path_characters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
					      "0123456789._-+/";
	static char note[REDMUTEX_NOTE_SIZE + 1];
	const char *word = shell_text != NULL ? shell_text + strspn(shell_text, " \t\n") : "";
	size_t len = strspn(word, path_characters);
	const char *slash;

	if (len == 0 || strchr(" \t\n;&|<>()", word[len]) == NULL) {
		word = program;
		len = strlen(word);
	}
	slash = memrchr(word, '/', len - 1);
	if (slash != NULL) {
		len -= (size_t)(slash + 1 - word);
		word = slash + 1;
	}
	memcpy(note, word, least(len, sizeof(note) - 1));
	note[note_fitting(note)] = '\0';
	return note;
}

/* Is this the name of a program in PATH? */
static bool is_program(const char *name)
{
	const char *list = getenv("PATH");
	char *directories = strdup(list != NULL ? list : ""), *rest = directories, *directory;
	struct stat st;
	bool found = false;

	while (!found && strchr(name, '/') == NULL && (directory = strsep(&rest, ":")) != NULL) {
		const struct text path = text_of("%s/%s", directory, name);

		found = access(path.s, X_OK) == 0 && stat(path.s, &st) == 0 && S_ISREG(st.st_mode);
	}
	free(directories);
	return found;
}

/* Parses what follows NAME: [--] COMMAND, or -c TEXT. Return: the words of COMMAND. */
static char **take_command(const struct invocation *inv, char **shell_text)
{
	const char *name = inv->args[0];
	char **words = inv->args + 1;

	if (words[0] != NULL && strcmp(words[0], "--") == 0)
		return words + 1;
	if (words[0] != NULL && words[1] != NULL && *shell_text == NULL &&
	    (strcmp(words[0], "-c") == 0 || strcmp(words[0], "--command") == 0)) {
		*shell_text = words[1];
		return words + 2;
	}
	/* `run -- go test` would run test(1) under a lock with the name `go`. */
	if (*shell_text == NULL && strcmp(inv->args[-1], "--") == 0 && is_program(name))
		usage_error(inv,
			    "%s is a program, and the name of the lock is missing; write: "
			    "redmutex run NAME -- %s ...",
			    name, name);
	return words;
}

/* ---- the locks ---- */

/* Fills run->holder. Reading /proc is slow, so it is done while ACQUIRE is unanswered. */
static void read_holder(void *arg)
{
	struct run *run = arg;

	if (run->holder.pid == 0)
		process_read(getpid(), &run->holder);
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Fills run->locks from `a,b,c`. */
static void take_names(const struct invocation *inv, struct run *run, char *list)
{
	char *names[RUN_NAMES_MAX], *name;
	unsigned n = 0;

	while ((name = names_take(&list, true)) != NULL) {
		if (n == RUN_NAMES_MAX)
			usage_error(inv, "more than %d mutexes", RUN_NAMES_MAX);
		if (name[0] == '\0')
			usage_error(inv, "the name of a mutex is empty");
		names[n++] = name;
	}
	/* Every `run` acquires its locks in the same order, which prevents deadlocks. */
	qsort(names, n, sizeof(*names), compare_names);
	for (unsigned i = 0; i < n; i++) {
		struct lock_wait *wait = &run->locks[i];

		if (i > 0 && strcmp(names[i - 1], names[i]) == 0)
			usage_error(inv, "%s is named twice", names[i]);
		wait->conn = run->conn;
		wait->options = &run->options;
		wait->name = names[i];
		wait->purpose = WAIT_TO_RUN;
		wait->on_sent = read_holder;
		wait->arg = run;
	}
	run->n_locks = n;
}

/* -F: acquires the locks for this process, and becomes the command.
 * Return: the exit status, if the command can't be executed. */
static int run_without_guard(struct run *run)
{
	sigprocmask(SIG_SETMASK, NULL, &run->signals);
	run->options.acquire.owner = REDMUTEX_OWNER_PID;
	run->options.acquire.owner_pid = getpid();
	for (unsigned i = 0; i < run->n_locks; i++)
		lock_wait_or_exit(&run->locks[i]);
	environment_set_locks(run);
	return child_become(run);
}

/* ---- the command line ---- */

/* Fills @run. Return: true for -F. */
static bool parse_arguments(struct invocation *inv, struct run *run)
{
	char *shell_text = NULL, *on_lost = "kill";
	bool no_fork = false, unlock = false;
	const struct option_spec specs[] = {
		OPT_STRING('c', "command", &shell_text, "TEXT",
			   "run TEXT by $SHELL instead of COMMAND"),
		OPT_CHOICE('o', "close", &run->background, BACKGROUND_IGNORE,
			   "release it although work goes on in the background"),
		OPT_CHOICE(0, "children", &run->background, BACKGROUND_AWAIT,
			   "wait for all that the command starts, also services"),
		OPT_STRING(0, "on-lost", &on_lost, "WHAT",
			   "when the lock is lost: kill (the default) or ignore"),
		OPT_TIME(0, "grace", &run->grace_ms, 0, TIME_MAX_MS,
			 "time between SIGTERM and SIGKILL then; default: 1"),
		OPT_BOOL(0, "nested", &run->nested,
			 "use the lock that an outer `redmutex run` holds"),
		OPT_BOOL('F', "no-fork", &no_fork, NULL),
		OPT_BOOL('u', "unlock", &unlock, NULL),
	};

	run->grace_ms = 1000;
	wait_options_init(&run->options, &inv->options);
	wait_options_add_lock(&run->options, &inv->options);
	subcommand_parse(inv, specs, COUNT(specs));
	wait_options_complete(&run->options, true);
	wait_options_set_ticket(&run->options, shell_text, inv->args);

	if (unlock)
		usage_error(inv, "there is no -u: what acquire gave is given back by: "
				 "redmutex release NAME LOCK");
	run->ignore_loss = strcmp(on_lost, "ignore") == 0;
	if (!run->ignore_loss && strcmp(on_lost, "kill") != 0)
		usage_error(inv, "--on-lost takes kill or ignore: %s", on_lost);
	run->argv = take_command(inv, &shell_text);
	if (shell_text != NULL && run->argv[0] != NULL)
		usage_error(inv, "either -c or a command");
	if (shell_text == NULL && run->argv[0] == NULL)
		usage_error(inv, "a command is needed");
	if (no_fork && (run->background != BACKGROUND_HOLD || run->nested))
		usage_error(inv, "-F leaves no process for -o, --children and --nested");
	if (run->argv[0] != NULL && run->argv[0][0] == '\0')
		die(EXIT_NOT_FOUND, "run: the command is empty: is a variable not set?");

	set_nothing_ran(true);
	if (shell_text != NULL)
		run->argv = shell_command(shell_text);
	if (run->options.acquire.note == NULL)
		run->options.acquire.note = default_note(run->argv[0], shell_text);
	take_names(inv, run, inv->args[0]);
	return no_fork;
}

static int run_main(struct invocation *inv)
{
	static struct run run; /* large, and mostly never touched */
	bool no_fork;

	run.conn = &inv->conn;
	run.title = inv->title;
	no_fork = parse_arguments(inv, &run);
	run.conn->quiet = run.options.quiet;
	connection_open(run.conn);
	environment_set_names(&run);
	/* No output is buffered, and exit(3) would add 2 % to the time of `run`. */
	_exit(no_fork ? run_without_guard(&run) : front_main(&run));
}

const struct subcommand run_subcommand = {
	.name = "run",
	.main = run_main,
	.min_args = 1,
	.max_args = INT_MAX,
	.runs_command = true,
	.usage = "[OPTION ...] NAME[,...] -- COMMAND [ARG ...]",
	.summary = "run a command while holding a lock, or several",
	.notes = "Exits as the command did, or with 76 when the lock was lost.\n",
};
