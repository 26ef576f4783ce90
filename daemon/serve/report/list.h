/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_LIST_H
#define REDMUTEXD_SERVE_REPORT_LIST_H
/*
 * LIST walks over the table of mutexes, and asks the stores about those that are not held here. It
 * pauses while its client has much output unread.
 *
 * Asking a store takes about seven commands, and there may be any number of cooldowns. So two
 * options let a LIST pass over mutexes:
 *
 * - only=contended: the waiters of other hosts have keys of their own. With hosts=all, the LIST
 *   finds those in its scan, and asks about no other mutex. Without it, the LIST never scans,
 *   because the database may have millions of other keys. After the first mutexes, it tests for the
 *   keys of each with one command.
 * - cooldowns=count: after the first cooldowns, the LIST counts those that the daemon remembers
 *   without a command. A key from a scan may be a lock, so it takes one command.
 */
#include "proto/proto.h"

struct call;
struct mutex;
struct record;
struct record_writer;
struct request;
struct session;

/* The most scanning LISTs that a user can have open, since each remembers its names. */
constexpr int LIST_SCANS_MAX = 4;

/* Starts the walk for a LIST call. */
void list_open(struct call *call, const struct request *request);
/* The number of open LISTs of the session's user that scan. */
unsigned list_count_scans(const struct session *session);
/*
 * list_step - continue the walk for a few mutexes
 *
 * Answers the call at the end. Return: true when the walk has ended, or has to wait for a store or
 * for the client.
 */
bool list_step(struct call *call);
/* Does the walk wait for the answer of a store? */
bool list_waits(const struct call *call);
/* Stops the walk without a reply. The call is freed when the stores have answered. */
void list_cancel(struct call *call);

/*
 * Saves the walk for an upgrade: a record `list` with its position, and a record `look` for each
 * mutex about which a store has yet to answer.
 */
void list_save(struct call *call, struct record_writer *w);
/* Restore an open LIST from its records `list` and `look`. list_load() fails for a bad pattern. */
bool list_load(struct call *call, const struct record *record);
void list_load_look(struct call *call, struct mutex *mutex);

#endif
