/* SPDX-License-Identifier: MIT */
/* redmutex: parses the global options, finds the subcommand and runs it. */
#include "config.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/message.h"

static const struct subcommand *const subcommands[] = {
	/* clang-format off */
	&run_subcommand,
	&acquire_subcommand,
	&release_subcommand,
	&exists_subcommand,
	&extend_subcommand,
	&info_subcommand,
	&list_subcommand,
	&queue_subcommand,
	&slots_subcommand,
	&wait_subcommand,
	&stats_subcommand,
	&top_subcommand,
	&check_subcommand,
	&break_subcommand,
	&ping_subcommand,
	/* clang-format on */
};

/* --condition: systemd skips the unit for a status of 1 to 254, and reports 255 as a failure. */
enum { CONDITION_FAILED = 255 };

static void print_overview(FILE *to)
{
	fprintf(to, "usage: redmutex [--user | -s SOCKET] COMMAND ...\n\n");
	for (size_t i = 0; i < COUNT(subcommands); i++)
		fprintf(to, "  %-8s %s\n", subcommands[i]->name, subcommands[i]->summary);
	fputs("\nredmutex COMMAND --help says more about each.\n"
	      "--user, or REDMUTEX_SOCKET=user, is for locks of your own on this machine: it\n"
	      "starts a daemon if there is none. Otherwise the socket is that of -s, or of\n"
	      "REDMUTEX_SOCKET, or " REDMUTEX_DEFAULT_SOCKET ".\n",
	      to);
}

static const struct subcommand *find_subcommand(const char *name)
{
	for (size_t i = 0; i < COUNT(subcommands); i++)
		if (strcmp(name, subcommands[i]->name) == 0)
			return subcommands[i];
	return NULL;
}

/* True for `wait --condition`, also abbreviated. A usage error may end the parsing before it. */
static bool is_condition(int argc, char *const *argv)
{
	const struct subcommand *subcommand = NULL;

	for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
		const size_t len = strlen(argv[i]);

		if (subcommand == NULL && strcmp(argv[i - 1], "-s") != 0)
			subcommand = find_subcommand(argv[i]);
		else if (len > strlen("--") && strncmp(argv[i], "--condition", len) == 0)
			return subcommand == &wait_subcommand;
	}
	return false;
}

/*
 * Opens /dev/null for each standard stream that is closed, or the daemon's socket would get its
 * number. The access mode is the wrong one, so that reading and writing still fail. O_CLOEXEC
 * closes the stream again for the command of `run`.
 */
static void occupy_streams(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
		const int mode = fd == STDIN_FILENO ? O_WRONLY : O_RDONLY;

		if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", mode | O_CLOEXEC) < 0)
			exit(EXIT_OS);
	}
}

/* Copies the arguments. The originals must stay intact for ps(1), until `run` overwrites them. */
static void copy_arguments(struct invocation *inv, int argc, char **argv)
{
	const char *last = argv[argc - 1];
	const size_t size = (size_t)(last - argv[0]) + strlen(last);
	char *strings;

	inv->title = (struct process_title){argv[0], size};
	inv->args = calloc(1, (size_t)(argc + 1) * sizeof(*argv) + size + 1);
	if (inv->args == NULL)
		exit(EXIT_OS);
	strings = memcpy(inv->args + argc + 1, argv[0], size + 1);
	for (int i = 0; i < argc; i++)
		inv->args[i] = strings + (argv[i] - argv[0]);
	inv->n_args = argc;
}

/* Parses and removes the options before the subcommand. */
static void parse_global_options(struct invocation *inv)
{
	bool help = false, version = false;
	const struct option_spec specs[] = {
		OPT_STRING('s', "socket", &inv->conn.socket, "SOCKET", NULL),
		OPT_BOOL(0, "user", &inv->conn.user, NULL),
		OPT_FINAL('h', "help", &help, NULL),
		OPT_FINAL('V', "version", &version, NULL),
	};
	struct text error;
	int first;

	options_add(&inv->options, specs, COUNT(specs));
	first = options_parse(&inv->options, inv->n_args, inv->args, true, &error);
	if (first < 0)
		usage_error(inv, "%s", error.s);
	if (version)
		exit_with_version();
	if (help) {
		print_overview(stdout);
		finish(EXIT_DONE);
	}
	inv->options.n = 0;
	inv->args += first;
	inv->n_args -= first;
}

int main(int argc, char **argv)
{
	static struct invocation inv;
	int status;

	if (is_condition(argc, argv))
		set_failure_status(CONDITION_FAILED);
	occupy_streams();
	copy_arguments(&inv, argc, argv);
	parse_global_options(&inv);
	if (inv.n_args == 0) {
		print_overview(stderr);
		finish(EXIT_USAGE);
	}
	inv.subcommand = find_subcommand(inv.args[0]);
	if (inv.subcommand == NULL)
		usage_error(&inv, "there is no command %s", inv.args[0]);
	status = inv.subcommand->main(&inv);
	if (status < 0)
		status = report_error(inv.conn.user, inv.name, status,
				      redmutex_error_text(inv.conn.rm));
	finish(status);
}
