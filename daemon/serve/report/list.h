/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_LIST_H
#define REDMUTEXD_SERVE_REPORT_LIST_H
/*
 * LIST walks over the table of mutexes, and asks the stores about those that are not held here. It
 * pauses while its client has much output unread.
 */
#include "proto/proto.h"

struct call;
struct mutex;
struct record;
struct record_writer;
struct session;

/* The most LISTs with hosts=all that a user can have open, since each remembers its names. */
enum { LIST_SCANS_MAX = 4 };

/* Starts the walk for a LIST call. @all_hosts: also find the locks that only other hosts use */
void list_open(struct call *call, struct span pattern, bool all_hosts);
/* The number of open LISTs with hosts=all of the session's user. */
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
