/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_SUBCOMMAND_H
#define REDMUTEX_CLI_SUBCOMMAND_H
/*
 * What a subcommand is, and how it gets its arguments.
 *
 * To add one, define a struct subcommand in a file of commands/, declare it in commands/commands.h,
 * and give it a row in main.c. Its main() declares its options, calls subcommand_parse(), connects,
 * and does the work; commands/admin.c is a short example.
 */
#include <stddef.h>

#include "client/cli/connection.h"
#include "client/cli/options.h"

struct invocation;

struct subcommand {
	const char *name;
	/* Return: the exit status, or an error of the library for the caller to report. */
	int (*main)(struct invocation *inv);
	int min_args, max_args; /* the number of arguments other than options */
	bool runs_command;	/* the options end at the first argument, since a command follows */
	/* Called after a usage error; returns the exit status. NULL: that is EXIT_USAGE */
	int (*usage_failed)(const char *problem);
	const char *usage;   /* the arguments, as --help shows them */
	const char *summary; /* an imperative sentence without a full stop, of at most 65 columns */
	const char *notes;   /* printed by --help after the options; may be NULL */
	const char *examples; /* lines, each indented by two spaces; may be NULL */
};

/* The memory of the original arguments. Writing there changes the title in ps(1). */
struct process_title {
	char *start;
	size_t size;
};

/* One call of the program. */
struct invocation {
	const struct subcommand *subcommand;
	/* The subcommand's name and all that follows it. After subcommand_parse(), only the
	 * arguments other than options. Ends with NULL. */
	char **args;
	int n_args;
	char **all_args;  /* `args` as it was before subcommand_parse() */
	const char *name; /* the lock or pattern in the first argument; NULL: there is none */
	struct option_set options;
	struct connection conn; /* not yet open when main() is called */
	struct process_title title;
};

/*
 * subcommand_parse - parse the options in inv->options, the @n options in @specs, and those that
 * all subcommands have. Exits after --help, --version or a usage error.
 */
void subcommand_parse(struct invocation *inv, const struct option_spec *specs, size_t n);

/* usage_error - print an error in the arguments and exit. Without a HINT, the usage is the hint. */
[[noreturn]] PRINTF(2) void usage_error(const struct invocation *inv, const char *format, ...);

/* exit_with_version - handle --version */
[[noreturn]] void exit_with_version(void);

#endif
