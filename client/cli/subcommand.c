/* SPDX-License-Identifier: MIT */
/* The parsing of arguments that all subcommands share. */
#include "config.h"

#include "client/cli/subcommand.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "common/secrets.h"
#include "common/url_text.h"
#include "proto/basics.h"

void usage_error(const struct invocation *inv, const char *format, ...)
{
	const struct subcommand *subcommand = inv->subcommand;
	char typed[4096], text[sizeof(typed)], *hint;
	va_list args;

	va_start(args, format);
	vsnprintf(typed, sizeof(typed), format, args);
	va_end(args);
	/* A hint has to work when it is pasted, so its author masks the user's part of it. */
	hint = strstr(typed, HINT);
	if (hint != NULL)
		*hint = '\0';
	secrets_mask_text(typed, text, sizeof(text));
	if (hint != NULL)
		print_error("%s" HINT "%s", text, hint + strlen(HINT));
	else if (subcommand != NULL)
		print_error("%s" HINT "usage: redmutex %s %s", text, subcommand->name,
			    subcommand->usage);
	else
		print_error("%s" HINT "see 'redmutex --help'", text);
	if (subcommand != NULL && subcommand->usage_failed != NULL)
		finish(subcommand->usage_failed(text));
	finish(EXIT_USAGE);
}

void exit_with_version(void)
{
	printf("redmutex %s\n", redmutex_version());
	finish(EXIT_DONE);
}

[[noreturn]] static void exit_with_help(const struct invocation *inv)
{
	const struct subcommand *subcommand = inv->subcommand;

	printf("Usage: redmutex %s%s%s\n\n%s.\n", subcommand->name,
	       subcommand->usage[0] != '\0' ? " " : "", subcommand->usage, subcommand->summary);
	options_print(&inv->options);
	if (subcommand->notes != NULL)
		printf("\n%s", subcommand->notes);
	if (subcommand->examples != NULL)
		printf("\nExamples:\n%s", subcommand->examples);
	finish(EXIT_DONE);
}

/* Return: the URL in --url or -s, or NULL if there is none. */
static const char *url_in_options(const struct invocation *inv)
{
	const struct connection *conn = &inv->conn;
	const bool is_socket_url = conn->socket != NULL && text_is_url(conn->socket);
	const char *url = is_socket_url ? conn->socket : conn->url_option;

	if (conn->url_option != NULL && (conn->user || conn->socket != NULL))
		usage_error(inv, "--url and %s cannot be used together",
			    conn->user ? "--user" : "--socket");
	if (url != NULL && url_may_have_password(url))
		usage_error(inv, "a password on the command line is visible to other users" HINT
				 "put the URL in REDMUTEX_URL, or use ?password_file=PATH");
	return url;
}

/* Options come first, then REDMUTEX_URL, then REDMUTEX_SOCKET. */
static void choose_daemon(struct invocation *inv)
{
	struct connection *conn = &inv->conn;
	const char *socket = getenv("REDMUTEX_SOCKET"), *url = url_in_options(inv);

	if (conn->socket != NULL && conn->socket[0] == '\0')
		usage_error(inv, "the socket path is empty" HINT "check for an unset variable");
	if (conn->user && conn->socket != NULL)
		usage_error(inv, "--user and --socket cannot be used together");
	if (conn->user) {
		setenv("REDMUTEX_SOCKET", "user", 1); /* child processes inherit it */
	} else if (conn->socket == NULL && url == NULL) {
		url = getenv("REDMUTEX_URL");
		if (url == NULL && socket != NULL && text_is_url(socket))
			url = socket;
		conn->user = url == NULL && socket != NULL && strcmp(socket, "user") == 0;
	}
	if (url != NULL) {
		conn->url = check_allocation(url_make_absolute(url));
		errors_note_url();
	}
}

/* Return: the one lock that @word names. Only `run` takes a list. */
static const char *take_single_name(const struct invocation *inv, char *word)
{
	const bool has_bare_comma = names_unescape(word);

	if (options_is_set(&inv->options, "quiet"))
		return word;
	if (has_bare_comma)
		print_notice(
			"warning: '%s' takes one lock, so the comma is part of the name '%s'" HINT
			"if that is intended, write it as '\\,', as 'run' requires",
			inv->subcommand->name, word);
	names_warn_if_misleading(word);
	return word;
}

void subcommand_parse(struct invocation *inv, const struct option_spec *specs, size_t n)
{
	const struct subcommand *subcommand = inv->subcommand;
	bool help = false, version = false;
	struct option_spec common[] = {
		OPT_STRING('s', "socket", &inv->conn.socket, "PATH", NULL),
		OPT_BOOL(0, "user", &inv->conn.user, NULL),
		OPT_BOOL(0, "u", &inv->conn.user, NULL), /* abbreviated it before --url existed */
		OPT_STRING(0, "url", &inv->conn.url_option, "URL", NULL),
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
	if (options_has_letter(&inv->options, 's')) /* it means --shared, as in flock(1) */
		common[0].letter = 0;
	options_add(&inv->options, common, ARRAY_SIZE(common));
	first = options_parse(&inv->options, inv->n_args, inv->args, subcommand->runs_command,
			      &error);
	if (first < 0)
		usage_error(inv, "%s", error.s);
	if (version)
		exit_with_version();
	if (help)
		exit_with_help(inv);

	inv->all_args = inv->args;
	inv->args += first;
	inv->n_args -= first;
	if (inv->n_args < subcommand->min_args)
		usage_error(inv, "missing %s",
			    inv->n_args == 0 && strstr(subcommand->usage, "NAME") != NULL
				    ? "lock name"
				    : "argument");
	if (inv->n_args > subcommand->max_args)
		usage_error(inv, "unexpected argument '%s'", inv->args[subcommand->max_args]);
	choose_daemon(inv);
	if (!subcommand->runs_command && inv->n_args > 0)
		inv->name = take_single_name(inv, inv->args[0]);
}
