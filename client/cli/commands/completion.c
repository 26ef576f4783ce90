/* SPDX-License-Identifier: MIT */
/* redmutex completion: prints a shell's completion script, for a program that is not installed */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/completion_texts.h"
#include "client/cli/message.h"
#include "proto/basics.h"

static const struct {
	const char *shell;
	const char *const *lines;
} scripts[] = {
	{"bash", completion_bash},
	{"zsh", completion_zsh},
	{"fish", completion_fish},
};

static int completion_main(struct invocation *inv)
{
	subcommand_parse(inv, NULL, 0);
	for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
		if (strcmp(inv->args[0], scripts[i].shell) != 0)
			continue;
		for (const char *const *line = scripts[i].lines; *line != NULL; line++)
			puts(*line);
		return EXIT_DONE;
	}
	usage_error(inv, "unknown shell '%s'" HINT "use bash, zsh or fish", inv->args[0]);
}

const struct subcommand completion_subcommand = {
	.name = "completion",
	.main = completion_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "(bash | zsh | fish)",
	.summary = "Print the completion script for a shell",
	.notes = "The package and 'make install' already install these scripts.\n",
	.examples = "  source <(redmutex completion bash)     In ~/.bashrc\n"
		    "  source <(redmutex completion zsh)      In ~/.zshrc, after compinit\n"
		    "  redmutex completion fish | source      In ~/.config/fish/config.fish\n",
};
