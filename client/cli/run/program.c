/* SPDX-License-Identifier: MIT */
/* The program that `run` executes, as the shell would find it. */
#include "config.h"

#include "client/cli/run/program.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "proto/basics.h"

static bool is_executable(const char *path)
{
	struct stat st;

	return access(path, X_OK) == 0 && stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

bool program_exists(const char *name)
{
	const char *directory = getenv("PATH");

	if (strchr(name, '/') != NULL)
		return is_executable(name);
	if (directory == NULL)
		directory = "/bin:/usr/bin";
	for (;;) {
		const int len = (int)strcspn(directory, ":");

		/* An empty item means the current directory. */
		if (is_executable(len > 0 ? text_of("%.*s/%s", len, directory, name).s : name))
			return true;
		if (directory[len] == '\0')
			return false;
		directory += len + 1;
	}
}

/* True for the shell's own words with which a job is likely to begin. */
static bool is_shell_word(const char *name)
{
	static const char *const words[] = {
		".",  "cd",  "command", "eval",	  "exec",  "export", "for",
		"if", "set", "source",	"ulimit", "umask", "while",
	};

	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (strcmp(name, words[i]) == 0)
			return true;
	return false;
}

int program_report_error(const char *name, int error)
{
	const struct text masked = without_secrets(name);
	const bool has_slash = strchr(name, '/') != NULL;
	struct stat st;
	const bool is_file = has_slash && stat(name, &st) == 0 && S_ISREG(st.st_mode);

	if (error == ENOENT && is_file)
		print_error("cannot execute '%s': its interpreter was not found" HINT
			    "check its '#!' line",
			    name);
	else if (error == ENOENT && strpbrk(name, " |&;<>") != NULL)
		print_error("command not found: '%s'" HINT "use -c to run a shell command",
			    masked.s);
	else if (error == ENOENT && !has_slash && is_executable(name))
		print_error("command not found: '%s'" HINT "did you mean %s?", name,
			    shell_word(text_of("./%s", name).s).s);
	else if (is_shell_word(name) && !program_exists(name))
		print_error("'%s' needs a shell" HINT "use -c, and put the whole command in quotes",
			    name);
	else if (error == ENOENT && name[strcspn(name, "=/")] == '=')
		print_error("command not found: '%s'" HINT "to set a variable, put 'env' before it",
			    masked.s);
	else if (error == ENOENT)
		print_error("command not found: '%s'", masked.s);
	else if (error == EACCES && is_file && access(name, X_OK) < 0)
		print_error("cannot execute '%s': %s" HINT "chmod +x -- %s", name, strerror(error),
			    shell_word(name).s);
	else
		print_error("cannot execute '%s': %s", masked.s, strerror(error));
	return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE;
}
