/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_SCHEDULER_H
#define REDMUTEXD_SERVE_SCHEDULER_H
/*
 * Scheduling of sessions, so that no client or user delays others (promise 10).
 *
 * All sessions together run for SCHEDULER_WORK_US in a tick of the event loop; the rest of their
 * requests waits for the next tick. Users are served round-robin, and so are the sessions of a
 * user, for SCHEDULER_SLICE_US at a time. Sessions that have used little time lately run before
 * busy ones of the same user. Disconnected sessions alternate with all others of their user.
 *
 * Work that requests cause, such as the answers to thousands of waiters, is spread over several
 * ticks as well.
 */

struct account;
struct server;
struct session;

/* Constants that end in _US are microseconds of processing time. */
constexpr int SCHEDULER_WORK_US = 4000;
/* Time limit for answers and timers at the end of a tick; the rest has to wait. */
constexpr int SCHEDULER_ROUNDS_US = 10000;
/* Sessions with input run at once, unqueued, until they have used this in a tick. */
constexpr int SCHEDULER_AT_ONCE_US = 2000;
constexpr int SCHEDULER_SLICE_US = 200;
/*
 * If this many clients disconnect in one tick, thousands more may wait in epoll(7), ahead
 * of other clients' requests. Sessions then get only one slice, so that the loop polls
 * again. A tick that accepts clients gets its full time: those can come and go forever,
 * and the run queue would starve.
 */
constexpr int SCHEDULER_MANY_CLOSED = 32;
/*
 * A session is busy if its used_us is at least this. used_us falls by 1 every
 * SCHEDULER_DECAY microseconds.
 */
constexpr int SCHEDULER_FRESH_US = 300;
constexpr int SCHEDULER_DECAY = 32;
/* How many sessions that are not busy may run before a busy one of the same user does. */
constexpr int SCHEDULER_FRESH_IN_ROW = 16;

/* Puts a session that has work into the run queue. Does nothing if it is queued already. */
void scheduler_add(struct server *server, struct session *session);
/* Queues a session whose client has disconnected, so that its locks are freed soon. */
void scheduler_add_closing(struct server *server, struct session *session);
/* Removes the session from the run queue, or from its user's list of suspended sessions. */
void scheduler_remove(struct server *server, struct session *session);
/* Is there time left in this tick to run a session with new input at once? */
bool scheduler_have_time(const struct server *server);
/* Must a session with new input wait in the run queue, instead of running at once? */
bool scheduler_must_wait(struct server *server, const struct session *session);
/*
 * Dequeues the next session to run.
 * Return: NULL if there is none, or if this tick has no time left.
 */
struct session *scheduler_next(struct server *server);
/* Is a session queued, and time left in this tick? */
bool scheduler_continue(const struct server *server);
/* Is the running session's time slice over? If so, also queues the session again. */
bool scheduler_slice_is_over(struct server *server, struct session *session);
/* Is the user at a limit above which no requests are read? */
bool scheduler_user_is_full(const struct account *account);
/* Suspends the session while scheduler_user_is_full(). scheduler_relieve() queues it again. */
void scheduler_hold(struct server *server, struct session *session);
/*
 * To be called when a user's request or output has ended. If the user is below its limits, queues
 * one of the sessions that scheduler_hold() has suspended.
 */
void scheduler_relieve(struct server *server, const struct account *account);

/* ------------------------------------------------------------------ for callbacks of the loop */

/* To be called first in each callback of the event loop. Runs the timers that are due. */
void server_tick(struct server *server);
/*
 * To be called after a session has read and carried out requests. After every SERVER_HEARD_AHEAD
 * sessions in a tick, sends the buffered store commands. So Redis works while the daemon reads
 * more requests.
 */
void server_heard(struct server *server);
/*
 * Schedules session_settle() for the end of this tick: it sends the session's output, or
 * closes the session. Does nothing if that is scheduled already.
 */
void server_mark_dirty(struct server *server, struct session *session);

#endif
