/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_TURNS_H
#define REDMUTEXD_SERVE_TURNS_H
/*
 * Scheduling of sessions, so that no client or user delays others (promise 10).
 *
 * All sessions together run for TURNS_WORK_US in a turn of the event loop; the rest of their
 * requests waits for the next turn. Users take turns, and so do the sessions of a user, for
 * TURNS_SLICE_US at a time. Sessions that have used little time lately run before busy ones of the
 * same user.
 *
 * Work that requests cause, such as the answers to thousands of waiters, is spread over several
 * turns as well.
 */
#include <stdbool.h>

struct account;
struct server;
struct session;

/* Names in _US are microseconds of processing time. */
enum {
	TURNS_WORK_US = 4000,
	/* After this time, answers and timers wait for the next turn. */
	TURNS_ROUNDS_US = 10000,
	/* Until sessions have used this much in a turn, each runs when the loop reports it. */
	TURNS_AT_ONCE_US = 2000,
	TURNS_SLICE_US = 200,
	/* A session is busy from this used_us on. used_us shrinks by 1 in each TURNS_DECAY us. */
	TURNS_FRESH_US = 300,
	TURNS_DECAY = 32,
	/* How many sessions that are not busy may run before a busy one of the same user does. */
	TURNS_FRESH_IN_ROW = 16,
};

/* Queues a session that has something to do. It may be queued already. */
void turns_add(struct server *server, struct session *session);
/* Queues a session before its user's others: its client is gone, so its locks have to be freed. */
void turns_add_first(struct server *server, struct session *session);
/* Removes the session from its queue, or ends its hold. */
void turns_remove(struct server *server, struct session *session);
/* Is there time left in this turn for a session that the loop has just reported? */
bool turns_have_time(const struct server *server);
/* Must the session be queued although the loop has just reported it? */
bool turns_must_wait(struct server *server, const struct session *session);
/* Takes the next session off the queue. Return: NULL: none, or the time for this turn is over. */
struct session *turns_next(struct server *server);
/* Is a session queued, and time left in this turn? */
bool turns_go_on(const struct server *server);
/* Is the running session's time slice over? If so, also queues the session again. */
bool turns_slice_is_over(struct server *server, struct session *session);
/* Is the user at a limit above which no requests are read? */
bool turns_user_is_full(const struct account *account);
/* Puts the session on hold while turns_user_is_full(). */
void turns_hold(struct server *server, struct session *session);
/*
 * To be called when a user's request or output has ended. If the user is below its limits, queues
 * one of its sessions on hold.
 */
void turns_relieve(struct server *server, const struct account *account);

/* ------------------------------------------------------------------ for callbacks of the loop */

/* To be called first in each callback of the event loop. Runs the timers that are due. */
void server_turn(struct server *server);
/*
 * To be called after a session has read and carried out requests. After every SERVER_HEARD_AHEAD
 * sessions in a turn, the stores send their commands. So Redis works while the daemon reads more
 * requests.
 */
void server_heard(struct server *server);
/* Marks a session to be written to, or closed, at the end of the turn. May be called twice. */
void server_mark_dirty(struct server *server, struct session *session);

#endif
