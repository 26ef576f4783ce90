/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_LOG_ENTRY_H
#define REDMUTEX_CLI_LOG_ENTRY_H
/* An entry of the history, in words and in JSON. */

#include "client/cli/text.h"
#include "client/lib/redmutex.h"

/* False for a job that did not run, and if no daemon has seen the lock end. */
bool log_entry_has_held_time(const struct redmutex_log_entry *entry);

struct text log_entry_start(const struct redmutex_log_entry *entry, bool with_date);
struct text log_entry_user(const struct redmutex_log_entry *entry);
struct text log_entry_result(const struct redmutex_log_entry *entry);
struct text log_entry_cause(const struct redmutex_log_entry *entry);
struct text log_entry_command(const struct redmutex_log_entry *entry);

/* Prints a whole object. */
void log_entry_json(const struct redmutex_log_entry *entry);

#endif
