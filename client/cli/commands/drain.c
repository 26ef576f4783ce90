/* SPDX-License-Identifier: MIT */
/* redmutex drain: wait for the jobs on this host, and then take no new locks in Redis */
#include "config.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/drain_report.h"
#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "client/cli/terminal.h"
#include "common/input.h"
#include "proto/basics.h"

constexpr int EXIT_NOT_DRAINED = 1;
constexpr int POLL_MS = 200;		    /* between two questions to the daemon */
constexpr int FIRST_ADVICE_MS = 10000;	    /* until the first advice on what to stop */
constexpr int ADVICE_PAUSE_MAX_MS = 300000; /* the pauses after that grow up to this time */
constexpr int RESTART_WAIT_MS = 15000;	    /* how long the daemon may be away */
/* How long to wait for nothing but Redis. A shutdown may be waiting for this command. */
constexpr int REDIS_WAIT_MS = 60000;

/* ---- waiting ---- */

struct drain_wait {
	struct connection *conn;
	struct drain_report *report; /* the last one */
	int64_t wait_ms;	     /* -1: no limit */
	int signo;		     /* the signal that has ended the wait; 0: none */
	int64_t begun_us, advice_due_us;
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

static void show_wait(struct drain_wait *wait)
{
	const int64_t waited_ms = (redmutex_now_us() - wait->begun_us) / 1000;

	if (redmutex_now_us() >= wait->advice_due_us) {
		drain_report_print_advice(wait->report);
		wait->advice_due_us = after_ms(min_i64(5 * waited_ms, ADVICE_PAUSE_MAX_MS));
	}
	if (is_screen(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == getpgrp())
		drain_report_show_progress(wait->report, waited_ms);
}

/*
 * Waits until the drain is done or has ended, the time is up, or a signal comes.
 * Return: 0 or an error.
 */
static int await_jobs(struct drain_wait *wait)
{
	struct drain_report *report = wait->report;
	const struct signal_source signals = signals_block(NULL);
	const int64_t end_us = wait->wait_ms < 0 ? INT64_MAX : after_ms(wait->wait_ms);
	int64_t restart_end_us = 0, redis_end_us = after_ms(REDIS_WAIT_MS);
	int error = 0;

	wait->begun_us = redmutex_now_us();
	wait->advice_due_us = after_ms(FIRST_ADVICE_MS);
	while (redmutex_now_us() < end_us) {
		if (error == 0) {
			if (drain_report_has_jobs(report))
				redis_end_us = after_ms(REDIS_WAIT_MS);
			if (drain_report_is_done(report) || report->drain.left_ms == 0 ||
			    redmutex_now_us() >= redis_end_us)
				break;
			restart_end_us = after_ms(RESTART_WAIT_MS);
			show_wait(wait);
		} else if (!is_daemon_away(error) || redmutex_now_us() >= restart_end_us) {
			break;
		}
		wait->signo = sleep_until(&signals, min_i64(after_ms(POLL_MS), end_us));
		if (wait->signo != 0)
			break;
		error = redmutex_reconnect(wait->conn->rm);
		if (error == 0)
			error = drain_report_fetch(report, wait->conn->rm);
	}
	erase_live_line();
	return wait->signo != 0 ? 0 : error;
}

/* ---- the result ---- */

static void print_done(const struct drain_wait *wait)
{
	drain_report_print_table(wait->report, "The drain has not waited for these:");
	printf("This host is drained, and takes no new locks in Redis.\n"
	       "The drain ends in %s, at a reboot, or with '%s drain --undo'.\n",
	       duration_left(wait->report->drain.left_ms).s, connection_command(wait->conn).s);
}

/* Explains why the wait has failed. Return: the exit status. */
static int report_failure(const struct drain_wait *wait)
{
	const struct drain_report *report = wait->report;
	const struct text command = connection_command(wait->conn);

	if (wait->signo != 0) {
		print_error("stopped waiting; the drain continues" HINT
			    "to end the drain: %s drain --undo",
			    command.s);
		/* Die of the same signal: only then does a calling shell stop on Ctrl-C. */
		if (wait->signo == SIGINT || wait->signo == SIGQUIT)
			signals_die_of(wait->signo);
		return EXIT_SIGNAL + wait->signo;
	}
	if (report->drain.left_ms == 0) {
		print_error("the drain has ended before the jobs had finished" HINT
			    "to drain for longer: %s drain -t TIME",
			    command.s);
		return EXIT_NOT_DRAINED;
	}
	if (drain_report_has_jobs(report))
		drain_report_print_advice(report);
	print_error("gave up waiting for %s; the drain continues for %s" HINT
		    "to end the drain: %s drain --undo",
		    drain_report_remainder(report).s, duration_left(report->drain.left_ms).s,
		    command.s);
	return EXIT_NOT_DRAINED;
}

/* ---- the command ---- */

/* Return: the exit status, or an error of the library. */
static int drain_host(struct drain_wait *wait, int64_t ttl_ms, bool json)
{
	struct drain_report *report = wait->report;
	int error = redmutex_drain_start(wait->conn->rm, ttl_ms);

	if (error == 0)
		error = drain_report_fetch(report, wait->conn->rm);
	if (error < 0)
		return error;
	if (report->drain.left_ms > 0 && !report->drain.survives_restart)
		print_notice("warning: the daemon cannot write its state file, so a restart would "
			     "end the drain");
	if (!json && !drain_report_is_done(report))
		drain_report_print_table(report, "Waiting for the jobs on this host to finish:");
	error = await_jobs(wait);
	if (error < 0)
		return error;
	if (json && wait->signo == 0)
		drain_report_print_json(report);
	fflush(stdout);
	if (!drain_report_is_done(report))
		return report_failure(wait);
	if (!json)
		print_done(wait);
	return EXIT_DONE;
}

static int undo_drain(struct connection *conn, struct drain_report *report, bool json)
{
	int error = drain_report_fetch(report, conn->rm);

	if (error == 0)
		error = redmutex_drain_stop(conn->rm);
	if (error < 0)
		return error;
	if (json)
		puts("{\"drained\":false}");
	else if (report->drain.left_ms > 0)
		puts("The drain has ended. This host takes locks again.");
	else
		puts("This host is not drained.");
	return EXIT_DONE;
}

static int drain_main(struct invocation *inv)
{
	static struct drain_report report;
	struct drain_wait wait = {.conn = &inv->conn, .report = &report, .wait_ms = -1};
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
	return undo ? undo_drain(&inv->conn, &report, json) : drain_host(&wait, ttl_ms, json);
}

const struct subcommand drain_subcommand = {
	.name = "drain",
	.main = drain_main,
	.usage = "[-w TIME] [-t TIME] [--json] | --undo",
	.summary = "Wait for this host's jobs, and then take no new locks",
	.notes = "Exits with status 0 when no job holds a lock or waits for one. From then on,\n"
		 "other hosts get the locks in Redis. The status is 1 if the wait or the drain\n"
		 "ends first. Only root, the daemon's user and members of admin_group can drain.\n",
	.examples = "  redmutex drain && systemctl reboot      Reboot when all jobs have finished\n"
		    "  redmutex drain -t 4h                    Stay out of service for 4 hours\n",
};
