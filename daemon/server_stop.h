/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_STOP_H
#define REDMUTEXD_SERVER_STOP_H
/* The phases in which the daemon stops, for good or for a restart. */
#include <stdbool.h>
#include <stdint.h>

struct server;

/*
 * server_stop - stop the daemon, but give clients time
 *
 * Answers waiters at once. Clients have a second to release the locks of their connections. Then
 * the daemon releases these locks. server_run() returns within two seconds, even if a store has not
 * answered. The user daemon keeps resumable locks, since their clients start it again.
 */
void server_stop(struct server *server);
/*
 * As server_stop(), but resumable locks stay, and their clients only see the connection end. Other
 * locks stay if their clients have not read of the loss.
 */
void server_restart(struct server *server);

/* Enters the next phase of the daemon's stop, if that is due. Return: whether the phase changed. */
bool server_stop_step(struct server *server);

/* Return: when the current phase of a stop ends at the latest. */
int64_t server_stop_due_us(const struct server *server);

#endif
