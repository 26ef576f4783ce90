/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_H
#define REDMUTEXD_SERVER_H
/*
 * The server owns the configuration, the stores, the table of mutexes, the listener and the
 * sessions, and runs the event loop.
 *
 * Each tick reads what clients have sent, lets the core and the stores work until
 * nothing is left to do or SCHEDULER_ROUNDS_US is over, and then writes to each client once.
 * Sessions that end are freed at the end of the tick.
 */
#include "conf/conf.h"
#include "serve/env.h"
#include "serve/scheduler.h"

struct event_base;
struct server;

/*
 * server_new - make a server that is not listening yet
 * @env: copied
 * @base: the event loop; borrowed
 * @conf: taken over
 *
 * Opens the stores and configures the table. Return: never NULL.
 */
[[nodiscard]] struct server *server_new(const struct server_env *env, struct event_base *base,
					struct conf *conf);
/* Closes everything at once; unlike server_stop(), it gives clients no time. Accepts NULL. */
void server_free(struct server *server);

/* Creates an event loop with the features that sessions need, or aborts. */
[[nodiscard]] struct event_base *server_base_new(void);

/*
 * server_listen - recover the locks of a process that crashed, and accept clients
 *
 * Return: 0, or a negative errno; the reason was logged.
 */
int server_listen(struct server *server);

/* Return: the path of the socket file if that has been removed; else NULL. */
const char *server_lost_socket_file(const struct server *server);
/* Creates the socket file of a user daemon again, if its directory is private. */
void server_restore_socket_file(struct server *server);

/* While the server is quiescing, it reads no requests apart from PING and HELLO. */
void server_quiesce(struct server *server, bool is_quiescing);

/* Opens the socket of metrics_listen, which server_run() would otherwise do. */
void server_open_metrics(struct server *server);
/* Runs the event loop until the daemon has stopped. */
void server_run(struct server *server);

/* Does the server have a client, a lock, a waiter, or a mutex in cooldown? */
bool server_is_used(struct server *server);
/* How many clients were accepted so far. */
uint64_t server_n_accepted(const struct server *server);

/*
 * server_reload - use another configuration
 * @conf: taken over
 *
 * Some keys can't be changed in a running daemon. If they have changed, that is only logged.
 */
void server_reload(struct server *server, struct conf *conf);
/* Notes for STATS that a reload has found the configuration invalid. */
void server_reload_failed(struct server *server);

#endif
