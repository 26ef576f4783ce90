/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_TURNS_H
#define REDMUTEXD_SERVE_TURNS_H
/*
 * Scheduling of sessions, so that no client or user delays others (promise 10).
 *
 * All sessions together run for TURNS_WORK_US in a turn of the event loop; the rest of their
 * requests waits for the next turn. Users are served round-robin, and so are the sessions of a
 * user, for TURNS_SLICE_US at a time. Sessions that have used little time lately run before busy
 * ones of the same user.
 *
 * Work that requests cause, such as the answers to thousands of waiters, is spread over several
 * loop turns as well.
 */
#include <stdbool.h>

struct account;
struct server;
struct session;

/* Constants that end in _US are microseconds of processing time. */
enum {
	TURNS_WORK_US = 4000,
	/* Time limit for answers and timers at the end of a loop turn; the rest has to wait. */
	TURNS_ROUNDS_US = 10000,
	/* Sessions with input run at once, unqueued, until they have used this in a loop turn. */
	TURNS_AT_ONCE_US = 2000,
	TURNS_SLICE_US = 200,
	/*
	 * A session is busy if its used_us is at least this. used_us falls by 1 every TURNS_DECAY
	 * microseconds.
	 */
	TURNS_FRESH_US = 300,
	TURNS_DECAY = 32,
	/* How many sessions that are not busy may run before a busy one of the same user does. */
	TURNS_FRESH_IN_ROW = 16,
};

/* Puts a session that has work into the run queue. Does nothing if it is queued already. */
void turns_add(struct server *server, struct session *session);
/* Queues a session ahead of its user's other sessions, to free the locks of a closed connection. */
void turns_add_first(struct server *server, struct session *session);
/* Removes the session from the run queue, or from its user's list of suspended sessions. */
void turns_remove(struct server *server, struct session *session);
/* Is there time left in this loop turn to run a session with new input at once? */
bool turns_have_time(const struct server *server);
/* Must a session with new input wait in the run queue, instead of running at once? */
bool turns_must_wait(struct server *server, const struct session *session);
/* Dequeues the next session to run. Return: NULL: none, or this loop turn has no time left. */
struct session *turns_next(struct server *server);
/* Is a session queued, and time left in this loop turn? */
bool turns_go_on(const struct server *server);
/* Is the running session's time slice over? If so, also queues the session again. */
bool turns_slice_is_over(struct server *server, struct session *session);
/* Is the user at a limit above which no requests are read? */
bool turns_user_is_full(const struct account *account);
/* Suspends the session while turns_user_is_full(). turns_relieve() queues it again. */
void turns_hold(struct server *server, struct session *session);
/*
 * To be called when a user's request or output has ended. If the user is below its limits, queues
 * one of the sessions that turns_hold() has suspended.
 */
void turns_relieve(struct server *server, const struct account *account);

/* ------------------------------------------------------------------ for callbacks of the loop */

/* To be called first in each callback of the event loop. Runs the timers that are due. */
void server_turn(struct server *server);
/*
 * To be called after a session has read and carried out requests. After every SERVER_HEARD_AHEAD
 * sessions in a loop turn, sends the buffered store commands. So Redis works while the daemon reads
 * more requests.
 */
void server_heard(struct server *server);
/*
 * Schedules session_settle() for the end of this loop turn: it sends the session's output, or
 * closes the session. Does nothing if that is scheduled already.
 */
void server_mark_dirty(struct server *server, struct session *session);

#endif
