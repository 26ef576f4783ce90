/* SPDX-License-Identifier: MIT */
/* redmutex: the command line. Finds the subcommand and runs it. */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cmd.h"

#define LOCK_NOTES                                                                                 \
	"LOCK is its string; - reads it from standard input, which ps(1) does not show;\n"         \
	"by default it is that of REDMUTEX_LOCK in the environment.\n"

static const struct cmd commands[] = {
	{"run", 1, INT_MAX, "[OPTION ...] NAME[,...] -- COMMAND [ARG ...]",
	 "run a command while holding a lock, or several", .run = cmd_run,
	 .prepare = cmd_prepare_run, .connection = CMD_WAITS,
	 .notes = "Exits as the command did, or with 76 when the lock was lost.\n"},
	{"acquire", 1, 1, "[OPTION ...] --pid PID | --detach NAME",
	 "acquire a lock for a process, or for no one, and print its string", .run = cmd_acquire,
	 .prepare = cmd_prepare_acquire, .connection = CMD_WAITS},
	{"release", 1, 2, "NAME [LOCK | -] [--json]",
	 "give back a lock, named by the string that acquire printed", .run = cmd_change_lock,
	 .prepare = cmd_prepare_lock, .connection = CMD_WAITS,
	 .notes = LOCK_NOTES
	 "Exits 1 when that lock is not held: it expired, was released, or never was.\n"},
	{"exists", 1, 1, "NAME [--json]",
	 "exit 0 when somebody holds a lock, on whatever host; else 1", .run = cmd_exists},
	{"extend", 1, 2, "[-t TIME] [--json] NAME [LOCK | -]", "give a lock a new lease",
	 .run = cmd_change_lock, .prepare = cmd_prepare_lock, .connection = CMD_WAITS,
	 .notes = LOCK_NOTES},
	{"info", 1, 1, "NAME [--json]", "say who holds a mutex, for how long, and how many wait",
	 .run = cmd_info},
	{"list", 0, 1, "[PATTERN] [--json]",
	 "show the mutexes that are configured or in use, and who holds them", .run = cmd_list,
	 .notes = "In PATTERN, * stands for any run of characters.\n"},
	{"queue", 1, 1, "NAME [--json]", "show who waits for a mutex, in order, and since when",
	 .run = cmd_queue},
	{"slots", 1, 2, "NAME [N]", "let N commands hold a mutex at once, with --user; or print N",
	 .run = cmd_slots, .prepare = cmd_prepare_slots},
	{"wait", 1, 1, "[-n | -w TIME] [--condition] NAME",
	 "wait until a mutex is free, and take nothing", .run = cmd_until_free,
	 .connection = CMD_WAITS},
	{"stats", 0, 0, "[--json]", "show the daemon's statistics", .run = cmd_stats},
	{"top", 0, 0, "[-d TIME] [-n COUNT] [--json]",
	 "watch the mutexes, the most contended first", .run = cmd_top,
	 .notes = "On a terminal it is a live screen; q ends it.\n"},
	/* For monitoring, 1 and 2 mean a warning and a critical state. */
	{"check", 1, 1, "NAME [--max-held TIME] [--max-waiters N]",
	 "say how a mutex stands, for programs that watch over it", .run = cmd_check,
	 .connection = CMD_CONNECTS, .usage_status = 3,
	 .notes = "Exits 3 when that can't be known: no such mutex, no answer.\n"},
	{"break", 1, 1, "NAME [--slot I] [--json]",
	 "take a lock away from whoever holds it; for administrators", .run = cmd_break,
	 .notes = "Its holder is told, but may still be at work: only fences keep it out.\n"
		  "A rest ends, too.\n"},
	{"ping", 0, 0, "[--json]", "see whether the daemon answers", .run = cmd_ping},
};
enum { N_COMMANDS = sizeof(commands) / sizeof(*commands) };

/* --condition: systemd skips the unit for a status of 1 to 254, and reports 255 as a failure. */
enum { CONDITION_FAILED = 255 };

char *cmd_title;
size_t cmd_title_size;

void cmd_print_commands(FILE *to)
{
	fprintf(to, "usage: redmutex [--user | -s SOCKET] COMMAND ...\n\n");
	for (int i = 0; i < N_COMMANDS; i++)
		fprintf(to, "  %-8s %s\n", commands[i].name, commands[i].summary);
	fprintf(to,
		"\nredmutex COMMAND --help says more about each.\n"
		"--user, or REDMUTEX_SOCKET=user, is for locks of your own on this machine: it\n"
		"starts a daemon if there is none. Otherwise the socket is that of -s, or of\n"
		"REDMUTEX_SOCKET, or %s.\n",
		REDMUTEX_DEFAULT_SOCKET);
}

/*
 * Opens /dev/null for each standard stream that is closed, or the daemon's socket would get its
 * number. The access mode is the wrong one, so that reading and writing still fail. O_CLOEXEC
 * closes the stream again for the command of `run`.
 */
static void occupy_streams(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0 &&
		    open("/dev/null", (fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) | O_CLOEXEC) < 0)
			exit(EXIT_OS);
}

/* Copies the arguments: `run` changes the originals, which ps(1) shows. */
static char **copy_arguments(int argc, char **argv)
{
	char **copies, *at;

	cmd_title = argv[0];
	cmd_title_size = (size_t)(argv[argc - 1] - argv[0]) + strlen(argv[argc - 1]);
	copies = malloc((size_t)(argc + 1) * sizeof(*copies) + cmd_title_size + 1);
	if (copies == NULL)
		exit(EXIT_OS);
	at = memcpy(copies + argc + 1, argv[0], cmd_title_size + 1);
	for (int i = 0; i < argc; i++)
		copies[i] = at + (argv[i] - argv[0]);
	copies[argc] = NULL;
	return copies;
}

/* Runs a subcommand. Return: the exit status. */
static int run(struct cmd_line *line)
{
	const struct cmd *cmd = line->cmd;
	int status;

	/*
	 * With POSIXLY_CORRECT, getopt_long(3) would accept no options behind the name of a mutex.
	 * `run` accepts none there anyway, and its command inherits the variable.
	 */
	if (cmd->run != cmd_run)
		unsetenv("POSIXLY_CORRECT");
	if (!cmd_parse(line, &status))
		return status;
	if (cmd->run != cmd_run && line->n_words > 0) {
		char *word = line->words[0];

		name_take(&word, false);
	}
	status = cmd->prepare != NULL ? cmd->prepare(line) : 0;
	if (status == 0 && cmd->connection != CMD_CONNECTS)
		status = cmd_connect(line);
	if (status == 0)
		status = cmd->run(line);
	if (status < 0)
		status = cmd_failed(line->words[0], status, redmutex_error_text(line->rm));
	return status;
}

static const struct cmd *find_command(const char *name)
{
	for (int i = 0; i < N_COMMANDS; i++)
		if (strcmp(name, commands[i].name) == 0)
			return &commands[i];
	return NULL;
}

/* Return: the exit status. */
static int obey(int argc, char **argv)
{
	/* Static: the connection in it is used to the end of the process. */
	static struct cmd_line line = {
		.lock = REDMUTEX_ACQUIRE_OPTIONS_INIT,
		.busy_status = 1,
		.delay_ms = 1000,
		.max_held_ms = INT64_MAX,
		.max_waiters = INT64_MAX,
		.grace_ms = 1000,
	};
	int status;

	line.lock.wait_ms = REDMUTEX_FOREVER;
	line.words = argv;
	line.n_words = argc;
	if (!cmd_parse(&line, &status))
		return status;
	if (line.n_words == 0) {
		cmd_print_commands(stderr);
		return EXIT_USAGE;
	}
	if ((line.cmd = find_command(line.words[0])) == NULL)
		return cmd_usage(&line, "there is no command %s", line.words[0]);
	return run(&line);
}

/* Is this `wait --condition`, or an abbreviation? A fault may stop the parser before these words.
 */
static bool is_condition(int argc, char *const *argv)
{
	const struct cmd *cmd = NULL;

	for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
		if (cmd == NULL && strcmp(argv[i - 1], "-s") != 0)
			cmd = find_command(argv[i]);
		else if (strlen(argv[i]) > 2 &&
			 strncmp(argv[i], "--condition", strlen(argv[i])) == 0)
			return cmd != NULL && cmd->run == cmd_until_free;
	return false;
}

int main(int argc, char **argv)
{
	char **copies;
	const bool condition = is_condition(argc, argv);
	int status;

	occupy_streams();
	copies = copy_arguments(argc, argv);
	status = obey(argc, copies);
	free(copies);
	if (fflush(stdout) != 0 || ferror(stdout)) {
		cmd_complain("cannot write the output: %s", strerror(errno));
		status = EXIT_OUTPUT;
	}
	return condition && status > 1 ? CONDITION_FAILED : status;
}
