/* SPDX-License-Identifier: MIT */
/*
 * The adapter for libredmutex, which runs the commands of transcripts: see README.md in this
 * directory. It uses the public header only.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

enum { WORDS_MAX = 16, RECONNECT_MS = 60000 };

static void on_lost(redmutex_t *, const struct redmutex_event *event, void *)
{
	printf("lost %s %s %s\n", event->name, event->lock, event->reason);
	fflush(stdout);
}

/* Return: the value of an option, or NULL if it is not there. */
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

/* Return: the wait in milliseconds, or 0 if there is none. */
static int64_t wait_of(char **words)
{
	const char *wait = option(words, "wait");

	return wait != NULL && strcmp(wait, "forever") == 0 ? REDMUTEX_FOREVER : number(wait);
}

static bool is(char **words, const char *key, const char *value)
{
	const char *given = option(words, key);

	return given != NULL && strcmp(given, value) == 0;
}

/* Return: @yes or @no for an option with one of these words; otherwise 0, the default. */
static int choice(char **words, const char *key, int yes, int no)
{
	if (is(words, key, "yes"))
		return yes;
	return is(words, key, "no") ? no : 0;
}

static void print_grant(const struct redmutex_lock *lock)
{
	const char *separator = " slots=";

	printf("ok %s fence=%" PRId64, lock->lock, lock->fence);
	for (int slot = 1; slot <= REDMUTEX_SLOTS_MAX; slot++) {
		if (lock->slot_mask >> (slot - 1) & 1) {
			printf("%s%d", separator, slot);
			separator = ",";
		}
	}
	putchar('\n');
}

static int acquire(redmutex_t *rm, char **words)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int error;

	options.wait_ms = wait_of(words);
	options.ttl_ms = number(option(words, "ttl"));
	options.hold_ms = number(option(words, "hold"));
	options.priority = number(option(words, "priority"));
	options.take = is(words, "take", "all") ? REDMUTEX_TAKE_ALL : number(option(words, "take"));
	options.newest = is(words, "newest", "yes") ? redmutex_now_us() : 0;
	options.renew = choice(words, "renew", REDMUTEX_RENEW_YES, REDMUTEX_RENEW_NO);
	options.nest = choice(words, "nest", REDMUTEX_NEST_YES, REDMUTEX_NEST_NO);
	options.mode = is(words, "mode", "shared") ? REDMUTEX_MODE_SHARED : REDMUTEX_MODE_EXCLUSIVE;
	options.note = option(words, "note");
	error = redmutex_acquire(rm, words[1], &options, &lock);
	if (error == 0)
		print_grant(&lock);
	return error;
}

static void count(redmutex_t *, const struct redmutex_info *, void *arg)
{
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

static int list(redmutex_t *rm, char **)
{
	int n = 0, error = redmutex_list(rm, NULL, count, &n);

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

static int work(redmutex_t *, const struct redmutex_lock *, void *words)
{
	return is(words, "fail", "yes");
}

static int once(redmutex_t *rm, char **words)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;

	options.once_ms = number(words[2]);
	options.wait_ms = wait_of(words);
	return done(redmutex_synchronize(rm, words[1], &options, work, words, NULL));
}

static int release(redmutex_t *rm, char **words)
{
	const int error = redmutex_release(rm, words[1], words[2]);
	const char *text;
	char reason[32];

	if (error != REDMUTEX_EUNLOCK_FAIL)
		return done(error);
	redmutex_check(rm, words[2], NULL);
	text = strstr(redmutex_error_text(rm), "was lost: ");
	if (text == NULL || sscanf(text, "was lost: %31[a-z]", reason) != 1)
		return error;
	printf("err unlock_fail reason=%s\n", reason);
	return 0;
}

static int wait_until_free(redmutex_t *rm, char **words)
{
	return done(redmutex_wait(rm, words[1], wait_of(words)));
}

static int check(redmutex_t *rm, char **words)
{
	return done(redmutex_check(rm, words[1], NULL));
}

static int ping(redmutex_t *rm, char **)
{
	return done(redmutex_ping(rm));
}

static int inside(redmutex_t *, char **words)
{
	const char *outer = getenv("REDMUTEX_HELD");
	char held[1024];

	snprintf(held, sizeof(held), "%s%s%s:%s", outer ? outer : "", outer ? " " : "", words[2],
		 words[1]);
	return done(setenv("REDMUTEX_HELD", held, 1) == 0 ? 0 : REDMUTEX_ENOMEM);
}

static const struct {
	const char *name;
	int n_words;
	int (*fn)(redmutex_t *rm, char **words);
} commands[] = {
	{"acquire", 2, acquire}, {"release", 3, release}, {"extend", 3, extend},
	{"exists", 2, exists},	 {"holder", 2, holder},	  {"list", 1, list},
	{"check", 2, check},	 {"ping", 1, ping},	  {"wait", 2, wait_until_free},
	{"inside", 3, inside},	 {"once", 3, once},
};

/* The connection is opened for the first command that needs it. */
struct adapter {
	struct redmutex_connect_options options;
	redmutex_t *rm;
};

static int run(struct adapter *adapter, char *line)
{
	char *words[WORDS_MAX + 1] = {NULL}, *save, *word;
	int n = 0, error;

	if (strcmp(line, "features\n") == 0)
		return puts("ok proof passive once");
	if (strcmp(line, "reconnect\n") == 0) {
		adapter->options.reconnect_ms = RECONNECT_MS;
		return done(0);
	}
	if (adapter->rm == NULL) {
		error = redmutex_connect(&adapter->rm, NULL, &adapter->options);
		if (error < 0)
			return error;
		redmutex_on_lost(adapter->rm, on_lost, NULL);
	}
	for (word = strtok_r(line, " \n", &save); word != NULL && n < WORDS_MAX;
	     word = strtok_r(NULL, " \n", &save))
		words[n++] = word;
	for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++)
		if (n >= commands[i].n_words && strcmp(words[0], commands[i].name) == 0)
			return commands[i].fn(adapter->rm, words);
	return REDMUTEX_EINVAL;
}

/* Runs the connection's event loop until there is a command. */
static void await_command(redmutex_t *rm)
{
	struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.events = POLLIN}};

	while (rm != NULL && (fds[1].fd = redmutex_fd(rm)) >= 0) {
		if (poll(fds, 2, -1) > 0 && fds[0].revents != 0)
			return;
		redmutex_dispatch(rm);
	}
}

int main(void)
{
	struct adapter adapter = {.options = REDMUTEX_CONNECT_OPTIONS_INIT};
	char line[1024];

	setvbuf(stdin, NULL, _IONBF, 0); /* poll(2) does not see what stdio has buffered */
	setvbuf(stdout, NULL, _IOLBF, 0);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		const int error = run(&adapter, line);

		if (error < 0)
			printf("err %s\n", redmutex_error_name(error));
		await_command(adapter.rm);
	}
	redmutex_close(adapter.rm);
	return EXIT_SUCCESS;
}
