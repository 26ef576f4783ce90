/* SPDX-License-Identifier: MIT */
/* The parsing of arguments that all subcommands share. */
#include "config.h"

#include "client/cli/subcommand.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/message.h"
#include "client/cli/names.h"

static void print_usage(const struct subcommand *subcommand, FILE *to)
{
	fprintf(to, "usage: redmutex [-s SOCKET] %s %s\n", subcommand->name, subcommand->usage);
}

void usage_error(const struct invocation *inv, const char *format, ...)
{
	const struct subcommand *subcommand = inv->subcommand;
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (subcommand == NULL)
		die(EXIT_USAGE, "%s; try: redmutex --help", text);
	print_error("%s: %s", subcommand->name, text);
	print_usage(subcommand, stderr);
	finish(subcommand->usage_status != 0 ? subcommand->usage_status : EXIT_USAGE);
}

void exit_with_version(void)
{
	printf("redmutex %s\n", redmutex_version());
	finish(EXIT_DONE);
}

NORETURN static void exit_with_help(const struct invocation *inv)
{
	const struct subcommand *subcommand = inv->subcommand;

	print_usage(subcommand, stdout);
	printf("\n%s\n\n", subcommand->summary);
	options_print(&inv->options);
	if (subcommand->notes != NULL)
		fputs(subcommand->notes, stdout);
	finish(EXIT_DONE);
}

/* Decides between the user's own daemon and a socket. */
static void choose_daemon(struct invocation *inv)
{
	struct connection *conn = &inv->conn;
	const char *variable = getenv("REDMUTEX_SOCKET");

	if (conn->socket != NULL && conn->socket[0] == '\0')
		usage_error(inv, "-s needs the path of a socket");
	if (conn->user && conn->socket != NULL)
		usage_error(inv, "--user and -s name two daemons: leave one of them out");
	if (conn->user)
		setenv("REDMUTEX_SOCKET", "user", 1); /* child processes inherit it */
	else if (conn->socket == NULL && variable != NULL)
		conn->user = strcmp(variable, "user") == 0;
}

void subcommand_parse(struct invocation *inv, const struct option_spec *specs, size_t n)
{
	const struct subcommand *subcommand = inv->subcommand;
	bool help = false, version = false;
	const struct option_spec common[] = {
		OPT_BOOL(0, "user", &inv->conn.user, NULL),
		OPT_FINAL('h', "help", &help, NULL),
		OPT_FINAL('V', "version", &version, NULL),
	};
	struct text error;
	int first;

	/* With POSIXLY_CORRECT, getopt_long(3) would accept no options after the lock's name. `run`
	 * accepts none there anyway, and its command inherits the variable. */
	if (!subcommand->runs_command)
		unsetenv("POSIXLY_CORRECT");
	options_add(&inv->options, specs, n);
	options_add(&inv->options, common, COUNT(common));
	first = options_parse(&inv->options, inv->n_args, inv->args, subcommand->runs_command,
			      &error);
	if (first < 0)
		usage_error(inv, "%s", error.s);
	if (version)
		exit_with_version();
	if (help)
		exit_with_help(inv);

	inv->args += first;
	inv->n_args -= first;
	if (inv->n_args < subcommand->min_args)
		usage_error(inv, "a mutex is needed");
	if (inv->n_args > subcommand->max_args)
		usage_error(inv, "too many arguments");
	choose_daemon(inv);
	if (!subcommand->runs_command) {
		char *list = inv->args[0];

		inv->name = names_take(&list, false);
	}
}
