/* SPDX-License-Identifier: MIT */
/* redmutex run: its arguments. See cmd_run.h for what it does. */
#include "config.h"

#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cmd_run.h"
#include "common/input.h"

static struct run_job job;

/* Makes the command of `-c TEXT`. Return: 0, or the exit status. */
static int shell_command(const char *text)
{
	static char *argv[] = {NULL, "-c", NULL, NULL};
	char *shell = getenv("SHELL");
	const char *name = shell != NULL ? strrchr(shell, '/') : NULL;

	/* nologin and false exit with 1 at once, which would look like a mutex that is locked. */
	if (name != NULL && (strcmp(name, "/nologin") == 0 || strcmp(name, "/false") == 0)) {
		cmd_complain("-c: %s, from SHELL in the environment, runs no command; try: "
			     "SHELL=/bin/sh redmutex ...",
			     shell);
		return EXIT_CANNOT_EXECUTE;
	}
	argv[0] = shell != NULL && shell[0] != '\0' ? shell : "/bin/sh";
	argv[2] = (char *)text;
	job.argv = argv;
	return 0;
}

/* The command's name, or the first word of a shell text, for those who ask who holds the lock. */
static const char *name_command(const char *text)
{
	static char path[PATH_MAX];
	size_t len = 0;
	char *name;

	if (text != NULL) {
		text += strspn(text, " \t\n");
		len = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
				   "0123456789._-+/");
	}
	if (len > 0 && strchr(" \t\n;&|<>()", text[len]) != NULL)
		snprintf(path, sizeof(path), "%.*s", (int)len, text);
	else
		snprintf(path, sizeof(path), "%s", job.argv[0]);
	name = basename(path);
	name[note_fitting(name)] = '\0';
	return name;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Splits `a,b,c`. Return: 0, or the exit status. */
static int split_names(const struct cmd_line *line, char *text)
{
	char *name;

	while ((name = name_take(&text, true)) != NULL) {
		if (job.n_names == RUN_NAMES_MAX)
			return cmd_usage(line, "more than %d mutexes", RUN_NAMES_MAX);
		if (name[0] == '\0')
			return cmd_usage(line, "the name of a mutex is empty");
		job.names[job.n_names++] = name;
	}
	/* All commands acquire in the same order, so that no two of them wait for each other. */
	qsort(job.names, job.n_names, sizeof(*job.names), compare_names);
	for (unsigned i = 1; i < job.n_names; i++)
		if (strcmp(job.names[i - 1], job.names[i]) == 0)
			return cmd_usage(line, "%s is named twice", job.names[i]);
	return 0;
}

/* Is this the name of a program in PATH? */
static bool is_program(const char *name)
{
	const char *list = getenv("PATH");
	char *folders = strdup(list != NULL ? list : ""), *rest = folders, *folder, path[PATH_MAX];
	struct stat st;
	bool found = false;

	while (!found && strchr(name, '/') == NULL && (folder = strsep(&rest, ":")) != NULL) {
		snprintf(path, sizeof(path), "%s/%s", folder, name);
		found = access(path, X_OK) == 0 && stat(path, &st) == 0 && S_ISREG(st.st_mode);
	}
	free(folders);
	return found;
}

/* Takes what follows the options: NAME [--] COMMAND, or NAME -c TEXT. */
int cmd_prepare_run(struct cmd_line *line)
{
	char **words = line->words + 1;
	int status;

	if (line->unlock)
		return cmd_usage(line, "there is no -u: what acquire gave is given back by: "
				       "redmutex release NAME LOCK");
	line->ignore_loss = line->on_lost != NULL && strcmp(line->on_lost, "ignore") == 0;
	if (line->on_lost != NULL && !line->ignore_loss && strcmp(line->on_lost, "kill") != 0)
		return cmd_usage(line, "--on-lost takes kill or ignore: %s", line->on_lost);
	if (words[0] != NULL && strcmp(words[0], "--") == 0) {
		words++;
	} else if (words[0] != NULL && words[1] != NULL && line->shell_text == NULL &&
		   (strcmp(words[0], "-c") == 0 || strcmp(words[0], "--command") == 0)) {
		line->shell_text = words[1];
		words += 2;
	} else if (line->shell_text == NULL && strcmp(words[-2], "--") == 0 &&
		   is_program(words[-1])) {
		/* `run -- go test` would run test(1) under a lock with the name `go`. */
		return cmd_usage(line,
				 "%s is a program, and the name of the lock is missing; write: "
				 "redmutex run NAME -- %s ...",
				 words[-1], words[-1]);
	}
	if ((line->shell_text != NULL) == (words[0] != NULL))
		return cmd_usage(line, line->shell_text != NULL ? "either -c or a command"
								: "a command is needed");
	if (line->no_fork && (line->rest != CMD_HOLD_FOR_REST || line->nested))
		return cmd_usage(line, "-F leaves no process for -o, --children and --nested");
	if (line->shell_text == NULL && words[0][0] == '\0') {
		cmd_complain("run: the command is empty: is a variable not set?");
		return EXIT_NOT_FOUND;
	}
	cmd_outcome = "redmutex: nothing ran\n";
	job.line = line;
	job.argv = words;
	if (line->shell_text != NULL && (status = shell_command(line->shell_text)) != 0)
		return status;
	if (line->lock.note == NULL)
		line->lock.note = name_command(line->shell_text);
	return split_names(line, line->words[0]);
}

int cmd_run(struct cmd_line *line)
{
	for (unsigned i = 0; i < job.n_names; i++)
		job.locks[i] = (struct cmd_wait){.line = line, .name = job.names[i]};
	/* No output is buffered, and exit(3) would cost a fiftieth of the time. */
	_exit(line->no_fork ? run_without_guard(&job) : run_front(&job));
}
