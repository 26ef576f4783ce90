/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_WAIT_OPTIONS_H
#define REDMUTEX_CLI_WAIT_OPTIONS_H
/* The options of the commands that wait for a lock: run, acquire and wait. */
#include <stdint.h>

#include "client/cli/options.h"

struct wait_options {
	/* The request for the daemon; complete after wait_options_complete(). */
	struct redmutex_acquire_options acquire;
	int64_t begun_us;
	int64_t deadline_us;   /* from -w, for all locks together; INT64_MAX: none */
	int64_t period_end_us; /* with acquire.period */
	int64_t busy_status;   /* the exit status when the lock is busy */
	bool verbose, quiet;

	/* Parsed values, which wait_options_complete() puts into `acquire`. */
	bool no_wait; /* overrides -w, as in flock(1) */
	bool newest;
	int64_t hold_ms; /* -1: not given */
	char *note, *take;
	bool ignored;
};

/* wait_options_init - set the defaults, and add the options for waiting to @set */
void wait_options_init(struct wait_options *options, struct option_set *set);

/* wait_options_add_lock - add the options for taking a lock to @set */
void wait_options_add_lock(struct wait_options *options, struct option_set *set);

/*
 * wait_options_complete - derive the request from the parsed options; starts the time of -w
 * @can_renew: the lock has an owner, so it is renewed unless -t or --no-renew was given
 */
void wait_options_complete(struct wait_options *options, bool can_renew);

/*
 * wait_options_set_ticket - with --keep, identify the call by its directory and arguments
 * @shell_text: the value of -c, or NULL
 * @args: the lock's name and the command; ends with NULL
 */
void wait_options_set_ticket(struct wait_options *options, const char *shell_text,
			     char *const *args);

#endif
