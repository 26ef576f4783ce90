/* SPDX-License-Identifier: MIT */
/* redmutex drain: stop taking locks in Redis, and wait for the holders on this host */
#include "config.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/holder.h"
#include "client/cli/job.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"
#include "client/cli/unit.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

enum {
	EXIT_NOT_DRAINED = 1,
	LOCKS_MAX = 200,	 /* as many as the daemon lists */
	POLL_MS = 200,		 /* between two questions to the daemon */
	RESTART_WAIT_MS = 15000, /* how long the daemon may be away */
};

/* The last answer of the daemon. */
struct drain_answer {
	struct redmutex_drain drain;
	struct redmutex_info locks[LOCKS_MAX]; /* the oldest first */
	size_t n_locks;
};

/* ---- asking the daemon ---- */

static void collect_lock(redmutex_t *, const struct redmutex_info *lock, void *arg)
{
	struct drain_answer *snapshot = arg;

	if (snapshot->n_locks < LOCKS_MAX)
		snapshot->locks[snapshot->n_locks++] = *lock;
}

static int compare_age(const void *a, const void *b)
{
	const struct redmutex_info *x = a, *y = b;

	return (x->held_ms < y->held_ms) - (x->held_ms > y->held_ms);
}

/* Return: 0 or an error. */
static int take_snapshot(struct connection *conn, struct drain_answer *snapshot)
{
	int error;

	snapshot->drain = (struct redmutex_drain)REDMUTEX_DRAIN_INIT;
	snapshot->n_locks = 0;
	error = redmutex_drain_status(conn->rm, &snapshot->drain, collect_lock, snapshot);
	qsort(snapshot->locks, snapshot->n_locks, sizeof(*snapshot->locks), compare_age);
	return error;
}

static bool is_done(const struct redmutex_drain *drain)
{
	return drain->left_ms > 0 && drain->locks == 0 && drain->pending == 0;
}

static bool is_awaited(const struct redmutex_info *lock)
{
	return !info_is_reserved(lock) && lock->blocker != REDMUTEX_BLOCKER_ANCESTOR;
}

/* ---- output ---- */

static const char *plural(int64_t n)
{
	return n == 1 ? "" : "s";
}

/* A drain for an hour is shown as 1h, and not as 59m59s. */
static struct text time_left(const struct redmutex_drain *drain)
{
	return time_text((drain->left_ms + 999) / 1000 * 1000);
}

static struct text unit_of_holder(const struct redmutex_info *lock)
{
	const pid_t owner = process_of_owner(lock->owner);

	if (info_is_reserved(lock))
		return (struct text){""};
	return unit_of(owner > 0 ? owner : (pid_t)lock->pid);
}

static void add_row(struct text_table *table, const struct redmutex_info *lock)
{
	const bool is_enclosing = lock->blocker == REDMUTEX_BLOCKER_ANCESTOR;
	const struct text time = info_is_reserved(lock)
					 ? text_of("%s left", time_text(lock->ttl_ms).s)
					 : time_text(lock->held_ms);
	struct party party;

	party_describe(&party, lock, detail_for(STDOUT_FILENO));
	table_append(table, is_awaited(lock) ? ROW_PLAIN : ROW_DIM,
		     (const char *[]){
			     visible(lock->name).s, is_enclosing ? "enclosing" : info_state(lock).s,
			     party.user.s, party.pid > 0 ? text_of("%jd", party.pid).s : "",
			     printable(unit_of_holder(lock).s).s, time.s, party_summary(&party).s});
}

static void print_locks(const struct drain_answer *snapshot)
{
	static const struct table_column columns[] = {
		{"NAME", COLUMN_NAME},	   {"STATE", 0}, {"USER", 0},	 {"PID", 0},
		{"UNIT", COLUMN_OPTIONAL}, {"TIME", 0},	 {"COMMAND", 0},
	};
	const struct redmutex_drain *drain = &snapshot->drain;
	const int64_t n_more =
		drain->locks + drain->detached + drain->enclosing - (int64_t)snapshot->n_locks;
	struct text_table table = {.columns = columns,
				   .n_columns = ARRAY_SIZE(columns),
				   .width = screen_width(STDOUT_FILENO)};

	for (size_t i = 0; i < snapshot->n_locks; i++)
		add_row(&table, &snapshot->locks[i]);
	table_flush(&table);
	if (n_more > 0)
		printf("and %jd more\n", (intmax_t)n_more);
	fflush(stdout);
}

static void print_json(const struct drain_answer *snapshot)
{
	const struct redmutex_drain *drain = &snapshot->drain;

	printf("{\"drained\":%s,\"done\":%s", drain->left_ms > 0 ? "true" : "false",
	       is_done(drain) ? "true" : "false");
	json_number("left_ms", drain->left_ms);
	json_number("held", drain->locks);
	json_number("pending", drain->pending);
	json_number("detached", drain->detached);
	json_number("enclosing", drain->enclosing);
	fputs(",\"locks\":[", stdout);
	for (size_t i = 0; i < snapshot->n_locks; i++) {
		const struct redmutex_info *lock = &snapshot->locks[i];

		fputs(i > 0 ? "," : "", stdout);
		json_info(lock);
		job_json(lock);
		json_text("unit", unit_of_holder(lock).s);
		printf(",\"awaited\":%s}", is_awaited(lock) ? "true" : "false");
	}
	puts("]}");
}

/* Return: `2 locks`, or what else the drain waits for. */
static struct text remainder_text(const struct redmutex_drain *drain)
{
	if (drain->locks > 0)
		return text_of("%jd lock%s", drain->locks, plural(drain->locks));
	return text_of("Redis to confirm the last requests");
}

/* Draws `waiting for 2 locks (5s): backup, nightly`. */
static void show_progress(const struct drain_answer *snapshot, int64_t waited_ms)
{
	const int width = screen_width(STDERR_FILENO);
	struct text line = text_of("waiting for %s (%s)", remainder_text(&snapshot->drain).s,
				   time_text(waited_ms / 1000 * 1000).s);
	const char *separator = ": ";

	for (size_t i = 0; i < snapshot->n_locks; i++) {
		if (!is_awaited(&snapshot->locks[i]))
			continue;
		text_add(&line, "%s%s", separator, visible(snapshot->locks[i].name).s);
		separator = ", ";
	}
	/* Leave the last column empty: some terminals wrap as soon as it is written. */
	print_live_line(fit_text(line.s, (width > 1 ? width : 80) - 1).s);
}

static void print_done(const struct connection *conn, const struct redmutex_drain *drain)
{
	printf("No %slocks are held. The drain ends in %s, at a reboot, or with '%s drain "
	       "--undo'.\n",
	       drain->detached + drain->enclosing > 0 ? "other " : "", time_left(drain).s,
	       connection_command(conn).s);
}

/* ---- waiting ---- */

struct drain_wait {
	struct connection *conn;
	struct drain_answer *snapshot;
	int64_t wait_ms; /* -1: no limit */
	int signo;	 /* the signal that has ended the wait; 0: none */
};

/* True for the errors that a restart or a crash of the daemon causes. */
static bool is_daemon_away(int error)
{
	return error == REDMUTEX_ECLOSED || error == REDMUTEX_ECONNECT ||
	       error == REDMUTEX_ESHUTTING_DOWN;
}

/* Return: the signal that ends the wait, or 0. */
static int sleep_until(const struct signal_source *signals, int64_t until_us)
{
	struct pollfd fd = {.fd = signals->fd, .events = POLLIN};
	const int signo = poll(&fd, 1, poll_timeout(until_us)) > 0 ? signals_take(signals) : 0;

	if (signo >= 0)
		return signo;
	erase_live_line();
	signals->stop(signals->fd);
	return 0;
}

/* Waits until the drain is done or over, the time is up, or a signal comes. Return: 0 or an error.
 */
static int await_holders(struct drain_wait *wait)
{
	const struct redmutex_drain *drain = &wait->snapshot->drain;
	const struct signal_source signals = signals_block(NULL);
	const int64_t begun_us = redmutex_now_us();
	const int64_t end_us = wait->wait_ms < 0 ? INT64_MAX : after_ms(wait->wait_ms);
	int64_t give_up_us = after_ms(RESTART_WAIT_MS);
	int error = 0;

	while (redmutex_now_us() < end_us) {
		if (error == 0 && (is_done(drain) || drain->left_ms == 0))
			break;
		if (error == 0 && is_screen(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == getpgrp())
			show_progress(wait->snapshot, (redmutex_now_us() - begun_us) / 1000);
		wait->signo = sleep_until(&signals, min_i64(after_ms(POLL_MS), end_us));
		if (wait->signo != 0)
			break;
		error = redmutex_reconnect(wait->conn->rm);
		if (error == 0)
			error = take_snapshot(wait->conn, wait->snapshot);
		if (error == 0)
			give_up_us = after_ms(RESTART_WAIT_MS);
		else if (!is_daemon_away(error) || redmutex_now_us() >= give_up_us)
			break;
	}
	erase_live_line();
	return wait->signo != 0 ? 0 : error;
}

/* Explains why the wait has failed. Return: the exit status. */
static int report_failure(const struct drain_wait *wait)
{
	const struct redmutex_drain *drain = &wait->snapshot->drain;
	const struct text command = connection_command(wait->conn);

	if (wait->signo != 0) {
		print_error("stopped waiting; this host stays drained" HINT
			    "to end the drain: %s drain --undo",
			    command.s);
		/* Die of the same signal: only then does a calling shell stop on Ctrl-C. */
		if (wait->signo == SIGINT || wait->signo == SIGQUIT)
			signals_die_of(wait->signo);
		return EXIT_SIGNAL + wait->signo;
	}
	if (drain->left_ms == 0)
		print_error("the drain has ended before the holders had finished" HINT
			    "to drain for longer: %s drain -t TIME",
			    command.s);
	else
		print_error("gave up waiting for %s; this host stays drained for %s" HINT
			    "to end the drain: %s drain --undo",
			    remainder_text(drain).s, time_left(drain).s, command.s);
	return EXIT_NOT_DRAINED;
}

/* ---- the command ---- */

/* Return: the exit status, or an error of the library. */
static int drain_host(struct drain_wait *wait, int64_t ttl_ms, bool json)
{
	struct drain_answer *snapshot = wait->snapshot;
	const struct redmutex_drain *drain = &snapshot->drain;
	int error = redmutex_drain_start(wait->conn->rm, ttl_ms);

	if (error == 0)
		error = take_snapshot(wait->conn, snapshot);
	if (error < 0)
		return error;
	if (drain->left_ms > 0 && !drain->survives_restart)
		print_notice("warning: the daemon cannot write its state file, so a restart would "
			     "end the drain");
	if (!json && drain->left_ms > 0) {
		printf("This host takes no new locks in Redis for %s.\n", time_left(drain).s);
		print_locks(snapshot);
	}
	error = await_holders(wait);
	if (error < 0)
		return error;
	if (json && wait->signo == 0)
		print_json(snapshot);
	fflush(stdout);
	if (!is_done(drain))
		return report_failure(wait);
	if (!json)
		print_done(wait->conn, drain);
	return EXIT_DONE;
}

static int undo_drain(struct connection *conn, struct drain_answer *snapshot, bool json)
{
	int error = take_snapshot(conn, snapshot);

	if (error == 0)
		error = redmutex_drain_stop(conn->rm);
	if (error < 0)
		return error;
	if (json)
		puts("{\"drained\":false}");
	else if (snapshot->drain.left_ms > 0)
		puts("The drain has ended. This host takes locks again.");
	else
		puts("This host is not drained.");
	return EXIT_DONE;
}

static int drain_main(struct invocation *inv)
{
	static struct drain_answer snapshot;
	struct drain_wait wait = {.conn = &inv->conn, .snapshot = &snapshot, .wait_ms = -1};
	int64_t ttl_ms = 0;
	bool undo = false, json = false;
	const struct option_spec specs[] = {
		OPT_TIME('w', "wait", &wait.wait_ms, 0, TIME_MAX_MS,
			 "Stop waiting after TIME; the drain stays"),
		OPT_TIME('t', "ttl", &ttl_ms, 10, TIME_MAX_MS,
			 "End the drain after TIME (default: 1h)"),
		OPT_BOOL(0, "undo", &undo, "End the drain now"),
		OPT_JSON(&json),
	};

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	if (undo && (ttl_ms != 0 || wait.wait_ms >= 0))
		usage_error(inv, "--undo cannot be used with --wait or --ttl");
	if (inv->conn.url != NULL)
		usage_error(inv, "cannot drain with a URL: each job starts a daemon of its own" HINT
				 "stop the timers or cron jobs that use the URL instead");
	connection_open_checked(&inv->conn);
	return undo ? undo_drain(&inv->conn, &snapshot, json) : drain_host(&wait, ttl_ms, json);
}

const struct subcommand drain_subcommand = {
	.name = "drain",
	.main = drain_main,
	.usage = "[-w TIME] [-t TIME] [--json] | --undo",
	.summary = "Take no new locks on this host, and wait for its holders",
	.notes = "Other hosts get the work meanwhile. Locks with 'url = local:' are not affected.\n"
		 "Exits with status 0 when no lock is held, or 1 if the wait or the drain ends\n"
		 "first. Only root, the daemon's user and members of admin_group can do this.\n",
	.examples = "  redmutex drain && systemctl reboot      Reboot when all jobs have finished\n"
		    "  redmutex drain -t 4h                    Stay out of service for 4 hours\n",
};
