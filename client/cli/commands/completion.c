/* SPDX-License-Identifier: MIT */
/* redmutex completion: prints a shell's completion script, for a program that is not installed */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/message.h"
#include "proto/basics.h"

static const unsigned char bash_script[] = {
#embed "../../completion/redmutex.bash" suffix(, 0)
};
static const unsigned char zsh_script[] = {
#embed "../../completion/_redmutex" suffix(, 0)
};
static const unsigned char fish_script[] = {
#embed "../../completion/redmutex.fish" suffix(, 0)
};

static const struct {
	const char *shell;
	const unsigned char *text;
} scripts[] = {
	{"bash", bash_script},
	{"zsh", zsh_script},
	{"fish", fish_script},
};

static int completion_main(struct invocation *inv)
{
	subcommand_parse(inv, NULL, 0);
	for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
		if (strcmp(inv->args[0], scripts[i].shell) != 0)
			continue;
		fputs((const char *)scripts[i].text, stdout);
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
