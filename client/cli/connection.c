/* SPDX-License-Identifier: MIT */
/* The connection to the daemon, and requests that it should answer at once. */
#include "config.h"

#include "client/cli/connection.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "client/lib/login.h"
#include "common/user_socket.h"
#include "proto/basics.h"

constexpr int SILENCE_MS = 1000; /* until the notice that the daemon does not answer */
constexpr int GRACE_MS = 3000;	 /* the longest grace period */
constexpr int GIVE_UP_MS = 10000;
constexpr int START_POLL_MS = 200; /* between attempts to reach a daemon that has not started yet */
constexpr int RESTART_WAIT_MS = 15000; /* how long a waiter waits for the service to come back */

/* The daemon has said why it may not reply before this time. */
static int64_t explained_until_us;

/* ---- requests ---- */

void exchange_on_answer(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct exchange *exchange = arg;

	exchange->done = true;
	exchange->error = result->error;
	snprintf(exchange->text, sizeof(exchange->text), "%s", result->text);
	exchange->held = result->lock != NULL;
	if (exchange->held)
		exchange->lock = *result->lock;
	else
		exchange->lock = (struct redmutex_lock){.ttl_ms = result->ttl_ms};
}

void exchange_begin(struct connection *conn, struct exchange *exchange, int error)
{
	exchange->done = error < 0;
	exchange->error = error;
	exchange->text[0] = '\0';
	if (error < 0)
		snprintf(exchange->text, sizeof(exchange->text), "%s",
			 redmutex_error_text(conn->rm));
}

int exchange_await(struct connection *conn, struct exchange *exchange)
{
	struct pollfd fds[2] = {{.fd = redmutex_fd(conn->rm), .events = POLLIN},
				{.events = POLLIN}};
	/* Under systemd, a daemon that has not started yet has a socket, and is just silent. */
	const int64_t limit_ms = max_i64(GIVE_UP_MS, rm_ms_until(conn->start_end_us));
	const int64_t silence_us = after_ms(SILENCE_MS), give_up_us = after_ms(limit_ms);
	const struct signal_source *signals = exchange->signals;
	bool noticed = conn->quiet;

	redmutex_flush(conn->rm);
	while (!exchange->done) {
		const int64_t end_us = exchange->signo > 0 ? silence_us : give_up_us;
		const int64_t notice_us = max_i64(silence_us, explained_until_us);

		if (redmutex_now_us() >= end_us)
			break;
		if (!noticed && redmutex_now_us() >= notice_us) {
			print_notice("no reply from redmutexd or its store; waiting up to %jds",
				     (intmax_t)((limit_ms + 500) / 1000));
			noticed = true;
		}
		fds[1].fd = signals != NULL && exchange->signo == 0 ? signals->fd : -1;
		poll(fds, 2, poll_timeout(noticed ? end_us : min_i64(end_us, notice_us)));
		if (fds[1].revents != 0) {
			exchange->signo = signals_take(signals);
			if (exchange->signo < 0)
				break;
		}
		redmutex_dispatch(conn->rm);
	}
	if (!exchange->done)
		exchange->error = REDMUTEX_ETIMEDOUT;
	return exchange->error;
}

const struct exchange *connection_ping(struct connection *conn)
{
	static struct exchange ping;

	exchange_begin(conn, &ping, redmutex_ping_async(conn->rm, exchange_on_answer, &ping, NULL));
	exchange_await(conn, &ping);
	return &ping;
}

struct slot_listing {
	const char *name;
	int n;
	struct redmutex_info slots[REDMUTEX_SLOTS_MAX];
};

static void collect_slot(redmutex_t *, const struct redmutex_info *info, void *arg)
{
	struct slot_listing *listing = arg;

	/* If the name contains a `*`, LIST returns other locks, too. */
	if (info->slot > 0 && strcmp(info->name, listing->name) == 0 &&
	    listing->n < REDMUTEX_SLOTS_MAX)
		listing->slots[listing->n++] = *info;
}

int connection_list_slots(struct connection *conn, const struct redmutex_info *mutex,
			  const struct redmutex_info **slots)
{
	static struct slot_listing listing;
	int error;

	*slots = listing.slots;
	if (mutex->slots <= 1)
		return 0;
	listing.name = mutex->name;
	listing.n = 0;
	error = redmutex_list(conn->rm, mutex->name, collect_slot, &listing);
	return error < 0 ? error : listing.n;
}

/* ---- connecting ---- */

const char *connection_path(const struct connection *conn)
{
	static char own[USER_SOCKET_SIZE];
	const char *path = conn->socket != NULL ? conn->socket : getenv("REDMUTEX_SOCKET");

	if (conn->url != NULL)
		return redmutex_socket_path(conn->rm);
	if (conn->user) {
		user_socket_name(USER_SOCKET_ABSTRACT, own);
		own[0] = '@'; /* as ss(8) shows it */
		return own;
	}
	return path != NULL && path[0] != '\0' ? path : REDMUTEX_DEFAULT_SOCKET;
}

const char *connection_scope(const struct connection *conn)
{
	return conn->url != NULL ? " through this daemon ('list' shows all hosts)" : "";
}

struct text connection_command(const struct connection *conn)
{
	if (conn->socket != NULL)
		return text_of("redmutex -s %s", shell_word(conn->socket).s);
	if (conn->url_option != NULL)
		return text_of("redmutex --url %s", shell_word(conn->url_option).s);
	return text_of("redmutex%s", conn->user ? " --user" : "");
}

static void print_warning(const char *text, void *)
{
	if (strstr(text, PROTO_TEXT_GRACE) != NULL)
		explained_until_us = after_ms(GRACE_MS + SILENCE_MS);
	print_notice("warning: %s", text);
}

/* @options: only the times count. @on_warning: may be NULL */
static int connect_with(struct connection *conn, struct redmutex_connect_options options,
			redmutex_warning_fn *on_warning)
{
	options.size = sizeof(options);
	options.url = conn->url;
	options.user = conn->user;
	return rm_connect_private(&conn->rm, conn->url == NULL ? conn->socket : NULL, &options,
				  on_warning);
}

int connection_try(struct connection *conn)
{
	return connect_with(conn, (struct redmutex_connect_options){0}, NULL);
}

/*
 * True if the error may only mean that the daemon has not started yet. With socket_group, a daemon
 * denies access for a moment after it has created its socket, so the first denial is not final.
 */
static bool may_be_starting(int error, int previous_error)
{
	if (error == REDMUTEX_EDENIED)
		return previous_error != REDMUTEX_EDENIED;
	return error == REDMUTEX_ECONNECT;
}

static void report_period_end(const char *text)
{
	struct text message =
		text_of("the period ended while waiting for %s", without_hint(text).s);

	if (hint_of(text) != NULL)
		text_add(&message, HINT "%s", hint_of(text));
	print_error("%s", message.s);
}

static void pause_for_start(const struct connection *conn)
{
	poll(NULL, 0, poll_timeout(min_i64(conn->start_end_us, after_ms(START_POLL_MS))));
}

/* @timeout_ms: for the library's blocking calls; 0: its default */
static void connect_or_die(struct connection *conn, int64_t timeout_ms)
{
	struct redmutex_connect_options options = {
		.timeout_ms = timeout_ms,
		/* The user daemon may exit at any time: the library starts the next one. */
		.reconnect_ms = conn->user ? REDMUTEX_FOREVER : 0,
		.restart_wait_ms = RESTART_WAIT_MS,
	};
	redmutex_warning_fn *on_warning = conn->quiet ? NULL : print_warning;
	int error, cause, previous_error = 0;

	if (conn->start_end_us == 0)
		conn->start_end_us = after_ms(conn->start_wait_ms);
	for (;;) {
		options.login_wait_ms = rm_ms_until(max_i64(conn->wanted_us, conn->start_end_us));
		error = connect_with(conn, options, on_warning);
		cause = errno;
		if (!may_be_starting(error, previous_error) || rm_ms_until(conn->start_end_us) == 0)
			break;
		previous_error = error;
		pause_for_start(conn);
	}
	if (error == REDMUTEX_ECONNECT && conn->url != NULL && conn->period_end_us != 0 &&
	    rm_ms_until(conn->period_end_us) == 0) {
		report_period_end(redmutex_error_text(NULL));
		finish(redmutex_exit_status(error));
	}
	if (error < 0)
		finish(report_connect_error(conn->user, connection_path(conn), error, cause));
	redmutex_warnings(conn->rm, on_warning, NULL);
}

void connection_open(struct connection *conn)
{
	connect_or_die(conn, GIVE_UP_MS);
}

static bool is_daemon_gone(int error)
{
	return error == REDMUTEX_ECLOSED || error == REDMUTEX_ESHUTTING_DOWN;
}

void connection_open_checked(struct connection *conn)
{
	const struct exchange *ping;

	for (;;) {
		connect_or_die(conn, 0);
		ping = connection_ping(conn);
		if (!is_daemon_gone(ping->error) || rm_ms_until(conn->start_end_us) == 0)
			break;
		redmutex_close(conn->rm);
		conn->rm = NULL;
		pause_for_start(conn);
	}
	if (ping->error < 0)
		finish(report_error(conn->user, NULL, ping->error, ping->text));
}

void connection_say_goodbye(struct connection *conn)
{
	if (redmutex_goodbye(conn->rm) < 0 && !conn->quiet)
		print_warning(redmutex_error_text(conn->rm), NULL);
}
