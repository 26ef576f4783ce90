/* SPDX-License-Identifier: MIT */
/*
 * The adapter for libredmutex, which runs the commands of transcripts: see README.md in this
 * directory. It uses the public header only.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/redmutex.h"

enum { WORDS_MAX = 16 };

static void on_lost(redmutex_t *rm, const struct redmutex_event *event, void *arg)
{
	(void)rm;
	(void)arg;
	printf("lost %s %s %s\n", event->name, event->lock, event->reason);
	fflush(stdout);
}

/* Return: the value of an option; NULL: it is not there */
static const char *option(char **words, const char *key)
{
	size_t len = strlen(key);

	for (; *words != NULL; words++)
		if (strncmp(*words, key, len) == 0 && (*words)[len] == '=')
			return *words + len + 1;
	return NULL;
}

static int64_t number(const char *value)
{
	return value == NULL ? 0 : strtoll(value, NULL, 10);
}

/* Return: the wait in milliseconds; 0: none */
static int64_t wait_of(char **words)
{
	const char *wait = option(words, "wait");

	return wait != NULL && strcmp(wait, "forever") == 0 ? REDMUTEX_FOREVER : number(wait);
}

static int acquire(redmutex_t *rm, char **words)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	const char *renew = option(words, "renew");
	const char *owner = option(words, "owner");
	int error;

	options.wait_ms = wait_of(words);
	options.newest = number(option(words, "newest"));
	options.ttl_ms = number(option(words, "ttl"));
	if (renew != NULL)
		options.renew = strcmp(renew, "yes") == 0 ? REDMUTEX_RENEW_YES : REDMUTEX_RENEW_NO;
	if (owner != NULL && strcmp(owner, "none") == 0)
		options.owner = REDMUTEX_OWNER_NONE;
	options.note = option(words, "note");
	error = redmutex_acquire(rm, words[1], &options, &lock);
	if (error == 0)
		printf("ok %s fence=%" PRId64 "\n", lock.lock, lock.fence);
	return error;
}

static void count(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	(void)rm;
	(void)info;
	++*(int *)arg;
}

static int extend(redmutex_t *rm, char **words)
{
	int64_t left_ms;
	int error = redmutex_extend(rm, words[1], words[2], number(option(words, "ttl")), &left_ms);

	if (error == 0)
		printf("ok ttl=%" PRId64 "\n", left_ms);
	return error;
}

static int exists(redmutex_t *rm, char **words)
{
	int is_locked, error = redmutex_exists(rm, words[1], &is_locked);

	if (error == 0)
		printf("ok %s\n", is_locked ? "true" : "false");
	return error;
}

static int holder(redmutex_t *rm, char **words)
{
	static const char *const holders[] = {"none", "here", "elsewhere"};
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	int error = redmutex_info(rm, words[1], &info);

	if (error == 0)
		printf("ok %s\n", holders[info.holder]);
	return error;
}

static int list(redmutex_t *rm, char **words)
{
	int n = 0, error = redmutex_list(rm, NULL, count, &n);

	(void)words;
	if (error == 0)
		printf("ok %d\n", n);
	return error;
}

static int done(int error)
{
	if (error == 0)
		puts("ok");
	return error;
}

static int release(redmutex_t *rm, char **words)
{
	return done(redmutex_release(rm, words[1], words[2]));
}

static int wait_until_free(redmutex_t *rm, char **words)
{
	return done(redmutex_wait(rm, words[1], wait_of(words)));
}

static int check(redmutex_t *rm, char **words)
{
	return done(redmutex_check(rm, words[1], NULL));
}

static int ping(redmutex_t *rm, char **words)
{
	(void)words;
	return done(redmutex_ping(rm));
}

static const struct {
	const char *name;
	int n_words;
	int (*fn)(redmutex_t *rm, char **words);
} commands[] = {
	{"acquire", 2, acquire}, {"release", 3, release}, {"extend", 3, extend},
	{"exists", 2, exists},	 {"holder", 2, holder},	  {"list", 1, list},
	{"check", 2, check},	 {"ping", 1, ping},	  {"wait", 2, wait_until_free},
};

static int run(redmutex_t *rm, char *line)
{
	char *words[WORDS_MAX + 1] = {NULL}, *save, *word;
	int n = 0;

	for (word = strtok_r(line, " \n", &save); word != NULL && n < WORDS_MAX;
	     word = strtok_r(NULL, " \n", &save))
		words[n++] = word;
	for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++)
		if (n >= commands[i].n_words && strcmp(words[0], commands[i].name) == 0)
			return commands[i].fn(rm, words);
	return REDMUTEX_EINVAL;
}

int main(void)
{
	char line[1024];
	redmutex_t *rm;
	int error;

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (redmutex_connect(&rm, NULL, NULL) < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(NULL));
		return EXIT_FAILURE;
	}
	redmutex_on_lost(rm, on_lost, NULL);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		error = run(rm, line);
		if (error < 0)
			printf("err %s\n", redmutex_error_name(error));
	}
	redmutex_close(rm);
	return EXIT_SUCCESS;
}
