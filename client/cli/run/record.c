/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/record.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/run/program.h"
#include "common/input.h"
#include "common/secrets.h"
#include "proto/basics.h"

/* ---- the note ---- */

static const char path_characters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
				      "0123456789._-+/";

/* The length of the part that is safe to show. `PGPASSWORD=x` and 'psql URL' are no programs. */
static size_t program_length(const char *program)
{
	size_t len = 0;

	while (program[len] != '\0' &&
	       (!isascii(program[len]) || strchr(path_characters, program[len]) != NULL))
		len++;
	return program[len] != '\0' && program_exists(program) ? strlen(program) : len;
}

const char *record_default_note(const char *program, const char *shell_text)
{
	static char note[REDMUTEX_NOTE_SIZE + 1];
	const char *word = shell_text != NULL ? shell_text + strspn(shell_text, " \t\n") : "";
	size_t len = strspn(word, path_characters);
	const char *slash;

	if (len == 0 || strchr(" \t\n;&|<>()", word[len]) == NULL) {
		word = program;
		len = program_length(program);
	}
	slash = len > 0 ? memrchr(word, '/', len - 1) : NULL;
	if (slash != NULL) {
		len -= (size_t)(slash + 1 - word);
		word = slash + 1;
	}
	memcpy(note, word, min_i64(len, sizeof(note) - 1));
	note[note_fitting(note)] = '\0';
	return note;
}

/* ---- the command line ---- */

/* Return: the words, quoted for a shell, to be freed, or NULL if memory runs out. */
static char *join_words(char *const *argv)
{
	char *line = NULL;
	size_t len;
	FILE *out = open_memstream(&line, &len);

	if (out == NULL)
		return NULL;
	fputs(shell_word(argv[0]).s, out);
	for (char *const *word = argv + 1; *word != NULL; word++)
		fprintf(out, " %s", shell_argument(word[-1], *word).s);
	fclose(out);
	return line;
}

/* Return: as join_words(), with the secrets masked. */
static char *command_line(char *const *argv)
{
	char *line = join_words(argv);
	const size_t size = line != NULL ? SECRETS_MASKED_SIZE(strlen(line)) : 0;
	char *masked = line != NULL ? malloc(size) : NULL;

	if (masked != NULL)
		secrets_mask_text(line, masked, size);
	free(line);
	return masked;
}

void record_job(const struct run *run, int status)
{
	static char *command, *directory; /* found once: the guard may leave the directory */

	if (command == NULL) {
		command = command_line(run->argv);
		directory = getcwd(NULL, 0);
	}
	if (command != NULL)
		redmutex_set_job(run->conn->rm, command, directory, status);
}

static int stop_reading(redmutex_t *, const struct redmutex_log_entry *, void *)
{
	return 1;
}

void record_early_exit(const struct run *run, int status)
{
	record_job(run, status);
	redmutex_set_job_background(run->conn->rm);
	/* If the guard is killed next, the daemon may discard its unanswered requests. */
	if (connection_ping(run->conn)->error < 0)
		return;
	/* A container ends with `run`, and kills the URL daemon. Reading the history waits until
	 * the entry is written. A goodbye would wait too, but would also shorten the leases. */
	if (run->conn->url != NULL)
		redmutex_log(run->conn->rm, run->locks[0].name, stop_reading, NULL);
}
