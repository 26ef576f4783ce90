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
#include "client/cli/signals.h"
#include "common/suggest.h"
#include "proto/basics.h"

/* All subcommands, in the order of --help. */
static const struct {
	const struct subcommand *subcommand;
	const char *heading; /* begins a group; NULL: the group continues */
} rows[] = {
	/* clang-format off */
	{&run_subcommand, "Take and release locks"},
	{&acquire_subcommand, NULL},
	{&release_subcommand, NULL},
	{&extend_subcommand, NULL},
	{&wait_subcommand, NULL},

	{&list_subcommand, "Inspect locks"},
	{&info_subcommand, NULL},
	{&queue_subcommand, NULL},
	{&top_subcommand, NULL},
	{&log_subcommand, NULL},
	{&jobs_subcommand, NULL},
	{&exists_subcommand, NULL},

	{&slots_subcommand, "Manage locks"},
	{&cancel_subcommand, NULL},
	{&break_subcommand, NULL},
	{&forget_subcommand, NULL},

	{&ping_subcommand, "Check and manage this host"},
	{&check_subcommand, NULL},
	{&stats_subcommand, NULL},
	{&drain_subcommand, NULL},
	{&start_subcommand, NULL},
	{&status_subcommand, NULL},
	{&stop_subcommand, NULL},
	{&completion_subcommand, NULL},
	/* clang-format on */
};

/* Words that people know from other tools, and the subcommand to suggest for each. */
static const struct {
	const char *word, *subcommand;
} synonyms[] = {
	{"exec", "run"},     {"lock", "acquire"}, {"unlock", "release"},
	{"renew", "extend"}, {"ps", "list"},	  {"show", "info"},
	{"inspect", "info"}, {"history", "log"},  {"metrics", "stats"},
};

/* --condition: systemd skips the unit for a status of 1 to 254, and reports 255 as a failure. */
constexpr int CONDITION_FAILED = 255;

static void print_overview(FILE *to)
{
	fputs("Run commands under named, fair locks, on one machine or across many.\n\n"
	      "Usage: redmutex [--user | --url URL | -s SOCKET] COMMAND [OPTIONS]\n",
	      to);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		if (rows[i].heading != NULL)
			fprintf(to, "\n%s:\n", rows[i].heading);
		fprintf(to, "  %-10s  %s\n", rows[i].subcommand->name, rows[i].subcommand->summary);
	}
	fputs("\nOptions:\n"
	      "      --user         Use the user daemon (or set REDMUTEX_SOCKET=user)\n"
	      "      --url URL      Use the Redis server at URL (default: $REDMUTEX_URL)\n"
	      "  -s, --socket PATH  Use the daemon at PATH (default: $REDMUTEX_SOCKET, or\n"
	      "                     " REDMUTEX_DEFAULT_SOCKET ")\n"
	      "  -V, --version      Show the version\n"
	      "\nExamples:\n"
	      "  redmutex --user run build -- make test     One build at a time\n"
	      "  redmutex run -n backup -- ./backup.sh      Skip if it is already running\n"
	      "\nFor locks across hosts, set REDMUTEX_URL=rediss://:PASSWORD@HOST:PORT.\n"
	      "See 'redmutex help COMMAND' for the options of a command.\n",
	      to);
}

static const struct subcommand *find_subcommand(const char *name)
{
	if (strcmp(name, "ls") == 0)
		return &list_subcommand;
	if (strcmp(name, url_socket_subcommand.name) == 0) /* for programs, so not in --help */
		return &url_socket_subcommand;
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (strcmp(name, rows[i].subcommand->name) == 0)
			return rows[i].subcommand;
	return NULL;
}

[[noreturn]] static void refuse_subcommand(const struct invocation *inv, const char *name)
{
	struct suggestion suggestion = {.typed = name};

	if (strcmp(name, "daemon") == 0)
		usage_error(inv, "the daemon is a separate program" HINT "see redmutexd(8)");
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		suggestion_offer(&suggestion, rows[i].subcommand->name);
	for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++)
		if (strcmp(name, synonyms[i].word) == 0 &&
		    find_subcommand(synonyms[i].subcommand) != NULL)
			suggestion.best = synonyms[i].subcommand;
	if (suggestion.best != NULL)
		usage_error(inv, "unknown command '%s'" HINT "did you mean '%s'?", name,
			    suggestion.best);
	usage_error(inv, "unknown command '%s'", name);
}

/* Handles `help`, and rewrites `help COMMAND` as `COMMAND --help`. */
static void translate_help(struct invocation *inv)
{
	if (strcmp(inv->args[0], "help") != 0)
		return;
	if (inv->n_args == 1 || inv->args[1][0] == '-' || strcmp(inv->args[1], "help") == 0) {
		print_overview(stdout);
		finish(EXIT_DONE);
	}
	inv->args[0] = inv->args[1];
	inv->args[1] = "--help";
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
		OPT_BOOL(0, "u", &inv->conn.user, NULL), /* abbreviated it before --url existed */
		OPT_STRING(0, "url", &inv->conn.url_option, "URL", NULL),
		OPT_FINAL('h', "help", &help, NULL),
		OPT_FINAL('V', "version", &version, NULL),
	};
	struct text error;
	int first;

	options_add(&inv->options, specs, ARRAY_SIZE(specs));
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
	signals_init();
	occupy_streams();
	copy_arguments(&inv, argc, argv);
	parse_global_options(&inv);
	if (inv.n_args == 0) {
		print_overview(stderr);
		finish(EXIT_USAGE);
	}
	translate_help(&inv);
	inv.subcommand = find_subcommand(inv.args[0]);
	if (inv.subcommand == NULL)
		refuse_subcommand(&inv, inv.args[0]);
	status = inv.subcommand->main(&inv);
	if (status < 0)
		status = report_error(inv.conn.user, inv.name, status,
				      redmutex_error_text(inv.conn.rm));
	finish(status);
}
