/* SPDX-License-Identifier: MIT */
/*
 * The load of a command that acquires a lock, runs another command and ends, such as flock(1). Each
 * client starts one after the other. The option -s is the command, with spaces between its words. A
 * % at the end of a word becomes the name of the lock.
 */
#include "config.h"

#include "bench/load/bench.h"

#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

extern char **environ;

enum { WORDS_MAX = 16, NAME_SIZE = 256 };

/* Runs the command until it ends. */
static void command_run(char *const argv[])
{
	pid_t pid;
	int status;

	if (posix_spawnp(&pid, argv[0], NULL, NULL, argv, environ) != 0)
		bench_die("cannot run %s", argv[0]);
	if (waitpid(pid, &status, 0) != pid || status != 0)
		bench_die("%s failed", argv[0]);
}

static void run(struct bench_thread *thread)
{
	const struct bench_options *options = thread->options;
	char text[1024], name[NAME_SIZE], *argv[WORDS_MAX + 1] = {0}, *save = NULL, *word;
	unsigned n = 0;

	if (thread->n != 1)
		bench_die("bench_command has a thread for each client: no -T");
	snprintf(text, sizeof(text), "%s", options->socket);
	for (word = strtok_r(text, " ", &save); word && n < WORDS_MAX;
	     word = strtok_r(NULL, " ", &save)) {
		const size_t len = strlen(word);

		argv[n++] = word;
		if (word[len - 1] != '%')
			continue;
		snprintf(name, sizeof(name), "%.*s%s-%u", (int)len - 1, word, options->prefix,
			 options->one ? 0 : thread->first);
		argv[n - 1] = name;
	}
	bench_go();
	do {
		const uint64_t begin = bench_now_ns();

		command_run(argv);
		bench_count(thread, begin);
	} while (bench_goes_on());
}

int main(int argc, char **argv)
{
	return bench_main(argc, argv, run);
}
