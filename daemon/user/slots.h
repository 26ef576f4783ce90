/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_SLOTS_H
#define REDMUTEXD_USER_SLOTS_H
/*
 * The numbers of slots that `redmutex --user slots` has set. A user daemon keeps them in a
 * file beside its state file, and adds a section for each such mutex to its configuration.
 */
#include <stddef.h>

#include "conf/conf.h"

/* Adds these sections to @conf. Skips a mutex whose slots the configuration file now determines. */
void user_slots_apply(struct conf *conf);
/*
 * user_slots_set - keep the number of slots of a mutex, for the next user_slots_apply()
 * @n_slots: 1 removes the mutex from the file
 *
 * Return: false if only the configuration may set these slots, or if the file can't be written.
 * `why` says which.
 */
bool user_slots_set(const struct conf *conf, const char *name, unsigned n_slots, char *why,
		    size_t size);

#endif
