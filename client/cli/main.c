/* SPDX-License-Identifier: MIT */
/* redmutex: the command line. Finds the subcommand and runs it. */
#include "config.h"

#include <fcntl.h>
#include <limits.h>

#include "client/cli/cmd.h"

#define LOCK_NOTES                                                                                 \
	"LOCK is its string; - reads it from standard input, which ps(1) does not show;\n"         \
	"by default it is that of REDMUTEX_LOCK in the environment.\n"

static const struct subcommand commands[] = {
	{"run", cmd_run, 1, INT_MAX, "[OPTION ...] NAME[,...] -- COMMAND [ARG ...]",
	 "run a command while holding a lock, or several", .connects = true,
	 .notes = "Exits as the command did, or with 76 when the lock was lost.\n"},
	{"acquire", cmd_acquire, 1, 1, "[OPTION ...] --pid PID | --detach NAME",
	 "acquire a lock for a process, or for no one, and print its string", .connects = true},
	{"release", cmd_change_lock, 1, 2, "NAME [LOCK | -] [--json]",
	 "give back a lock, named by the string that acquire printed", .connects = true,
	 .notes = LOCK_NOTES
	 "Exits 1 when that lock is not held: it expired, was released, or never was.\n"},
	{"exists", cmd_exists, 1, 1, "NAME [--json]",
	 .summary = "exit 0 when somebody holds a lock, on whatever host; else 1"},
	{"extend", cmd_change_lock, 1, 2, "[-t TIME] [--json] NAME [LOCK | -]",
	 "give a lock a new lease", .connects = true, .notes = LOCK_NOTES},
	{"info", cmd_info, 1, 1, "NAME [--json]",
	 .summary = "say who holds a mutex, for how long, and how many wait"},
	{"list", cmd_list, 0, 1, "[PATTERN] [--json]",
	 "show the mutexes that are configured or in use, and who holds them",
	 .notes = "In PATTERN, * stands for any run of characters.\n"},
	{"queue", cmd_queue, 1, 1, "NAME [--json]",
	 .summary = "show who waits for a mutex, in order, and since when"},
	{"slots", cmd_slots, 1, 2, "NAME [N]",
	 "let N commands hold a mutex at once, with --user; or print N", .connects = true},
	{"wait", cmd_until_free, 1, 1, "[-n | -w TIME] [--condition] NAME",
	 "wait until a mutex is free, and take nothing", .connects = true},
	{"stats", cmd_stats, 0, 0, "[--json]", .summary = "show the daemon's statistics"},
	{"top", cmd_top, 0, 0, "[-d TIME] [-n COUNT] [--json]",
	 "watch the mutexes, the most contended first",
	 .notes = "On a terminal it is a live screen; q ends it.\n"},
	/* For monitoring, 1 and 2 mean a warning and a critical state. */
	{"check", cmd_check, 1, 1, "NAME [--max-held TIME] [--max-waiters N]",
	 "say how a mutex stands, for programs that watch over it", .connects = true,
	 .usage_status = 3,
	 .notes = "Exits 3 when that can't be known: no such mutex, no answer.\n"},
	{"break", cmd_break, 1, 1, "NAME [--slot I] [--json]",
	 "take a lock away from whoever holds it; for administrators",
	 .notes = "Its holder is told, but may still be at work: only fences keep it out.\n"
		  "A rest ends, too.\n"},
	{"ping", cmd_ping, 0, 0, "[--json]", .summary = "see whether the daemon answers"},
};

/* --condition: systemd skips the unit for a status of 1 to 254, and reports 255 as a failure. */
enum { CONDITION_FAILED = 255 };

struct cmd_line cmd = {
	.lock = {.size = sizeof(cmd.lock), .wait_ms = REDMUTEX_FOREVER},
	.busy_status = 1,
	.delay_ms = 1000,
	.max_held_ms = INT64_MAX,
	.max_waiters = INT64_MAX,
	.grace_ms = 1000,
};

void cmd_print_commands(FILE *to)
{
	fprintf(to, "usage: redmutex [--user | -s SOCKET] COMMAND ...\n\n");
	for (size_t i = 0; i < COUNT(commands); i++)
		fprintf(to, "  %-8s %s\n", commands[i].name, commands[i].summary);
	fputs("\nredmutex COMMAND --help says more about each.\n"
	      "--user, or REDMUTEX_SOCKET=user, is for locks of your own on this machine: it\n"
	      "starts a daemon if there is none. Otherwise the socket is that of -s, or of\n"
	      "REDMUTEX_SOCKET, or " REDMUTEX_DEFAULT_SOCKET ".\n",
	      to);
}

static const struct subcommand *find_command(const char *name)
{
	for (size_t i = 0; i < COUNT(commands); i++)
		if (strcmp(name, commands[i].name) == 0)
			return &commands[i];
	return NULL;
}

/* Is this `wait --condition`, or an abbreviation? cmd_parse() may exit before it gets there. */
static bool is_condition(int argc, char *const *argv)
{
	const struct subcommand *sub = NULL;

	for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
		if (sub == NULL && strcmp(argv[i - 1], "-s") != 0)
			sub = find_command(argv[i]);
		else if (strlen(argv[i]) > 2 &&
			 strncmp(argv[i], "--condition", strlen(argv[i])) == 0)
			return sub != NULL && sub->run == cmd_until_free;
	return false;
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
static void copy_arguments(int argc, char **argv)
{
	char *at;

	cmd.title = argv[0];
	cmd.title_size = (size_t)(argv[argc - 1] - argv[0]) + strlen(argv[argc - 1]);
	cmd.words = calloc(1, (size_t)(argc + 1) * sizeof(*argv) + cmd.title_size + 1);
	if (cmd.words == NULL)
		exit(EXIT_OS);
	at = memcpy(cmd.words + argc + 1, argv[0], cmd.title_size + 1);
	for (; cmd.n_words < argc; cmd.n_words++)
		cmd.words[cmd.n_words] = at + (argv[cmd.n_words] - argv[0]);
}

void cmd_exit(int status)
{
	if (fflush(stdout) != 0 || ferror(stdout)) {
		cmd_complain("cannot write the output: %m");
		status = EXIT_OUTPUT;
	}
	exit(cmd.condition && status > 1 ? CONDITION_FAILED : status);
}

int main(int argc, char **argv)
{
	int status;

	cmd.condition = is_condition(argc, argv);
	occupy_streams();
	copy_arguments(argc, argv);
	cmd_parse();
	if (cmd.n_words == 0) {
		cmd_print_commands(stderr);
		cmd_exit(EXIT_USAGE);
	}
	if ((cmd.sub = find_command(cmd.words[0])) == NULL)
		cmd_usage("there is no command %s", cmd.words[0]);
	/* With POSIXLY_CORRECT, getopt_long(3) would accept no options behind the name of a mutex.
	 * `run` accepts none there anyway, and its command inherits the variable. */
	if (cmd.sub->run != cmd_run)
		unsetenv("POSIXLY_CORRECT");
	cmd_parse();
	if (!cmd.sub->connects)
		cmd_connect(true);
	status = cmd.sub->run();
	cmd_exit(status < 0 ? cmd_failed(cmd.name, status, redmutex_error_text(cmd.rm)) : status);
}
