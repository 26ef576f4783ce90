/* SPDX-License-Identifier: MIT */
/* The options of the commands that wait for a lock: run, acquire and wait. */
#include "config.h"

#include "client/cli/wait_options.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "common/input.h"
#include "proto/basics.h"

void wait_options_init(struct wait_options *options, struct option_set *set)
{
	int64_t *wait_ms = &options->acquire.wait_ms;
	const struct option_spec specs[] = {
		OPT_HEADING("Waiting"),
		OPT_BOOL('n', "nonblock", &options->no_wait,
			 "Fail instead of waiting if the lock is busy"),
		OPT_BOOL('n', "nonblocking", &options->no_wait, NULL),
		OPT_BOOL('n', "nb", &options->no_wait, NULL),
		OPT_TIME('w', "wait", wait_ms, 0, TIME_MAX_MS,
			 "Give up after TIME (seconds, or 500ms, 5m, 1h30m)"),
		OPT_TIME('w', "timeout", wait_ms, 0, TIME_MAX_MS, NULL),
		OPT_NUMBER('E', "conflict-exit-code", &options->busy_status, "CODE", 0, 255,
			   "Exit with CODE instead of 1 if busy"),
		OPT_BOOL(0, "verbose", &options->verbose,
			 "Show the current holder and the wait time"),
		OPT_BOOL(0, "quiet", &options->quiet, "Print only errors"),
	};

	*options = (struct wait_options){
		.acquire = {.size = sizeof(options->acquire), .wait_ms = REDMUTEX_FOREVER},
		.busy_status = 1,
		.hold_ms = -1,
	};
	options_add(set, specs, ARRAY_SIZE(specs));
}

void wait_options_add_lock(struct wait_options *options, struct option_set *set)
{
	struct redmutex_acquire_options *acquire = &options->acquire;
	const struct option_spec specs[] = {
		OPT_BOOL(0, "newest", &options->newest, "Replace an earlier --newest waiter"),
		OPT_NUMBER(0, "priority", &acquire->priority, "N", 0, 100,
			   "Priority among your own jobs (0 to 100, highest first)"),
		OPT_TIME(0, "keep", &acquire->keep_ms, 0, DAY_MS,
			 "On timeout, keep your queue position for TIME"),

		OPT_HEADING("Holding"),
		OPT_TIME('t', "ttl", &acquire->ttl_ms, 10, TIME_MAX_MS,
			 "Expire the lock after TIME unless it is renewed"),
		OPT_CHOICE(0, "renew", &acquire->renew, REDMUTEX_RENEW_YES,
			   "Renew the lease automatically (default without -t)"),
		OPT_CHOICE(0, "no-renew", &acquire->renew, REDMUTEX_RENEW_NO,
			   "Never renew the lease"),
		OPT_CHOICE('s', "shared", &acquire->mode, REDMUTEX_MODE_SHARED,
			   "Take a shared lock"),
		OPT_CHOICE('x', "exclusive", &acquire->mode, REDMUTEX_MODE_EXCLUSIVE,
			   "Take an exclusive lock (default)"),
		OPT_CHOICE('e', "exclusive", &acquire->mode, REDMUTEX_MODE_EXCLUSIVE, NULL),
		OPT_STRING(0, "take", &options->take, "N", "Hold N slots of the lock, or 'all'"),
		OPT_CHOICE(0, "nested", &acquire->nest, REDMUTEX_NEST_YES,
			   "Reuse the lock if a parent 'redmutex run' holds it"),
		OPT_TIME(0, "hold", &options->hold_ms, 0, TIME_MAX_MS,
			 "Block others for at least TIME, even after a failure"),
		OPT_STRING(0, "note", &options->note, "TEXT",
			   "Show TEXT to others in 'list' and 'info'"),
		OPT_BOOL(0, "fcntl", &options->ignored, NULL), /* selects a lock type in flock(1) */
	};

	options_add(set, specs, ARRAY_SIZE(specs));
}

static int64_t parse_take(const char *word)
{
	char *end;
	const long n = strtol(word, &end, 10);

	if (strcmp(word, "all") == 0)
		return REDMUTEX_TAKE_ALL;
	if (*end != '\0' || n < 1 || n > REDMUTEX_SLOTS_MAX)
		die(EXIT_USAGE,
		    "invalid number of slots '%s'" HINT "use a number from 1 to %d, or 'all'", word,
		    REDMUTEX_SLOTS_MAX);
	return n;
}

void wait_options_complete(struct wait_options *options, bool can_renew)
{
	struct redmutex_acquire_options *acquire = &options->acquire;

	options->begun_us = redmutex_now_us();
	if (options->no_wait)
		acquire->wait_ms = 0;
	options->deadline_us = acquire->wait_ms < 0 ? INT64_MAX : after_ms(acquire->wait_ms);
	if (options->newest)
		acquire->newest = options->begun_us;
	if (options->take != NULL)
		acquire->take = parse_take(options->take);
	if (options->hold_ms >= 0)
		acquire->hold_ms = options->hold_ms > 0 ? options->hold_ms : REDMUTEX_NO_HOLD;
	if (options->note != NULL) {
		options->note[note_fitting(options->note)] =
			'\0'; /* the daemon limits its length */
		acquire->note = options->note;
	}
	if (can_renew && acquire->renew == REDMUTEX_RENEW_CONFIGURED && acquire->ttl_ms == 0)
		acquire->renew = REDMUTEX_RENEW_YES;
}

/* Adds a text with its NUL to a hash, by FNV-1a. */
static uint64_t hash_text(uint64_t hash, const char *text)
{
	do
		hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
	while (*text++ != '\0');
	return hash;
}

void wait_options_set_ticket(struct wait_options *options, const char *shell_text,
			     char *const *args)
{
	char directory[PATH_MAX];
	uint64_t hash = UINT64_C(0xcbf29ce484222325);

	if (options->acquire.keep_ms == 0)
		return;
	hash = hash_text(hash, getcwd(directory, sizeof(directory)) != NULL ? directory : "");
	hash = hash_text(hash, shell_text != NULL ? shell_text : "");
	for (; *args != NULL; args++)
		hash = hash_text(hash, *args);
	options->acquire.ticket = (int64_t)(hash >> 1);
}
