/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_NESTED_H
#define REDMUTEX_CLI_NESTED_H
/* Locks that an ancestor of this process holds. */
#include <stdbool.h>

#include "client/cli/connection.h"
#include "client/cli/process.h"
#include "client/cli/wait_options.h"

/*
 * nested_count_outer - how many locks of this mutex ancestors of this process hold
 * @for_ever: count only those that an ancestor keeps until this process has ended
 */
int nested_count_outer(struct connection *conn, const struct redmutex_info *info, bool for_ever);

/*
 * nested_applies - true if the command is to run under an outer lock of the same name
 * @requested: --nested was given
 */
bool nested_applies(struct connection *conn, const struct wait_options *options, const char *name,
		    bool requested);

/* nested_take_turn - try to exclude the other nested runs under the outer lock, until exit */
bool nested_take_turn(const struct connection *conn, const char *name, bool shared);

/* nested_export - add a lock of this `run` to REDMUTEX_HELD */
void nested_export(const struct connection *conn, const struct process *holder, const char *name,
		   bool shared);

#endif
