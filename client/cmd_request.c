/* SPDX-License-Identifier: MIT */
/* The commands that send one request: exists, ping, break, release, extend. */
#include "config.h"

#include "client/cmd.h"

#include <stdlib.h>
#include <string.h>

#include "common/input.h"

int cmd_exists(struct cmd_line *line)
{
	int is_locked, error = redmutex_exists(line->rm, line->words[0], &is_locked);

	if (error < 0)
		return error;
	if (line->json)
		printf("{\"exists\":%s}\n", is_locked ? "true" : "false");
	return is_locked ? EXIT_DONE : EXIT_FREE;
}

int cmd_ping(struct cmd_line *line)
{
	const int64_t begin_us = redmutex_now_us();
	const int error = redmutex_ping(line->rm);

	if (error == 0)
		printf(line->json ? "{\"ok\":true,\"us\":%lld}\n"
				  : "redmutexd answers, after %lld us\n",
		       (long long)(redmutex_now_us() - begin_us));
	return error;
}

int cmd_break(struct cmd_line *line)
{
	const int error = redmutex_break_slot(line->rm, line->words[0], line->slot);

	if (error == REDMUTEX_EUNLOCK_FAIL)
		return cmd_failed(line->words[0], error, "nobody holds it");
	if (error == 0 && line->json)
		puts("{\"broken\":true}");
	return error;
}

/* ---- a lock that is named by its string ---- */

/*
 * Gets the lock string that the arguments mean, without white space and quotes around it.
 * Return: 0, or the exit status after an error message.
 */
int cmd_prepare_lock(struct cmd_line *line)
{
	static const char around[] = " \t\r\n\"'";
	const char *from = line->words[1];
	char *const word = line->lock_word;
	size_t len, start;

	if (from == NULL && (from = cmd_outer_item("REDMUTEX_LOCK", line->words[0])) == NULL &&
	    (from = getenv("REDMUTEX_LOCK")) == NULL)
		return cmd_usage(line, "a lock string is needed");
	if (strcmp(from, "-") != 0)
		snprintf(word, sizeof(line->lock_word), "%.*s", (int)strcspn(from, ","), from);
	else if (fgets(word, sizeof(line->lock_word), stdin) == NULL)
		return cmd_usage(line, "there is no lock string in standard input");
	len = strlen(word);
	if (len == sizeof(line->lock_word) - 1)
		return cmd_usage(line, "that is no lock string: it is too long");
	while (len > 0 && strchr(around, word[len - 1]) != NULL)
		len--;
	word[len] = '\0';
	start = strspn(word, around);
	memmove(word, word + start, len - start + 1);
	return word[0] != '\0' ? 0 : cmd_usage(line, "the lock string is empty");
}

/* Sends RELEASE or EXTEND without a PING before it: a daemon that pauses carries it out later. */
int cmd_change_lock(struct cmd_line *line)
{
	static struct cmd_wait wait;
	const bool releases = strcmp(line->cmd->name, "release") == 0;
	const char *name = line->words[0], *lock = line->lock_word, *text = wait.text;

	wait.line = line;
	cmd_sent(&wait,
		 releases ? redmutex_release_async(line->rm, name, lock, cmd_on_answer, &wait, NULL)
			  : redmutex_extend_async(line->rm, name, lock, line->lock.ttl_ms,
						  cmd_on_answer, &wait, NULL));
	if (cmd_await(&wait) == REDMUTEX_ETIMEDOUT)
		text = "the daemon does not answer, and carries this out when it goes on";
	else if (wait.error == REDMUTEX_EUNLOCK_FAIL && is_lock_string(lock))
		text = "that lock is not held: it is over, or the string is that of another mutex";
	else if (wait.error == REDMUTEX_EUNLOCK_FAIL)
		text = "that is no lock string: expected the one that acquire printed";
	if (wait.error < 0)
		return cmd_failed(name, wait.error, text);
	if (line->json && releases)
		puts("{\"released\":true}");
	else if (line->json)
		printf("{\"ttl_ms\":%lld}\n", (long long)wait.lock.ttl_ms);
	return EXIT_DONE;
}
