/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_DESCRIBE_H
#define REDMUTEXD_SERVE_REPORT_DESCRIBE_H
/* Describes mutexes and their holders, for INFO and LIST here, and for INFO on other hosts. */
#include "core/mutex.h"
#include "proto/reply.h"

struct ended_lock;
struct process;
struct server;
struct session;

/* The lock's slot number; 0: its mutex has no slots. */
unsigned describe_slot_of(const struct lock *lock);
/* Writes slot_list= if the lock holds several slots. */
void describe_slot_list(struct reply_writer *w, const struct lock *lock);
/* Writes the options of a waiter or a kept place, as in an item of QUEUE. */
void describe_waiter(struct session *session, struct reply_writer *w,
		     const struct lock_request *request);

/* Writes who has held the lock. */
void describe_ended_lock(struct reply_writer *w, const struct ended_lock *lock);

/* Writes url= and key=. They go at the end of a line, which may have no room for a long key. */
void describe_store(struct reply_writer *w, const struct mutex *mutex);

/* Writes the answer to an INFO that names a lock by its token. */
void describe_lock(struct server *server, struct reply_writer *w, const struct lock *lock);

/*
 * The lock that INFO describes without asking the store; NULL: the store has to be asked. Pass the
 * result to describe_here(), and do not call this again: the lease may end in between.
 */
const struct lock *describe_local(const struct mutex *mutex);
/* Describes a mutex that is held here by @lock, and the session's position in the mutex's queue. */
void describe_here(struct session *session, struct reply_writer *w, const struct lock *lock);

/* Describes a mutex from the store's answer to an INFO, or to a refused ACQUIRE. */
void describe_answer(struct session *session, struct reply_writer *w, const struct mutex *mutex,
		     const struct lock_request *request);

/* Writes an ITEM line for each slot that is taken or cooling down. A mutex without slots has none.
 */
void describe_slots(struct session *session, struct span tag, const struct mutex *mutex,
		    const struct lock_request *request);

/* Answers QUEUE. @first: the place of the first waiter to list, from 1 on */
void describe_queue(struct session *session, struct span tag, const struct mutex *mutex,
		    unsigned first, const char *hosts);
/* True if INFO and QUEUE can show the waiters of other hosts: see lock_request.lists_hosts. */
bool describe_has_hosts(const struct mutex *mutex);

/*
 * describe_announce - describe the client, for INFO on other hosts
 * @note: decoded; NULL: none
 * @owner: NULL: not to be named
 * @guard: of the client's job; 0: not to be named
 *
 * Return: percent-encoded options as in a reply, to be freed.
 */
[[nodiscard]] char *describe_announce(struct session *session, const struct mutex *mutex,
				      const char *note, bool is_renewed, const struct holder *owner,
				      pid_t guard);

constexpr int DESCRIBE_GUARD_SIZE = 128;

/* Writes the word with which an announcement names a guard. No other process on any host has it. */
void describe_guard(const struct process *guard, char word[DESCRIBE_GUARD_SIZE]);

/*
 * Does LIST show the mutex? A mutex that is configured by name is always shown. A mutex of a family
 * is shown only while it is held, waited for or cooling down.
 */
bool describe_in_use(const struct mutex *mutex);

#endif
