/* SPDX-License-Identifier: MIT */
/* The commands for scripts that handle a lock themselves: acquire, release, extend, wait */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/wait.h"
#include "common/input.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

#define TOKEN_NOTES                                                                                \
	"TOKEN defaults to $REDMUTEX_LOCK. With '-', it is read from standard input,\n"            \
	"which keeps it out of ps(1).\n"

constexpr int TOKEN_INPUT_SIZE = 256;

/* ---- acquire ---- */

static void choose_owner(const struct invocation *inv, struct redmutex_acquire_options *acquire,
			 bool detach)
{
	const bool has_pid = acquire->owner_pid != 0;

	if (has_pid && detach)
		usage_error(inv, "--pid and --detach cannot be used together");
	if (!has_pid && !detach)
		usage_error(inv, "'acquire' requires --pid or --detach" HINT
				 "use '--pid $$' to hold the lock until your script exits, or "
				 "--detach to hold it until it expires");
	/* Bash replaces the subshell of `$( )` by its last command. */
	if (acquire->owner_pid == getpid())
		usage_error(
			inv,
			"pid %d is redmutex itself, so the lock would be released immediately" HINT
			"set me=$BASHPID on the line before, and use --pid $me",
			(int)getpid());
	if (detach && acquire->renew == REDMUTEX_RENEW_YES)
		usage_error(inv, "--renew cannot be used with --detach" HINT
				 "use --pid to renew the lock while a process runs");
	acquire->owner = has_pid ? REDMUTEX_OWNER_PID : REDMUTEX_OWNER_NONE;
}

static void json_lock(const char *name, const struct redmutex_lock *lock)
{
	printf("{\"name\":");
	json_string(name);
	printf(",\"lock\":\"%s\",\"ttl_ms\":%jd", lock->lock, (intmax_t)lock->ttl_ms);
	json_fence(lock->fence);
	json_number("slot", lock->slot > 0 ? lock->slot : -1);
	json_slots(lock->slot_mask);
	puts("}");
}

static int acquire_main(struct invocation *inv)
{
	struct wait_options options;
	struct lock_wait wait = {
		.conn = &inv->conn, .options = &options, .purpose = WAIT_TO_ACQUIRE};
	bool detach = false, json = false;
	const struct option_spec specs[] = {
		OPT_NUMBER(0, "pid", &options.acquire.owner_pid, "PID", 1, INT32_MAX,
			   "Release the lock when process PID exits"),
		OPT_BOOL(0, "detach", &detach, "Hold the lock until it is released or expires"),
		OPT_JSON(&json),
	};

	wait_options_init(&options, &inv->options);
	wait_options_add_lock(&options, &inv->options);
	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	wait_options_complete(&options, !detach);
	wait_options_set_ticket(&options, NULL, inv->args);
	choose_owner(inv, &options.acquire, detach);

	inv->conn.quiet = options.quiet;
	inv->conn.wanted_us = options.deadline_us;
	connection_open(&inv->conn);
	wait.name = inv->name;
	lock_wait_or_exit(&wait);
	if (json)
		json_lock(inv->name, &wait.exchange.lock);
	else
		puts(wait.exchange.lock.lock);
	/* If the token can't be printed, nobody can release the lock later. */
	if (fflush(stdout) != 0 || ferror(stdout))
		lock_wait_undo(&wait);
	connection_say_goodbye(&inv->conn);
	return EXIT_DONE;
}

const struct subcommand acquire_subcommand = {
	.name = "acquire",
	.main = acquire_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[OPTIONS] (--pid PID | --detach) NAME",
	.summary = "Take a lock and print its token",
	.examples = "  token=$(redmutex acquire --pid $$ deploy)     Hold until this script exits\n"
		    "  redmutex acquire --detach -t 4h rig           Reserve for four hours\n",
};

/* ---- release and extend ---- */

/* Reads the token from the argument, standard input or REDMUTEX_LOCK, without spaces and quotes.
 * Return: a pointer into @buffer. */
static const char *read_token(const struct invocation *inv, char buffer[TOKEN_INPUT_SIZE])
{
	static const char padding[] = " \t\r\n\"'";
	const char *source = inv->args[1];
	size_t len;

	if (source == NULL)
		source = names_outer_item("REDMUTEX_LOCK", inv->name);
	if (source == NULL)
		source = getenv("REDMUTEX_LOCK");
	if (source == NULL)
		usage_error(inv, "missing lock token");
	if (strcmp(source, "-") != 0)
		snprintf(buffer, TOKEN_INPUT_SIZE, "%.*s", (int)strcspn(source, ","), source);
	else if (fgets(buffer, TOKEN_INPUT_SIZE, stdin) == NULL)
		usage_error(inv, "no lock token on standard input");

	len = strlen(buffer);
	if (len == TOKEN_INPUT_SIZE - 1)
		usage_error(inv, "lock token is too long");
	while (len > 0 && strchr(padding, buffer[len - 1]) != NULL)
		buffer[--len] = '\0';
	if (len == 0)
		usage_error(inv, "lock token is empty" HINT "check for an unset variable");
	return buffer + strspn(buffer, padding);
}

/*
 * Waits for the answer to RELEASE or EXTEND. No PING precedes these requests, since a paused daemon
 * still executes them later.
 * @error: the result of the call that started the request. Return: the exit status.
 */
static int await_change(struct invocation *inv, const char *token, struct exchange *exchange,
			int error)
{
	const char *text = exchange->text;

	exchange_begin(&inv->conn, exchange, error);
	error = exchange_await(&inv->conn, exchange);
	if (error == 0)
		return EXIT_DONE;
	if (error == REDMUTEX_ETIMEDOUT)
		text = "no reply from redmutexd; the request will take effect once the daemon "
		       "responds";
	else if (error == REDMUTEX_EUNLOCK_FAIL && !is_token(token))
		text = "invalid lock token; hint: use the token printed by 'redmutex acquire'";
	else if (error == REDMUTEX_EUNLOCK_FAIL && strstr(text, PROTO_TEXT_HINT) == NULL)
		text = "this token has expired, was released, or belongs to another lock";
	return report_error(inv->conn.user, inv->name, error, text);
}

static int release_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	struct exchange exchange = {0};
	char buffer[TOKEN_INPUT_SIZE];
	const char *token;
	int error, status;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	token = read_token(inv, buffer);
	connection_open(&inv->conn);
	error = redmutex_release_async(inv->conn.rm, inv->name, token, exchange_on_answer,
				       &exchange, NULL);
	status = await_change(inv, token, &exchange, error);
	if (exchange.error == 0 && json)
		puts("{\"released\":true}");
	return status;
}

const struct subcommand release_subcommand = {
	.name = "release",
	.main = release_main,
	.min_args = 1,
	.max_args = 2,
	.usage = "[--json] NAME [TOKEN | -]",
	.summary = "Release a lock by its token",
	.notes = TOKEN_NOTES "Exits with status 1 if the token is no longer valid.\n",
	.examples = "  redmutex release deploy \"$token\"\n",
};

static int extend_main(struct invocation *inv)
{
	int64_t ttl_ms = 0;
	bool json = false;
	const struct option_spec specs[] = {
		OPT_TIME('t', "ttl", &ttl_ms, 10, TIME_MAX_MS,
			 "New lease duration, from now (default: same as before)"),
		OPT_JSON(&json),
	};
	struct exchange exchange = {0};
	char buffer[TOKEN_INPUT_SIZE];
	const char *token;
	int error, status;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	token = read_token(inv, buffer);
	connection_open(&inv->conn);
	error = redmutex_extend_async(inv->conn.rm, inv->name, token, ttl_ms, exchange_on_answer,
				      &exchange, NULL);
	status = await_change(inv, token, &exchange, error);
	if (exchange.error == 0 && json)
		printf("{\"ttl_ms\":%jd}\n", (intmax_t)exchange.lock.ttl_ms);
	return status;
}

const struct subcommand extend_subcommand = {
	.name = "extend",
	.main = extend_main,
	.min_args = 1,
	.max_args = 2,
	.usage = "[OPTIONS] NAME [TOKEN | -]",
	.summary = "Extend a lock's lease",
	.notes = TOKEN_NOTES,
	.examples = "  redmutex extend -t 1h rig \"$token\"     Expire an hour from now\n",
};

/* ---- wait ---- */

static int wait_main(struct invocation *inv)
{
	struct wait_options options;
	struct lock_wait wait = {
		.conn = &inv->conn, .options = &options, .purpose = WAIT_UNTIL_FREE};
	const struct option_spec specs[] = {
		/* main.c acts on this option, before any usage error. */
		OPT_BOOL(0, "condition", &options.ignored,
			 "Exit with 255 on errors, for systemd's ExecCondition="),
	};

	wait_options_init(&options, &inv->options);
	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	wait_options_complete(&options, false);

	inv->conn.quiet = options.quiet;
	inv->conn.wanted_us = options.deadline_us;
	connection_open(&inv->conn);
	wait.name = inv->name;
	lock_wait_or_exit(&wait);
	return EXIT_DONE;
}

const struct subcommand wait_subcommand = {
	.name = "wait",
	.main = wait_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[OPTIONS] NAME",
	.summary = "Wait until a lock is free, without taking it",
	.examples = "  redmutex wait -w 10m backup && systemctl reboot\n",
};
