/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_KEY_WALK_H
#define REDMUTEXD_SERVE_REPORT_KEY_WALK_H
/*
 * For LIST: finds the names of the mutexes that have keys in Redis, one store after the other, and
 * one batch of SCAN at a time. One scan serves all families of a store. The caller sends the
 * requests.
 */
#include "core/table.h"

struct key_walk;

enum key_kind {
	KEY_LOCK,
	KEY_QUEUE, /* of the queue of hosts: some client may wait */
	KEY_OTHER,
};

/* What a LIST has done about a name. */
enum name_state { NAME_NEW, NAME_COUNTED, NAME_LISTED };

/* @needs_hosts: skip the families whose waiters on other hosts can't be shown */
[[nodiscard]] struct key_walk *key_walk_new(bool needs_hosts);
/* Accepts NULL. */
void key_walk_free(struct key_walk *walk);
/* Advances a name to this state, unless it is further already. Return: its state before. */
enum name_state key_walk_note(struct key_walk *walk, const char *name, enum name_state state);
/* True until the batch is used up. */
bool key_walk_has_keys(const struct key_walk *walk);
/* Takes the next key of the batch. Return: the name of its mutex, to be freed; NULL: it has none.
 */
[[nodiscard]] char *key_walk_next(struct key_walk *walk, const struct table *table,
				  enum key_kind *kind);
/*
 * key_walk_prepare - fill in the request for the next batch
 *
 * Return: the mutex to which the caller sends it as an INFO, or NULL if the walk is complete.
 */
struct mutex *key_walk_prepare(struct key_walk *walk, struct table *table,
			       struct lock_request *request);
/* Takes the batch from a request that was answered OK. */
void key_walk_take(struct key_walk *walk, const struct lock_request *request);

#endif
