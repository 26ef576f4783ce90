/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_CONNECTION_H
#define REDMUTEX_CLI_CONNECTION_H
/* The connection to the daemon, and requests that it should answer at once. */
#include <stdint.h>

#include "client/cli/signals.h"
#include "client/cli/text.h"
#include "client/lib/redmutex.h"

struct connection {
	char *socket;	  /* the path from -s; NULL: not given */
	char *url_option; /* from --url; NULL: not given */
	char *url;  /* from any source, with absolute paths; may have a password. NULL: none */
	bool user;  /* the user daemon: --user or REDMUTEX_SOCKET=user */
	bool quiet; /* don't report that the daemon is slow to answer */
	int64_t start_wait_ms; /* how long to wait for a daemon that is not running yet */
	int64_t start_end_us;  /* when that wait ends */
	int64_t wanted_us;     /* until when the command waits for its lock; 0: it does not wait */
	int64_t period_end_us; /* of --once-per; 0: none */
	redmutex_t *rm;	       /* stays open until the process exits */
};

/* A request and its answer. It must outlive the use of the connection: an answer may come late. */
struct exchange {
	uint64_t id;
	const struct signal_source *signals; /* interrupt exchange_await(); may be NULL */

	bool done;
	int error;		   /* 0 or an error of the library */
	char text[1024];	   /* the text of the error */
	bool held;		   /* the answer granted `lock` */
	struct redmutex_lock lock; /* after EXTEND, only its ttl_ms is set */
	int signo;		   /* the signal that ended the wait, as from signals_next() */
};

/* connection_path - the path of the daemon's socket; for the user daemon, its name */
const char *connection_path(const struct connection *conn);

/* connection_command - `redmutex` and the option that selects this daemon, for use in a hint */
struct text connection_command(const struct connection *conn);

/* connection_scope - a remark on which locks the daemon counts, if that may surprise; or "" */
const char *connection_scope(const struct connection *conn);

/* connection_try - redmutex_connect() for the chosen daemon. Prints no warnings. */
int connection_try(struct connection *conn);

/* connection_open - connect without waiting for an answer. Exits on failure. */
void connection_open(struct connection *conn);

/* connection_open_checked - connect, and check that the daemon answers. Exits on failure. */
void connection_open_checked(struct connection *conn);

/* connection_ping - send PING and await the answer. Return: valid until the next call. */
const struct exchange *connection_ping(struct connection *conn);

/*
 * connection_list_slots - ask for the slots of a lock that are taken or cooling down
 * @slots: out: valid until the next call
 *
 * Return: their number, which is 0 for a lock without slots, or an error.
 */
int connection_list_slots(struct connection *conn, const struct redmutex_info *mutex,
			  const struct redmutex_info **slots);

/* exchange_on_answer - the callback of a request; its argument is the struct exchange */
redmutex_done_fn exchange_on_answer;

/* exchange_begin - reset @exchange. @error: the result of the call that started the request */
void exchange_begin(struct connection *conn, struct exchange *exchange, int error);

/*
 * exchange_await - send the request and wait for its answer; prints a notice after a second
 *
 * Return: exchange->error. REDMUTEX_ETIMEDOUT after ten seconds, or after one if a signal has come.
 * A later conn->start_end_us replaces the ten seconds.
 */
int exchange_await(struct connection *conn, struct exchange *exchange);

/* connection_say_goodbye - redmutex_goodbye(), with its warning unless --quiet was given */
void connection_say_goodbye(struct connection *conn);

#endif
