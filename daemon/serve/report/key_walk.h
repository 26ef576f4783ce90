/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_KEY_WALK_H
#define REDMUTEXD_SERVE_REPORT_KEY_WALK_H
/*
 * For LIST hosts=all: finds the names of the mutexes that have keys in Redis, one family after the
 * other, and one batch of SCAN at a time. The caller sends the requests.
 */
#include "core/table.h"

struct key_walk;

struct key_walk *key_walk_new(void);
/* Accepts NULL. */
void key_walk_free(struct key_walk *walk);
/* Notes that a name is listed. Return: false if it was listed before */
bool key_walk_note(struct key_walk *walk, const char *name);
/* The next name of the present batch. Return: to be freed; NULL: the batch is used up */
char *key_walk_next(struct key_walk *walk);
/*
 * key_walk_prepare - fill in the request for the next batch
 *
 * Return: the mutex to which the caller sends it as an INFO; NULL: the walk is complete
 */
struct mutex *key_walk_prepare(struct key_walk *walk, struct table *table,
			       struct lock_request *request);
/* Takes the batch from a request that was answered OK. */
void key_walk_take(struct key_walk *walk, const struct lock_request *request);

#endif
